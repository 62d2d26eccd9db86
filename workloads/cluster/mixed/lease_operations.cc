// Leases. The ledger judges when they expire.
#include <algorithm>
#include <map>
#include <vector>

#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

const std::string kLease = "/etcdserverpb.Lease/";

void Grant(Turn& turn) { GrantLease(turn); }

int64_t GrantWithId(Turn& turn, int64_t id) {
  constexpr int64_t kTtls[] = {1, 1, 2, 3, 5, 3600};
  pb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(turn.Pick(kTtls));
  const Reply reply = turn.Call(kLease + "LeaseGrant", request.SerializeAsString());
  if (reply.ok() && id == 0) request.set_id(Parse<pb::LeaseGrantResponse>(reply.answer.body).id());
  turn.JudgeWrite(reply, kv::EncodeCommand(CommandKind::kLeaseGrant, request));
  return request.id();
}

void Revoke(Turn& turn) {
  pb::LeaseRevokeRequest request;
  request.set_id(turn.Lease());
  WriteAndRepeat(turn, kLease + "LeaseRevoke", CommandKind::kLeaseRevoke, request);
  if (turn.Chance(40)) GrantWithId(turn, request.id());
}

// Among more leases, some are left alone until they expire.
void GrantAnother(Turn& turn) {
  constexpr size_t kLeasesMax = 16;
  if (turn.ledger.model().keys().LeaseTtls().size() < kLeasesMax) GrantWithId(turn, 0);
}

// Whether a state of the window explains an answer. With predictions and a stalled applier, the
// answer may reflect a committed entry that the ledger lacks. It has that entry once a later write
// has succeeded; until then nothing is certain.
bool IsExplained(Turn& turn, Window window, absl::FunctionRef<bool(const State&)> fits) {
  if (turn.ledger.Any(window, fits)) return true;
  pb::DeleteRangeRequest barrier;
  barrier.set_key("absent");
  const Reply written =
      turn.Write("/etcdserverpb.KV/DeleteRange", CommandKind::kDeleteRange, barrier);
  return sim::Exempts(!written.ok(), {"exemption.kv_prediction_unconfirmed"}) ||
         turn.ledger.Any({window.last + 1, turn.ledger.position()}, fits);
}

bool Renews(const State& state, int64_t id, int64_t ttl) {
  if (!state.command.starts_with(static_cast<char>(CommandKind::kLeaseRenew))) return false;
  const auto renewal = Parse<kv::internal::LeaseRenewRequest>(state.command.substr(1));
  return std::ranges::count(renewal.ids(), id) > 0 && state.model.keys().LeaseTtls()[id] == ttl;
}

void KeepAlive(Turn& turn) {
  std::vector<std::string> requests;
  for (int64_t left = turn.Between(1, 3); left > 0; --left) {
    pb::LeaseKeepAliveRequest request;
    request.set_id(turn.Lease());
    requests.push_back(request.SerializeAsString());
  }
  const Reply reply = turn.Stream(kLease + "LeaseKeepAlive", requests);
  // A leader waits 100 ms, by its own clock, before it answers without a commit.
  const bool was_slow = turn.stage.referee.now_ns() - reply.called_ns >=
                        100 * (1'000'000 - turn.stage.referee.clocks.drift_ppm);
  turn.Require(!reply.ok() || reply.messages.size() == requests.size(), reply,
               "did not answer each renewal once");
  for (size_t i = 0; i < requests.size(); ++i) {
    const int64_t id = Parse<pb::LeaseKeepAliveRequest>(requests[i]).id();
    const auto access = [&](const State& state) {
      const Answer user = state.model.auth().CheckUser(turn.login);
      const bool is_denied =
          user.code == 0 && !state.model.MayUseLease(turn.login, authpb::Permission::WRITE, id);
      return is_denied ? Refuse(kv::kPermissionDenied) : user;
    };
    if (i == reply.messages.size()) {
      return turn.Judge(reply, reply.fresh, [&](const State& state) {
        const bool is_corrupt = state.model.HasAlarm(pb::CORRUPT) && !IsAuthRefusal(reply.answer);
        return is_corrupt ? Refuse(kv::kCorrupt) : access(state);
      });
    }
    const auto response = Parse<pb::LeaseKeepAliveResponse>(reply.messages[i]);
    const Window during{reply.during.first + 1, reply.during.last};
    const auto renews = [&](const State& state) { return Renews(state, id, response.ttl()); };
    const bool is_backed = turn.ledger.Any(during, renews) ||
                           (was_slow && turn.ledger.OnPromised(id, response.ttl(), reply.called_ns,
                                                               reply.local.first)) ||
                           IsExplained(turn, during, renews);
    turn.Require(is_backed && response.id() == id, reply,
                 "acknowledged a renewal that is not in the log");
    turn.Require(
        turn.ledger.Any(reply.local, [&](const State& state) { return access(state).code == 0; }),
        reply, "renewed a lease without permission");
  }
}

// Judges a refusal, or that the read was allowed. True if there is a response.
bool JudgeLeaseAccess(Turn& turn, const Reply& reply, CommandKind kind) {
  turn.Judge(reply, reply.fresh, [&](const State& state) {
    const Answer answer = state.model.Try(turn.login, kv::EncodeCommand(kind, reply.request));
    return answer.code == 0 && reply.ok() ? reply.answer : answer;
  });
  return reply.ok();
}

// The least time that the lease has left now. A read may see a tick that is half applied, so a
// lease without time left may be missing.
int64_t NanosecondsLeft(const Turn& turn, const State& state, int64_t id) {
  const auto until = state.safe_until_ns.find(id);
  return until == state.safe_until_ns.end() ? 0 : until->second - turn.stage.referee.now_ns();
}

void TimeToLive(Turn& turn) {
  pb::LeaseTimeToLiveRequest request;
  request.set_id(turn.Lease());
  request.set_keys(turn.Chance(70));
  const Reply reply = turn.Call(kLease + "LeaseTimeToLive", request.SerializeAsString());
  if (!JudgeLeaseAccess(turn, reply, CommandKind::kLeaseTimeToLive)) return;
  const auto actual = Parse<pb::LeaseTimeToLiveResponse>(reply.answer.body);
  const auto expected_at = [&](const State& state) {
    return Parse<pb::LeaseTimeToLiveResponse>(state.model.keys().LeaseTimeToLive(request).body);
  };
  const auto has_time = [&](const State& state) {
    const int64_t left_ns = NanosecondsLeft(turn, state, request.id());
    if (actual.ttl() == -1) return left_ns <= 0 && actual.keys().empty();
    // The model knows the time of the last tick only.
    const auto expected = expected_at(state);
    return actual.grantedttl() == expected.grantedttl() && actual.ttl() <= expected.ttl() &&
           actual.ttl() >= std::max<int64_t>(0, left_ns / 1'000'000'000);
  };
  const auto has_keys = [&](const State& state) {
    return actual.ttl() == -1 || std::ranges::equal(actual.keys(), expected_at(state).keys());
  };
  // A node reads the keys first and the time afterwards.
  turn.Require(actual.id() == request.id() && IsExplained(turn, reply.fresh, has_time), reply,
               "reports a wrong TTL");
  turn.Require(IsExplained(turn, reply.fresh, has_keys), reply, "reports wrong keys");
}

void ListLeases(Turn& turn) {
  const Reply reply = turn.Call(kLease + "LeaseLeases", "");
  if (!JudgeLeaseAccess(turn, reply, CommandKind::kLeases)) return;
  const auto response = Parse<pb::LeaseLeasesResponse>(reply.answer.body);
  const auto fits = [&](const State& state) {
    std::map<int64_t, int64_t> missing = state.model.keys().LeaseTtls();
    for (const pb::LeaseStatus& lease : response.leases()) {
      if (missing.erase(lease.id()) == 0) return false;
    }
    return std::ranges::all_of(
        missing, [&](const auto& lease) { return NanosecondsLeft(turn, state, lease.first) <= 0; });
  };
  turn.Require(IsExplained(turn, reply.fresh, fits), reply,
               "lists other leases than the model has");
}

}  // namespace

void CheckLeases(Turn& turn) {
  ListLeases(turn);
  TimeToLive(turn);
}

// Few ids, so that they are reused. With 0 the node chooses one.
int64_t GrantLease(Turn& turn) { return GrantWithId(turn, turn.Between(-1, 5)); }

std::vector<Operation> LeaseOperations() {
  constexpr Feature kLeases = Feature::kLeases;
  return {{kLeases, 30, Grant},      {kLeases, 10, Revoke},
          {kLeases, 12, KeepAlive},  {kLeases, 25, TimeToLive},
          {kLeases, 10, ListLeases}, {Feature::kLeaseTiming, 30, GrantAnother}};
}

}  // namespace lockstep::mixed
