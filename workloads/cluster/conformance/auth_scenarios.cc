// Passwords, tokens, client certificates and the audit log.
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/edge/tls/digest.h"
#include "framework/edge/tls/tls_issuer.h"
#include "framework/edge/tls/tls_network.h"
#include "kv/auth_token_flag.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {
namespace {

void PasswordRules(ApiScript& api) {
  api.settings.auth_token_ttl = api.OneOf({0, 300});
  api.Start();
  api.EnableAuth();
  const std::string longest(kv::kBcryptPasswordBytesMax, 'p');
  std::string hash =
      kv::HashPassword("adopted", kv::kBcryptCostMin,
                       absl::StrCat(absl::Hex(api.Below(SIZE_MAX), absl::kZeroPad16)));
  const auto hash_with = [&](size_t at, const std::string& text) {
    return absl::Base64Escape(std::string(hash).replace(at, text.size(), text));
  };
  const auto refused = [&](const std::string& password, const std::string& hashed,
                           const char* error) {
    api.Refused("Auth/UserAdd", UserOf("new", password, hashed), error);
    api.Refused("Auth/UserChangePassword", Strings("u", password, hashed), error);
  };
  refused(longest + "p", "", "exceeds 72 bytes");
  refused("p" + kZeroKey, "", "zero byte");
  refused("p", hash_with(0, ""), "not both");
  refused("", hash_with(4, api.OneOf({"16", "31"})), "use at most 15");
  for (const std::string& wrong :
       {hash, hash_with(2, "x"), hash_with(4, "03"), hash_with(4, "32"), hash_with(5, ":"),
        hash_with(6, "."), hash_with(30, "!"), hash_with(60, "a")})
    refused("", wrong, "not a bcrypt hash");
  api.Succeed("Auth/UserAdd", UserOf("slow", "", hash_with(4, "15$./")));
  api.Refused("Auth/UserChangePassword", Strings("u"), "new password is empty");
  api.Refused("Auth/UserChangePassword", Strings("new"), kv::kUserNotFound);
  api.Refused("Auth/UserAdd", UserOf("cert", "p", "", true), "cannot have a password");
  api.Refused("Auth/UserAdd", UserOf("cert", "", hash_with(0, ""), true), "cannot have a password");
  api.Succeed("Auth/UserAdd", UserOf("cert", "", "", true));
  api.Refused("Auth/UserChangePassword", Strings("cert", "p"), "cannot have a password");
  api.Refused("Auth/Authenticate", Strings("cert"), kv::kNoPasswordUser);
  api.Refused("Auth/Authenticate", Strings("new"), kv::kAuthFailed);
  api.Succeed("Auth/UserAdd", UserOf("new", longest));
  api.Succeed("Auth/Authenticate", Strings("new", longest));
  api.Succeed("Auth/Authenticate", Strings("u", "p"));
  for (const char* variant : {"a", "b", "y"})
    api.Succeed("Auth/UserChangePassword", Strings("u", "", hash_with(2, variant)));
  for (const std::string& wrong : {std::string("p"), std::string("p"), "adopted" + kZeroKey})
    api.Refused("Auth/Authenticate", Strings("u", wrong), kv::kAuthFailed);
  // More tokens than a small cache holds.
  std::vector<std::string> tokens;
  for (int i = 0; i < 5; ++i, api.Sleep(Seconds(1))) {
    api.LogIn("u", "adopted");
    tokens.push_back(api.token);
    for (const std::string& token : tokens) {
      api.token = token;
      api.Refused("KV/Range", RangeOf("x"), kv::kPermissionDenied);
    }
  }
  // A large request is parsed only for a user.
  api.token.clear();
  api.Expect(api.Call("KV/Put", std::string(size_t{16} * 1024, '\xff')), kv::kMalformed);
  api.Expect(api.Call("KV/Put", std::string(size_t{16} * 1024 + 1, '\xff')), kv::kUserEmpty);
}

// Password checks take turns. Their queue is bounded, and callers that give up leave it.
void SlowLogins(ApiScript& api) {
  constexpr int kWaitingMax = 100;
  api.Start();
  api.EnableAuth();
  const uint64_t usual = std::exchange(api.world().rates().offload_ns, 2'000'000'000);
  int refused = 0;
  int ended_before = 0;
  fiber::Scope scope(api.environment().scheduler);
  for (int i = 0; i < kWaitingMax + 5; ++i) {
    scope.Spawn("conformance.login", [&, began = api.fiber().now()](Fiber& fiber) {
      const Answer answer = api.Call("Auth/Authenticate", Strings(api.OneOf({"u", "none"}), "x"));
      if (answer == Refuse(kv::kTooManyRequests)) {
        ++refused;
      } else if (answer != Refuse(kv::kTimedOut)) {
        api.Expect(answer, kv::kAuthFailed);
        if (fiber.now() - began < Milliseconds(100)) ++ended_before;
      }
    });
  }
  api.timeout = Seconds(100);
  while (scope.size() > 0) api.Sleep(Milliseconds(100));
  api.Require(refused <= 5 && refused + ended_before >= 5,
              absl::StrCat("5 refusals, not ", refused));
  api.world().rates().offload_ns = usual;
  api.LogIn("u");
}

void UseJsonTokens(ApiScript& api, int64_t ttl) {
  api.settings.auth_token = absl::StrCat("jwt,sign-method=HS256,priv-key=secret,ttl=", ttl, "s");
  api.settings.json_tokens = api.ValueOf(kv::MakeJsonTokens(
      api.ValueOf(kv::ParseAuthToken(api.settings.auth_token)), "", std::string(32, 's')));
}

// A token is valid on every node, also on one that lags, until it expires. Its streams go on.
void TokenLifetime(ApiScript& api) {
  const int64_t ttl = api.Between(100, 1000);
  api.settings.auth_token_ttl = ttl;
  if (api.Chance(40)) UseJsonTokens(api, ttl);
  api.Start(3);
  const size_t leader = api.node = api.Leader();
  const size_t follower = api.Follower();
  api.EnableAuth();
  api.node = follower;
  api.AllKeys();
  api.network().Clog(api.host(leader).host(), api.host(follower).host(), Milliseconds(400));
  api.node = leader;
  api.Succeed("Auth/UserAdd", UserOf("new", "p"));
  api.Succeed("Auth/UserGrantRole", Strings("new", "u"));
  api.LogIn("new");
  api.node = follower;
  const auto watch = api.Open("Watch/Watch", WatchOf("k"));
  api.Require(!api.Next(watch).canceled(), "a lagging node accepts a new user's token");
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, 60));
  const auto renewals = api.Open("Lease/LeaseKeepAlive", Numbers(1));
  api.Next<pb::LeaseKeepAliveResponse>(renewals);
  const std::string token = api.token;
  std::string changed = token;
  char& letter = changed[api.Below(token.find('.') - 1)];
  letter = letter == 'A' ? 'B' : 'A';
  for (const std::string& wrong : {changed, token + "0", token + "!", "!" + token,
                                   token.substr(0, token.rfind('.')), std::string("AAAA.1")}) {
    api.token = wrong;
    api.Refused("KV/Range", RangeOf("k"), kv::kInvalidAuthToken);
  }
  api.token.clear();
  api.headers.Add("authorization", api.OneOf({"", "Bearer "}) + token);
  api.host(follower).clock().StepWall(Seconds(ttl - 5));
  api.Succeed("KV/Range", RangeOf("k"));
  api.host(follower).clock().StepWall(Seconds(6));
  if (api.settings.json_tokens == nullptr) {
    api.Succeed("KV/Range", RangeOf("k"));  // a simple token expires only when it is not used
    api.host(follower).clock().StepWall(Seconds(ttl + 1));
  }
  api.Refused("KV/Range", RangeOf("k"), kv::kInvalidAuthToken);
  api.Send(renewals, Numbers(1));
  api.Expect(api.Next<pb::LeaseKeepAliveResponse>(renewals).ttl(), 60);
  api.LogIn("root");
  api.Succeed("Auth/RoleAdd", Strings("other"));
  api.Put("k");
  api.Expect(api.Next(watch).events_size(), 1);
  api.Succeed("Auth/UserRevokeRole", Strings("new", "u"));
  const pb::WatchResponse last = api.Next(watch);
  api.Require(last.canceled() && last.cancel_reason().ends_with(kv::kPermissionDenied.text),
              "a watch ends with its permission");
  api.Succeed("Auth/UserChangePassword", Strings("new", "q"));
  api.Send(renewals, Numbers(1));
  api.Expect(api.End(renewals), kv::kInvalidAuthToken);
  api.Succeed("Auth/AuthDisable");
  api.token = "outdated";
  api.AllKeys();
}

// The script is the issuer, with the key that it gave to the node.
void ExternalTokens(ApiScript& api) {
  UseJsonTokens(api, 100);
  api.Start();
  api.EnableAuth();
  const int64_t now = api.host(1).clock().Wall().ns / 1'000'000'000;
  const std::string revision = absl::StrCat(
      R"("revision":)", api.Succeed<pb::AuthStatusResponse>("Auth/AuthStatus").authrevision());
  const std::string user = R"("username":"u",)" + revision;
  const auto read_with = [&](const std::string& claims, const char* header = R"({"alg":"HS256"})",
                             char secret = 's') {
    const std::string text =
        absl::WebSafeBase64Escape(header) + "." + absl::WebSafeBase64Escape("{" + claims + "}");
    api.token =
        text + "." + absl::WebSafeBase64Escape(edge::HmacSha256(std::string(32, secret), text));
    return api.Call("KV/Range", RangeOf("k"));
  };
  const auto with = [&](const char* name, const auto&... value) {
    return absl::StrCat(user, ",\"", name, "\":", value...);
  };
  for (const std::string& claims :
       {user, with("exp", now + 9), with("exp", now + 9, ".5"), with("exp", INT64_MAX),
        with("nbf", now), with("nbf", 0), with("keyspace", "\"main\"")})
    api.Require(read_with(claims).code == 0, "valid: " + claims);
  for (const std::string& claims :
       {revision, user + ",", revision + R"(,"username":1)", revision + R"(,"username":"")",
        std::string(R"("username":"u")"), with("revision", -1), with("revision", 1),
        with("revision", "99.5"), with("exp", now), with("exp", 0), with("exp", "\"never\""),
        with("nbf", now + 9), with("nbf", "null"), with("keyspace", "\"a\"")})
    api.Require(read_with(claims) == Refuse(kv::kInvalidAuthToken), "invalid: " + claims);
  for (const char* header : {R"({"alg":"none"})", "{}", "[]", "{"})
    api.Expect(read_with(user, header), kv::kInvalidAuthToken);
  api.Expect(read_with(user, R"({"alg":"HS256"})", 'x'), kv::kInvalidAuthToken);
}

void ClientCertificates(ApiScript& api) {
  runtime::Environment& devices = api.environment();
  const edge::TlsSubject subject{
      "u", {"n1"}, devices.clock.Wall() + Seconds(-1000), devices.clock.Wall() + Seconds(1000)};
  edge::TlsCredentials credentials =
      edge::TlsIssuer::Create({"ca", {}, subject.valid_from, subject.valid_until}).Issue(subject);
  const auto load = [credentials](auto&&...) { return credentials; };
  api.adjust = [&](replica::NodeOptions& options, kv::KvNodeOptions&) {
    options.client_tls.emplace().load = load;
    options.client_tls->policy.requires_client_certificate = true;
  };
  edge::TlsOptions options;
  options.load = load;
  const auto tls = api.ValueOf(edge::TlsNetwork::Open(
      api.fiber(), {devices.scheduler, devices.network, devices.clock, devices.trace}, options));
  const absl::Cleanup disconnect = [&] { api.Reconnect(); };
  api.Reconnect(tls.get());
  api.Start();
  api.EnableAuth();
  api.Succeed("Auth/UserChangePassword", Strings("u", "other"));
  const std::string root = std::exchange(api.token, "");
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, 100));
  api.Put("k", "v", 1);
  api.Succeed("Lease/LeaseKeepAlive", Numbers(1));
  api.Expect(api.Next(api.Open("Watch/Watch", WatchOf("k"))).canceled(), false);
  api.Refused("KV/Put", PutOf("x"), kv::kPermissionDenied);
  api.token = root;
  api.Succeed("Auth/UserDelete", Strings("u"));
  api.token.clear();
  api.Refused("KV/Put", PutOf("k"), kv::kPermissionDenied);
}

// Cuts the node's power, reads its audit log, and appends `torn` as an unfinished write would.
std::vector<std::string> AuditLinesAfterPowerLoss(ApiScript& api, const std::string& torn) {
  api.world().rates().unsynced_lost_percent = 100;
  api.host(1).PowerLoss();
  api.Sleep(Milliseconds(10));
  std::string text;
  api.host(1).Boot([&](Fiber& fiber, runtime::Environment& devices) {
    const auto file = devices.disk.Open(fiber, "audit.log", runtime::OpenMode::kReadWrite);
    if (!file.ok()) return;
    text.resize((*file)->Size(fiber).value());
    CHECK_OK((*file)->Read(fiber, 0, absl::MakeSpan(text)).status());
    if (!torn.empty()) CHECK_OK((*file)->WriteAndSync(fiber, text.size(), torn));
  });
  while (api.host(1).running()) api.Sleep(Milliseconds(10));
  std::vector<std::string> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
  std::string hash;
  for (const std::string& line : lines) {
    hash = absl::BytesToHexString(
        edge::Sha256(absl::StrCat(hash, line.substr(0, line.rfind(",\"hash\":")))));
    api.Require(line.ends_with(hash + "\"}"), "a chained line, not " + line.substr(0, 200));
  }
  return lines;
}

// Makes a call, and returns what its audit record must say after the peer. Empty: there is none.
std::string MakeAuditedCall(ApiScript& api, int64_t& newest_revision) {
  const std::string key = api.OneOf({"k", "x"});
  const std::string shown = R"({"key":")" + absl::Base64Escape(key) + "\"";
  const auto call = [&](const std::string& method, const Message& request,
                        const std::string& json) {
    const Answer answer = api.Call(method, request);
    if (method == "KV/Range" && answer.code == 0) return std::string();
    const bool has_header = answer.code == 0 && method.starts_with("KV/");
    const int64_t revision = has_header
                                 ? Parse<pb::CompactionResponse>(answer.body).header().revision()
                                 : newest_revision;
    const bool has_written = revision > std::exchange(newest_revision, revision);
    return absl::StrCat(method, R"(","code":)", answer.code,
                        has_written ? absl::StrCat(R"(,"revision":")", revision, "\"") : "",
                        answer.code == 0 ? "" : R"(,"error":")" + answer.body + "\"",
                        json.empty() ? "" : R"(,"request":)", json, R"(,"hash")");
  };
  if (api.Chance(20)) return call("KV/Range", RangeOf(key), shown + "}");
  if (api.Chance(20)) return call("KV/Put", PutOf(key, "secret", 7), shown + R"(,"lease":"7"})");
  if (api.Chance(20))
    return call("KV/Txn", PutsOf(2, "secret"),
                R"({"success":[{"request_put":{"key":"azA="}},{"request_put":{"key":"azE="}}]})");
  if (api.Chance(15)) return call("KV/DeleteRange", RangeOf(key), shown + "}");
  if (api.Chance(15)) {
    pb::TxnRequest nested;
    nested.add_success()
        ->mutable_request_txn()
        ->add_success()
        ->mutable_request_delete_range()
        ->set_key("k0");
    return call(
        "KV/Txn", nested,
        R"({"success":[{"request_txn":{"success":[{"request_delete_range":{"key":"azA="}}]}}]})");
  }
  if (api.Chance(25))
    return call("Auth/UserAdd", UserOf("a\"b", "secret", "secret", true),
                R"({"name":"a\"b","options":{"no_password":true}})");
  if (api.Chance(25)) return call("Maintenance/Defragment", Strings(), "");
  if (api.Chance(30))
    return call("Auth/UserChangePassword", Strings(std::string(65'530 + api.Below(12), 'n')),
                R"({"name":")" + std::string(256, 'n') + R"(","truncated":true})");
  const bool is_refused = api.Next(api.Open("Watch/Watch", WatchOf(key, key + "z"))).canceled();
  return is_refused ? R"({"create_request":)" + shown + R"(,"range_end":")" : "";
}

// Refusals inside a response, and a call that is abandoned.
std::vector<std::string> MakeAwkwardAuditedCalls(ApiScript& api) {
  api.Call("/lockstep.Group/Propose", kv::EncodeCommand(CommandKind::kPut, PutOf("k")));
  api.Call("/lockstep.Group/ChangeMembers", StepOfMember(replica::MemberStep::Kind::kRemove, 9));
  api.Succeed("/v3lockpb.Lock/Lock", Strings("lock"));
  auto waiter = api.Open("/v3lockpb.Lock/Lock", Strings("lock"));
  waiter->EndWrites();
  api.ExpectSilence(waiter);
  waiter.reset();
  api.Sleep(Milliseconds(100));
  return {R"(Propose","code":3,)", R"(ChangeMembers","code":5,)", R"(Lock","code":0,)",
          R"(Lock","code":1,)"};
}

void AuditRecords(ApiScript& api) {
  api.settings.audit_log = true;
  api.Start();
  api.EnableAuth();
  std::map<std::string, std::string> tokens = {{"root", api.token}, {"", api.OneOf({"", "wrong"})}};
  api.LogIn("u");
  tokens["u"] = api.token;
  // A start reads only the end of a long file.
  for (int left = api.OneOf({0, 11}); left > 0; --left)
    api.Refused("KV/Range", RangeOf(std::string(40'000, 'x')), kv::kPermissionDenied);
  const std::string torn = api.OneOf({"", "{}\n", "{\"torn\":0,\"hash\":\"0\"}\n"});
  size_t at = AuditLinesAfterPowerLoss(api, torn + std::string(api.Below(2) * 20'000, '{')).size();
  api.Restart(1);
  std::vector<std::pair<std::string, std::string>> records;
  if (!torn.empty()) records.emplace_back(absl::StrCat("{\"torn\":", torn.size(), ","), "");
  int64_t newest_revision = 1;
  for (int i = 0; i < 25; ++i) {
    const std::string user = api.OneOf({"root", "u", "u", ""});
    api.token = tokens[user];
    if (std::string record = MakeAuditedCall(api, newest_revision); !record.empty())
      records.emplace_back(R"(Z","user":")" + user + R"(","peer":"n0)", record);
  }
  api.token = tokens["root"];
  for (const std::string& record : MakeAwkwardAuditedCalls(api))
    records.emplace_back(R"("user":"root")", record);
  // The call ends its own token, and is acknowledged only when its record is durable.
  api.Succeed("Auth/AuthDisable");
  records.emplace_back(R"("user":"root")", "AuthDisable");
  const auto lines = AuditLinesAfterPowerLoss(api, "");
  api.Require(lines.size() == at + records.size(),
              "one record for each write and each denied request");
  for (const auto& [who, what] : records) {
    const std::string& line = lines[at++];
    api.Require(absl::StrContains(line, who) && absl::StrContains(line, what),
                absl::StrCat(who, " and ", what, " in ", line.substr(0, 600)));
  }
}

// The node serves while its audit log cannot be written, and writes the records later.
void FailingAuditLog(ApiScript& api) {
  api.settings.audit_log = true;
  api.Start();
  api.Succeed("KV/Txn");
  api.world().rates().write_error_ppm = 1'000'000;
  api.timeout = Milliseconds(500);
  const int64_t calls = api.Between(2, 5);
  for (int64_t i = 1; i <= calls; ++i) api.Refused("KV/Put", PutOf("", "", i), kv::kEmptyKey);
  api.Sleep(Milliseconds(api.Between(0, 1500)));
  api.world().rates().write_error_ppm = 0;
  api.Sleep(Seconds(2));
  const auto lines = AuditLinesAfterPowerLoss(api, "");
  api.Expect(std::ssize(lines), 1 + calls);
  for (size_t i = 1; i < lines.size(); ++i)
    api.Require(absl::StrContains(lines[i], absl::StrCat(R"("lease":")", i)),
                "records keep their order");
}

}  // namespace

std::vector<ApiScenario> AuthScenarios() {
  return {{"passwords", PasswordRules},
          {"slow logins", SlowLogins},
          {"token lifetime", TokenLifetime},
          {"external tokens", ExternalTokens},
          {"client certificates", ClientCertificates},
          {"audit log", AuditRecords},
          {"failing audit log", FailingAuditLog}};
}

}  // namespace lockstep::mixed
