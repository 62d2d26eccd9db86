// Leases, and the elections and locks that are built on them.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/proto/election.pb.h"
#include "kv/proto/lock.pb.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {
namespace {

int64_t SecondsLeftOf(ApiScript& api, int64_t lease) {
  return api.Succeed<pb::LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", Numbers(lease)).ttl();
}

// Leases expire within a fraction of a second of their TTL, and an idle cluster writes little.
void LeaseTiming(ApiScript& api) {
  api.Start(api.OneOf<size_t>({1, 3}));
  const auto watch = api.Open("Watch/Watch", WatchOf("k"));
  api.Next(watch);
  std::set<int64_t> ids;
  for (const int64_t ttl : {api.Between(-1, 1), api.Between(2, 4)}) {
    const auto lease = api.Succeed<pb::LeaseGrantResponse>("Lease/LeaseGrant", LeaseOf(0, ttl));
    api.Require(lease.id() > 0 && ids.insert(lease.id()).second, "a new positive id");
    api.Expect(lease.ttl(), std::max<int64_t>(ttl, 2));
    api.Put("k", "v", lease.id());
    api.Next(watch);
    api.Sleep(Milliseconds(api.Between(0, 1500)));
    api.Expect(
        api.Succeed<pb::LeaseKeepAliveResponse>("Lease/LeaseKeepAlive", Numbers(lease.id())).ttl(),
        lease.ttl());
    const uint64_t index = api.Status().raftindex();
    api.ExpectSilence(watch, Seconds(lease.ttl()) - Milliseconds(50));
    api.Require(api.Poll(watch, Milliseconds(600)).has_value(), "the lease expires on time");
    api.Require(api.Status().raftindex() <= index + 8, "about one tick a second");
    api.Expect(
        api.Succeed<pb::LeaseKeepAliveResponse>("Lease/LeaseKeepAlive", Numbers(lease.id())).ttl(),
        0);
  }
  const uint64_t index = api.Status().raftindex();
  api.Sleep(Milliseconds(1500));
  api.Require(api.Status().raftindex() == index, "no tick without leases");
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, 9'000'000'000));
  api.Succeed("Lease/LeaseRevoke", Numbers(1));
  api.ExpectMetrics({{"debugging_lease_granted_total", 3},
                     {"debugging_lease_revoked_total", 3},
                     {"debugging_server_lease_expired_total", 2},
                     {"debugging_lease_renewed_total", 2}});
}

// Neither a denied renewal, nor a new leader, nor a restart gives a long lease its TTL again.
void LeaseKeepsItsAge(ApiScript& api) {
  api.Start(3);
  api.EnableAuth();
  for (const int64_t id : {1, 2}) api.Succeed("Lease/LeaseGrant", LeaseOf(id, 600));
  api.Put("x", "v", 2);
  api.LogIn("u");
  api.Sleep(Seconds(5));
  {
    const auto stream = api.Open("Lease/LeaseKeepAlive", Numbers(1));
    api.Send(stream, Numbers(2));
    api.Expect(api.Next<pb::LeaseKeepAliveResponse>(stream).id(), 1);
    api.Expect(api.End(stream), kv::kPermissionDenied);
  }
  api.Restart(api.Leader());
  for (api.node = 1; api.node <= 3; ++api.node) {
    api.AwaitServing(api.node);
    const int64_t left = SecondsLeftOf(api, 2);
    api.Require(left > 570 && left <= 596, "the lease is at least four seconds old");
  }
  // A leader without a quorum still answers for a lease that a grace period covers.
  api.node = 1;
  api.node = api.Leader();
  api.Succeed("Lease/LeaseGrant", LeaseOf(3, 5));
  api.Isolate(api.node);
  const auto stream = api.Open("Lease/LeaseKeepAlive", Numbers(3));
  api.Expect(api.Next<pb::LeaseKeepAliveResponse>(stream).ttl(), 5);
  api.Send(stream, Numbers(1));
  api.ExpectSilence(stream, Milliseconds(500));
}

// A holder may need a whole TTL to come back, however little was left when the outage began.
void LeaseOutlastsOutage(ApiScript& api) {
  api.Start(3);
  const size_t leader = api.Leader();
  const size_t follower = api.node = api.Follower();
  const int64_t ttl = api.Between(2, 6);
  for (const int64_t id : {1, 2}) api.Succeed("Lease/LeaseGrant", LeaseOf(id, ttl));
  api.Sleep(Milliseconds(api.Between(0, ttl * 1000 - 300)));
  if (api.Chance(20)) {
    api.Isolate(leader);
  } else if (api.Chance(25)) {
    for (size_t id = 1; id <= 3; ++id) api.Restart(id);
  } else {
    const Duration outage = Seconds(api.Between(3, 12));
    const auto spared = api.OneOf<size_t>({0, leader, follower});
    for (size_t id = 1; id <= 3; ++id) {
      if (id != spared) api.host(id).Pause(outage);
    }
    api.Sleep(outage);
  }
  api.AwaitServing(follower);
  api.Sleep(Seconds(ttl));
  api.Expect(api.Succeed<pb::LeaseKeepAliveResponse>("Lease/LeaseKeepAlive", Numbers(1)).ttl(),
             ttl);
  api.Sleep(Seconds(6));
  api.Expect(SecondsLeftOf(api, 2), -1);
}

// The next leader keeps the last promise of an isolated one, although it never sees the renewal.
void LeaseOutlastsPromise(ApiScript& api) {
  api.Start(3);
  const size_t follower = api.Follower();
  const size_t leader = api.node = api.Leader();
  const int64_t ttl = api.Between(4, 6);
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, ttl));
  api.Sleep(Milliseconds(api.Between(0, 2500)));
  api.Isolate(leader);
  const fiber::Scheduler& clock = api.environment().scheduler;
  const MonoTime isolated = clock.now();
  MonoTime promised = isolated;
  const auto stream = api.Open("Lease/LeaseKeepAlive");
  for (MonoTime sent = clock.now(); sent < isolated + Seconds(ttl); sent = clock.now()) {
    api.Send(stream, Numbers(1));
    if (!api.Poll(stream, Milliseconds(500))) break;
    promised = sent + Seconds(ttl);
  }
  api.Require(promised > isolated, "an isolated leader answers a renewal");
  api.node = follower;
  api.Sleep(promised - clock.now());
  api.Require(SecondsLeftOf(api, 1) >= 0, "the lease lasts as long as promised");
}

void LeaseExpiresAmidElections(ApiScript& api) {
  api.Start(3);
  const int64_t ttl = api.Between(2, 4);
  const Duration term = Milliseconds(api.OneOf({200, 700, 1500}));
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, ttl));
  for (Duration served(0); served < Seconds(2 * ttl + 3); served += term) {
    api.node = api.Leader();
    api.Succeed("Maintenance/MoveLeader", Numbers(static_cast<int64_t>(api.Follower())));
    api.Sleep(term);
  }
  api.Expect(SecondsLeftOf(api, 1), -1);
}

// Candidates win in the order of their calls, and an observer sees every value of each.
void ObservedElection(ApiScript& api) {
  const std::string service = "/v3electionpb.Election/";
  api.Start();
  api.Put("e0");
  const auto observer = api.Open(service + "Observe", Strings("e"));
  const auto expect_value = [&](const std::string& value) {
    api.Require(api.Next<v3electionpb::LeaderResponse>(observer).kv().value() == value,
                "the observer sees " + value);
  };
  api.ExpectSilence(observer);
  std::deque<std::pair<std::string, ApiScript::Stream>> queue;
  for (int64_t i = api.Between(3, 6); i > 0; --i) {
    const std::string value = absl::StrCat("candidate ", i);
    queue.emplace_back(value, api.Open(service + "Campaign", Strings("e", "", value)))
        .second->EndWrites();
    api.Sleep(Milliseconds(50));
  }
  queue.erase(queue.begin() + api.Between(1, 2));
  for (; !queue.empty(); queue.pop_front()) {
    v3electionpb::ProclaimRequest request;
    const auto& leader = *request.mutable_leader() =
        api.Next<v3electionpb::CampaignResponse>(queue.front().second).leader();
    expect_value(queue.front().first);
    api.Expect(
        api.Succeed<pb::LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", Numbers(leader.lease()))
            .grantedttl(),
        60);
    for (int64_t left = api.Between(1, 3); left > 0; --left) {
      request.set_value(absl::StrCat("value ", left));
      const int64_t revision = api.Succeed(service + "Proclaim", request).header().revision();
      expect_value(request.value());
      api.Expect(api.Succeed<v3electionpb::LeaderResponse>(service + "Leader", Strings("e"))
                     .kv()
                     .mod_revision(),
                 revision);
    }
    if (queue.size() > 1) api.ExpectSilence(queue[1].second);
    api.Chance(50) ? api.Succeed(service + "Resign", request)
                   : api.Succeed("Lease/LeaseRevoke", Numbers(leader.lease()));
    api.Refused(service + "Proclaim", request, "election: not leader");
  }
  api.ExpectSilence(observer);
  api.Refused(service + "Leader", Strings("e"), "election: no leader");
  api.Succeed("/v3lockpb.Lock/Lock", Strings("lock"));
}

// A call of Lock ends once no stored key is older than its own. It gets the lock only if its own
// key has been there ever since.
class LockQueue final {
 public:
  explicit LockQueue(ApiScript& api) : api_(api) {}

  void Step() {
    if (places_.size() < 2 || (places_.size() < 6 && api_.Chance(45))) {
      Join();
    } else {
      Disturb(places_[api_.Below(places_.size())]);
    }
    api_.Sleep(Milliseconds(50));
    JudgeCalls();
    std::erase_if(places_, [](const Place& place) { return !place.is_stored && !place.call; });
    api_.Expect(api_.AllKeys().count(), std::ranges::count(places_, true, &Place::is_stored));
  }

 private:
  struct Place final {
    std::string key() const { return absl::StrCat("lock/", absl::Hex(lease)); }

    int64_t lease = 0;
    ApiScript::Stream call;  // null: it has ended
    bool is_stored = true;
  };

  void Join() {
    v3lockpb::LockRequest request;
    request.set_name("lock");
    request.set_lease(++leases_);
    api_.Succeed("Lease/LeaseGrant", LeaseOf(leases_, 600));
    places_.push_back({leases_, api_.Open("/v3lockpb.Lock/Lock", request)});
    places_.back().call->EndWrites();
  }

  void Disturb(Place& place) {
    if (!place.is_stored || (place.call && api_.Chance(20))) {
      place.call.reset();
      place.is_stored = false;
      return;
    }
    place.is_stored = false;
    if (api_.Chance(35)) {
      api_.Succeed("Lease/LeaseRevoke", Numbers(place.lease));
      return;
    }
    api_.Succeed("/v3lockpb.Lock/Unlock", Strings(place.key()));
    if (api_.Chance(65)) return;
    // The same key, created again, is at the end of the queue.
    api_.Put(place.key(), "", place.lease);
    places_.push_back({place.lease, nullptr});
  }

  void JudgeCalls() {
    bool is_held = false;
    for (Place& place : places_) {
      if (place.call && is_held) {
        api_.ExpectSilence(place.call, Milliseconds(1));
      } else if (place.call && place.is_stored) {
        api_.Require(api_.Next<v3lockpb::LockResponse>(place.call).key() == place.key(),
                     "the lock's key");
      } else if (place.call) {
        api_.Expect(api_.End(place.call),
                    kv::Refusal{kv::GrpcCode::kUnknown, "mutex: session is expired"});
      }
      if (!is_held) place.call.reset();
      is_held = is_held || place.is_stored;
    }
  }

  ApiScript& api_;
  std::vector<Place> places_;  // oldest first
  int64_t leases_ = 0;
};

void ContendedLock(ApiScript& api) {
  api.Start();
  LockQueue queue(api);
  for (int step = 0; step < 50; ++step) queue.Step();
}

}  // namespace

std::vector<ApiScenario> LeaseScenarios() {
  return {{"lease timing", LeaseTiming},
          {"lease age", LeaseKeepsItsAge},
          {"lease outage", LeaseOutlastsOutage},
          {"lease promise", LeaseOutlastsPromise},
          {"lease elections", LeaseExpiresAmidElections},
          {"election", ObservedElection},
          {"lock queue", ContendedLock}};
}

}  // namespace lockstep::mixed
