#include "workloads/cluster/conformance/machine_work.h"

#include "framework/base/status_macros.h"
#include "kv/api/watch/watch_batch.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/capped_write.h"
#include "kv/state/mvcc/planned_response.h"
#include "kv/state/mvcc/stored_bytes.h"
#include "kv/state/watch/change_query.h"

namespace lockstep::mixed {
namespace {

void NoteWork(MachineScript& script, const std::string& request) {
  script.NoteRequest(kv::NameOf(static_cast<CommandKind>(request.front())), request.substr(1));
}

std::string DrawWriteWithPrevious(MachineScript& script) {
  pb::RequestOp op;
  if (script.Chance(50)) {
    *op.mutable_request_put() = PutOf(script.Key());
    op.mutable_request_put()->set_prev_kv(true);
  } else {
    *op.mutable_request_delete_range() = script.requests.DeleteRange();
    op.mutable_request_delete_range()->set_prev_kv(true);
  }
  pb::TxnRequest txn;
  *txn.add_success() = op;
  if (script.Chance(40)) return kv::EncodeCommand(CommandKind::kTxn, txn);
  return op.has_request_put()
             ? kv::EncodeCommand(CommandKind::kPut, op.request_put())
             : kv::EncodeCommand(CommandKind::kDeleteRange, op.request_delete_range());
}

std::string DrawQueryOfRows(MachineScript& script) {
  using enum CommandKind;
  pb::RangeRequest part = AllKeysAt(script.Chance(50) ? script.Revision() : 0);
  part.set_limit(script.Between(1, 9));
  pb::RangeRequest count = AllKeysAt(script.Revision());
  count.set_count_only(true);
  kv::TimesRequest times;
  times.add_revisions(script.Revision());
  times.set_before_ms(script.machine->head().time_ms);
  kv::ChangedKeysRequest changed;
  changed.set_key(kZeroKey);
  changed.set_range_end(kZeroKey);
  changed.set_after(script.Revision());
  changed.set_until(script.revision());
  return script.OneOf(
      {kv::EncodeCommand(kRange, script.requests.Range(script.revision())),
       kv::EncodeCommand(kRange, AllKeysAt(script.Revision())), kv::EncodeCommand(kRange, count),
       kv::EncodeCommand(kRangePart, part), kv::EncodeCommand(kHashKv, ""),
       kv::EncodeCommand(kState, ""), kv::EncodeCommand(kKeyCount, ""),
       kv::EncodeCommand(kTimes, times), kv::EncodeCommand(kChangedKeys, changed),
       kv::EncodeCommand(kLeaseRenew, '\0' + Numbers(script.Lease()).SerializeAsString()),
       kv::EncodeCommand(kLeaseTimeToLive, Numbers(script.Lease(), 1)),
       kv::EncodeCommand(kUserSpace, kv::EncodeCommand(kPut, PutOf(script.Key()))),
       kv::EncodeCommand(kUserSpace, kv::EncodeCommand(kPut, PutOf(script.Key())))});
}

// A page has its rows as they are stored, so only its events show a malformed one.
MachineWork DrawChangesWork(MachineScript& script) {
  const std::string query =
      kv::EncodeChangeQuery({.from = script.Revision(),
                             .bytes_max = 4000,
                             .wants_previous = true,
                             .part_bytes_max = script.OneOf<uint64_t>({0, 9})});
  NoteWork(script, query);
  return [&script, query](kv::KvMachine& twin,
                          machine::StoreTransaction& rows) -> absl::StatusOr<std::string> {
    ASSIGN_OR_RETURN(std::string outcome,
                     twin.Query(script.fiber(), OnBehalfOf(kMember, query), rows));
    if (FromOutcome(outcome).code != 0) return outcome;
    ASSIGN_OR_RETURN(kv::WatchBatch page, kv::WatchBatch::Decode(std::move(outcome)));
    std::string events;
    for (size_t i = 0; i < page.size(); ++i) events += page.Encoded(i, /*with_previous=*/true);
    return events;
  };
}

}  // namespace

MachineWork DrawCommandWork(MachineScript& script) {
  using enum CommandKind;
  const size_t write_cap = script.Below(2000);
  const std::string command = script.OneOf(
      {kv::EncodeCommand(kTxn, script.requests.Txn(script.revision(), 2)),
       kv::EncodeCommand(kPut, PutOf(script.Key())),
       kv::EncodeCommand(kDeleteRange, script.requests.DeleteRange()),
       kv::EncodeCommand(kCompact, Numbers(script.Revision())),
       kv::EncodeCommand(kLeaseRevoke, Numbers(script.Lease())), kv::EncodeCommand(kSweep, ""),
       DrawWriteWithPrevious(script) + kv::EncodeWriteCap(write_cap)});
  NoteWork(script, command);
  return [&script, sent = OnBehalfOf(script.DrawLogin(), command),
          now = script.environment().clock.Wall()](kv::KvMachine& twin,
                                                   machine::StoreTransaction& rows) {
    ScriptContext context(rows, now, /*awaits=*/true);
    return twin.Apply(script.fiber(), sent, context);
  };
}

MachineWork DrawQueryWork(MachineScript& script) {
  if (script.Chance(12)) return DrawChangesWork(script);
  if (script.Chance(20)) {
    const pb::RequestOp read = DrawValidRead(script);
    return [&script, read](kv::KvMachine&, machine::StoreTransaction& rows) {
      return ReadInPieces(script.fiber(), rows, read, {}, INT64_MAX);
    };
  }
  const std::string query = DrawQueryOfRows(script);
  NoteWork(script, query);
  const bool has_ttl = query.front() == static_cast<char>(CommandKind::kLeaseTimeToLive);
  const bool follows_cache = script.Chance(50);
  return [&script, has_ttl, follows_cache, sent = OnBehalfOf(script.DrawLogin(), query)](
             kv::KvMachine& twin, machine::StoreTransaction& rows) -> absl::StatusOr<std::string> {
    // Counts and sizes are then derived from the changes since that view.
    if (follows_cache) RETURN_IF_ERROR(twin.Query(script.fiber(), sent, *script.old_view).status());
    ASSIGN_OR_RETURN(std::string outcome, twin.Query(script.fiber(), sent, rows));
    if (!has_ttl || FromOutcome(outcome).code != 0) return outcome;
    auto lease = Parse<pb::LeaseTimeToLiveResponse>(FromOutcome(outcome).body);
    lease.clear_ttl();
    return kv::EncodeResponse(lease);
  };
}

pb::RequestOp DrawValidRead(MachineScript& script) {
  for (;;) {
    pb::RequestOp read;
    pb::RangeRequest range =
        script.Chance(50) ? AllKeysAt() : script.requests.Range(script.revision());
    if (script.Chance(30)) range.set_revision(script.Revision());
    if (script.Chance(30)) range.set_limit(script.Between(1, 5));
    if (script.Chance(30)) range.set_sort_order(pb::RangeRequest::DESCEND);
    if (script.Chance(50)) {
      *read.mutable_request_range() = range;
    } else {
      *read.mutable_request_txn()->add_success()->mutable_request_range() = range;
      *read.mutable_request_txn()->add_success()->mutable_request_range() = RangeOf(script.Key());
    }
    if (kv::KvModel::Validate(read).code != 0) continue;
    script.NoteRequest("a read in pieces", read.SerializeAsString());
    return read;
  }
}

absl::StatusOr<std::string> ReadInPieces(Fiber& fiber, const machine::StoreView& view,
                                         const pb::RequestOp& read,
                                         const kv::ResponseLimits& limits, int64_t good_pieces) {
  ASSIGN_OR_RETURN(const kv::Head head, kv::ReadHead(fiber, view));
  kv::KeyCounts counts;
  kv::ResponseMeter meter(limits.bytes_max);
  const kv::PlanSource source{view, head, counts, meter};
  kv::PlannedResponse response(source, limits.result_bytes_max);
  ASSIGN_OR_RETURN(const kv::Verdict refusal, read.has_request_txn()
                                                  ? response.Plan(fiber, read.request_txn(), {})
                                                  : response.Plan(fiber, read.request_range(), {}));
  if (refusal != nullptr) return kv::EncodeRefusal(*refusal);
  std::string bytes;
  RETURN_IF_ERROR(response.Write(fiber, [&](std::string_view piece) {
    bytes += piece;
    return good_pieces-- == 0 ? absl::CancelledError("the client has gone") : absl::OkStatus();
  }));
  if (good_pieces < 0) return absl::InternalError("a response goes on after a failed write");
  if (bytes.size() != response.bytes()) return absl::InternalError("a response has another size");
  return kv::EncodeResponse(bytes);
}

}  // namespace lockstep::mixed
