// Reads, writes and compactions, with every option.
#include <algorithm>
#include <set>
#include <vector>

#include "framework/edge/group_protocol.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/auth/auth_actor.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

const std::string kKv = "/etcdserverpb.KV/";

Reply SendRange(Turn& turn, const pb::RangeRequest& request) {
  return turn.Read(kKv + "Range", CommandKind::kRange, request, request.serializable());
}

void Range(Turn& turn) {
  pb::RangeRequest request = turn.requests.Range(turn.revision());
  if (request.range_end().empty()) request.set_key(turn.BurstKey().value_or(request.key()));
  SendRange(turn, request);
}

void Put(Turn& turn) {
  pb::PutRequest request = turn.requests.Put();
  if (!request.ignore_value()) request.set_value(turn.Chance(5) ? "" : turn.Value());
  if (request.lease() != 0) request.set_lease(turn.Lease());
  request.set_key(turn.BurstKey().value_or(request.key()));
  if (!WriteAndRepeat(turn, kKv + "Put", CommandKind::kPut, request).ok() || turn.Chance(75))
    return;
  turn.ChooseNode();
  SendRange(turn, RangeOf(request.key()));
}

void Delete(Turn& turn) {
  pb::DeleteRangeRequest request = turn.requests.DeleteRange();
  if (turn.Chance(50)) request.set_key(turn.Key());
  WriteAndRepeat(turn, kKv + "DeleteRange", CommandKind::kDeleteRange, request);
}

void Txn(Turn& turn) {
  pb::RequestOp op;
  pb::TxnRequest& txn = *op.mutable_request_txn() = turn.requests.Txn(turn.revision(), 2);
  // Random operands hardly ever hit the boundary.
  for (pb::Compare& compare : *txn.mutable_compare()) {
    if (compare.key().empty() || turn.Chance(50)) continue;
    for (const mvccpb::KeyValue& row : turn.ledger.model().Rows(RangeOf(compare.key()))) {
      if (compare.target() == pb::Compare::CREATE)
        compare.set_create_revision(row.create_revision());
      if (compare.target() == pb::Compare::MOD) compare.set_mod_revision(row.mod_revision());
      if (compare.target() == pb::Compare::VALUE) compare.set_value(row.value());
      if (compare.target() == pb::Compare::LEASE) compare.set_lease(row.lease());
    }
  }
  if (AnyOp(op, [](const auto& one) {
        return one.has_request_put() || one.has_request_delete_range();
      })) {
    WriteAndRepeat(turn, kKv + "Txn", CommandKind::kTxn, txn);
    return;
  }
  const bool is_linearizable =
      txn.success_size() + txn.failure_size() == 0 || AnyOp(op, [&](const auto& one) {
        return &one != &op && !one.request_range().serializable();
      });
  turn.Read(kKv + "Txn", CommandKind::kTxn, txn, !is_linearizable);
}

// Large revisions and leases with many keys need more than one chunk.
void PutMany(Turn& turn) {
  std::set<std::string> keys;
  for (int64_t left = turn.Between(2, 16); left > 0; --left) keys.insert(turn.Key());
  const int64_t lease =
      turn.stage.features.Has(Feature::kLeases) && turn.Chance(50) ? turn.Lease() : 0;
  pb::TxnRequest txn;
  for (const std::string& key : keys) {
    pb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(turn.Value());
    put.set_lease(lease);
  }
  turn.Write(kKv + "Txn", CommandKind::kTxn, txn);
}

// Two events for one key in one revision. Only nested transactions may do that.
void PutAndDelete(Turn& turn) {
  pb::TxnRequest txn;
  const auto nest = [&] { return txn.add_success()->mutable_request_txn()->add_success(); };
  pb::PutRequest& put = *nest()->mutable_request_put();
  put.set_key(turn.Key());
  put.set_value(turn.Value());
  nest()->mutable_request_delete_range()->set_key(put.key());
  turn.Write(kKv + "Txn", CommandKind::kTxn, txn);
}

void ListInPages(Turn& turn) {
  pb::RangeRequest request = PrefixRange("k");
  request.set_limit(turn.Between(1, 5));
  for (int pages = 0; pages < 4; ++pages) {
    const Reply reply = SendRange(turn, request);
    if (!reply.ok()) return;
    const auto page = Parse<pb::RangeResponse>(reply.answer.body);
    if (!page.more() || page.kvs().empty()) return;
    if (pages == 0) request.set_revision(page.header().revision());
    request.set_key(page.kvs().rbegin()->key() + '\0');
  }
}

void StreamRange(Turn& turn) {
  pb::RangeRequest request = RangeOf(turn.Chance(50) ? "k" : turn.Key(), "l");
  request.set_limit(turn.Chance(50) ? 0 : turn.Between(1, 20));
  request.set_count_only(turn.Chance(10));
  if (turn.Chance(30)) request.set_revision(turn.revision() - turn.Between(0, 9));
  Reply reply = turn.Stream(kKv + "RangeStream", {request.SerializeAsString()});
  pb::RangeResponse merged;
  for (const std::string& piece : reply.messages)
    merged.MergeFrom(Parse<pb::RangeStreamResponse>(piece).range_response());
  if (reply.ok()) reply.answer = Ok(merged);
  // A compaction may overtake the revision of the first piece.
  if (reply.answer == Refuse(kv::kCompacted) && request.revision() <= 0) {
    request.set_revision(turn.ledger.at(reply.fresh.first).model.keys().revision());
  }
  const std::string query = kv::EncodeCommand(CommandKind::kRange, request);
  turn.Judge(reply, reply.fresh,
             [&](const State& state) { return state.model.Try(turn.login, query); });
}

void ReadAtCompaction(Turn& turn) {
  pb::RangeRequest request = PrefixRange("k");
  request.set_revision(turn.ledger.model().keys().compacted() + turn.Between(-1, 1));
  SendRange(turn, request);
}

void Compact(Turn& turn) {
  pb::CompactionRequest request;
  request.set_revision(turn.revision() - (turn.Chance(40) ? 0 : turn.Between(-1, 30)));
  request.set_physical(turn.Chance(30));
  if (!WriteAndRepeat(turn, kKv + "Compact", CommandKind::kCompact, request).ok()) return;
  if (turn.Chance(20)) turn.host.plan.turns->SuggestSilence(turn.fiber);
  ReadAtCompaction(turn);
}

void Advance(Turn& turn) {
  pb::CompactionRequest request;
  request.set_revision(turn.revision() + turn.Between(-3, 9));
  turn.Write("/lockstep.kv.Revisions/Advance", CommandKind::kAdvanceRevision, request);
}

void ReadTimes(Turn& turn) {
  const Reply reply = turn.Call("/lockstep.kv.Revisions/Times", "");
  if (!turn.JudgeAccess(reply, reply.fresh, /*needs_root=*/false) || !reply.ok()) return;
  const auto times = Parse<kv::TimesResponse>(reply.answer.body);
  turn.Judge(reply, reply.fresh, [&](const State& state) {
    const bool is_of_state =
        times.header().revision() == state.model.keys().revision() &&
        times.compacted() == std::max<int64_t>(state.model.keys().compacted(), 0);
    return is_of_state ? reply.answer : Answer();
  });
}

// It is refused whenever a read of the old revision is, and has that revision's values.
void ReadChangedKeys(Turn& turn) {
  pb::RangeRequest range = PrefixRange("k");
  range.set_revision(std::max<int64_t>(turn.revision() - turn.Between(0, 20), 1));
  kv::ChangedKeysRequest request;
  request.set_key(range.key());
  request.set_range_end(range.range_end());
  request.set_after(range.revision());
  request.set_until(turn.revision());
  const Reply reply = turn.Call("/lockstep.kv.Revisions/ChangedKeys", request.SerializeAsString());
  turn.Judge(reply, reply.fresh, [&](const State& state) {
    Answer old = state.model.Try(turn.login, kv::EncodeCommand(CommandKind::kRange, range));
    if (old.code != 0 || !reply.ok()) return old;
    const auto rows = Parse<pb::RangeResponse>(old.body).kvs();
    const auto is_right = [&](const kv::ChangedKey& found) {
      const auto row = std::find_if(rows.begin(), rows.end(),
                                    [&](const auto& one) { return one.key() == found.key(); });
      return row == rows.end() ? !found.has_before()
                               : row->mod_revision() == found.before().revision() &&
                                     row->value() == found.value_before();
    };
    const auto page = Parse<kv::ChangedKeysResponse>(reply.answer.body);
    return std::all_of(page.keys().begin(), page.keys().end(), is_right) ? reply.answer : old;
  });
}

void HashKv(Turn& turn) {
  pb::HashKVRequest request;
  if (turn.Chance(50))
    request.set_revision(std::max<int64_t>(0, turn.revision() - turn.Between(0, 20)));
  const Reply reply = turn.Call("/etcdserverpb.Maintenance/HashKV", request.SerializeAsString());
  turn.Judge(reply, reply.freshest, [&](const State& state) {
    return state.model.Try(turn.login, kv::EncodeCommand(CommandKind::kHashKv, request));
  });
}

// The framework's methods take the state machine's own bytes. A key makes a repetition harmless.
void ProposeBytes(Turn& turn) {
  pb::PutRequest put;
  put.set_key(turn.Key());
  put.set_value(turn.Value());
  const std::string command = kv::EncodeCommand(CommandKind::kPut, put);
  const bool has_key = turn.Chance(60);
  if (has_key) turn.headers.Add(edge::kIdempotencyKeyHeader, put.value());
  turn.ledger.CountSent(command, 1);
  const size_t first = turn.ledger.position();
  for (int left = has_key ? 2 : 1; left > 0; --left, turn.ChooseNode()) {
    if (has_key && left == 1)
      turn.fiber.SleepFor(
          turn.host.plan.turns->DrawRepeat(turn.Below(UINT64_MAX)).value_or(Duration(0)));
    Reply reply = turn.Call(has_key ? edge::kGroupProposeOnce : edge::kGroupPropose,
                            kv::PutActor(kv::Actor::Node(), command));
    if (!turn.JudgeAccess(reply, reply.fresh, /*needs_root=*/true) || !reply.ok()) continue;
    reply.answer = FromOutcome(reply.answer.body);
    reply.during.first = reply.fresh.first = first;
    turn.login.is_member = true;
    turn.JudgeWrite(reply, command);
    turn.login.is_member = false;
  }
}

void QueryBytes(Turn& turn) {
  const std::string query = kv::EncodeCommand(CommandKind::kRange, PrefixRange("k"));
  Reply reply = turn.Call(edge::kGroupQuery, kv::PutActor(kv::Actor::Node(), query));
  if (!turn.JudgeAccess(reply, reply.fresh, /*needs_root=*/true) || !reply.ok()) return;
  reply.answer = FromOutcome(reply.answer.body);
  turn.Judge(reply, reply.fresh,
             [&](const State& state) { return state.model.Try({.is_member = true}, query); });
}

}  // namespace

bool ReadAllKeys(Turn& turn) { return SendRange(turn, RangeOf(kZeroKey, kZeroKey)).ok(); }

std::vector<Operation> KvOperations() {
  constexpr unsigned kAsRoot = Operation::kPrefersRoot;
  return {{Feature::kKv, 100, Put},
          {Feature::kKv, 60, Range},
          {Feature::kKv, 30, Delete},
          {Feature::kKv, 70, Txn},
          {Feature::kKv, 20, PutMany},
          {Feature::kKv, 10, ListInPages},
          {Feature::kKv, 10, StreamRange},
          {Feature::kKv, 5, HashKv, kAsRoot},
          {Feature::kKv, 2, ReadTimes},
          {Feature::kKv, 4, ReadChangedKeys},
          {Feature::kCompaction, 12, Compact, kAsRoot},
          {Feature::kCompaction, 8, ReadAtCompaction},
          {Feature::kCompaction, 2, Advance},
          {Feature::kAdmin, 6, ProposeBytes, kAsRoot},
          {Feature::kAdmin, 3, QueryBytes, kAsRoot},
          {Feature::kLastingWatches, 20, PutAndDelete}};
}

}  // namespace lockstep::mixed
