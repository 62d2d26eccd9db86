// MemoryRun of runs.h.
#include <algorithm>
#include <deque>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/memory/index_saver.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/memory_agent.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

class MemoryUniverse final {
 public:
  explicit MemoryUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    StartPlainHub(stage_);
    stage_.AddHost({NodeId(150), "operator"})
        .Boot(std::bind_front(&HubOperator::MakeTokens, &admin_));
    for (uint64_t i = 0; i < 3; ++i) {
      const std::string name = absl::StrCat("a", i);
      agents_.emplace_back(name, stage_.seed() * 31 + i, uses_);
      fleet_.Boot(name, [this, i](Fiber& fiber, Store& store) {
        return Live(fiber, store, agents_[i], /*writes=*/i < 2);
      });
    }
    fleet_.Run(Seconds(6), Seconds(300));
    for (const MemoryAgent& agent : agents_) stage_.Count({"docs.written"}, agent.acknowledged());
  }

 private:
  absl::Status Live(Fiber& fiber, Store& store, MemoryAgent& agent, bool writes) {
    agent.DropCache();
    RETURN_IF_ERROR(agent.CheckOwn(fiber, store));
    while (admin_.TokenOf("ours").empty()) fiber.SleepFor(sim::Stage::kStep);
    SyncOptions options;
    options.hub = {HubAddresses(), admin_.TokenOf("ours"), /*speaks_json=*/random_.Below(2) == 0};
    options.scope.tenant = "ours";
    options.scope.space = HubOperator::kSpace;
    options.pull_count = 7;  // pages end between a memory and its links
    Syncer syncer(store, store.environment(), store.environment().network, options);
    const auto turn = [&](Fiber& on) { return writes ? agent.Step(on, store) : absl::OkStatus(); };
    memory::IndexSaver saver(store, StoreOptions());
    const auto sync = [&](Fiber& on) -> absl::Status {
      RETURN_IF_ERROR(saver.Save(on, memory::IndexSaver::Occasion::kClosing));
      const bool may_fail = !stage_.is_healed();
      const absl::Status status = syncer.Once(on);
      return may_fail ? absl::OkStatus() : status;
    };
    RETURN_IF_ERROR(fleet_.Work(fiber, store, writes ? 10 : 40, turn, sync));
    return Compare(fiber, store, agent);
  }

  absl::Status Compare(Fiber& fiber, Store& store, const MemoryAgent& agent) {
    ASSIGN_OR_RETURN(const std::string answers, agent.Answers(fiber, store));
    for (const MemoryAgent& writer : agents_) RETURN_IF_ERROR(writer.CheckOwn(fiber, store));
    stage_.world().Note({}, base::Checksum64(answers, 0));
    marks::Sometimes(absl::StrContains(answers, "may contradict"), {"memory.contradiction_told"});
    if (!first_answers_) first_answers_ = answers;
    if (answers == *first_answers_) return absl::OkStatus();
    const auto differs = std::ranges::mismatch(answers, *first_answers_);
    return absl::InternalError("stores answer differently, from: " +
                               std::string(differs.in1, answers.end()).substr(0, 200));
  }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  HubOperator admin_{stage_, random_};
  Fleet fleet_{stage_, random_, {.turn_ms = 120, .power_loss_ms = 4, .clock_step_ms = 10'000}};
  UseTally uses_;
  std::deque<MemoryAgent> agents_;
  std::optional<std::string> first_answers_;
};

}  // namespace

sim::RunOptions MemoryRun() {
  return sim::DirectedBy<MemoryUniverse>("agent memory", Fleet::Faults());
}

}  // namespace lockstep::docs
