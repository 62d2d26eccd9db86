#include "workloads/replication/chain_machine.h"

#include <algorithm>
#include <charconv>
#include <stdexcept>

#include "absl/strings/numbers.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/machine/apply_step.h"
#include "framework/machine/changing_program.h"
#include "framework/runtime/environment.h"

namespace lockstep::replication {
namespace {

using machine::Column;

constexpr char kLastSaltKey[] = "salt";
constexpr char kEmptyChain[] = "0:0";
constexpr char kRefusedLink[] = "refused";

Link LinkOf(std::string_view command) { return static_cast<Link>(command.front()); }

// A state is "LENGTH:HASH". Returns 0 for anything else.
uint64_t LengthOf(std::string_view state) {
  uint64_t length = 0;
  std::from_chars(state.data(), state.data() + state.size(), length);
  return length;
}

class ChainMachine : public machine::StateMachine {
 public:
  ChainMachine(Trial& trial, const ChainProgram& program, ChainConditions& conditions)
      : trial_(trial), program_(program), conditions_(conditions) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    const Link link = LinkOf(command);
    if (link == Link::kSlow) fiber.SleepFor(Milliseconds(400));
    if (conditions_.has_malformed_row) return absl::DataLossError("a malformed chain");
    if (link == Link::kCrashing) CrashIfFaulty();
    if (link == Link::kCrashingInHandler) {
      const machine::StepScope step(context, {"the handler", "chain", command});
      if (step.refusal()) return Publish(context, command, kRefusedLink);
      CrashIfFaulty();
    }
    machine::StoreTransaction& rows = context.store();
    ASSIGN_OR_RETURN(const auto first, rows.ReadRows(fiber, Column::kPrimary, kChainKey, 1));
    trial_.Expect((first.empty() ? kEmptyChain : first.front().value) == state_,
                  "a machine applies with the cache of another state");
    state_ = Extended(state_, command);
    rows.Put(Column::kPrimary, kChainKey, state_);
    if (link == Link::kSalted && program_.salts_only_results)
      return Publish(context, command, absl::StrCat(state_, "+", program_.salt));
    if (link == Link::kSalted) rows.Put(Column::kIndex, kLastSaltKey, absl::StrCat(program_.salt));
    if (link == Link::kNewType) machine::NoteNewType(context);
    if (link == Link::kSlow && context.is_awaited()) context.Answer(state_);
    return Publish(context, command, state_);
  }

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kChainKey));
    return row.value_or(kEmptyChain);
  }

  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    conditions_.has_malformed_row = false;
    ASSIGN_OR_RETURN(state_, Query(fiber, "", view));
    if (!state_.contains(':')) return absl::DataLossError("a malformed chain");
    ASSIGN_OR_RETURN(const auto salt, view.Get(fiber, Column::kIndex, kLastSaltKey));
    if (program_.is_picky && !conditions_.is_calm && salt && *salt != absl::StrCat(program_.salt))
      return absl::FailedPreconditionError("the state has another salt");
    return absl::OkStatus();
  }

  uint32_t HighestMachineVersion() const override { return program_.version; }

  uint32_t MachineVersionNeeded(std::string_view command) const override {
    if (LinkOf(command) == Link::kUnreadable)
      throw std::runtime_error("unreadable");  // lint: allow(throw) as a user's code may
    if (LinkOf(command) == Link::kOfVersion3) return 3;
    return LinkOf(command) == Link::kOfVersion2 ? 2 : 1;
  }

  absl::Status TryMigration(Fiber&, const machine::StoreView&, WallTime, MonoTime) override {
    return program_.is_picky ? absl::AbortedError("a row is in the way") : absl::OkStatus();
  }

  std::optional<std::string> PredictResult(std::string_view command,
                                           const machine::Backlog& backlog) override {
    if (backlog.result) return std::string(*backlog.result);
    std::string state = state_;
    for (const std::string_view earlier : backlog.commands) {
      // An operator may yet skip these.
      if (LinkOf(earlier) == Link::kCrashing || LinkOf(earlier) == Link::kCrashingInHandler)
        return std::nullopt;
      state = Extended(state, earlier);
    }
    return Extended(state, command);
  }

  // It acts on nothing, and only checks that a member that may have a rival lets no duty act.
  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    trial_.Expect(!leader.environment().network.Listen("duty:1").ok(), "a duty can listen");
    for (;; fiber.SleepFor(Milliseconds(500))) {
      if (conditions_.looks_for_rivals) {
        const absl::Status status = leader.CatchUp(fiber, fiber.now() + Milliseconds(30));
        trial_.Expect(!status.ok() || !conditions_.looks_for_rivals,
                      "a duty goes ahead before the search for rivals has ended");
      }
      const bool has_view = leader.View().ok();
      if (!conditions_.gives_way) continue;
      trial_.Expect(!has_view, "a duty reads although its node gives way");
      trial_.ExpectCode(leader.Propose(fiber, "p", fiber.now() + Seconds(1)).status(),
                        absl::StatusCode::kUnavailable, "a duty's command that gives way");
    }
  }

 protected:
  const ChainProgram& program() const { return program_; }

 private:
  void CrashIfFaulty() const {
    if (program_.crashes && !conditions_.is_calm)
      throw std::runtime_error("as ordered");  // lint: allow(throw) as a user's code may
  }

  std::string Extended(const std::string& state, std::string_view command) const {
    const uint64_t salt =
        LinkOf(command) == Link::kSalted && !program_.salts_only_results ? program_.salt : 0;
    return absl::StrCat(LengthOf(state) + 1, ":",
                        base::Checksum64(command, base::Checksum64(state, salt)));
  }

  static std::string Publish(machine::ApplyContext& context, std::string_view command,
                             const std::string& result) {
    context.Publish(absl::StrCat(std::string(command), "=", result));
    return result;
  }

  Trial& trial_;
  const ChainProgram program_;
  ChainConditions& conditions_;
  std::string state_;
};

class TypedChainMachine final : public ChainMachine, public machine::ChangingProgram {
 public:
  using ChainMachine::ChainMachine;

  bool HasSlots() const override { return program().has_slots; }
  std::string EncodeTypes() const override { return "types " + program().types; }
  std::optional<std::string> FindConflictWith(std::string_view types) const override {
    return types == EncodeTypes() ? std::nullopt : std::optional<std::string>("a type");
  }
  absl::Status CheckLoggedCommand(std::string_view) const override { return absl::OkStatus(); }
  std::string DescribeGroup() const override { return "the chain"; }

  // Only the deploy check calls the rest.
  std::string WriteManifest() const override { return {}; }
  absl::StatusOr<std::vector<std::string>> CheckManifest(std::string_view) const override {
    return std::vector<std::string>();
  }
  std::vector<std::string> DescribeBlindSpots(uint32_t) const override { return {}; }
  absl::Status FinishMigrations(Fiber&, machine::GroupStore&, ApplyCommand) override {
    return absl::OkStatus();
  }
  std::string DescribeRefusedMigration() const override { return {}; }
  std::string DescribeRunningRow() const override { return {}; }
  absl::Status CheckRows(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  absl::StatusOr<std::vector<std::string>> FindUnusedCode(Fiber&,
                                                          const machine::StoreView&) override {
    return std::vector<std::string>();
  }
};

}  // namespace

std::unique_ptr<machine::StateMachine> MakeChainMachine(Trial& trial, const ChainProgram& program,
                                                        ChainConditions& conditions) {
  if (program.is_typed) return std::make_unique<TypedChainMachine>(trial, program, conditions);
  return std::make_unique<ChainMachine>(trial, program, conditions);
}

void ChainLedger::OnVisible(raft::Index index, const std::string& event) {
  const std::string& first = events_.try_emplace(index, event).first->second;
  trial_.Expect(first == event, "index ", index.value(), " is ", first, " and then ", event);
  const size_t equals = event.find('=');
  NoteResult(event.substr(0, equals), event.substr(equals + 1));
}

void ChainLedger::OnAnswered(const std::string& command, const std::string& result) {
  NoteResult(command, result);
  answered_ = std::max(answered_, LengthOf(result));
}

void ChainLedger::OnRefused(const std::string& command) {
  refused_.insert(command);
  trial_.Expect(!results_.contains(command), "the applied command ", command, " is refused");
}

void ChainLedger::OnRead(uint64_t least, const std::string& state) {
  trial_.Expect(LengthOf(state) >= least, "a read finds ", state, " after ", least, " commands");
  if (LengthOf(state) > 0)
    trial_.Expect(states_[LengthOf(state)] == state, "a read finds the unknown state ", state);
  answered_ = std::max(answered_, LengthOf(state));
}

void ChainLedger::NoteResult(const std::string& command, const std::string& result) {
  trial_.Expect(!refused_.contains(command), "the refused command ", command, " is applied");
  const std::string& first = results_.try_emplace(command, result).first->second;
  trial_.Expect(first == result, command, " gives ", first, " and then ", result);
  if (result == kRefusedLink) return;
  const std::string& state = states_.try_emplace(LengthOf(result), result).first->second;
  trial_.Expect(state == result, "the chain forks into ", state, " and ", result);
}

}  // namespace lockstep::replication
