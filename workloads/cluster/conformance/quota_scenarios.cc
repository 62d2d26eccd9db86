// The storage quota, the disk reserve, and the limits of each user.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {
namespace {

int64_t CountAlarms(ApiScript& api, int type = pb::NONE, uint64_t member = 0) {
  return api
      .Succeed<pb::AlarmResponse>("Maintenance/Alarm", AlarmOf(pb::AlarmRequest::GET, type, member))
      .alarms_size();
}

// The first refusal must come when the stored versions have about the quota's size.
void FillQuota(ApiScript& api) {
  constexpr int64_t kOverheadMax = 64;
  constexpr int64_t kValueBytesMax = 600;
  const int64_t quota = api.settings.quota_backend_bytes;
  for (int64_t bytes = 0, versions = 0;; ++versions) {
    const std::string value(static_cast<size_t>(api.Between(300, kValueBytesMax)), 'v');
    pb::TxnRequest nested;
    *nested.add_success()->mutable_request_txn() = PutsOf(1, value);
    if (api.Chance(10)) api.Sleep(Milliseconds(150));
    const Answer answer =
        api.Chance(50) ? api.Call("KV/Put", PutOf("k0", value)) : api.Call("KV/Txn", nested);
    bytes += std::ssize(value);
    if (answer.code == 0) {
      api.Require(bytes < quota, "the quota is enforced");
      continue;
    }
    api.Expect(answer, kv::kNoSpace);
    return api.Require(bytes + versions * kOverheadMax + 2 * kValueBytesMax >= quota,
                       "only a full store refuses a put");
  }
}

void StorageQuota(ApiScript& api) {
  const int64_t quota = api.settings.quota_backend_bytes = api.Between(6'000, 14'000);
  api.settings.max_request_bytes = 4000;
  api.Start();
  api.Refused("KV/Txn", PutsOf(1, std::string(static_cast<size_t>(quota), 'v')),
              kv::kRequestTooLarge);
  for (int round = 0; round < 2; ++round) {
    api.Expect(CountAlarms(api), 0);
    FillQuota(api);
    api.Expect(CountAlarms(api, pb::NOSPACE, 1), 1);
    api.Expect(CountAlarms(api, pb::CORRUPT) + CountAlarms(api, pb::NONE, 2), 0);
    const pb::StatusResponse status = api.Status();
    api.Require(status.dbsize() > quota - 1500 && status.dbsize() <= quota &&
                    status.dbsizeinuse() == status.dbsize(),
                "Status has the size that counts");
    api.Expect(status.dbsizequota(), quota);
    api.Expect(std::ranges::count(status.errors(), "memberID:1 alarm:NOSPACE "), 1);
    api.ExpectMetrics({{"server_quota_backend_bytes", quota},
                       {"mvcc_db_total_size_in_bytes", status.dbsize()},
                       {"debugging_mvcc_db_total_size_in_bytes", status.dbsize()},
                       {"mvcc_db_total_size_in_use_in_bytes", status.dbsize()},
                       {R"(debugging_server_alarms{alarm_type="NOSPACE",server_id="1"})", 1}});
    api.Require(absl::StrContains(api.Http("GET", "/health").body, "NOSPACE"),
                "/health names the alarm");
    api.Refused("Auth/RoleAdd", Strings(std::string(2000, 'r')), kv::kNoSpace);
    api.Require(api.Status().raftindex() == status.raftindex(), "the alarm is raised once");
    api.Refused("Lease/LeaseGrant", LeaseOf(1, 9), kv::kNoSpace);
    const int64_t revision = api.Succeed("KV/DeleteRange", AllKeysAt()).header().revision();
    api.Succeed("KV/Compact", Numbers(revision, api.Chance(50)));
    api.Succeed("Maintenance/Alarm", AlarmOf(pb::AlarmRequest::DEACTIVATE, pb::NOSPACE, 1));
  }
}

// A node with little free space refuses what grows, and recovers without an operator.
void DiskReserve(ApiScript& api) {
  constexpr uint64_t kReserve = uint64_t{1} << 30;
  api.settings.quota_backend_bytes = -1;
  api.adjust = [](replica::NodeOptions&, kv::KvNodeOptions& kv) {
    kv.service.disk_reserve_bytes = kReserve;
  };
  api.Start();
  for (const bool is_short : {false, true, false}) {
    api.host(1).disk().set_capacity(is_short ? kReserve : 2 * kReserve);
    api.Sleep(Milliseconds(150));
    const Answer expected = is_short ? Refuse(kv::kNoSpace) : Answer();
    api.Expect(api.Call("KV/Put", PutOf("k")), expected);
    api.Expect(api.Call("Lease/LeaseGrant", LeaseOf(0, 9)).code, expected.code);
    api.Expect(CountAlarms(api), is_short);
    api.Expect(CountAlarms(api, pb::NOSPACE, 1), is_short);
    api.Expect(CountAlarms(api, pb::CORRUPT), 0);
    api.Expect(api.Status().errors_size(), is_short);
    pb::TxnRequest deletion;
    deletion.add_success()->mutable_request_delete_range()->set_key("k");
    api.Succeed("KV/Txn", deletion);
  }
  api.ExpectMetrics({{"server_quota_backend_bytes", -1}});
}

// A member whose log has no space says so, and only about itself.
void FullDisk(ApiScript& api) {
  api.Start(3);
  const size_t full = api.Follower();
  const size_t leader = api.node = api.Leader();
  sim::SimDiskCore& disk = api.host(full).disk();
  disk.set_capacity(disk.used_bytes());
  for (int i = 0; i < 8; ++i) api.Put("k", std::string(100'000, 'v'));
  for (const bool is_full : {true, false}) {
    api.Sleep(Seconds(3));
    api.node = leader;
    api.Expect(CountAlarms(api), 0);
    api.node = full;
    api.Expect(std::ranges::count(api.Status().errors(),
                                  absl::StrCat("memberID:", full, " alarm:NOSPACE ")),
               is_full);
    api.Expect(api.Call("KV/Put", PutOf("k")), is_full ? Refuse(kv::kNoSpace) : Answer());
    disk.set_capacity(uint64_t{1} << 40);
  }
}

// With one client and one node, the limit is exact.
void UserSpaceLimit(ApiScript& api) {
  const int64_t limit = api.settings.user_space_limit = api.Between(1000, 8000);
  api.Start();
  api.Put("x", std::string(static_cast<size_t>(limit), 'v'));
  api.EnableAuth();
  std::map<std::string, int64_t> sizes = {{"k0", limit + 9}};
  api.Put("k0", std::string(static_cast<size_t>(limit + 7), 'v'));
  api.LogIn("u");

  if (api.Chance(50)) api.Restart(1);
  api.Refused("KV/Put", PutOf("k1"), "--user-space-limit");
  api.Refused("/v3lockpb.Lock/Lock", Strings("k"), "--user-space-limit");
  api.Refused("KV/Put", PutOf("x"), kv::kPermissionDenied);
  int64_t held = sizes["k0"];
  for (int i = 0; i < 40; ++i) {
    const std::string key = absl::StrCat("k", api.Below(3));
    const int64_t size = std::max<int64_t>(
        2,
        api.OneOf<int64_t>({0, api.Between(0, limit / 4), sizes[key], sizes[key] + limit - held}) +
            api.Between(-1, 1));
    const pb::PutRequest put = PutOf(key, std::string(static_cast<size_t>(size - 2), 'v'));
    if (size > sizes[key] && held + size - sizes[key] > limit) {
      api.Refused("KV/Put", put, "--user-space-limit");
    } else {
      api.Succeed("KV/Put", put);
      held += size - std::exchange(sizes[key], size);
    }
  }
}

void UserRateLimit(ApiScript& api) {
  const int64_t rate = api.settings.user_rate_limit = api.Between(3, 12);
  api.Start();
  api.EnableAuth();
  for (const char* user : {"u", "root", "u"}) {
    api.LogIn(user);
    for (int64_t i = 0; i < rate; ++i) api.Succeed("KV/Range", RangeOf("k"));
    for (int i = 0; i < 3; ++i) api.Refused("KV/Range", RangeOf("k"), "--user-rate-limit");
    for (const char* diagnosis : {"Maintenance/Status", "Cluster/MemberList"}) {
      if (std::string_view(user) == "root") {
        api.Succeed(diagnosis);
      } else {
        api.Refused(diagnosis, Strings(), "--user-rate-limit");
      }
    }
    api.Sleep(Milliseconds(550));
  }
}

}  // namespace

std::vector<ApiScenario> QuotaScenarios() {
  return {{"storage quota", StorageQuota},
          {"disk reserve", DiskReserve},
          {"full disk", FullDisk},
          {"user space", UserSpaceLimit},
          {"user rate", UserRateLimit}};
}

}  // namespace lockstep::mixed
