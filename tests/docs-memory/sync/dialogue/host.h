// Host: an environment in memory in which nothing takes time and draws are small numbers.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_HOST_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_HOST_H_

#include <map>
#include <string>

#include "tests/docs-memory/sync/dialogue/script.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::docs::dialogue {

class Host final : private runtime::Clock, private runtime::Random, private runtime::Trace {
 public:
  explicit Host(Script& script) : script_(script) {}

  runtime::Environment& environment() { return environment_; }
  int64_t now_ms() { return Wall().ns / 1'000'000; }
  void SetClock(int64_t ms) { offset_ms_ += ms - now_ms(); }

 private:
  MonoTime Monotonic() override { return script_.scheduler().now(); }
  WallTime Wall() override {
    return {(Monotonic() - MonoTime() + Milliseconds(offset_ms_)).count()};
  }
  // Each purpose counts by itself, so a new draw in the product changes no other.
  uint64_t Draw(std::string_view purpose) override {
    if (purpose == "docs.sync.retry") return UINT64_MAX;  // every pause is the longest allowed
    const uint64_t count = ++draws_[std::string(purpose)];
    return purpose == "docs.node" ? count << 24 : count << 1;
  }
  bool enabled(runtime::TraceLevel /*level*/) const override { return true; }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> /*fields*/) override {
    if (name.starts_with("docs.sync.") && level != runtime::TraceLevel::kInfo)
      script_.Print("logs " + std::string(name));
  }

  Script& script_;
  int64_t offset_ms_ = 1000;
  std::map<std::string, uint64_t> draws_;
  replica::Forbidden forbidden_;
  replica::MemoryDisk disk_;
  runtime::Environment environment_{
      NodeId(1), ShardId(0), script_.scheduler(), *this,      *this, forbidden_,
      disk_,     forbidden_, forbidden_,          forbidden_, *this};
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_HOST_H_
