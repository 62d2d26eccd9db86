#include "kv/state/kv_machine.h"

#include <google/protobuf/arena.h>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/alarms.h"
#include "kv/state/auth/auth_requests.h"
#include "kv/state/auth/user_space.h"
#include "kv/state/capped_query.h"
#include "kv/state/capped_write.h"
#include "kv/state/invariants.h"
#include "kv/state/lease/renewal_prediction.h"
#include "kv/state/mutants.h"
#include "kv/state/mvcc/changed_keys.h"
#include "kv/state/mvcc/changes.h"
#include "kv/state/mvcc/compaction.h"
#include "kv/state/mvcc/hash_kv.h"
#include "kv/state/mvcc/range.h"
#include "kv/state/mvcc/revision_times.h"
#include "kv/state/mvcc/stored_bytes.h"
#include "kv/state/mvcc/sweep_pace.h"
#include "kv/state/mvcc/txn.h"
#include "kv/state/mvcc/write.h"
#include "kv/state/paced_response.h"
#include "kv/state/request_checks.h"
#include "kv/state/tunables.h"
#include "kv/state/watch/change_query.h"

namespace lockstep::kv {
namespace {

// How long a proposed sweep may take; the pause before the next, which leaves room for clients'
// entries, and after one that failed.
constexpr Duration kSweepTimeout = Seconds(10);
constexpr Duration kSweepPause = Milliseconds(10);
constexpr Duration kSweepRetryPause = Milliseconds(500);
// While one is answered, clients write as much as may be pending: together they sweep that, too, or
// a node that is busy for long would fill its disk.
constexpr limits::Tunable<size_t> kSweepsUnderWay{"kv.sweeps_in_flight", 20, 1, 3};
static_assert(kSweepsUnderWay.usual() * kSweepChangesMax >= limits::kPendingProposalsMax);
static_assert(kSweepsUnderWay.usual() < limits::kPendingUpkeepMax, "other upkeep has room");
// The client port lets so many responses be built at a time.
constexpr size_t kReadsAtOnce = limits::kResponseBytesHeldMax / limits::kResponseRoomBytes;

// Where the messages of one request live.
class Messages final {
 public:
  Messages() : arena_(first_block_, sizeof(first_block_)) {}

  template <typename Message>
  Message& New() {
    return *Message::default_instance().New(&arena_);
  }
  // Null if the bytes are no such message.
  template <typename Message>
  const Message* Parse(std::string_view bytes) {
    Message& message = New<Message>();
    const bool ok = message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    return ok ? &message : nullptr;
  }

 private:
  alignas(8) char first_block_[1024];
  google::protobuf::Arena arena_;
};

// What a leader does for the cluster's sake needs no user.
class MemberProposer final : public machine::Proposer {
 public:
  MemberProposer(machine::Proposer& below, const AuthBook& auth) : below_(below), auth_(auth) {}
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override {
    if (auth_.is_on()) command = PutActor(Actor::Node(), command);
    return below_.Propose(fiber, std::move(command), deadline);
  }

 private:
  machine::Proposer& below_;
  const AuthBook& auth_;
};

std::string EncodeOutcome(Verdict verdict, const google::protobuf::MessageLite& response) {
  return verdict == nullptr ? EncodeResponse(response) : EncodeRefusal(*verdict);
}

absl::StatusOr<std::string> QueryRange(Fiber& fiber, std::string_view body,
                                       const machine::StoreView& view, KeyCounts& counts,
                                       size_t& usual_bytes, ResponseMeter& meter) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::RangeRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  if (Verdict verdict = CheckRange(*request); verdict != nullptr) return EncodeRefusal(*verdict);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  return AnswerRange(fiber, view, head, *request, counts, usual_bytes, &meter);
}

absl::StatusOr<std::string> QueryRangePart(Fiber& fiber, std::string_view body,
                                           const machine::StoreView& view, size_t& usual_bytes,
                                           ResponseMeter& meter) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::RangeRequest>(body);
  if (request == nullptr || request->limit() <= 0 || !IsPlainScan(*request)) {
    return EncodeRefusal(kUnknownCommand);
  }
  if (Verdict verdict = CheckRange(*request); verdict != nullptr) return EncodeRefusal(*verdict);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  return AnswerRangePart(fiber, view, head, *request, usual_bytes, &meter);
}

absl::StatusOr<std::string> QueryTxn(Fiber& fiber, std::string_view body,
                                     const machine::StoreView& view, KvCounts& counts,
                                     KeyCounts& key_counts, ResponseMeter& meter) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::TxnRequest>(body);
  if (request == nullptr || !IsReadOnly(*request)) return EncodeRefusal(kUnknownCommand);
  if (Verdict verdict = CheckTxn(*request, kTxnOpsCeiling); verdict != nullptr)
    return EncodeRefusal(*verdict);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  auto& response = messages.New<etcdserverpb::TxnResponse>();
  ASSIGN_OR_RETURN(const Verdict verdict,
                   ExecuteReadOnlyTxn(fiber, view, head, *request, response, &meter, &key_counts));
  if (meter.is_exceeded()) return EncodeRefusal(meter.refusal());
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  counts.CountTxn(*request, response);
  return EncodePaced(fiber, response);
}

absl::StatusOr<std::string> QueryKeyCount(Fiber& fiber, const machine::StoreView& view,
                                          KeyCounts& counts) {
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  const KeyRange all(kNoEnd, kNoEnd);
  ASSIGN_OR_RETURN(const int64_t count, counts.Count(fiber, view, head, all, head.revision));
  etcdserverpb::RangeResponse response;
  response.set_count(count);
  return EncodeResponse(response);
}

absl::StatusOr<std::string> QueryHashKv(Fiber& fiber, std::string_view body,
                                        const machine::StoreView& view) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::HashKVRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  auto& response = messages.New<etcdserverpb::HashKVResponse>();
  ASSIGN_OR_RETURN(const Verdict verdict, ExecuteHashKv(fiber, view, head, *request, response));
  return EncodeOutcome(verdict, response);
}

etcdserverpb::CompactionResponse HeaderAlone(const Head& head) {
  etcdserverpb::CompactionResponse response;
  response.mutable_header()->set_revision(head.revision);
  return response;
}

absl::StatusOr<std::string> QueryState(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  return EncodeResponse(HeaderAlone(head));
}

}  // namespace

absl::StatusOr<std::string> KvMachine::Apply(Fiber& fiber, std::string_view command,
                                             machine::ApplyContext& context) {
  if (head_.gap.is_open()) {
    head_.gap.Close(context.time());
    WriteHead(head_, context.store());
  }
  Actor actor;
  if (!TakeActor(command, actor)) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Verdict verdict,
                   CheckCommand(fiber, auth_, actor, command, context.store()));
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  if (const Verdict refusal = standby_.RefusalOfCommand(command)) return EncodeRefusal(*refusal);
  if (command.starts_with(static_cast<char>(CommandKind::kStandbyStep)))
    return ApplyStandbyStep(fiber, command.substr(1), context);
  NotingTransaction noting(context.store(), changes_);
  WriteResponse answer(context, limits_);
  return ApplyPermitted(fiber, command, changes_.is_followed() ? noting : context.store(), context,
                        answer);
}

absl::StatusOr<std::string> KvMachine::ApplyPermitted(Fiber& fiber, std::string_view command,
                                                      machine::StoreTransaction& store,
                                                      const machine::ApplyContext& context,
                                                      WriteResponse& answer) {
  if (command.empty()) return EncodeRefusal(kUnknownCommand);
  const std::string_view body = command.substr(1);
  switch (static_cast<CommandKind>(command.front())) {
    case CommandKind::kPut:
      return ApplyPut(fiber, body, store, RevisionTimeOf(context), answer);
    case CommandKind::kDeleteRange:
      return ApplyDeleteRange(fiber, body, store, RevisionTimeOf(context), answer);
    case CommandKind::kTxn:
      return ApplyTxn(fiber, body, store, RevisionTimeOf(context), answer);
    case CommandKind::kCompact:
      return ApplyCompact(fiber, body, store);
    case CommandKind::kSweep:
      return ApplySweep(fiber, store);
    case CommandKind::kAdvanceRevision:
      return ApplyAdvance(fiber, body, store);
    case CommandKind::kAlarm:
      return ApplyAlarm(body, store);
    case CommandKind::kLeaseGrant:
    case CommandKind::kLeaseRevoke:
    case CommandKind::kLeaseRenew:
    case CommandKind::kLeaseTick:
      return ApplyLease(fiber, static_cast<CommandKind>(command.front()), body, store, context);
    case CommandKind::kAuth:
      return ApplyAuth(auth_, body, head_.revision, store);
    case CommandKind::kHashReport:
      return ApplyHashReport(body, store);
    default:
      return EncodeRefusal(kUnknownCommand);
  }
}

absl::StatusOr<std::string> KvMachine::ApplyPut(Fiber& fiber, std::string_view body,
                                                machine::StoreTransaction& store, int64_t time_ms,
                                                WriteResponse& answer) {
  Messages messages;
  auto* const request = &messages.New<etcdserverpb::PutRequest>();
  const std::optional<std::string_view> value = ParsePut(body, *request);
  if (!value) return EncodeRefusal(kUnknownCommand);
  if (Verdict verdict = CheckPut(*request); verdict != nullptr) return EncodeRefusal(*verdict);
  if (Verdict verdict = alarms_.Refusal(CommandKind::kPut, true)) return EncodeRefusal(*verdict);
  ASSIGN_OR_RETURN(const Verdict verdict,
                   CheckPutAgainst(fiber, store, lessor_.leases(), *request));
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  if (ResponseBound* bound = answer.BoundOf(body, head_)) {
    RETURN_IF_ERROR(bound->Add(fiber, *request));
    if (bound->is_over_cap()) return answer.AskForRoom();
  }
  auto& response = messages.New<etcdserverpb::PutResponse>();
  Changes changes(store, head_, recent_, time_ms, layout_.inline_bytes_max());
  RETURN_IF_ERROR(ExecutePut(fiber, changes, *request, response, answer.meter(), value));
  ++counts_.puts;
  counts_.put_bytes += request->key().size() + value->size();
  return answer.Finish(response);
}

absl::StatusOr<std::string> KvMachine::ApplyDeleteRange(Fiber& fiber, std::string_view body,
                                                        machine::StoreTransaction& store,
                                                        int64_t time_ms, WriteResponse& answer) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::DeleteRangeRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  if (Verdict verdict = CheckDeleteRange(*request); verdict != nullptr) {
    return EncodeRefusal(*verdict);
  }
  if (Verdict verdict = alarms_.Refusal(CommandKind::kDeleteRange, false)) {
    return EncodeRefusal(*verdict);
  }
  if (ResponseBound* bound = answer.BoundOf(body, head_)) {
    RETURN_IF_ERROR(bound->Add(fiber, *request));
    if (bound->is_over_cap()) return answer.AskForRoom();
  }
  auto& response = messages.New<etcdserverpb::DeleteRangeResponse>();
  Changes changes(store, head_, recent_, time_ms);
  RETURN_IF_ERROR(ExecuteDeleteRange(fiber, changes, *request, response, answer.meter()));
  ++counts_.deletes;
  return answer.FinishWith([&] { return EncodePaced(fiber, response); });
}

absl::StatusOr<std::string> KvMachine::ApplyTxn(Fiber& fiber, std::string_view body,
                                                machine::StoreTransaction& store, int64_t time_ms,
                                                WriteResponse& answer) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::TxnRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  if (Verdict verdict = CheckTxn(*request, kTxnOpsCeiling); verdict != nullptr)
    return EncodeRefusal(*verdict);
  const bool puts = PutCost(*request) > 0 && !mutant::Enabled(mutant::kM78QuotaIgnoredByTxn);
  if (Verdict verdict = alarms_.Refusal(CommandKind::kTxn, puts)) return EncodeRefusal(*verdict);
  auto& response = messages.New<etcdserverpb::TxnResponse>();
  Changes changes(store, head_, recent_, time_ms, layout_.inline_bytes_max());
  ResponseBound* const bound = answer.BoundOf(body, head_);
  ASSIGN_OR_RETURN(const Verdict verdict, ExecuteTxn(fiber, changes, lessor_.leases(), *request,
                                                     response, answer.meter(), bound));
  if (verdict == &kWriteNeedsRoom) return answer.AskForRoom();
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  counts_.CountTxn(*request, response);
  return answer.FinishWith([&] { return EncodePaced(fiber, response); });
}

absl::StatusOr<std::string> KvMachine::ApplyCompact(Fiber& fiber, std::string_view body,
                                                    machine::StoreTransaction& store) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::CompactionRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  if (Verdict refusal = alarms_.Refusal(CommandKind::kCompact, false)) {
    return EncodeRefusal(*refusal);
  }
  const Verdict verdict = Compact(store, request->revision(), head_);
  if (verdict != nullptr) return EncodeRefusal(*verdict);
  RETURN_IF_ERROR(changes_.KeepFrom(fiber, store, head_.compacted));
  // Most compactions are small: the first sweep is all that they need.
  RETURN_IF_ERROR(ApplySweep(fiber, store).status());
  return EncodeResponse(HeaderAlone(head_));
}

absl::StatusOr<std::string> KvMachine::ApplySweep(Fiber& fiber, machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(const bool unswept, Sweep(fiber, store, head_, &counts_.swept));
  RETURN_IF_ERROR(layout_.MigrateChunk(fiber, store, recent_));
  SetUnswept(unswept);
  return EncodeResponse(unswept ? std::string_view("+") : std::string_view());
}

absl::Status KvMachine::MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                                machine::ApplyContext& context) {
  CHECK_EQ(version, kSeparateValuesVersion);
  RETURN_IF_ERROR(layout_.Separate(fiber, context.store(), recent_));
  if (layout_.is_migrating()) SetUnswept(true);
  return absl::OkStatus();
}

absl::StatusOr<std::string> KvMachine::ApplyAdvance(Fiber& fiber, std::string_view body,
                                                    machine::StoreTransaction& store) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::CompactionRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  if (request->revision() > kRevisionMax) return EncodeRefusal(kFutureRevision);
  if (Verdict refusal = alarms_.Refusal(CommandKind::kCompact, false))
    return EncodeRefusal(*refusal);
  if (request->revision() <= head_.compacted) return EncodeResponse(HeaderAlone(head_));
  if (request->revision() > head_.revision) {
    head_.revision = std::max(request->revision(), head_.gap.end);
    // Or a watch that waits for a skipped revision would pass over it without an error.
    changes_.Clear();
  }
  return ApplyCompact(fiber, body, store);
}

absl::StatusOr<std::string> KvMachine::ApplyAlarm(std::string_view body,
                                                  machine::StoreTransaction& store) {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::AlarmRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  auto& response = messages.New<etcdserverpb::AlarmResponse>();
  alarms_.Change(*request, head_.revision, store, response);
  return EncodeResponse(response);
}

absl::StatusOr<std::string> KvMachine::ApplyHashReport(std::string_view body,
                                                       machine::StoreTransaction& store) {
  internal::HashReport report;
  if (!report.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return EncodeRefusal(kUnknownCommand);
  }
  if (hash_checks_.Add(report, store)) {
    etcdserverpb::AlarmRequest raised;
    raised.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    raised.set_memberid(report.member());
    raised.set_alarm(etcdserverpb::CORRUPT);
    etcdserverpb::AlarmResponse ignored;
    alarms_.Change(raised, head_.revision, store, ignored);
  }
  return EncodeResponse(std::string_view());
}

absl::StatusOr<std::string> KvMachine::ApplyLease(Fiber& fiber, CommandKind kind,
                                                  std::string_view body,
                                                  machine::StoreTransaction& store,
                                                  const machine::ApplyContext& context) {
  const Verdict verdict = alarms_.Refusal(kind, kind == CommandKind::kLeaseGrant);
  if (verdict == nullptr) {
    const bool had_leases = lessor_.leases().size() > 0;
    auto outcome = lessor_.Apply(fiber, kind, body, store, context);
    if (!had_leases && lessor_.leases().size() > 0) work_.WakeAll();
    return outcome;
  }
  if (kind == CommandKind::kLeaseTick) lessor_.HoldTime(fiber.now());
  return EncodeRefusal(*verdict);
}

absl::StatusOr<std::string> KvMachine::ApplyStandbyStep(Fiber& fiber, std::string_view body,
                                                        machine::ApplyContext& context) {
  const int64_t compacted = head_.compacted;
  const bool was_standby = standby_.is_standby();
  // A standby has no watches, so `changes_` needs no notes.
  auto outcome = standby_.Apply(fiber, body, context.store(), context);
  if (was_standby) changes_.Clear();
  if (head_.compacted > compacted) SetUnswept(true);
  if (was_standby && !standby_.is_standby()) work_.WakeAll();  // leases need ticks now
  return outcome;
}

std::optional<std::string> KvMachine::PredictResult(std::string_view command,
                                                    const machine::Backlog& backlog) {
  if (standby_.is_standby() || alarms_.Refusal(CommandKind::kLeaseRenew, false) != nullptr)
    return std::nullopt;
  return PredictRenewal(lessor_.leases(), auth_.is_on(), command, backlog);
}

absl::StatusOr<std::string> KvMachine::QueryAlarms(std::string_view body) const {
  Messages messages;
  const auto* request = messages.Parse<etcdserverpb::AlarmRequest>(body);
  if (request == nullptr) return EncodeRefusal(kUnknownCommand);
  auto& response = messages.New<etcdserverpb::AlarmResponse>();
  alarms_.List(*request, response);
  return EncodeResponse(response);
}

void KvMachine::SetUnswept(bool unswept) {
  unswept_ = unswept || layout_.is_migrating();
  if (unswept_) work_.WakeAll();
}

absl::StatusOr<std::string> KvMachine::Query(Fiber& fiber, std::string_view request,
                                             const machine::StoreView& view) {
  const size_t cap = TakeCap(request);
  Actor actor;
  if (!TakeActor(request, actor) || request.empty()) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Verdict unserved, standby_.RefusalOfQuery(fiber, request, view));
  if (unserved != nullptr) return EncodeRefusal(*unserved);
  ASSIGN_OR_RETURN(const Verdict refusal, CheckQuery(fiber, auth_, actor, request, view));
  if (refusal != nullptr) return EncodeRefusal(*refusal);
  const std::string_view body = request.substr(1);
  const auto kind = static_cast<CommandKind>(request.front());
  if (Verdict verdict = alarms_.Refusal(kind, false)) return EncodeRefusal(*verdict);
  ResponseMeter meter(limits_.bytes_max, &reads_);
  meter.Cap(cap);
  // Every large range reserves this much in advance, which the meter does not see.
  range_bytes_ = std::min(range_bytes_, limits_.bytes_max / kReadsAtOnce);
  switch (kind) {
    case CommandKind::kRange:
      ++counts_.ranges;
      return QueryRange(fiber, body, view, key_counts_, range_bytes_, meter);
    case CommandKind::kRangePart:
      return QueryRangePart(fiber, body, view, range_bytes_, meter);
    case CommandKind::kTxn:
      return QueryTxn(fiber, body, view, counts_, key_counts_, meter);
    case CommandKind::kKeyCount:
      return QueryKeyCount(fiber, view, key_counts_);
    case CommandKind::kStoredBytes:
      return QueryStoredBytes(fiber, view, lessor_.leases().size(), body);
    case CommandKind::kHashKv:
      return QueryHashKv(fiber, body, view);
    case CommandKind::kState:
      return QueryState(fiber, view);
    case CommandKind::kAlarms:
    case CommandKind::kServing:
      return QueryAlarms(body);
    case CommandKind::kStandbyState:
      return StandbyPhases::Query(fiber, view);
    case CommandKind::kStandbyDigest:
      return QueryStandbyDigest(fiber, view, body);
    case CommandKind::kLeaseTimeToLive:
    case CommandKind::kLeases:
      return lessor_.Query(fiber, kind, body, view, &meter);
    case CommandKind::kAuthFacts:
      return QueryAuth(auth_, body, head_.revision);
    case CommandKind::kHashReports:
      return EncodeResponse(hash_checks_.reports());
    case CommandKind::kHashPart:
      return QueryHashPart(fiber, view, body);
    case CommandKind::kLeaseRenew:
      return lessor_.Promise(fiber, body, view);
    case CommandKind::kMayRenew:
      return QueryMayRenew(fiber, auth_, actor, body, view);
    case CommandKind::kUserSpace:
      return QueryUserSpace(fiber, auth_, actor, body, view, key_sizes_);
    case CommandKind::kTimes:
      return QueryTimes(fiber, view, body);
    case CommandKind::kChangedKeys:
      return QueryChangedKeys(fiber, view, body, meter);
    case CommandKind::kChanges:
      return ExecuteChangeQuery(fiber, view, changes_, body);
    default:
      return EncodeRefusal(kUnknownCommand);
  }
}

absl::Status KvMachine::Load(Fiber& fiber, const machine::StoreView& view) {
  recent_.Clear();
  changes_.Clear();
  ASSIGN_OR_RETURN(head_, ReadHead(fiber, view));
  if (mutant::Enabled(mutant::kM424LoadForgetsLastCompaction)) {
    head_.compacted = std::min(head_.compacted, head_.revision - 1);
  }
  ASSIGN_OR_RETURN(layout_, ValueLayout::Read(fiber, view));
  ASSIGN_OR_RETURN(alarms_, Alarms::Read(fiber, view));
  ASSIGN_OR_RETURN(hash_checks_, HashChecks::Read(fiber, view));
  RETURN_IF_ERROR(lessor_.Load(fiber, view));
  RETURN_IF_ERROR(auth_.Load(fiber, view));
  RETURN_IF_ERROR(standby_.Load(fiber, view));
  ASSIGN_OR_RETURN(const Revision position, SweepPosition(fiber, view));
  SetUnswept(position.main < head_.compacted);
  return absl::OkStatus();
}

void KvMachine::RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) {
  lessor_.OnElected(leader.term());
  LeaderDuty(fiber, leader);
}

void KvMachine::LeaderDuty(Fiber& fiber, machine::Proposer& plain) {
  MemberProposer proposer(plain, auth_);
  const auto writes = [this] { return counts_.puts + counts_.deletes; };
  SweepPace pace(kSweepChanges(), kSweepsUnderWay());
  pace.Restart(writes());
  const auto sweep = [&](Fiber& one) {
    const MonoTime began = one.now();
    const auto outcome =
        proposer.Propose(one, EncodeCommand(CommandKind::kSweep, ""), began + kSweepTimeout);
    // Not applied, or not known to be: sweeping once too often does no harm.
    if (!outcome.ok()) one.SleepFor(kSweepRetryPause);
    pace.OnEnded(began, one.now());
  };
  fiber::Scope sweeps(fiber.scheduler());
  fiber::Scope ticks(fiber.scheduler());
  while (true) {
    if (lessor_.leases().size() > 0 && ticks.size() == 0 && !standby_.is_standby()) {
      ticks.Spawn("kv.lease_ticks", [&](Fiber& one) { lessor_.RunTicks(one, proposer); });
    }
    if (!unswept_) {
      work_.Wait(fiber);
      pace.Restart(writes());
      continue;
    }
    while (pace.TryStart(fiber.now(), writes())) sweeps.Spawn("kv.sweep", sweep);
    fiber.SleepFor(kSweepPause);
  }
}

void KvMachine::NoteTime(std::string_view request, std::string_view result, Duration took) {
  const bool is_capped = TakeCap(request) < kResponseBytesCeiling;
  Actor actor;
  if (!TakeActor(request, actor) || request.empty() || result.empty()) return;
  if (result.substr(1) == kWriteNeedsRoom.text) return;  // its next attempt counts
  const bool is_ok = result.front() == 0 || result.substr(1) == kResponseNotKept.text ||
                     (is_capped && result.substr(1) == kResponseOverLimit.text);
  counts_.NoteTime(static_cast<CommandKind>(request.front()), is_ok, took);
}

std::string KvMachine::DescribeCommand(std::string_view command) const {
  Actor actor;
  if (!TakeActor(command, actor) || command.empty()) return "nothing";
  return absl::StrCat(NameOf(static_cast<CommandKind>(command.front())), ", ", command.size(),
                      " bytes");
}

absl::Status KvMachine::CheckInvariants(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const StandbyState standby, ReadStandbyState(fiber, view));
  if (standby.phase() == StandbyState::LOADING) return absl::OkStatus();
  // A standby copies etcd's puts despite its own alarms.
  if (standby.phase() == StandbyState::NONE) RETURN_IF_ERROR(CheckAlarms(fiber, view));
  return CheckKeySpace(fiber, view);
}

}  // namespace lockstep::kv
