#include "workloads/kv/auth_sim_workload.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "kv/api/auth/bcrypt.h"
#include "kv/kv_node.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::kv {
namespace {

using edge::GrpcResult;

constexpr char kRootPassword[] = "root's";
constexpr char kOpenEnd[] = {'\0'};
constexpr size_t kGrantsAtATime = 6;
// Of those that were taken away, so many are tried still.
constexpr size_t kGrantsRemembered = 10;
// Where users have a limit of space.
constexpr uint64_t kKeysOfARight = 12;
constexpr Duration kPauseAfterFailure = Milliseconds(50);

// Nothing was done, and nothing will be.
bool IsNothing(const GrpcResult& result) {
  return result.outcome == edge::GrpcOutcome::kNeverSent ||
         result.code == edge::GrpcCode::kResourceExhausted;
}

bool Says(const GrpcResult& result, const Refusal& refusal) {
  return result.message == refusal.text;
}

etcdserverpb::RangeRequest GetOf(const std::string& key) {
  etcdserverpb::RangeRequest get;
  get.set_key(key);
  return get;
}

// Behind the key and all "KEY/...", and before the next number.
std::string EndOf(const std::string& key) { return key + "0"; }

etcdserverpb::PutRequest SetOf(const std::string& key) {
  etcdserverpb::PutRequest put;
  put.set_key(key);
  put.set_value("v");
  return put;
}

etcdserverpb::AuthenticateRequest RootLogin() {
  etcdserverpb::AuthenticateRequest login;
  login.set_name("root");
  login.set_password(kRootPassword);
  return login;
}

}  // namespace

AuthSimWorkload::Options AuthSimWorkload::DrawOptions(const sim::World& world) {
  const uint64_t drawn = base::KeyedDraw(world.seed(), "auth.options", 0, 0);
  Options options;
  if (drawn % 4 == 0) options.user_rate_max = 1 + static_cast<int64_t>(drawn / 4 % 8);
  options.has_audit_log = drawn / 32 % 2 == 0;
  if (drawn / 64 % 3 == 0)
    options.user_space_max = 1000 + 1000 * static_cast<int64_t>(drawn / 192 % 8);
  return options;
}

void AuthSimWorkload::Configure(replica::NodeOptions& options) {
  KvNodeOptions kv;
  kv.cluster = options.cluster;
  kv.service.bcrypt_cost = kBcryptCostMin;
  kv.service.user_rate_max = options_.user_rate_max;
  kv.service.user_space_max = options_.user_space_max;
  // (A member has one such file, and a service for each group that has clients.)
  kv.service.has_audit_log = options_.has_audit_log && options.more_groups.empty();
  const bool has_audit_log = kv.service.has_audit_log;
  kv::Configure(options, std::move(kv));
  if (has_audit_log) audit_.Listen(options);
}

std::string AuthSimWorkload::UserName(size_t user) { return absl::StrCat("u", user); }

std::string AuthSimWorkload::CallerName(const Client& client) {
  return client.plan.index == 0 ? "root" : UserName(client.user);
}

void AuthSimWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                const sim::ClientPlan& plan) {
  CHECK(plan.turns != nullptr);
  Client client{plan, base::SequentialRandom(plan.seed), {}, 0, 0, {}};
  client.channels.resize(plan.endpoints.size());
  client.endpoint = plan.index % plan.endpoints.size();
  client.user = plan.index % kUsers;
  ++callers_[client.user];
  const auto most = static_cast<uint64_t>(plan.think_time.count()) * 2;
  while (
      plan.turns->Await(fiber, Nanoseconds(static_cast<int64_t>(client.random.Below(most + 1))))) {
    client.random = plan.turns->Random();
    if (client.random.Below(4) == 0) client.endpoint = client.random.Below(client.channels.size());
    if (plan.index > 0) {
      if (is_on_) Use(fiber, environment, client);
    } else if (!is_on_) {
      SetUp(fiber, environment, client);
    } else {
      Manage(fiber, environment, client);
    }
  }
}

GrpcResult AuthSimWorkload::Call(Fiber& fiber, runtime::Environment& environment, Client& client,
                                 const std::string& token, const std::string& method,
                                 const google::protobuf::MessageLite& request) {
  std::unique_ptr<edge::GrpcChannel>& channel = client.channels[client.endpoint];
  if (channel == nullptr) {
    channel = std::make_unique<edge::GrpcChannel>(environment.scheduler, environment.network,
                                                  client.plan.endpoints[client.endpoint]);
  }
  edge::Metadata metadata;
  if (!token.empty()) metadata.Add("token", token);
  ++invoked_;
  const size_t node = client.endpoint;
  const int64_t called_ns = client.plan.universe_ns();
  if (!token.empty()) rates_.OnCall(node, CallerName(client));
  GrpcResult result =
      channel->Call(fiber, absl::StrCat("/etcdserverpb.", method), request.SerializeAsString(),
                    {fiber.now() + kTimeout, &metadata});
  completed_ +=
      result.outcome == edge::GrpcOutcome::kAnswered && result.code != edge::GrpcCode::kUnavailable;
  if (!token.empty()) CheckRate(client, called_ns, result);
  if (result.ok() && method != "KV/Range" && method != "Auth/Authenticate") {
    audit_.OnChanged(client.plan.endpoints[node]);
  }
  if (is_on_ && Says(result, kUserEmpty)) {
    log_.Report(absl::StrCat(method, " with a token was refused as if there were none"));
  }
  if (result.outcome != edge::GrpcOutcome::kAnswered ||
      result.code == edge::GrpcCode::kUnavailable) {
    channel.reset();
    client.endpoint = (client.endpoint + 1) % client.channels.size();
  }
  return result;
}

void AuthSimWorkload::CheckRate(const Client& client, int64_t called_ns, const GrpcResult& result) {
  const std::string user = CallerName(client);
  if (result.message.find("--user-rate-limit") == std::string::npos) {
    return rates_.OnReturned(client.endpoint, user, client.plan.universe_ns(),
                             result.outcome == edge::GrpcOutcome::kAnswered);
  }
  auto found = rates_.OnRefused(client.endpoint, user, called_ns);
  // (By a clock that stands still no second passes.)
  if (!client.plan.clocks.freezes) Report(std::move(found));
}

// ---- Root.

// The first client may have turned users on without getting a token, so the operator asks itself.
edge::Metadata AuthSimWorkload::LogInOperator(Fiber& fiber, edge::GrpcChannel& channel) {
  const GrpcResult result = channel.Call(fiber, "/etcdserverpb.Auth/Authenticate",
                                         RootLogin().SerializeAsString(), {fiber.now() + kTimeout});
  etcdserverpb::AuthenticateResponse response;
  edge::Metadata metadata;
  if (result.ok() && response.ParseFromString(result.response))
    metadata.Add("token", response.token());
  return metadata;
}

AuthSimWorkload::Done AuthSimWorkload::InsistAsRoot(Fiber& fiber, runtime::Environment& environment,
                                                    Client& client, const std::string& method,
                                                    const google::protobuf::MessageLite& request,
                                                    absl::string_view done_already) {
  Done done = Done::kOnce;
  // (Where a member is too old for users there never are any.)
  while (client.plan.go_on()) {
    const GrpcResult result =
        Call(fiber, environment, client, root_token_, absl::StrCat("Auth/", method), request);
    if (result.ok() || result.message == done_already) return done;
    // Root's password is always the same.
    if (is_on_ && Says(result, kInvalidAuthToken)) {
      log_.Report(absl::StrCat("root's token was refused for ", method));
      return Done::kNobodyKnows;
    }
    if (!IsNothing(result)) done = Done::kPerhapsAgain;
    fiber.SleepFor(kPauseAfterFailure);
  }
  return Done::kNobodyKnows;
}

void AuthSimWorkload::SetUp(Fiber& fiber, runtime::Environment& environment, Client& client) {
  bool is_done = true;
  const auto insist = [&](const std::string& method, const google::protobuf::MessageLite& request,
                          const Refusal& already) {
    is_done =
        is_done && InsistAsRoot(fiber, environment, client, method, request,
                                {already.text.data(), already.text.size()}) != Done::kNobodyKnows;
  };
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("root");
  add.set_password(kRootPassword);
  insist("UserAdd", add, kUserExists);
  for (size_t user = 0; user < kUsers; ++user) {
    Password first{absl::StrCat("p", user, "-0"), {}};
    first.good.beginning = log_.Now();
    add.set_name(UserName(user));
    add.set_password(first.text);
    insist("UserAdd", add, kUserExists);
    first.good.begun = log_.Now();
    passwords_[user] = {first};
  }
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  insist("UserGrantRole", grant, kUserEmpty);
  // Who turned users on and was not told so is nobody now.
  insist("AuthEnable", etcdserverpb::AuthEnableRequest(), kUserEmpty);
  if (!is_done) return;
  while (client.plan.go_on()) {
    const GrpcResult result =
        Call(fiber, environment, client, "", "Auth/Authenticate", RootLogin());
    etcdserverpb::AuthenticateResponse response;
    if (result.ok() && response.ParseFromString(result.response)) {
      root_token_ = response.token();
      is_on_ = true;
      return;
    }
    if (Says(result, kAuthFailed)) return log_.Report("root's password was refused");
    fiber.SleepFor(kPauseAfterFailure);
  }
}

void AuthSimWorkload::Manage(Fiber& fiber, runtime::Environment& environment, Client& client) {
  // (Rights last longer where users have to fill them.)
  if (space_.is_on() && client.random.Below(4) > 0) return Measure(fiber, environment, client);
  if (client.random.Below(6) == 0) return ChangePassword(fiber, environment, client);
  std::vector<Grant*> held;
  for (const auto& grant : grants_) {
    if (grant->right.ending == Fact::kNever) held.push_back(grant.get());
  }
  const bool takes = !held.empty() && client.random.Below(kGrantsAtATime) < held.size();
  if (!takes) return Give(fiber, environment, client);
  Take(fiber, environment, client, *held[client.random.Below(held.size())]);
}

void AuthSimWorkload::Give(Fiber& fiber, runtime::Environment& environment, Client& client) {
  grants_.push_back(std::make_unique<Grant>());
  Grant& grant = *grants_.back();
  grant.name = absl::StrCat("g", grants_.size());
  grant.user = client.random.Below(kUsers);
  grant.right.beginning = log_.Now();
  bool is_given = true;
  const auto insist = [&](const std::string& method, const google::protobuf::MessageLite& request,
                          absl::string_view already) {
    const Done done = InsistAsRoot(fiber, environment, client, method, request, already);
    if (done != Done::kOnce) grant.right.is_stray = true;
    if (done == Done::kNobodyKnows) is_given = false;
  };
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name(grant.name);
  insist("RoleAdd", role, {kRoleExists.text.data(), kRoleExists.text.size()});
  etcdserverpb::AuthRoleGrantPermissionRequest permission;
  permission.set_name(grant.name);
  permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  permission.mutable_perm()->set_key(grant.name);
  if (space_.is_on()) permission.mutable_perm()->set_range_end(EndOf(grant.name));
  insist("RoleGrantPermission", permission, "done already");
  etcdserverpb::AuthUserGrantRoleRequest to_user;
  to_user.set_user(UserName(grant.user));
  to_user.set_role(grant.name);
  insist("UserGrantRole", to_user, "done already");
  if (is_given) grant.right.begun = log_.Now();
}

void AuthSimWorkload::Take(Fiber& fiber, runtime::Environment& environment, Client& client,
                           Grant& grant) {
  const auto insist = [&](const std::string& method, const google::protobuf::MessageLite& request,
                          const Refusal& already) {
    const Done done = InsistAsRoot(fiber, environment, client, method, request,
                                   {already.text.data(), already.text.size()});
    if (done != Done::kNobodyKnows) grant.right.ended = log_.Now();
  };
  grant.right.ending = log_.Now();
  const uint64_t way = client.random.Below(3);
  if (way == 0) {
    etcdserverpb::AuthRoleRevokePermissionRequest revoke;
    revoke.set_role(grant.name);
    revoke.set_key(grant.name);
    if (space_.is_on()) revoke.set_range_end(EndOf(grant.name));
    insist("RoleRevokePermission", revoke, kPermissionNotGranted);
  } else if (way == 1) {
    etcdserverpb::AuthUserRevokeRoleRequest revoke;
    revoke.set_name(UserName(grant.user));
    revoke.set_role(grant.name);
    insist("UserRevokeRole", revoke, kRoleNotGranted);
  } else {
    etcdserverpb::AuthRoleDeleteRequest deletion;
    deletion.set_role(grant.name);
    insist("RoleDelete", deletion, kRoleNotFound);
  }
}

void AuthSimWorkload::ChangePassword(Fiber& fiber, runtime::Environment& environment,
                                     Client& client) {
  const size_t user = client.random.Below(kUsers);
  std::vector<Password>& passwords = passwords_[user];
  // The last one could come back after the next.
  if (passwords.back().good.is_stray) return;
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name(UserName(user));
  change.set_password(absl::StrCat("p", user, "-", passwords.size()));
  passwords.push_back({change.password(), {}});
  Fact& before = passwords[passwords.size() - 2].good;
  Fact& now = passwords.back().good;
  before.ending = now.beginning = log_.Now();
  const Done done =
      InsistAsRoot(fiber, environment, client, "UserChangePassword", change, "done already");
  now.is_stray = done != Done::kOnce;
  if (done != Done::kNobodyKnows) before.ended = now.begun = log_.Now();
}

void AuthSimWorkload::Measure(Fiber& fiber, runtime::Environment& environment, Client& client) {
  etcdserverpb::RangeRequest all = GetOf("g");
  all.set_range_end("h");
  const uint64_t began = log_.Now();
  const GrpcResult result = Call(fiber, environment, client, root_token_, "KV/Range", all);
  etcdserverpb::RangeResponse found;
  if (!result.ok() || !found.ParseFromString(result.response)) return;
  const uint64_t now = log_.Now();
  int64_t held[kUsers] = {};
  for (const auto& kv : found.kvs()) {
    const std::string name = kv.key().substr(0, kv.key().find('/'));
    const auto grant = std::find_if(grants_.begin(), grants_.end(),
                                    [&](const auto& one) { return one->name == name; });
    if (grant == grants_.end() || !(*grant)->right.SurelyHeld(began, now)) continue;
    held[(*grant)->user] += space_.SizeOf(kv.key(), kv.value());
  }
  for (size_t user = 0; user < kUsers; ++user) {
    Report(space_.OnHeld(UserName(user), held[user], client.channels.size(), callers_[user]));
  }
}

// ---- Users.

bool AuthSimWorkload::LogIn(Fiber& fiber, runtime::Environment& environment, Client& client) {
  const std::vector<Password>& passwords = passwords_[client.user];
  size_t which = passwords.size() - 1;
  // Sometimes with what it was before.
  if (which > 0 && client.random.Below(4) == 0) --which;
  etcdserverpb::AuthenticateRequest login;
  login.set_name(UserName(client.user));
  login.set_password(passwords[which].text);
  const uint64_t began = log_.Now();
  const GrpcResult result = Call(fiber, environment, client, "", "Auth/Authenticate", login);
  const Fact& good = passwords_[client.user][which].good;
  const std::string what = absl::StrCat("logging in as ", login.name(), " with password ", which,
                                        " of ", passwords_[client.user].size());
  if (Says(result, kAuthFailed)) log_.Refused(good, began, what);
  etcdserverpb::AuthenticateResponse response;
  if (!result.ok() || !response.ParseFromString(result.response)) return false;
  log_.Allowed(good, began, what);
  client.tokens.push_back({response.token(), which});
  return true;
}

void AuthSimWorkload::Use(Fiber& fiber, runtime::Environment& environment, Client& client) {
  if (client.tokens.empty() || client.random.Below(10) == 0) {
    if (!LogIn(fiber, environment, client)) return;
  }
  if (grants_.empty()) return;
  if (space_.is_on() && client.random.Below(4) > 0) {
    std::vector<const Grant*> held;
    for (const auto& grant : grants_) {
      const bool is_held =
          grant->right.begun != Fact::kNever && grant->right.ending == Fact::kNever;
      if (is_held && grant->user == client.user) held.push_back(grant.get());
    }
    if (held.empty()) return;
    return Fill(fiber, environment, client, *held[client.random.Below(held.size())]);
  }
  const size_t known = std::min(grants_.size(), kGrantsRemembered);
  const size_t chosen = grants_.size() - 1 - client.random.Below(known);
  TryKey(fiber, environment, client, *grants_[chosen]);
}

void AuthSimWorkload::Judge(Client& client, const GrpcResult& result, const Fact& needed,
                            size_t back, uint64_t began, const std::string& what) {
  const auto token = client.tokens.end() - 1 - static_cast<ptrdiff_t>(back);
  const Fact& good = passwords_[client.user][token->password].good;
  if (result.ok()) {
    log_.Allowed(needed, began, what);
    log_.Allowed(good, began, absl::StrCat(what, ", with a token for password ", token->password));
  } else if (Says(result, kPermissionDenied)) {
    log_.Refused(needed, began, what);
  } else if (Says(result, kInvalidAuthToken)) {
    // (A change of the password that happens once more ends the tokens for it.)
    if (!good.is_stray) {
      log_.Refused(good, began, absl::StrCat("the token of ", what));
    }
    client.tokens.erase(token);
  }
}

void AuthSimWorkload::Fill(Fiber& fiber, runtime::Environment& environment, Client& client,
                           const Grant& grant) {
  const std::string key = absl::StrCat(grant.name, "/", client.random.Below(kKeysOfARight));
  const uint64_t began = log_.Now();
  const uint64_t way = client.random.Below(6);
  GrpcResult result;
  const auto call = [&](const std::string& method, const google::protobuf::MessageLite& request) {
    result = Call(fiber, environment, client, client.tokens.back().text, method, request);
  };
  if (way == 0) {
    etcdserverpb::DeleteRangeRequest deletion;
    deletion.set_key(key);
    space_.OnDelete(key, began);
    call("KV/DeleteRange", deletion);
  } else {
    etcdserverpb::PutRequest put = SetOf(key);
    const auto bytes = static_cast<int64_t>(client.random.Below(UserSpaceMonitor::kKeyBytesMax));
    put.set_value(space_.OnPut(key, bytes, began));
    etcdserverpb::TxnRequest txn;
    txn.add_compare()->set_key(key);
    *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_put() = put;
    *txn.mutable_failure() = txn.success();
    way < 4 ? call("KV/Put", put) : call("KV/Txn", txn);
  }
  const uint64_t now = log_.Now();
  if (result.message.find("--user-space-limit") != std::string::npos) {
    std::vector<std::string> rights;
    for (const auto& one : grants_) {
      const bool is_other = one->user != client.user || one->right.SurelyDidNotHold(began, now);
      if (!is_other) rights.push_back(one->name);
    }
    Report(space_.OnRefused(UserName(client.user), rights, began));
  }
  const bool is_nothing =
      IsNothing(result) || Says(result, kPermissionDenied) || Says(result, kInvalidAuthToken);
  space_.OnReturned(key, began,
                    result.ok()  ? UserSpaceMonitor::End::kDone
                    : is_nothing ? UserSpaceMonitor::End::kNothing
                                 : UserSpaceMonitor::End::kNobodyKnows,
                    now);
  Judge(client, result, grant.right, 0, began,
        absl::StrCat(UserName(client.user), "'s writing of ", key));
}

void AuthSimWorkload::TryKey(Fiber& fiber, runtime::Environment& environment, Client& client,
                             const Grant& grant) {
  const Fact never;
  const Fact* needed = grant.user == client.user ? &grant.right : &never;
  const size_t back = client.random.Below(5) == 0 ? client.random.Below(client.tokens.size()) : 0;
  const std::string token = client.tokens[client.tokens.size() - 1 - back].text;
  const uint64_t began = log_.Now();
  std::string what;
  GrpcResult result;
  const auto call = [&](const std::string& method, const google::protobuf::MessageLite& request) {
    what = absl::StrCat(UserName(client.user), "'s ", method, " of ", grant.name);
    result = Call(fiber, environment, client, token, method, request);
  };
  etcdserverpb::TxnRequest txn;
  switch (client.random.Below(7)) {
    case 0:
    case 1:
      call("KV/Range", GetOf(grant.name));
      break;
    case 2:
    case 3:
      call("KV/Put", SetOf(grant.name));
      break;
    case 4: {
      // Whoever has one key has not all behind it.
      etcdserverpb::RangeRequest range = GetOf(grant.name);
      range.set_range_end(std::string(kOpenEnd, 1));
      needed = &never;
      call("KV/Range", range);
      break;
    }
    case 5:
      *txn.add_success()->mutable_request_txn()->add_failure()->mutable_request_put() =
          SetOf(grant.name);
      txn.add_compare()->set_key(grant.name);
      call("KV/Txn", txn);
      break;
    default:
      // A key that nobody has, where one could overlook it.
      needed = &never;
      *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_put() =
          SetOf("nobody's");
      call("KV/Txn", txn);
      break;
  }
  Judge(client, result, *needed, back, began, what);
}

}  // namespace lockstep::kv
