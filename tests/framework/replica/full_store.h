// FullStore: a store in memory that lacks space when it is told so.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_REPLICA_FULL_STORE_H_
#define LOCKSTEP_TESTS_FRAMEWORK_REPLICA_FULL_STORE_H_

#include <functional>
#include <memory>
#include <string>

#include "framework/store/memory_store.h"

namespace lockstep::replica {

class FullStore final : public machine::OrderedStore {
 public:
  std::unique_ptr<machine::GroupStore> Group(GroupId group) override { return rows_.Group(group); }
  absl::Status StartFlush() override {
    ++flushes;
    if (on_flush) on_flush();
    return must_be_reopened ? absl::FailedPreconditionError("reopen it") : rows_.StartFlush();
  }
  absl::Status Flush(Fiber& fiber) override { return is_full ? health() : rows_.Flush(fiber); }
  absl::Status StartCompaction() override { return health(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber&, std::string*) override { return uint64_t{0}; }
  absl::Status ReadAgain(Fiber&) override { return health(); }
  uint64_t DiskBytes() const override { return 0; }
  absl::Status health() const override {
    return is_full ? absl::ResourceExhaustedError("full") : absl::OkStatus();
  }

  bool is_full = false;
  bool must_be_reopened = false;
  int flushes = 0;
  std::function<void()> on_flush;

 private:
  store::MemoryStore rows_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_TESTS_FRAMEWORK_REPLICA_FULL_STORE_H_
