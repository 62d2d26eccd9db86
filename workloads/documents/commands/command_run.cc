#include "workloads/documents/commands/command_run.h"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/blocking/store_core.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/command/command_runner.h"
#include "docs-memory/command/command_table.h"
#include "framework/base/check.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "sim/profile_text.h"
#include "sim/scenario/stage.h"
#include "sim/sim_node.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/fiber_core.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/reference/client.h"
#include "workloads/documents/reference/read_checks.h"

namespace lockstep::docs::queries {
namespace {

struct CommandCheck final {
  const char* commands;
  void (*run)(Session& session);
  size_t weight;  // of each command
};

constexpr CommandCheck kDocumentChecks[] = {
    {"insert update transaction bulkWrite", CheckWrite, 5},
    {"delete", CheckWrite, 2},
    {"findAndModify", CheckFindAndModify, 3},
    {"aggregate", CheckAggregate, 3},
    {"find find explain", CheckFind, 2},
    {"count distinct", CheckCount, 1},
    {"getMore killCursors", CheckCursors, 1},
    {"watch", CheckWatch, 2},
    {"get history diff restore purge", CheckVersions, 1},
    {"createIndexes listIndexes", CheckCreateIndexes, 2},
    {"dropIndexes", CheckDropIndexes, 1},
    {"create drop setPolicy listCollections", CheckCollection, 1},
    {"createSnapshot dropSnapshot ping fsync status", CheckSnapshot, 1},
    {"embed sync", CheckRefusal, 2},
    {"stopSync syncStatus", CheckLiveSync, 0},
    {"vectors", CheckVectorSearchers, 1}};

constexpr CommandCheck kMemoryChecks[] = {{"remember remember revise", CheckRemember, 4},
                                          {"forget", CheckForget, 3},
                                          {"link", CheckLink, 2},
                                          {"searchMemories memoryHistory", CheckSearch, 2},
                                          {"recall", CheckRecall, 6},
                                          {"memorySummary tidyMemories", CheckSummary, 1},
                                          {"tools", CheckTool, 12},
                                          {"import", CheckGraphImport, 1},
                                          {"messages", CheckMessages, 5},
                                          {"embedder", CheckEmbedder, 2},
                                          {"insert", CheckInsertedMemories, 1},
                                          {"times", CheckTimes, 2}};

using Turns = std::vector<std::pair<std::string, void (*)(Session&)>>;

Turns WeightedTurns(std::span<const CommandCheck> checks, std::set<std::string>& names) {
  Turns turns;
  for (const CommandCheck& check : checks) {
    for (const std::string& name : Split(check.commands, " ")) {
      names.insert(name);
      turns.insert(turns.end(), check.weight, {name, check.run});
    }
  }
  return turns;
}

void CheckSettings(Trial& trial) {
  const Term settings = trial.DrawFallibly(
      "{'passphrase': <string>, 'cacheBytes': <digit>, 'rowCacheBytes': 1099511627776, "
      "'historyMs': <digit>, 'versionsMax': 1000000, 'documentBytesMax': 5, "
      "'documentDepthMax': 180, 'busyTimeoutMs': 100, 'logToStderr': <bool>} | !{'x': 1} | "
      "!{'cursorsMax': 0} | !{'documentDepthMax': 181} | !{'busyTimeoutMs': 99}");
  const auto request = ParseOpenRequest(settings.document());
  if (!trial.Parsed(request.status())) return;
  const BlockingOptions& taken = request->store;
  const auto number = [](auto value) { return Term::Narrow(static_cast<int64_t>(value)); };
  const Terms values{taken.passphrase,
                     number(taken.cache_bytes),
                     number(taken.row_cache_bytes),
                     number(taken.store.history_ms),
                     number(taken.store.versions_max),
                     number(taken.store.rules.bytes_max),
                     number(taken.store.rules.depth_max),
                     number(taken.busy_timeout.count()),
                     taken.log_to_stderr};
  size_t at = 0;
  for (const auto& [name, value] : settings.members()) trial.Same(name, values[at++], value);
}

void CheckSettingRanges(Trial& trial) {
  const Term range = trial.Draw(
      "['cacheBytes', 0, 1099511627776] | ['rowCacheBytes', 0, 1099511627776] | ['historyMs', 0, "
      "4503599627370496] | "
      "['versionsMax', 0, 1000000] | ['documentBytesMax', 5, 16777216] | ['documentDepthMax', 1, "
      "180] | "
      "['busyTimeoutMs', 100, 1099511627776] | ['cursorsMax', 1, 1000000] | ['cursorIdleMs', 1, "
      "1099511627776]");
  const int64_t low = range["1"].whole();
  const int64_t high = range["2"].whole();
  for (const int64_t value : {low - 1, low, high, high + 1})
    trial.Same("acceptance of a setting",
               ParseOpenRequest(Document{{range["0"].text(), value}}).ok(),
               value >= low && value <= high);
  const Term settings = trial.Draw("<settings>");
  const OpenRequest request = ParseOpenRequest(settings.document()).value();
  trial.Same("default durability", request.commands.durability == Durability::kAsync,
             settings["durability"] == "async");
  trial.Same("audit", request.store.store.audit, settings["audit"].is_true());
}

class CommandUniverse final {
 public:
  explicit CommandUniverse(sim::Stage& stage) : stage_(stage) {
    std::set<std::string> names;
    // Besides the commands, the tables name the checks of MCP, of vectors and of times.
    const Turns kinds[] = {WeightedTurns(kDocumentChecks, names),
                           WeightedTurns(kMemoryChecks, names)};
    for (const CommandRule& rule : AllCommands())
      CHECK(names.contains(std::string(rule.name()))) << rule.name() << " needs a check";
    turns_ = kinds[base::KeyedDraw(stage.seed(), "commands.kind", 0, 0) % 2];
  }

  void Run() {
    // The models know no expiry, so the wall clock stands still.
    reference::SetWallClock(node_, 1'800'000'000'000);
    while (turn_ <= kTurns && !stage_.has_failed()) {
      stage_.Boot(node_, [this](Fiber& fiber, runtime::Environment&) { return Live(fiber); });
      stage_.Await(Seconds(600), "a command hangs", [this] { return !node_.running(); });
      node_.PowerLoss();
    }
  }

 private:
  static constexpr uint64_t kTurns = 120;

  absl::Status Live(Fiber& fiber) {
    Trial opening(grammar_, sim::KeyOf(~stage_.seed(), turn_));
    CheckSettings(opening);
    CheckSettingRanges(opening);
    RETURN_IF_ERROR(opening.verdict());
    const Term settings = opening.Draw("<settings>");
    ASSIGN_OR_RETURN(OpenRequest request, ParseOpenRequest(settings.document()));
    request.store.store.log_segment_bytes = uint64_t{64} << 10;
    auto owned = std::make_unique<FiberCore>(fiber, node_, request.store.store);
    FiberCore& core = *owned;
    const auto store = StoreCore::Wrap(std::move(owned));
    RETURN_IF_ERROR(core.Open());
    CommandRunner runner(*store, request.commands);
    for (;;) {
      RETURN_IF_ERROR(
          reference::CompareState(fiber, core.state(), contents_.documents, core.now_ms()));
      Trial trial(grammar_, sim::KeyOf(stage_.seed(), ++turn_));
      const auto [name, check] = trial.Pick(turns_);
      Session session{fiber,  core,     *store,
                      runner, settings, contents_,
                      trial,  name,     {trial.Bits(), core.now_ms()}};
      if (turn_ > kTurns) return Finish(session);
      if (!stage_.TakesTurn(0)) continue;
      check(session);
      RETURN_IF_ERROR(trial.verdict());
      if (session.written.exists()) writes_[name] = session.written;
      if (session.is_durable && stage_.Happens("nemesis.power_loss", trial.OneIn(8)))
        return absl::OkStatus();
    }
  }

  absl::Status Finish(Session& session) {
    session.trial.Same("empty write", session.Ask(session.trial.Draw("<E_BATCH>")),
                       Term::Refusal("E_BATCH"));
    if (session.trial.OneIn(3)) CheckLiveSync(session);
    RETURN_IF_ERROR(session.store.Close());
    for (const auto& [name, write] : writes_)
      session.trial.Expect(session.Ask(write).is_refusal(), "a closed store takes a write");
    return session.trial.verdict();
  }

  sim::Stage& stage_;
  sim::SimNode& node_ = stage_.AddHost({NodeId(1), "device"});
  const Grammar grammar_ = CommandGrammar();
  Turns turns_;
  uint64_t turn_ = 0;
  Contents contents_;
  std::map<std::string, Term> writes_;  // the last one of each command
};

}  // namespace

sim::RunOptions CommandRun() {
  const char* const faults =
      "base calm\nsync_ns 100% 200us 3ms\nunsynced_lost_percent 100% 100 100\n";
  return sim::DirectedBy<CommandUniverse>("command model",
                                          sim::ParseProfile("commands", faults).value());
}

}  // namespace lockstep::docs::queries
