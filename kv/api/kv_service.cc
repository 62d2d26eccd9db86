#include "kv/api/kv_service.h"

#include <string>
#include <utility>

#include "framework/node/main_group_news.h"
#include "framework/runtime/timeline.h"
#include "kv/api/errors.h"
#include "kv/api/mutants.h"
#include "kv/api/range_stream.h"
#include "kv/proto/revisions.pb.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/request_checks.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using replica::Consistency;

Consistency WantedConsistency(bool is_serializable) {
  const bool local = is_serializable || mutant::Enabled(mutant::kM75StaleSerializableRead);
  return local ? Consistency::kSerializable : Consistency::kLinearizable;
}

// The state machine takes a comparison that it does not know for true.
GrpcStatus CheckCompares(const etcdserverpb::TxnRequest& txn) {
  using etcdserverpb::Compare;
  for (const Compare& compare : txn.compare()) {
    if (!Compare::CompareResult_IsValid(compare.result()))
      return UnknownEnumValue("compare result", compare.result());
    if (!Compare::CompareTarget_IsValid(compare.target()))
      return UnknownEnumValue("compare target", compare.target());
  }
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (!op.has_request_txn()) continue;
      if (GrpcStatus known = CheckCompares(op.request_txn()); !known.ok()) return known;
    }
  }
  return {};
}

void NoteFirstKeys(Fiber& fiber, const etcdserverpb::TxnRequest& txn) {
  const auto note = [&](const auto& part) {
    runtime::NoteKeys(fiber, part.key(), part.range_end());
  };
  if (!txn.compare().empty()) return note(txn.compare(0));
  if (txn.success().empty()) return;
  const etcdserverpb::RequestOp& op = txn.success(0);
  if (op.has_request_range()) note(op.request_range());
  if (op.has_request_delete_range()) note(op.request_delete_range());
  if (op.has_request_put()) runtime::NoteKeys(fiber, op.request_put().key());
  if (op.has_request_txn()) NoteFirstKeys(fiber, op.request_txn());
}

}  // namespace

std::optional<Consistency> PlanRead(Fiber& fiber, const etcdserverpb::RangeRequest& range, int) {
  if (CheckRange(range) != nullptr) return std::nullopt;
  runtime::NoteKeys(fiber, range.key(), range.range_end());
  return WantedConsistency(range.serializable());
}

std::optional<Consistency> PlanRead(Fiber& fiber, const etcdserverpb::TxnRequest& txn,
                                    int txn_ops_max) {
  if (!IsReadOnly(txn) || CheckTxn(txn, txn_ops_max) != nullptr || !CheckCompares(txn).ok())
    return std::nullopt;
  NoteFirstKeys(fiber, txn);
  return WantedConsistency(IsSerializable(txn));
}

void KvService::AddTo(Gate& gate) {
  gate.Add("/etcdserverpb.KV/Range", this, &KvService::Range);
  gate.AddStreaming("/etcdserverpb.KV/RangeStream", this, &KvService::RangeStream);
  gate.Add("/etcdserverpb.KV/Put", this, &KvService::Put);
  gate.Add("/etcdserverpb.KV/DeleteRange", this, &KvService::DeleteRange);
  gate.Add("/etcdserverpb.KV/Txn", this, &KvService::Txn);
  gate.Add("/etcdserverpb.KV/Compact", this, &KvService::Compact);
  gate.Add("/lockstep.kv.Revisions/Advance", this, &KvService::AdvanceRevision);
  gate.Add("/lockstep.kv.Revisions/Times", this, &KvService::Times);
  gate.Add("/lockstep.kv.Revisions/ChangedKeys", this, &KvService::ChangedKeys);
}

GrpcStatus KvService::Range(const Call& call, const etcdserverpb::RangeRequest& range) {
  runtime::NoteKeys(call.fiber, range.key(), range.range_end());
  if (const Verdict verdict = CheckRange(range)) return ToGrpcStatus(*verdict);
  return caller_.Read(call, CommandKind::kRange, WantedConsistency(range.serializable()),
                      IsLookup(range));
}

GrpcStatus KvService::RangeStream(const Call& call, edge::GrpcServerStream& stream) {
  std::string message;
  etcdserverpb::RangeRequest range;
  if (!stream.Read(call.fiber, &message) || !Parse(message, range)) {
    return ToGrpcStatus(kMalformed);
  }
  if (const Verdict verdict = CheckRange(range)) return ToGrpcStatus(*verdict);
  runtime::NoteKeys(call.fiber, range.key(), range.range_end());
  const absl::Status has_state =
      replica::AwaitFirstState(call.fiber, caller_.group(), caller_.Deadline(call));
  if (!has_state.ok()) return ToGrpcStatus(has_state);
  return StreamRange(caller_, call, std::move(range), stream);
}

GrpcStatus KvService::Put(const Call& call, const etcdserverpb::PutRequest& put) {
  runtime::NoteKeys(call.fiber, put.key());
  if (const Verdict verdict = CheckPut(put)) return ToGrpcStatus(*verdict);
  GrpcStatus admitted = AdmitPuts(call, CommandKind::kPut, PutCost(put));
  if (!admitted.ok()) return admitted;
  return Write(call, CommandKind::kPut, put.prev_kv());
}

GrpcStatus KvService::DeleteRange(const Call& call, const etcdserverpb::DeleteRangeRequest& range) {
  runtime::NoteKeys(call.fiber, range.key(), range.range_end());
  if (const Verdict verdict = CheckDeleteRange(range)) return ToGrpcStatus(*verdict);
  return Write(call, CommandKind::kDeleteRange, range.prev_kv());
}

GrpcStatus KvService::Txn(const Call& call, const etcdserverpb::TxnRequest& txn) {
  if (const Verdict verdict = CheckTxn(txn, txn_ops_max_)) return ToGrpcStatus(*verdict);
  if (GrpcStatus known = CheckCompares(txn); !known.ok()) return known;
  NoteFirstKeys(call.fiber, txn);
  if (IsReadOnly(txn)) {
    return caller_.Read(call, CommandKind::kTxn, WantedConsistency(IsSerializable(txn)),
                        IsLookup(txn));
  }
  GrpcStatus admitted = AdmitPuts(call, CommandKind::kTxn, PutCost(txn));
  if (!admitted.ok()) return admitted;
  return Write(call, CommandKind::kTxn, AnswersKeys(txn));
}

GrpcStatus KvService::Write(const Call& call, CommandKind kind, bool answers_keys) {
  return answers_keys ? capped_.Write(call, kind) : caller_.Write(call, kind);
}

GrpcStatus KvService::AdmitPuts(const Call& call, CommandKind kind, size_t put_cost) {
  const auto& message = call.request.message;
  // A request that is refused anyway must not raise the alarm.
  if (message.size() > caller_.request_bytes_max()) return ToGrpcStatus(kRequestTooLarge);
  GrpcStatus admitted = user_quota_.Admit(call, kind, {message.data(), message.size()}, put_cost);
  return admitted.ok() ? space_.Admit(call, put_cost) : admitted;
}

GrpcStatus KvService::Compact(const Call& call, const etcdserverpb::CompactionRequest& compaction) {
  GrpcStatus compacted = caller_.Write(call, CommandKind::kCompact);
  if (!compacted.ok() || !compaction.physical()) return compacted;
  return AwaitSweep(call);
}

GrpcStatus KvService::AdvanceRevision(const Call& call, const etcdserverpb::CompactionRequest&) {
  const absl::Status agreed =
      caller_.group().EnsureAgreed(call.fiber, wire::kSmallResultsVersion, caller_.Deadline(call));
  if (absl::IsFailedPrecondition(agreed)) return GrpcStatus::Of(agreed);
  if (!agreed.ok()) return ToGrpcStatus(agreed);
  return caller_.Write(call, CommandKind::kAdvanceRevision);
}

GrpcStatus KvService::Times(const Call& call, const TimesRequest&) {
  GrpcStatus read =
      caller_.Read(call, CommandKind::kTimes, Consistency::kLinearizable, /*is_lookup=*/true);
  if (!read.ok()) return read;
  // The state machine knows neither of these. A reader merges the two messages.
  TimesResponse rest;
  rest.set_now_ms(Duration(caller_.environment().clock.Wall().ns) / Milliseconds(1));
  rest.set_group(caller_.group().group().value());
  rest.AppendToString(call.response);
  return read;
}

GrpcStatus KvService::ChangedKeys(const Call& call, const ChangedKeysRequest& request) {
  runtime::NoteKeys(call.fiber, request.key(), request.range_end());
  return caller_.Read(call, CommandKind::kChangedKeys, Consistency::kLinearizable);
}

GrpcStatus KvService::AwaitSweep(const Call& call) {
  while (true) {
    const Reply reply =
        caller_.Propose(call.fiber, EncodeCommand(CommandKind::kSweep, ""), caller_.Deadline(call));
    if (!reply.ok() || reply.response().empty()) return reply.status();
  }
}

}  // namespace lockstep::kv
