// Other ways to the same result: a replica that has just started and meets a failing read, a
// response that is sent while it is read, the prediction of a renewal, a write with a cap, and the
// changes that stay in memory through a compaction.
#include "kv/state/capped_write.h"
#include "kv/state/lease/renewal_prediction.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/range.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/watch/recent_changes.h"
#include "workloads/cluster/conformance/machine_work.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::mixed {
namespace {

// Long scans repeat themselves, so the stride grows.
void FailReadsInTurn(MachineScript& script, const MachineWork& work) {
  const auto twin = std::make_unique<kv::KvMachine>(script.limits);
  for (int failing = 1;; failing += 1 + static_cast<int>(script.Between(0, failing / 4))) {
    const auto discarded = script.rows->Begin();
    script.ExpectOk(twin->Load(script.fiber(), *discarded));
    kv::CountingStore counted(*discarded, failing);
    const absl::Status status = work(*twin, counted).status();
    if (counted.reads() < failing) return script.ExpectOk(status);
    script.Require(absl::IsUnavailable(status),
                   absl::StrCat("the error of read ", failing, ", not ", status.ToString()));
  }
}

void FailReadsOfCommand(MachineScript& script) { FailReadsInTurn(script, DrawCommandWork(script)); }

void FailReadsOfQuery(MachineScript& script) { FailReadsInTurn(script, DrawQueryWork(script)); }

void ReadPlannedResponse(MachineScript& script) {
  const pb::RequestOp read = DrawValidRead(script);
  const auto view = script.rows->Snapshot();
  const auto in_pieces = [&](const kv::ResponseLimits& limits, int64_t good_pieces = INT64_MAX) {
    return ReadInPieces(script.fiber(), *view, read, limits, good_pieces);
  };
  const std::string whole = script.ValueOf(in_pieces({}));
  const auto cut = in_pieces({}, script.Between(0, 6));
  script.Require(cut.ok() ? *cut == whole : absl::IsCancelled(cut.status()), "the sink's error");
  const Answer answer = FromOutcome(whole);
  const size_t limit = script.Below(2 * whole.size());
  const Answer refusal = Refuse(kv::kResponseOverLimit);
  script.Expect(FromOutcome(script.ValueOf(in_pieces({.result_bytes_max = limit}))),
                answer.code == 0 && answer.body.size() > limit ? refusal : answer);
  const Answer sorted = FromOutcome(script.ValueOf(in_pieces({.bytes_max = limit})));
  if (sorted != refusal) script.Expect(sorted, answer);
  if (script.model.HasAlarm(pb::CORRUPT)) return;
  script.Expect(
      answer, script.model.Try(kMember,
                               read.has_request_txn()
                                   ? kv::EncodeCommand(CommandKind::kTxn, read.request_txn())
                                   : kv::EncodeCommand(CommandKind::kRange, read.request_range())));
}

void FailReadsOfCheck(MachineScript& script) {
  script.NoteRequest("the check of invariants", "");
  FailReadsInTurn(
      script,
      [&](kv::KvMachine& twin, machine::StoreTransaction& rows) -> absl::StatusOr<std::string> {
        if (absl::Status status = twin.CheckInvariants(script.fiber(), rows); !status.ok())
          return status;
        return "";
      });
}

std::string RenewalOf(MachineScript& script) {
  kv::internal::LeaseRenewRequest renewal;
  for (int i = 0; i < 3; ++i) renewal.add_ids(script.Lease());
  return kv::EncodeCommand(CommandKind::kLeaseRenew, renewal);
}

std::string DrawEarlierCommand(MachineScript& script, const KeyspaceModel& model) {
  using enum CommandKind;
  if (model.HasAlarm(pb::CORRUPT) || model.HasAlarm(pb::NOSPACE)) {
    const auto [type, member] = *model.alarms().begin();
    return kv::EncodeCommand(kAlarm, AlarmOf(pb::AlarmRequest::DEACTIVATE, type, member));
  }
  if (script.Chance(3))
    return kv::EncodeCommand(kAlarm, AlarmOf(pb::AlarmRequest::ACTIVATE, pb::CORRUPT, 1));
  if (script.Chance(6))
    return AuthCommand(script.OneOf({AuthOp::kEnable, AuthOp::kDisable}), Strings());
  const int64_t lease = script.Lease();
  if (model.keys().LeaseTtls().empty() || script.Chance(35))
    return kv::EncodeCommand(kLeaseGrant, LeaseOf(lease, script.Between(1, 3)));
  if (script.Chance(40))
    return script.OneOf({RenewalOf(script), kv::EncodeCommand(kLeaseRevoke, Numbers(lease))});
  kv::internal::LeaseTick tick;
  tick.set_from(model.keys().lease_time() + (script.Chance(10) ? 1 : 0));
  tick.set_to(tick.from() + script.OneOf({1, 999, 1000, 1000}));
  tick.set_until(tick.to());
  return kv::EncodeCommand(kLeaseTick, tick);
}

// It changes nothing.
std::string DrawMalformedCommand(MachineScript& script, const KeyspaceModel& model) {
  using enum CommandKind;
  kv::internal::LeaseTick tick;
  tick.set_from(model.keys().lease_time());
  tick.set_to(tick.from() + script.OneOf({0, 5000}));
  tick.set_until(tick.to() - 1);
  const std::string unreadable =
      kv::EncodeCommand(script.OneOf({kLeaseGrant, kLeaseRenew, kLeaseTick}), kGarbage);
  const std::string command = script.OneOf({unreadable, kv::EncodeCommand(kLeaseTick, tick), {}});
  return script.Chance(10) ? kv::EncodeCommand(kAsUser, "") : OnBehalfOf(kMember, command);
}

void PredictRenewal(MachineScript& script) {
  KeyspaceModel future = script.model;
  std::vector<std::pair<Login, std::string>> earlier;
  std::vector<std::string> sent;
  while (script.Chance(75)) {
    const Login login = script.Chance(80) ? kMember : script.OneOf({Login(), script.DrawLogin()});
    const std::string& command =
        earlier.emplace_back(login, DrawEarlierCommand(script, future)).second;
    sent.push_back(OnBehalfOf(login, command));
    future.Apply(login, command);
    if (script.Chance(10)) sent.push_back(DrawMalformedCommand(script, future));
  }
  const Login login = script.Chance(80) ? kMember : script.OneOf({Login(), script.DrawLogin()});
  const std::string renewal = RenewalOf(script);
  const auto predicted =
      script.machine->PredictResult(OnBehalfOf(login, renewal), {{sent.begin(), sent.end()}});
  for (const auto& [sender, command] : earlier) script.Write(sender, command);
  if (!predicted)
    return script.Require(!earlier.empty() || !login.is_member || future.HasAlarm(pb::CORRUPT),
                          "a prediction");
  const Answer expected = future.Apply(login, renewal);
  const Answer told = FromOutcome(*predicted);
  if (expected.code != 0 || told.code != 0) return script.Expect(told, expected);
  script.Require(std::ranges::equal(Parse<kv::internal::LeaseRenewResponse>(told.body).ttls(),
                                    Parse<kv::internal::LeaseRenewResponse>(expected.body).ttls(),
                                    [](int64_t ttl, int64_t right) {
                                      return ttl == right || ttl == kv::kUndecidedTtl;
                                    }),
                 "a renewal is predicted rightly, or left undecided");
}

size_t BytesOfKeysIn(const pb::ResponseOp& op) {
  size_t bytes = 0;
  const auto add = [&](const mvccpb::KeyValue& row) {
    bytes += kv::ObjectBytes(row.key(), row.value());
  };
  if (op.response_put().has_prev_kv()) add(op.response_put().prev_kv());
  for (const auto& row : op.response_range().kvs()) add(row);
  for (const auto& row : op.response_delete_range().prev_kvs()) add(row);
  for (const pb::ResponseOp& inner : op.response_txn().responses()) bytes += BytesOfKeysIn(inner);
  return bytes;
}

// Its ranges see the writes before them, and its writes return what they replace.
pb::TxnRequest DrawTxnThatReturnsKeys(MachineScript& script) {
  pb::TxnRequest txn;
  for (int64_t left = script.Between(1, 4); left > 0; --left) {
    pb::RequestOp& op = *txn.add_success();
    if (script.Chance(35)) {
      pb::PutRequest& put = *op.mutable_request_put() = PutOf(script.Key());
      put.set_ignore_value(script.Chance(20));
      put.set_value(put.ignore_value() ? "" : script.Value());
      put.set_prev_kv(script.Chance(70));
    } else if (script.Chance(45)) {
      *op.mutable_request_delete_range() = script.requests.DeleteRange();
      op.mutable_request_delete_range()->set_prev_kv(script.Chance(70));
    } else {
      *op.mutable_request_range() =
          script.Chance(30) ? AllKeysAt() : script.requests.Range(script.revision());
    }
  }
  return txn;
}

// The response of the same write without a cap tells which caps are too small.
void CapWrite(MachineScript& script) {
  const pb::TxnRequest txn = DrawTxnThatReturnsKeys(script);
  const pb::RequestOp& first = txn.success(0);
  const bool is_single = txn.success_size() == 1 && !first.has_request_range();
  std::string command = kv::EncodeCommand(CommandKind::kTxn, txn);
  if (is_single) {
    command = first.has_request_put()
                  ? kv::EncodeCommand(CommandKind::kPut, first.request_put())
                  : kv::EncodeCommand(CommandKind::kDeleteRange, first.request_delete_range());
  }
  script.NoteRequest(kv::NameOf(static_cast<CommandKind>(command.front())), command.substr(1));
  std::optional<kv::NeededRoom> needed;
  const auto apply = [&](size_t cap) {
    const auto twin = std::make_unique<kv::KvMachine>(kv::ResponseLimits());
    const auto discarded = script.rows->Begin();
    script.ExpectOk(twin->Load(script.fiber(), *discarded));
    ScriptContext context(*discarded, script.environment().clock.Wall(), /*awaits=*/true);
    const std::string sent = cap == kv::kNoWriteCap ? command : command + kv::EncodeWriteCap(cap);
    const std::string result =
        script.ValueOf(twin->Apply(script.fiber(), OnBehalfOf(kMember, sent), context));
    if (FromOutcome(result) == Refuse(kv::kWriteNeedsRoom)) {
      script.Expect(twin->head().revision, script.revision());
      needed = kv::NeededRoom::Decode(context.answer.value_or(result).substr(result.size()));
    }
    return FromOutcome(result);
  };
  const Answer whole = apply(kv::kNoWriteCap);
  if (whole.code != 0) return;
  pb::ResponseOp response;
  if (!is_single) {
    *response.mutable_response_txn() = Parse<pb::TxnResponse>(whole.body);
  } else if (first.has_request_put()) {
    *response.mutable_response_put() = Parse<pb::PutResponse>(whole.body);
  } else {
    *response.mutable_response_delete_range() = Parse<pb::DeleteRangeResponse>(whole.body);
  }
  const size_t bytes = BytesOfKeysIn(response);
  // Only the bound of a transaction is an estimate.
  if (is_single) script.Expect(apply(bytes), whole);
  if (bytes == 0) return;
  script.Expect(apply(script.Chance(70) ? bytes - 1 : script.Below(bytes)), kv::kWriteNeedsRoom);
  script.Require(needed.has_value(), "the size for the next attempt");
  script.Expect(apply(needed.value_or(kv::NeededRoom()).cap), whole);
}

// A compaction keeps the previous values of the changes that a follower has yet to read. It must
// not read or keep others, because too many of them end all watches.
void CompactUnreadChanges(MachineScript& script) {
  const int64_t first = std::max(script.compacted() + 1, script.revision() - 5);
  if (first > script.revision()) return;
  script.NoteRequest("a compaction of unread changes", "");
  const auto rows = script.rows->Begin();
  kv::RecentChanges recent;
  recent.Follow(first);
  const auto row = rows->NewIterator(machine::Column::kIndex);
  for (row->Seek(script.fiber(), kv::RevisionKey({first, 0}));
       row->Valid() && row->key() < kv::kRevisionsEnd; row->Next(script.fiber()))
    recent.Note(script.ValueOf(kv::DecodeRevisionKey(row->key())), row->value());
  int64_t slowest = INT64_MAX;
  for (const uint8_t follower : {uint8_t{0}, uint8_t{1}}) {
    const int64_t unread = script.Between(first, script.revision() + 1);
    recent.Follow(unread, follower);
    slowest = std::min(slowest, unread);
  }
  const int64_t compacted = script.Between(first, script.revision());
  const kv::CountingStore counted(*rows);
  script.ExpectOk(recent.KeepFrom(script.fiber(), counted, compacted));
  script.Require(slowest < compacted || counted.reads() == 0, "no read for synced followers");
  script.Require(!recent.Reaches(std::min(slowest, compacted) - 1), "no change without its past");
  if (!recent.Reaches(slowest)) return;
  for (auto one = recent.Find(slowest); one != recent.end(); ++one) {
    const kv::Change change = script.ValueOf(kv::DecodeChange(one->row, one->revision));
    script.Expect(one->previous.has_value(),
                  one->revision.main < compacted && change.previous.has_value());
  }
}

}  // namespace

std::vector<MachineStep> MachineTwins() {
  return {{12, FailReadsOfCommand},  {10, FailReadsOfQuery}, {1, FailReadsOfCheck},
          {6, ReadPlannedResponse},  {40, PredictRenewal},   {40, CapWrite},
          {12, CompactUnreadChanges}};
}

}  // namespace lockstep::mixed
