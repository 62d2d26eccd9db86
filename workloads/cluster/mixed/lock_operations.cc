// Locks and elections. Both are queues of keys, ordered by create revision.
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/proto/election.pb.h"
#include "kv/proto/lock.pb.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

const std::string kElection = "/v3electionpb.Election/";
// Their keys lie among those that the other operations read, overwrite and delete.
constexpr const char* kQueues[] = {"k1q", "k1q", "k1q0"};
const Answer kNotLeader{2, "election: not leader"};
const Answer kSessionExpired{2, "mutex: session is expired"};
// Without faults, a waiter learns of its turn, or leaves the queue, within this time.
constexpr Duration kQueueDelayMax = Milliseconds(1200);

pb::RangeRequest OwnerRange(const std::string& name) {
  pb::RangeRequest range = PrefixRange(name + "/");
  range.set_sort_target(pb::RangeRequest::CREATE);
  range.set_sort_order(pb::RangeRequest::ASCEND);
  range.set_limit(1);
  return range;
}

// With create revision 0 if there is none.
mvccpb::KeyValue FirstRow(const State& state, const pb::RangeRequest& range) {
  const auto rows = state.model.Rows(range);
  return rows.empty() ? mvccpb::KeyValue() : rows.front();
}

// A transaction may create several keys at once, and none of them waits for another.
bool Owns(const State& state, const v3electionpb::LeaderKey& place) {
  const int64_t created = FirstRow(state, RangeOf(place.key())).create_revision();
  return created != 0 && (place.rev() == 0 || place.rev() == created) &&
         created == FirstRow(state, OwnerRange(place.name())).create_revision();
}

// Puts the value, or deletes the key, if the key still has its create revision.
std::string IfStillThere(const v3electionpb::LeaderKey& place,
                         const std::optional<std::string>& value) {
  pb::TxnRequest txn;
  pb::Compare& compare = *txn.add_compare();
  compare.set_key(place.key());
  compare.set_target(pb::Compare::CREATE);
  compare.set_create_revision(place.rev());
  if (value) {
    pb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(place.key());
    put.set_value(*value);
    put.set_lease(place.lease());
  } else {
    txn.add_success()->mutable_request_delete_range()->set_key(place.key());
  }
  return kv::EncodeCommand(CommandKind::kTxn, txn);
}

v3electionpb::LeaderKey DrawPlace(Turn& turn) {
  v3electionpb::LeaderKey place;
  place.set_name(turn.Pick(kQueues));
  const int64_t granted = turn.Chance(50) ? GrantLease(turn) : 0;
  const int64_t lease = granted != 0 ? granted : turn.Lease();
  place.set_lease(lease);
  place.set_key(absl::StrCat(place.name(), lease < 0 ? "/-" : "/", absl::Hex(std::abs(lease))));
  return place;
}

Reply Wait(Turn& turn, const std::string& method, const Message& request) {
  const Duration usual =
      std::exchange(turn.timeout, Milliseconds(turn.Chance(25) ? 1800 : turn.Between(1, 400)));
  Reply reply = turn.Call(method, request.SerializeAsString());
  turn.timeout = usual;
  return reply;
}

// For a call whose key has been in the queue for a while, in a run without faults.
void JudgeTimeout(Turn& turn, const Reply& reply, v3electionpb::LeaderKey place) {
  const Ledger& ledger = turn.ledger;
  const int64_t long_ago_ns = turn.stage.referee.now_ns() - kQueueDelayMax.count();
  const auto created = [&](size_t at) {
    return FirstRow(ledger.at(at), RangeOf(place.key())).create_revision();
  };
  size_t joined = reply.during.first;
  while (joined < reply.during.last && created(joined) == 0) ++joined;
  place.set_rev(created(joined));
  if (joined == reply.during.first || place.rev() == 0 ||
      ledger.at(joined).applied_ns > long_ago_ns || created(reply.during.last) != place.rev())
    return;
  turn.Require(!ledger.Any(reply.during,
                           [&](const State& state) {
                             return state.applied_ns < long_ago_ns && Owns(state, place);
                           }),
               reply, "kept waiting although its key was first in the queue");
  if (Owns(ledger.at(reply.during.last), place)) return;
  turn.fiber.SleepFor(kQueueDelayMax);
  const auto may_stay = [&](const State& state) {
    return Owns(state, place) || state.model.HasAlarm(pb::CORRUPT);
  };
  turn.Require(created(ledger.position()) != place.rev() ||
                   ledger.Any({joined, ledger.position()}, may_stay) ||
                   turn.stage.referee.IsExempt({"exemption.kv_lock_key_left"}),
               reply, "timed out and left its key in the queue");
}

void JudgeWait(Turn& turn, const Reply& reply, v3electionpb::LeaderKey place) {
  const Ledger& ledger = turn.ledger;
  const auto owns = [&](const State& state) { return Owns(state, place); };
  if (reply.ok())
    return turn.Require(ledger.Any(reply.during, owns), reply,
                        "succeeded although its key was never first in the queue");
  if (!reply.is_definite && !turn.stage.referee.IsExempt({"exemption.kv_lock_wait"}))
    return JudgeTimeout(turn, reply, place);
  const bool is_gone = reply.answer == kSessionExpired || reply.answer == kNotLeader;
  const int64_t revision = ledger.at(reply.during.first).model.keys().revision();
  for (auto at = ledger.events().upper_bound(revision); is_gone && at != ledger.events().end();
       ++at) {
    if (at->second.type() == mvccpb::Event::DELETE && at->second.kv().key() == place.key()) return;
  }
  // Either the put or the read of the queue was refused.
  turn.Judge(reply, reply.fresh, [&](const State& state) {
    place.set_rev(FirstRow(state, RangeOf(place.key())).create_revision());
    const Answer put = state.model.Try(turn.login, IfStillThere(place, ""));
    return put == reply.answer
               ? put
               : state.model.Try(turn.login,
                                 kv::EncodeCommand(CommandKind::kRange, OwnerRange(place.name())));
  });
}

void SendUnlock(Turn& turn, const std::string& key) {
  v3lockpb::UnlockRequest request;
  request.set_key(key);
  const std::string command = kv::EncodeCommand(CommandKind::kDeleteRange, RangeOf(key));
  turn.ledger.CountSent(command, 1);
  turn.JudgeWrite(turn.Call("/v3lockpb.Lock/Unlock", request.SerializeAsString()), command,
                  HeaderOnly);
}

void Lock(Turn& turn) {
  const v3electionpb::LeaderKey place = DrawPlace(turn);
  v3lockpb::LockRequest request;
  request.set_name(place.name());
  request.set_lease(place.lease());
  const Reply reply = Wait(turn, "/v3lockpb.Lock/Lock", request);
  JudgeWait(turn, reply, place);
  if (!reply.ok()) return;
  turn.Require(Parse<v3lockpb::LockResponse>(reply.answer.body).key() == place.key(), reply,
               "returned a wrong key");
  turn.fiber.SleepFor(Milliseconds(turn.Between(0, 200)));
  if (turn.Chance(85)) SendUnlock(turn, place.key());
}

// Deletes the key of an owner, of a waiter, or of all.
void BreakLock(Turn& turn) {
  const auto rows = turn.ledger.model().Rows(PrefixRange(kQueues[0]));
  if (rows.empty()) return;
  if (turn.Chance(70)) return SendUnlock(turn, turn.Pick(rows).key());
  turn.Write("/etcdserverpb.KV/DeleteRange", CommandKind::kDeleteRange, PrefixRange(kQueues[0]));
}

void Proclaim(Turn& turn, const v3electionpb::LeaderKey& place) {
  v3electionpb::ProclaimRequest request;
  *request.mutable_leader() = place;
  request.set_value(turn.Value());
  const Reply reply = turn.Call(kElection + "Proclaim", request.SerializeAsString());
  turn.JudgeWrite(reply, IfStillThere(place, request.value()), [](const Answer& answer) {
    const bool has_failed = answer.code == 0 && !Parse<pb::TxnResponse>(answer.body).succeeded();
    return has_failed ? kNotLeader : HeaderOnly(answer);
  });
}

void Resign(Turn& turn, const v3electionpb::LeaderKey& place) {
  v3electionpb::ResignRequest request;
  *request.mutable_leader() = place;
  turn.JudgeWrite(turn.Call(kElection + "Resign", request.SerializeAsString()),
                  IfStillThere(place, std::nullopt), HeaderOnly);
}

void Campaign(Turn& turn) {
  v3electionpb::LeaderKey place = DrawPlace(turn);
  v3electionpb::CampaignRequest request;
  request.set_name(place.name());
  request.set_lease(place.lease());
  request.set_value(turn.Value());
  const Reply reply = Wait(turn, kElection + "Campaign", request);
  if (!reply.ok()) return JudgeWait(turn, reply, place);
  const auto response = Parse<v3electionpb::CampaignResponse>(reply.answer.body);
  place.set_rev(response.leader().rev());
  JudgeWait(turn, reply, place);
  const auto has_value = [&](const State& state) {
    return FirstRow(state, RangeOf(place.key())).value() == request.value();
  };
  turn.Require(Ok(place) == Ok(response.leader()) && turn.ledger.Any(reply.during, has_value),
               reply, "has a wrong key or value");
  // Also after a resignation, when the key may belong to a later campaign.
  for (int64_t left = turn.Between(1, 4); left > 0; --left) {
    turn.fiber.SleepFor(Milliseconds(turn.Between(0, 100)));
    left == 1 || turn.Chance(30) ? Resign(turn, place) : Proclaim(turn, place);
  }
}

Answer LeaderAt(const State& state, const Login& login, const std::string& name) {
  Answer read = state.model.Try(login, kv::EncodeCommand(CommandKind::kRange, OwnerRange(name)));
  if (read.code != 0) return read;
  v3electionpb::LeaderResponse response;
  *response.mutable_kv() = FirstRow(state, OwnerRange(name));
  return response.kv().key().empty() ? Answer{2, "election: no leader"} : Ok(response);
}

void AskLeader(Turn& turn) {
  v3electionpb::LeaderRequest request;
  request.set_name(turn.Pick(kQueues));
  const bool observes = turn.Chance(40);
  if (observes) turn.timeout = Milliseconds(turn.Between(50, 600));
  const Reply reply = observes ? turn.Stream(kElection + "Observe", {request.SerializeAsString()})
                               : turn.Call(kElection + "Leader", request.SerializeAsString());
  turn.Judge(reply, reply.fresh,
             [&](const State& state) { return LeaderAt(state, turn.login, request.name()); });
  Window rest = reply.fresh;
  for (const std::string& message : reply.messages) {
    const mvccpb::KeyValue told = Parse<v3electionpb::LeaderResponse>(message).kv();
    while (rest.first <= rest.last &&
           Ok(FirstRow(turn.ledger.at(rest.first), OwnerRange(request.name()))) != Ok(told)) {
      ++rest.first;
    }
    const auto may_read = [&](const State& state) {
      return state.model.auth().CheckRead(turn.login, told.key(), "").code == 0;
    };
    turn.Require(turn.ledger.Any(rest, may_read), reply,
                 "told a wrong or forbidden leader: " + ShowBytes(message));
  }
}

}  // namespace

std::vector<Operation> LockOperations() {
  return {{Feature::kLocks, 40, Lock},
          {Feature::kLocks, 12, BreakLock},
          {Feature::kElections, 30, Campaign},
          {Feature::kElections, 25, AskLeader},
          {Feature::kElections, 6, BreakLock}};
}

}  // namespace lockstep::mixed
