// Script: sequential code that runs on a simulated host and stops at its first failed check.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_SCRIPT_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_SCRIPT_H_

#include <cstdint>
#include <functional>
#include <source_location>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/random.h"
#include "framework/fiber/sync.h"
#include "sim/scenario/stage.h"
#include "workloads/cluster/mixed/answers.h"

namespace lockstep::mixed {

class Script {
 public:
  using Where = std::source_location;

  struct Context final {
    sim::Stage& stage;
    std::string name;
    sim::RunResult& result;
    base::SequentialRandom random;
    sim::Draws& steps;
  };

  // Calls `play` in a run of its own, and adds its events, operations and violation to `result`.
  // Does nothing if that already has a violation. `name` also selects the random draws.
  static void AddRun(const std::string& name, sim::RunResult& result, sim::Draws& steps,
                     const std::function<void(const Context&)>& play);

  explicit Script(const Context& context);

  // Kills all hosts at the end.
  void Play(const std::function<void()>& body);

  // As sim::ClientTurns::TakesStep. What the script draws next depends only on `number`.
  bool TakesStep(uint64_t number, uint64_t kind);

  // Both bounds are included.
  int64_t Between(int64_t low, int64_t high) {
    return low + static_cast<int64_t>(Below(static_cast<size_t>(high - low + 1)));
  }
  size_t Below(size_t bound) { return random_.Below(bound); }
  bool Chance(size_t percent) { return Below(100) < percent; }
  template <typename Item>
  Item OneOf(std::initializer_list<Item> items) {
    return items.begin()[Below(items.size())];
  }

  // The rest is for the fibers of the body. A failed check never returns.
  void Require(bool holds, const std::string& rule, Where where = Where::current());
  void Expect(const Answer& actual, const Answer& expected, Where where = Where::current());
  void Expect(const Answer& actual, const kv::Refusal& expected, Where where = Where::current()) {
    Expect(actual, Refuse(expected), where);
  }
  void Expect(int64_t actual, int64_t expected, Where where = Where::current());
  void ExpectOk(const absl::Status& status, Where where = Where::current());
  template <typename Value>
  Value ValueOf(absl::StatusOr<Value> value, Where where = Where::current()) {
    ExpectOk(value.status(), where);
    return *std::move(value);
  }
  // Counts an operation. A violation names the last one. `name` may end with a method, as in
  // message_text.h.
  void NoteRequest(const std::string& name, const std::string& bytes);

  runtime::Environment& environment() { return hosts_.front()->environment(ShardId(0)); }
  Fiber& fiber() { return *environment().scheduler.current(); }
  void Sleep(Duration time) { fiber().SleepFor(time); }
  sim::World& world() { return stage_.world(); }
  sim::SimNetwork& network() { return stage_.network(); }
  // The host "nID", which is created on first use. The script runs on host 0.
  sim::SimNode& host(size_t id);

 private:
  const std::string name_;
  sim::RunResult& result_;
  base::SequentialRandom random_;
  sim::Stage& stage_;
  sim::Draws& steps_;
  std::vector<sim::SimNode*> hosts_;
  std::pair<std::string, std::string> last_request_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_SCRIPT_H_
