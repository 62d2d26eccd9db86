// Every flag of the KV's table at and beyond its bounds, and a node that runs with them together.
#include <algorithm>

#include "absl/strings/match.h"
#include "kv/auth_token_flag.h"
#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

struct FlagValues final {
  std::vector<std::string> allowed;
  std::vector<std::string> refused{};
};

// Switches need no line. Durations are in milliseconds.
std::map<std::string, FlagValues> ValuesOfFlags() {
  const std::string most = absl::StrCat(INT64_MAX);
  const FlagValues count{{"0", "1", "1000", most}, {"-1"}};
  const FlagValues time{{"0", "50", "86400000"}, {"-1"}};
  return {{"max-request-bytes", {{"1", "100", "16777217", most}, {"0"}}},
          {"max-response-bytes", count},
          {"max-txn-ops", {{"1", "2", "1024"}, {"0", "1025"}}},
          {"quota-backend-bytes", {{"-1", "0", "1", most}}},
          {"auth-token",
           {{"", "simple,a=b", "jwt,sign-method=HS256", "jwt,sign-method=HS256,ttl=1s"},
            {"jwt", "other", "simple,a", "simple,a=1,a=2", "jwt,sign-method=HS256,ttl=0s",
             "jwt,sign-method=HS256,ttl=x"}}},
          {"auth-token-ttl", {{"0", "1", "3153600000"}, {"-1", "3153600001"}}},
          {"bcrypt-cost", {{"3", "4", "31", "32"}}},
          {"user-rate-limit", count},
          {"user-space-limit", count},
          {"auto-compaction-retention", {{"", "0", "1", "876000"}, {"-1", "876001", "soon"}}},
          {"auto-compaction-mode", {{"", "periodic", "revision"}, {"often"}}},
          {"watch-progress-notify-interval",
           {{"-1s", "0", "1ns", "100000000", "2562047h"}, {"99999999", "soon"}}},
          {"corrupt-check-time",
           {{"", "0", "1s", "1000000000", "876000h"}, {"5", "999ms", "876001h", "soon"}}},
          // The command line turns these two into others.
          {"compact-hash-check-time", {{"1m"}}},
          {"feature-gates", {{""}}},
          {"cors",
           {{"", "*", "http://a", "https://b:1, http://a"},
            {"a", "http", "ftp://a", "http://", "http://a/", "http://a?", "http://a#", "http://a b",
             "http://\x7f"}}},
          {"host-whitelist", {{"", "*", "n1"}}},
          {"max-concurrent-streams", count},
          {"grpc-keepalive-interval", time},
          {"grpc-keepalive-timeout", time},
          {"metrics", {{"basic", "extensive"}, {"all"}}}};
}

void SetFlag(const Setting& row, const std::string& text) {
  if (std::string* const* word = std::get_if<std::string*>(&row.value)) {
    **word = text;
  } else if (Duration* const* time = std::get_if<Duration*>(&row.value)) {
    **time = Milliseconds(std::stoll(text));
  } else {
    *std::get<int64_t*>(row.value) = std::stoll(text);
  }
}

void DrawFlags(ApiScript& api) {
  const std::map<std::string, FlagValues> values = ValuesOfFlags();
  for (const Setting& row : kv::KvTable(api.settings)) {
    if (bool* const* is_on = std::get_if<bool*>(&row.value)) {
      **is_on = api.Chance(50);
      continue;
    }
    api.Require(values.contains(row.name), "--" + row.name + " has its values in any_flags.cc");
    for (const std::string& text : values.at(row.name).refused) {
      SetFlag(row, text);
      api.Require(absl::StrContains(kv::Check(api.settings).message(), "--" + row.name),
                  absl::StrCat("--", row.name, " refuses ", text));
    }
    SetFlag(row, PickFrom(api, values.at(row.name).allowed));
    api.ExpectOk(kv::Check(api.settings));
  }
  const auto without_key = kv::MakeJsonTokens(
      api.ValueOf(kv::ParseAuthToken("jwt,sign-method=RS256")), "no key", "no key");
  api.Require(absl::StrContains(without_key.status().message(), "--auth-token"),
              "--auth-token refuses a malformed key");
  kv::KvSettings other = api.settings;
  other.auto_compaction_retention = api.OneOf({"30m", "1000000", "-1"});
  api.Expect(kv::Check(other).ok(),
             other.auto_compaction_retention ==
                 (other.auto_compaction_mode == "revision" ? "1000000" : "30m"));
  api.settings.memory_bytes = api.OneOf<uint64_t>({0, uint64_t{1} << 27, uint64_t{1} << 40});
  const int64_t cost = api.settings.bcrypt_cost;
  api.Expect(kv::BcryptCost(api.settings), cost == 4 || cost == 31 ? cost : 10);
  api.settings.bcrypt_cost = 4;
}

void UseKeysWithFlags(ApiScript& api) {
  const kv::KvSettings& flags = api.settings;
  const pb::TxnRequest txn = PutsOf(api.Between(1, 2));
  if (flags.max_request_bytes == 1) return api.Refused("KV/Put", PutOf("k"), kv::kRequestTooLarge);
  if (flags.quota_backend_bytes == 1) return api.Refused("KV/Put", PutOf("k"), kv::kNoSpace);
  if (txn.success_size() > flags.max_txn_ops) return api.Refused("KV/Txn", txn, kv::kTooManyOps);
  api.Succeed("KV/Txn", txn);
  // For keepalive pings and comparisons of keys.
  api.Sleep(Seconds(2));
  if (flags.max_response_bytes == 1)
    return api.Refused("KV/Range", AllKeysAt(), kv::kResponseOverLimit);
  api.Expect(api.AllKeys().count(), txn.success_size());

  api.EnableAuth();
  api.LogIn("u");
  api.Expect(api.Call("KV/Put", PutOf("k9")).code == 0, flags.user_space_limit != 1);
  api.Expect(api.Call("KV/Range", RangeOf("k")).code == 0, flags.user_rate_limit != 1);
  api.Sleep(Seconds(4));
  api.Expect(api.Call("KV/Range", RangeOf("k")).code == 0, flags.auth_token_ttl != 1);
}

}  // namespace

void RunAnyFlags(ServedCluster& cluster) {
  ApiScript& api = cluster.api;
  const kv::KvSettings& flags = api.settings;
  DrawFlags(api);
  api.client_threads = api.OneOf<uint32_t>({0, 1});
  api.Start();
  api.Expect(api.Status().dbsizequota(), flags.quota_backend_bytes == 0
                                             ? int64_t{2} << 30
                                             : std::max<int64_t>(0, flags.quota_backend_bytes));
  api.Expect(api.Http("POST", "/v3/maintenance/status", "{}").status,
             flags.enable_grpc_gateway ? 200 : 405);
  const std::string page = api.Http("GET", "/metrics").body;
  api.Expect(absl::StrContains(page, "grpc_server_handling_seconds"), flags.metrics == "extensive");
  if (flags.memory_bytes > 0)
    api.Require(
        absl::StrContains(page, absl::StrCat("{part=\"watches\"} ", flags.memory_bytes / 16, "\n")),
        "watches get a sixteenth of the memory");
  UseKeysWithFlags(api);
  // The limits of clients must not stop the node's own work on the system group.
  if (api.token.empty()) api.Require(cluster.Now() > 0, "a stamp");
}

}  // namespace lockstep::mixed
