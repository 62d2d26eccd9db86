// MakeMachineSteps of steps.h. The steps play the clients, the leader, the relay and the operator.
#include <algorithm>
#include <deque>
#include <functional>

#include "framework/access/quota.h"
#include "framework/base/marks.h"
#include "framework/calls/call_format.h"
#include "framework/service/service_format.h"
#include "workloads/services/state_check.h"

namespace lockstep::services {
namespace {

using internal::EncodeRequest;
using service::Encoded;
using service::Pack;
using RowChanges = std::vector<machine::AppliedCommand::Change>;

RowChanges ChangesBetween(LoneMachine::Dump before, const LoneMachine::Dump& after) {
  RowChanges changes;
  for (const auto& [place, value] : after) {
    const auto old = before.extract(place);
    if (old && old.mapped() == value) continue;
    changes.push_back(
        {place.first, place.second, old ? std::optional(old.mapped()) : std::nullopt, value});
  }
  for (const auto& [place, value] : before)
    changes.push_back({place.first, place.second, value, std::nullopt});
  return changes;
}

// A dry run does not know the agreed protocol version, and counts a message in its newest form.
int64_t BytesOfCallKeys(const machine::AppliedCommand::Change& change) {
  const bool is_message = change.key.starts_with(service::kQueuedMessages) ||
                          change.key.starts_with(service::kOrderedMessages);
  if (change.column != machine::Column::kIndex || !is_message || !change.after) return 0;
  auto message = service::StoredMessage::Decode(*change.after);
  message.notes.has_call_keys = true;
  return std::ssize(message.Encode()) - std::ssize(*change.after);
}

access::Growth GrowthBy(const RowChanges& changes) {
  int64_t rows = 0;
  int64_t bytes = 0;
  for (const auto& [column, key, before, after] : changes) {
    if (column == machine::Column::kIndex && key.starts_with(service::kEventBuckets)) continue;
    const int added = (after ? 1 : 0) - (before ? 1 : 0);
    if (column == machine::Column::kPrimary) rows += added;
    bytes +=
        added * std::ssize(key) + std::ssize(after.value_or("")) - std::ssize(before.value_or(""));
  }
  for (const auto& change : changes) bytes += BytesOfCallKeys(change);
  if (bytes <= 0) return access::Growth::kNone;
  return rows > 0 || bytes > 1024 ? access::Growth::kData : access::Growth::kCleanup;
}

// In the form of GroupModel::Call.
std::string CallText(const std::string& result) {
  std::string text = Shown(Request<std::string>::Decode(result));
  if (const auto wait = service::WaitOf(result))
    absl::StrAppend(&text, " waits ", wait->notified_at, " ", wait->timeout.count());
  return text;
}

BatchSizes FixBatchSizes(Dice& dice, sim::Draws& limits) {
  const auto fix = [&](const char* name) {
    const auto size = dice.Between<size_t>(1, 4);
    limits.FixLimit(name, size);
    return size;
  };
  BatchSizes sizes;
  sizes.scheduled = fix("timers.scheduled_per_tick");
  sizes.fired = fix("timers.fired_per_tick");
  sizes.rows = fix("service.backfill_rows");
  sizes.letters = fix("inbox.batch_letters");
  const bool ends_by_bytes = dice.OneIn(4);
  limits.FixLimit("service.backfill_bytes", ends_by_bytes ? 1 : 1 << 20);
  limits.FixLimit("inbox.batch_bytes", ends_by_bytes ? sizeof(uint64_t) : 1 << 18);
  if (ends_by_bytes) sizes.rows = sizes.letters = 1;
  return sizes;
}

class MachineSteps final : public Steps {
 public:
  explicit MachineSteps(const Setup& setup)
      : Steps(setup), sizes_(FixBatchSizes(dice_, setup.limits)) {
    for (uint32_t slot = 0; slot <= plan_.slots; ++slot) groups_.emplace_back(*this, slot);
    const auto add = [&](size_t weight, Action action) {
      actions_.insert(actions_.end(), weight, action);
    };
    const auto uses = [&](Op::Kind kind) { return std::ranges::count(plan_.kinds, kind) > 0; };
    add(14, &MachineSteps::Write);
    add(5, &MachineSteps::Read);
    add(uses(Op::kSetTimer) || uses(Op::kSend) ? 8 : 1, &MachineSteps::Tick);
    add(uses(Op::kSend) ? 6 : 0, &MachineSteps::ReportOutcomes);
    add(uses(Op::kSendLetter) ? 5 : 0, &MachineSteps::Relay);
    add(dice_.Pick<size_t>({1, 3}), &MachineSteps::Resolve);
    add(dice_.Pick<size_t>({4, 10}), &MachineSteps::RunJobs);
    add(4, &MachineSteps::Upgrade);
    add(2, &MachineSteps::DeliverLate);
    add(dice_.OneIn(3) ? 1 : 0, &MachineSteps::ProlongOutage);
    add(2, &MachineSteps::Inspect);
    add(1, &MachineSteps::Restart);
    add(1, &MachineSteps::StartWrongProgram);
    add(1, &MachineSteps::SendMalformed);
  }

  absl::Status Step() override {
    // Handlers may log only so many lines in a second.
    fiber_.SleepFor(Seconds(1));
    Replica& group = dice_.OneIn(2) ? groups_.back() : dice_.From(groups_);
    WallTime& time = group.lone.position().time;
    time = time + Milliseconds(dice_.Pick({0, 0, 0, 5, 5, 10, 100, -20}));
    return (this->*dice_.From(actions_))(group);
  }

 private:
  struct Replica final {
    Replica(MachineSteps& run, uint32_t own_slot)
        : slot(own_slot),
          lone(run.fiber_, run.dice_, slot),
          model(run.plan_, run.sizes_, slot, !run.has_old_protocol_) {
      lone.position().time = WallTime() + Seconds(1'800'000'000);
      lone.position().protocol = run.protocol_;
      model.state().tables.uses_unbuilt_indexes = run.protocol_ >= service::kUnbuiltIndexesVersion;
      CHECK_OK(lone.Start(MakePlannedService(run.plan_, program)));
    }

    uint32_t version() { return lone.position().version; }

    const uint32_t slot;
    uint32_t program = 1;
    LoneMachine lone;
    GroupModel model;
    LoneMachine::Dump rows;
    RowChanges changes;       // of the last entry
    uint64_t seen_index = 0;  // by the last tick
    bool has_commands = false;
  };
  using Action = absl::Status (MachineSteps::*)(Replica&);

  struct Proposal final {
    Replica* group;
    std::string command;
    std::function<std::string(GroupModel&)> expect;
    bool has_status = false;  // the result is in the form of a handler's
  };

  StateCheck Checker(Replica& group) {
    return {*this, dice_, plan_, group.program, group.slot, group.lone, group.model.state()};
  }

  absl::Status CheckEntry(Replica& group) {
    RETURN_IF_ERROR(Same("runs of handlers", group.lone.TakeLog(), group.model.TakeLog()));
    LoneMachine::Dump before = std::exchange(group.rows, group.lone.Rows());
    group.changes = ChangesBetween(std::move(before), group.rows);
    return Checker(group).CheckChanged(group.rows, group.changes);
  }

  absl::StatusOr<std::string> Apply(const Proposal& proposal) {
    Replica& group = *proposal.group;
    const auto before = dice_.OneIn(6) ? std::optional(group.model.state()) : std::nullopt;
    const uint64_t count = group.model.state().count;
    const bool is_elsewhere = dice_.OneIn(20);
    LoneMachine::Position& position = group.lone.position();
    const bool is_old = has_old_protocol_ && proposal.command.starts_with(service::kTickCommand);
    position.protocol = is_old ? service::kCheckedValuesVersion - 1 : protocol_;
    ASSIGN_OR_RETURN(std::string result, is_elsewhere ? group.lone.ApplyElsewhere(proposal.command)
                                                      : group.lone.Apply(proposal.command));
    group.has_commands = true;
    group.model.Begin(position.index, position.time);
    RETURN_IF_ERROR(Same("result of " + std::string(service::SplitRequest(proposal.command).method),
                         proposal.has_status ? CallText(result) : result,
                         proposal.expect(group.model)));
    if (is_elsewhere) group.model.state().count = count;
    RETURN_IF_ERROR(CheckEntry(group));
    if (before)
      RETURN_IF_ERROR(
          Checker(group).CheckDescribed(*before, {proposal.command, result, group.changes}));
    return result;
  }

  // The framework's own commands may arrive late, twice or both.
  absl::Status Propose(const Proposal& proposal) {
    const uint64_t fate = dice_.Below(10);
    if (fate < 2) late_.push_back(proposal);
    return fate == 0 ? absl::OkStatus() : Apply(proposal).status();
  }

  absl::Status DeliverLate(Replica& group) {
    if (late_.empty()) return Write(group);
    return Apply(dice_.OneIn(2) ? late_.back() : dice_.From(late_)).status();
  }

  static std::string From(const std::string& principal, const std::string& request) {
    return principal.empty() ? request : service::WithPrincipal(principal, request);
  }

  absl::Status Write(Replica& group) {
    const uint64_t script = plan_.AddScript(dice_, /*is_query=*/false, group.version());
    const std::string principal = dice_.Pick({"", "an n"});
    const Proposal proposal{&group, From(principal, kRunScript(script).bytes),
                            [&](GroupModel& model) {
                              return model.Call(plan_.scripts[script], principal,
                                                /*is_query=*/false);
                            },
                            true};
    // A dry run is a query, which uses an unbuilt index at any protocol.
    const TablesModel& tables = group.model.state().tables;
    const bool may_differ = !tables.uses_unbuilt_indexes && !tables.Unfinished().empty();
    if (!group.has_commands || group.model.awaits_start() || may_differ || !dice_.OneIn(3))
      return Apply(proposal).status();
    const std::string trial = Pack(group.lone.position().time.ns) + proposal.command;
    ASSIGN_OR_RETURN(const std::string dry,
                     group.lone.Query(EncodeRequest(service::kDryRunQuery, trial)));
    ASSIGN_OR_RETURN(const std::string growth,
                     group.lone.Query(EncodeRequest(service::kGrowthQuery, trial)));
    ASSIGN_OR_RETURN(const std::string result, Apply(proposal));
    RETURN_IF_ERROR(Same("result of a dry run", dry, result));
    return Same("growth for the quota", int{growth.at(0)},
                static_cast<int>(GrowthBy(group.changes)));
  }

  absl::Status Read(Replica& group) {
    const uint64_t script = plan_.AddScript(dice_, /*is_query=*/true, group.version());
    const std::string principal = dice_.Pick({"", "bob"});
    ASSIGN_OR_RETURN(const std::string result,
                     group.lone.Query(From(principal, kReadScript(script).bytes)));
    RETURN_IF_ERROR(Same("answer", CallText(result),
                         group.model.Call(plan_.scripts[script], principal, /*is_query=*/true)));
    const std::optional<service::Wait> wait = service::WaitOf(result);
    if (!wait) return absl::OkStatus();
    ASSIGN_OR_RETURN(const std::string indexes,
                     group.lone.Query(EncodeRequest(
                         service::kEventsQuery, Pack(service::kEventBucketCount, wait->bucket))));
    return Same("indexes of events", indexes, Pack(uint64_t{0}, wait->notified_at));
  }

  absl::Status Tick(Replica& group) {
    const uint64_t last = group.lone.position().index;
    const uint64_t seen = dice_.OneIn(4) ? dice_.Between(group.seen_index, last) : last;
    const GroupState& state = group.model.state();
    Duration elapsed = Milliseconds(dice_.Pick({0, 5, 10, 100, 10'000, 60'000}));
    if (!state.alarms.empty() && dice_.OneIn(2)) {
      // Up to a timer, or just short of it.
      elapsed = std::min(state.TimerOf(dice_.From(state.alarms).first)->after, Seconds(100));
      if (elapsed > Duration(0) && dice_.OneIn(3)) elapsed -= Duration(1);
    }
    return TickBy(group, elapsed, seen);
  }

  absl::Status TickBy(Replica& group, Duration elapsed, uint64_t seen) {
    const GroupState& state = group.model.state();
    group.seen_index = seen;
    return Propose(
        {&group, EncodeRequest(service::kTickCommand, Pack(state.ticks, elapsed.count(), seen)),
         [=, ticks = state.ticks](GroupModel& model) { return model.Tick(ticks, elapsed, seen); }});
  }

  // Until the pauses of the first message have reached their limit.
  absl::Status ProlongOutage(Replica& group) {
    if (!group.model.state().messages.contains(1) || std::exchange(had_outage_, true))
      return Tick(group);
    for (int left = 20; left > 0; --left) {
      fiber_.SleepFor(Seconds(1));
      RETURN_IF_ERROR(ReportOutcomes(group));
      for (const Duration elapsed : {Seconds(0), Seconds(60)})
        RETURN_IF_ERROR(TickBy(group, elapsed, group.lone.position().index));
      RETURN_IF_ERROR(Checker(group).CheckBacklog());
    }
    return absl::OkStatus();
  }

  absl::Status ReportOutcomes(Replica& group) {
    using enum service::Outcome::Verdict;
    const bool is_old = dice_.OneIn(5);
    std::vector<service::Outcome> outcomes;
    for (const auto& [id, message] : group.model.state().messages) {
      if (message.state != GroupState::Message::State::kQueued || dice_.OneIn(4)) continue;
      service::Outcome& outcome = outcomes.emplace_back(service::Outcome{message.position});
      // The receiver of the first message is down, so that its pauses grow.
      if (id > 1)
        outcome.verdict =
            dice_.Pick({kDelivered, kDelivered, kDelivered, kFailed, is_old ? kFailed : kGivenUp});
      if (is_old) continue;
      outcome.pause_ns = Milliseconds(dice_.Pick({0, 0, 150})).count();
      outcome.text = absl::StrCat("receiver ", message.position);
    }
    return Propose(
        {&group,
         is_old ? EncodeRequest(service::kDeliveredCommand, service::EncodeDelivered(outcomes))
                : EncodeRequest(service::kOutcomesCommand, Encoded(outcomes)),
         [outcomes](GroupModel& model) {
           for (const service::Outcome& outcome : outcomes) {
             if (!model.Report(outcome)) return "wait";
           }
           return "";
         }});
  }

  absl::Status Resolve(Replica& group) {
    std::vector<uint64_t> ids = {dice_.Below(group.model.state().last_position + 1)};
    for (const auto& [id, message] : group.model.state().messages) {
      if (message.failures > 0) ids.insert(ids.end(), id == 1 ? 1 : 4, id);
    }
    const uint64_t id = dice_.From(ids);
    const bool drops = dice_.OneIn(2);
    const auto expect = [=](GroupModel& model) {
      const absl::StatusCode code = model.Resolve(id, drops);
      return code == absl::StatusCode::kOk ? Shown("") : absl::StatusCodeToString(code);
    };
    return Propose(
        {&group, EncodeRequest(service::kResolveCommand, Pack(id, drops)), expect, true});
  }

  absl::StatusOr<service::LetterBatch> ReadLetters(Replica& source, Replica& destination) {
    const GroupState::Channel& channel = source.model.state().channels[destination.slot];
    uint64_t after = destination.model.state().channels[source.slot].received;
    if (dice_.OneIn(3)) after = dice_.Below(after + 2);
    service::LetterBatch batch{source.slot, std::max(after, channel.deleted) + 1};
    for (size_t at = batch.first - 1;
         at < channel.sent.size() && batch.letters.size() < sizes_.letters; ++at)
      batch.letters.push_back(channel.sent[at]);
    ASSIGN_OR_RETURN(
        const std::string bytes,
        source.lone.Query(EncodeRequest(service::kLettersQuery, Pack(destination.slot, after))));
    RETURN_IF_ERROR(Same("letters", bytes, Encoded(batch)));
    return batch;
  }

  absl::Status Relay(Replica& group) {
    if (dice_.OneIn(4) || (group.slot == 0 && plan_.slots > 0)) return Acknowledge(group);
    std::vector<service::LetterBatch> batches;
    for (int left = dice_.Between(1, 3); left > 0; --left) {
      ASSIGN_OR_RETURN(batches.emplace_back(), ReadLetters(dice_.From(groups_), group));
    }
    return Propose({&group, EncodeRequest(service::kReceiveCommand, Encoded(batches)),
                    [batches](GroupModel& model) {
                      std::vector<uint64_t> received(batches.size());
                      for (size_t i = 0; i < batches.size(); ++i)
                        received[i] = model.Receive(batches[i]);
                      return Encoded(received);
                    }});
  }

  absl::Status Acknowledge(Replica& group) {
    std::vector<std::tuple<uint32_t, uint64_t>> delivered(groups_.size());
    for (Replica& other : groups_)
      delivered[other.slot] = {other.slot, other.model.state().channels[group.slot].received};
    return Propose({&group, EncodeRequest(service::kAcknowledgeCommand, Encoded(delivered)),
                    [delivered](GroupModel& model) {
                      for (const auto& [slot, last] : delivered) {
                        uint64_t& deleted = model.state().channels[slot].deleted;
                        deleted = std::max(deleted, last);
                      }
                      return "";
                    }});
  }

  absl::Status RunJobs(Replica& group) {
    const auto jobs = group.model.state().tables.Unfinished();
    if (jobs.empty()) return Write(group);
    if (!dice_.From(jobs).second.has_stopped || dice_.OneIn(2))
      return Propose({&group, EncodeRequest(service::kBackfillCommand, ""), &GroupModel::RunJobs});
    return Propose({&group, EncodeRequest(service::kResumeCommand, ""), [](GroupModel& model) {
                      model.state().tables.ResumeJobs();
                      return "";
                    }});
  }

  absl::Status Deploy(Replica& group, uint32_t least_version) {
    group.program = dice_.Between(least_version, Plan::kLastVersion);
    group.model.state().count = 0;
    return HasCode("start", group.lone.Start(MakePlannedService(plan_, group.program)),
                   absl::StatusCode::kOk);
  }

  absl::Status Restart(Replica& group) { return Deploy(group, group.version()); }

  absl::Status Upgrade(Replica& group) {
    if (group.version() == Plan::kLastVersion) return Read(group);
    // Most migrations should have rows to work on.
    if (group.model.state().tables.stored[plan_.TableOf({}, group.version())].size() < 8 &&
        !dice_.OneIn(5))
      return Write(group);
    if (group.program == group.version()) RETURN_IF_ERROR(Deploy(group, group.version() + 1));
    const LoneMachine::Position& position = group.lone.position();
    RETURN_IF_ERROR(HasCode("trial of an upgrade", group.lone.TryMigration(),
                            group.model.TryUpgrade(group.program, position.time)
                                ? absl::StatusCode::kOk
                                : absl::StatusCode::kFailedPrecondition));
    // Also after a failed trial, because the rows may change between the two.
    ASSIGN_OR_RETURN(const bool has_agreed, group.lone.Migrate());
    RETURN_IF_ERROR(Same("outcome of an upgrade", has_agreed,
                         group.model.Upgrade(position.index, position.time)));
    return CheckEntry(group);
  }

  // Returns whether the change is one that the program must notice.
  bool ChangeWithoutVersion(const TablesModel& tables, Plan& plan) {
    using Phase = TablesModel::Job::Phase;
    if (tables.jobs.empty() || dice_.OneIn(3)) {
      const size_t table = plan.TableOf({}, tables.version);
      if (dice_.OneIn(2)) {
        plan.indexes.push_back({.name = "added", .table = table, .since = tables.version});
      } else {
        plan.slots = (plan.slots + dice_.Between(1u, 2u)) % 3;
      }
      return !tables.stored[table].empty();
    }
    const TablesModel::Job& job = dice_.From(tables.jobs).second;
    if (job.migration != nullptr) {
      plan.migrations.erase(plan.migrations.begin() + (job.migration - plan_.migrations.data()));
      return job.phase == Phase::kRunning;
    }
    const auto index = plan.indexes.begin() + (job.index - plan_.indexes.data());
    if (job.phase != Phase::kDone || dice_.OneIn(2)) {
      plan.indexes.erase(index);
      return job.phase != Phase::kDeleting;
    }
    // No entry, not even one that a conversion has left over, has a number that large.
    const int64_t modulus = std::exchange(index->modulus, 100);
    return plan.ConversionOf(index->table, tables.version) == nullptr &&
           std::ranges::any_of(tables.stored[index->table], [&](const auto& row) {
             return (*index)(row.first, row.second) && row.second.number >= modulus;
           });
  }

  absl::Status StartWrongProgram(Replica& group) {
    Plan wrong = plan_;
    if (!ChangeWithoutVersion(group.model.state().tables, wrong)) return Read(group);
    marks::Reach({"service.changed_program_refused"});
    return HasCode("start of a changed program",
                   group.lone.TryStart(*MakePlannedService(wrong, group.program)),
                   absl::StatusCode::kFailedPrecondition);
  }

  absl::Status Inspect(Replica& group) { return Checker(group).CheckAll(); }

  absl::Status SendMalformed(Replica& group) {
    const std::string_view query =
        dice_.Pick({service::kLettersQuery, service::kInspectQuery, service::kDryRunQuery,
                    service::kAuthenticateQuery, service::kTrialQuery, kReadScript.name,
                    kRunScript.name, service::kTickCommand});
    const bool is_command = query == kRunScript.name || query == service::kTickCommand;
    ASSIGN_OR_RETURN(const std::string answer, group.lone.Query(EncodeRequest(query, "\xff")));
    RETURN_IF_ERROR(Same("answer to a malformed query", CallText(answer),
                         is_command ? "UNIMPLEMENTED" : "INVALID_ARGUMENT"));
    const std::string_view command =
        dice_.Pick({service::kTickCommand, service::kDeliveredCommand, service::kOutcomesCommand,
                    service::kResolveCommand, service::kReceiveCommand,
                    service::kAcknowledgeCommand, service::kSlotMapCommand,
                    service::kScanLimitCommand, service::kUpgradeCommand, service::kCallsCommand});
    return Propose({&group, EncodeRequest(command, "\xff"),
                    [](GroupModel&) { return "INVALID_ARGUMENT"; }, true});
  }

  Plan plan_ = Plan::Draw(dice_);
  const BatchSizes sizes_;
  const bool has_old_protocol_ = dice_.OneIn(8);  // for ticks
  const uint32_t protocol_ = has_old_protocol_ || dice_.OneIn(8) ? service::kCheckedValuesVersion
                                                                 : service::kUnbuiltIndexesVersion;
  std::deque<Replica> groups_;  // by slot
  std::vector<Action> actions_;
  std::vector<Proposal> late_;
  bool had_outage_ = false;
};

}  // namespace

std::unique_ptr<Steps> MakeMachineSteps(const Steps::Setup& setup) {
  return std::make_unique<MachineSteps>(setup);
}

}  // namespace lockstep::services
