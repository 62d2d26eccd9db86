// A fixture that grants, renews and revokes leases.
#ifndef LOCKSTEP_TESTS_KV_STATE_LESSOR_TESTING_H_
#define LOCKSTEP_TESTS_KV_STATE_LESSOR_TESTING_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "kv/proto/lease_commands.pb.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {

// Ticks come when a test says so.
class LessorTest : public testing::Test {
 protected:
  auto Grant(int64_t id, int64_t ttl) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    return kv_.Call<etcdserverpb::LeaseGrantResponse>(CommandKind::kLeaseGrant, request);
  }
  auto Revoke(int64_t id) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(id);
    return kv_.Call<etcdserverpb::LeaseRevokeResponse>(CommandKind::kLeaseRevoke, request);
  }
  std::vector<int64_t> Renew(const std::vector<int64_t>& ids) {
    internal::LeaseRenewRequest request;
    request.mutable_ids()->Add(ids.begin(), ids.end());
    const auto answer = kv_.Call<internal::LeaseRenewResponse>(CommandKind::kLeaseRenew, request);
    EXPECT_TRUE(answer.text.empty()) << answer.text;
    return {answer.response.ttls().begin(), answer.response.ttls().end()};
  }
  auto TickFrom(int64_t from, int64_t to, uint32_t grace_margin = 0) {
    internal::LeaseTick tick;
    tick.set_from(from);
    tick.set_to(to);
    tick.set_until(to);
    tick.set_grace_margin(grace_margin);
    return kv_.Call<etcdserverpb::LeaseRevokeResponse>(CommandKind::kLeaseTick, tick);
  }
  // Lease time goes on to `to`.
  void TickTo(int64_t to, uint32_t grace_margin = 0) {
    TickFrom(time_, to, grace_margin);
    time_ = to;
  }
  auto TimeToLive(int64_t id) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    request.set_keys(true);
    return kv_.Call<etcdserverpb::LeaseTimeToLiveResponse>(CommandKind::kLeaseTimeToLive, request,
                                                           true);
  }
  // "a b"; "-" if there is no such lease.
  std::string Keys(int64_t id) {
    const auto answer = TimeToLive(id);
    if (answer.response.ttl() < 0) return "-";
    std::string text;
    for (const std::string& key : answer.response.keys()) text += (text.empty() ? "" : " ") + key;
    return text;
  }
  std::vector<int64_t> List() {
    const auto answer = kv_.Call<etcdserverpb::LeaseLeasesResponse>(
        CommandKind::kLeases, etcdserverpb::LeaseLeasesRequest(), true);
    std::vector<int64_t> ids;
    for (const auto& lease : answer.response.leases()) ids.push_back(lease.id());
    return ids;
  }
  auto PutWith(const std::string& key, int64_t lease) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value("v");
    request.set_lease(lease);
    return kv_.Put(request);
  }
  bool Exists(const std::string& key) { return kv_.Get(key).response.count() == 1; }

  ~LessorTest() override {
    const absl::Status status = kv_.machine.CheckInvariants();
    EXPECT_TRUE(status.ok()) << status.ToString();
  }

  TestKv kv_;
  int64_t time_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_TESTS_KV_STATE_LESSOR_TESTING_H_
