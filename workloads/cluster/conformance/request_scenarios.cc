// Malformed requests, and requests on both sides of each limit.
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "workloads/cluster/conformance/api_script.h"
#include "workloads/kv/kv_workload.h"

namespace lockstep::mixed {
namespace {

void MalformedRequests(ApiScript& api) {
  api.Start();
  const uint64_t index = api.Status().raftindex();
  api.Refused("KV/Put", PutOf(""), kv::kEmptyKey);
  api.Refused("KV/DeleteRange", RangeOf(""), kv::kEmptyKey);
  api.Refused("/v3lockpb.Lock/Unlock", Strings(), kv::kEmptyKey);
  for (const char* method : {"Proclaim", "Resign"})
    api.Refused(absl::StrCat("/v3electionpb.Election/", method), Strings(),
                "\"leader\" field must be provided");
  api.Refused("Lease/LeaseGrant", LeaseOf(1, 9'000'000'001), kv::kLeaseTtlTooLarge);
  api.Refused("Maintenance/Alarm", Numbers(3), "unknown alarm action 3");
  api.Refused("Maintenance/Alarm", AlarmOf(pb::AlarmRequest::ACTIVATE, 3, 1),
              "unknown alarm type 3");
  api.Refused("Auth/UserAdd", UserOf("", "p"), kv::kUserEmpty);
  api.Refused("Auth/RoleGrantPermission", PermissionOf("r", "k", "", 256),
              kv::kInvalidAuthManagement);
  for (const bool is_target : {false, true}) {
    pb::TxnRequest txn = PutsOf(1);
    pb::TxnRequest* inner = &txn;
    while (api.Chance(50))
      inner = (api.Chance(50) ? inner->add_success() : inner->add_failure())->mutable_request_txn();
    pb::Compare& compare = *inner->add_compare();
    api.Refused("KV/Txn", txn, kv::kEmptyKey);
    compare.set_key("k");
    is_target ? compare.set_target(static_cast<pb::Compare::CompareTarget>(5))
              : compare.set_result(static_cast<pb::Compare::CompareResult>(4));
    api.Refused("KV/Txn", txn, is_target ? "unknown compare target 5" : "unknown compare result 4");
  }
  pb::TxnRequest reads;
  *reads.add_failure()->mutable_request_txn()->add_success()->mutable_request_range() = AllKeysAt();
  api.Succeed("KV/Txn", reads);
  api.Require(api.Status().raftindex() == index, "reads and invalid requests stay out of the log");
  for (const char* method :
       {"KV/RangeStream", "Maintenance/Snapshot", "/v3electionpb.Election/Observe"}) {
    const auto stream = api.Open(method);
    stream->EndWrites();
    api.Expect(api.End(stream), kv::kMalformed);
  }
  for (const char* version : {"3.5", "3.5.0", "3.5.0-rc.1"})
    api.Refused("Maintenance/Downgrade", Strings("", version), "invalid downgrade target version");
  for (const char* version : {"3", "3.x", "3.5.0.1"})
    api.Refused("Maintenance/Downgrade", Strings("", version),
                "wrong downgrade target version format");
  api.Refused("Maintenance/Downgrade", Numbers(pb::DowngradeRequest::CANCEL),
              "no inflight downgrade job");
}

void RequestLimits(ApiScript& api) {
  const int64_t ops = api.settings.max_txn_ops = api.Between(2, 20);
  const auto bytes = static_cast<size_t>(api.settings.max_request_bytes = api.Between(400, 4000));
  api.Start();
  api.Succeed("KV/Txn", PutsOf(ops));
  api.Refused("KV/Txn", PutsOf(ops + 1), kv::kTooManyOps);
  pb::TxnRequest nested;
  *nested.add_failure()->mutable_request_txn() = PutsOf(ops - 1);
  api.Succeed("KV/Txn", nested);
  nested.add_failure()->mutable_request_range()->set_key("k");
  api.Refused("KV/Txn", nested, kv::kTooManyOps);
  const auto at_limit = [&](const char* method, auto make) {
    std::string text(bytes, 'x');
    text.resize(2 * bytes - make(text).ByteSizeLong());
    api.Refused(method, make(text + "x"), kv::kRequestTooLarge);
    api.Succeed(method, make(text));
  };
  at_limit("KV/Put", [](const std::string& text) { return PutOf("k", text); });
  at_limit("KV/Txn", [](const std::string& text) { return PutsOf(1, text); });
  at_limit("KV/DeleteRange", [](const std::string& text) { return RangeOf(text); });
  api.Refused("Auth/Authenticate", Strings(std::string(bytes, 'x')), kv::kRequestTooLarge);
  api.Refused("/v3lockpb.Lock/Lock", Strings(std::string(bytes / 2, 'x')), kv::kRequestTooLarge);
  api.Succeed("KV/Range", RangeOf(std::string(bytes, 'x')));

  constexpr int kFieldsMax = 32'768;
  const std::string field = RangeOf("k").SerializeAsString();
  std::string fields;
  for (int i = 0; i < kFieldsMax; ++i) fields += field;
  api.Expect(api.Call("KV/Range", fields).code, 0);
  api.Expect(api.Call("KV/Range", fields + field), kv::kRequestTooLarge);
  api.Succeed("KV/Range", RangeOf("k", fields));
  // The fields are no operations, so only a count before parsing gives this error.
  api.Refused("KV/Txn", api.Chance(50) ? Strings("", fields) : Strings("", "", fields),
              kv::kTooManyOps);
}

Answer MergeRangeStream(ApiScript& api, const pb::RangeRequest& request) {
  const auto stream = api.Open("KV/RangeStream", request);
  pb::RangeResponse merged;
  while (const auto message = api.Poll(stream, api.timeout)) {
    api.Require(!merged.has_header() && !merged.more() && merged.count() == 0,
                "only the last piece describes the range");
    merged.MergeFrom(Parse<pb::RangeStreamResponse>(*message).range_response());
  }
  if (Answer end = api.End(stream); end.code != 0) return end;
  api.Require(merged.header().member_id() == api.node, "the last piece has a header");
  return Ok(merged);
}

// A stream delivers a range that exceeds --max-response-bytes.
void StreamedRanges(ApiScript& api) {
  api.settings.max_response_bytes = api.Between(200, 800);
  api.Start();
  kv::KvModel model;
  for (const int64_t keys : {api.Between(1, 20), api.Between(30, 50)}) {
    const pb::TxnRequest txn = PutsOf(keys, std::string(30 + api.Below(30), 'v'));
    api.Expect(api.Call("KV/Txn", txn), model.Txn(txn));
  }
  api.Refused("KV/Range", AllKeysAt(), kv::kResponseOverLimit);
  kv::KvWorkload requests(api.Below(SIZE_MAX), {});
  for (int i = 0; i < 40; ++i) {
    const pb::RangeRequest range = requests.Range(model.revision());
    const Answer expected = model.Range(range);
    const Answer actual = MergeRangeStream(api, range);
    const bool is_plain = range.sort_order() != pb::RangeRequest::DESCEND &&
                          range.sort_target() == pb::RangeRequest::KEY &&
                          (range.min_mod_revision() | range.max_mod_revision() |
                           range.min_create_revision() | range.max_create_revision()) == 0;
    if (is_plain || expected.code == static_cast<int>(kv::GrpcCode::kInvalidArgument)) {
      api.Expect(actual, expected);
    } else {
      api.Expect(actual.code, static_cast<int>(kv::GrpcCode::kUnimplemented));
    }
  }
  api.Put("large", std::string(800, 'v'));
  api.Expect(MergeRangeStream(api, RangeOf("large")), kv::kResponseOverLimit);
  // A write has no stream, and is refused before it takes effect.
  pb::TxnRequest write = PutsOf(1);
  for (int i = 0; i < 100; ++i) *write.add_success()->mutable_request_range() = RangeOf("large");
  const int64_t revision = api.Put("before");
  const Answer answer = api.Call("KV/Txn", write);
  const bool is_refused = answer.code == static_cast<int>(kv::GrpcCode::kResourceExhausted);
  api.Expect(api.Put("after"), revision + (is_refused ? 1 : 2));
}

// The metadata that Lockstep adds to etcd's API.
void OwnMetadata(ApiScript& api) {
  api.Start();
  api.Succeed("KV/Txn", PutsOf(5));
  api.EnableAuth();
  const auto use = [&](const char* name, const char* value) {
    api.headers.Clear();
    api.headers.Add(name, value);
  };
  pb::RangeRequest page = AllKeysAt();
  page.set_limit(2);
  use("lockstep-count", "skip");
  api.Expect(Parse<pb::RangeResponse>(MergeRangeStream(api, page).body).count(), 2);
  use("max-staleness-ms", api.OneOf({"0", "soon"}));
  api.Refused("KV/Range", page, "max-staleness-ms");
  api.token.clear();
  api.Succeed("Cluster/MemberList");
  api.Refused("Cluster/MemberList", Strings("", std::string(size_t{16} * 1024, 'x')),
              kv::kUserEmpty);
  use("lockstep-login", "required");
  api.Refused("Cluster/MemberList", Strings(), kv::kUserEmpty);
}

// A node without a leader answers what needs none, and nothing else.
void LostLeader(ApiScript& api) {
  api.Start(3);
  api.node = 1 + api.Below(3);
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, 100));
  const auto patient = api.Open("Watch/Watch");
  const auto patient_lease = api.Open("Lease/LeaseKeepAlive");
  api.headers.Add("hasleader", "true");
  const auto watch = api.Open("Watch/Watch");
  const auto lease = api.Open("Lease/LeaseKeepAlive", Numbers(1));
  api.Expect(api.Next<pb::LeaseKeepAliveResponse>(lease).ttl(), 100);
  api.Expect(api.Call("Lease/LeaseKeepAlive", Numbers(1)).code, 0);
  api.ExpectSilence(lease, Seconds(3));
  api.Isolate(api.node);
  api.ExpectSilence(watch, Seconds(2));
  api.Expect(api.End(watch), kv::kNoLeader);
  api.Expect(api.End(lease), kv::kNoLeader);
  pb::TxnRequest txn;
  pb::RangeRequest& local = *txn.add_success()->mutable_request_range() = AllKeysAt();
  local.set_serializable(true);
  api.Refused("KV/Range", local, kv::kNoLeader);
  api.headers.Clear();
  api.headers.Add("hasleader", "false");
  api.Succeed("KV/Range", local);
  api.Succeed("KV/Txn", txn);
  api.Expect(MergeRangeStream(api, local).code, 0);
  api.Succeed("Cluster/MemberList");
  api.headers.Add("consistency", "serializable");
  api.Expect(api.Call("/lockstep.Group/Query", kv::EncodeCommand(CommandKind::kState, "")).code, 0);
  api.Refused("KV/Range", RangeOf(""), kv::kEmptyKey);
  api.Expect(std::ranges::count(api.Status().errors(), kv::kNoLeader.text), 1);
  api.ExpectMetrics({{"server_has_leader", 0}, {"server_is_leader", 0}});
  const std::string key = Strings("k").SerializeAsString();
  const std::string one = Numbers(1).SerializeAsString();
  const std::map<std::string, std::string> calls = {{"KV/Range", key},
                                                    {"KV/RangeStream", key},
                                                    {"KV/Put", key},
                                                    {"KV/Txn", ""},
                                                    {"KV/Compact", one},
                                                    {"Lease/LeaseGrant", one},
                                                    {"Lease/LeaseKeepAlive", one},
                                                    {"Lease/LeaseTimeToLive", one},
                                                    {"Lease/LeaseLeases", ""},
                                                    {"Cluster/MemberList", one},
                                                    {"Maintenance/Alarm", ""},
                                                    {"Auth/AuthStatus", ""},
                                                    {"Auth/UserList", ""},
                                                    {"Auth/Authenticate", key},
                                                    {"Auth/UserChangePassword", key},
                                                    {"Auth/RoleAdd", key},
                                                    {"/v3lockpb.Lock/Lock", key},
                                                    {"/v3lockpb.Lock/Unlock", key},
                                                    {"/v3electionpb.Election/Leader", key},
                                                    {"/v3electionpb.Election/Observe", key}};
  fiber::Scope scope(api.environment().scheduler);
  for (const auto& call : calls) {
    scope.Spawn("conformance.call", [&](Fiber&) {
      const Answer answer = api.Call(call.first, call.second);
      api.Require(answer == Refuse(kv::kNoLeader) || answer == Refuse(kv::kTimedOut),
                  call.first + " needs a leader, not " + Show(answer));
    });
  }
  while (scope.size() > 0) api.ExpectSilence(patient);
  api.ExpectSilence(patient_lease);
}

// A raised request limit reaches the transport, and large reads share the memory for responses.
void LargeValues(ApiScript& api) {
  constexpr size_t kValueBytes = 1'100'000;
  if (api.Chance(60)) return;  // megabytes are slow under small limits
  api.settings.max_request_bytes = api.settings.max_response_bytes = 3 * kValueBytes;
  api.settings.max_concurrent_streams = api.Between(2, 3);
  api.settings.keepalive_interval = api.settings.keepalive_timeout = Seconds(1);
  api.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
    options.log.segment_bytes = size_t{4} << 20;
  };
  api.Start();
  api.Succeed("KV/Txn", PutsOf(2, std::string(kValueBytes, 'v')));
  fiber::Scope scope(api.environment().scheduler);
  for (int i = 0; i < 2; ++i)
    scope.Spawn("conformance.read", [&](Fiber&) { api.Expect(api.AllKeys().kvs_size(), 2); });
  while (scope.size() > 0) api.Sleep(Milliseconds(50));
}

}  // namespace

std::vector<ApiScenario> RequestScenarios() {
  return {{"malformed requests", MalformedRequests},
          {"request limits", RequestLimits},
          {"streamed ranges", StreamedRanges},
          {"own metadata", OwnMetadata},
          {"lost leader", LostLeader},
          {"large values", LargeValues}};
}

}  // namespace lockstep::mixed
