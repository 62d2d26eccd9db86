// A user with random permissions in the partitions.
#include <string>

#include "kv/proto/rpc.pb.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

void CallAuth(Rig& rig, const char* name, const Message& request) {
  rig.Expect(absl::StrCat("/etcdserverpb.Auth/", name), request, Code::kOk);
  rig.fiber.SleepFor(kPromptly);
}

void AddRoleOfAlice(Rig& rig, const std::string& name, authpb::Permission::Type type,
                    const ranges::Span& keys) {
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name(name);
  CallAuth(rig, "RoleAdd", role);
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name(name);
  grant.mutable_perm()->set_permtype(type);
  grant.mutable_perm()->set_key(keys.begin);
  grant.mutable_perm()->set_range_end(keys.end);
  CallAuth(rig, "RoleGrantPermission", grant);
  etcdserverpb::AuthUserGrantRoleRequest member;
  member.set_user("alice");
  member.set_role(name);
  CallAuth(rig, "UserGrantRole", member);
}

ranges::Span AsPermission(const ranges::Span& span) {
  const std::string stem = "lockstep:partitions";
  return {stem + "/" + span.begin, span.end.empty() ? stem + "0" : stem + "/" + span.end};
}

bool IsWithin(const ranges::Span& inner, const ranges::Span& outer) {
  return system::SpanHas(outer, inner.begin) &&
         (outer.end.empty() || !system::SpanHas(inner, outer.end));
}

void TryRequests(Stage stage, const ranges::Span& readable, const ranges::Span& writable) {
  Rig& rig = stage.rig;
  const auto code = [](bool is_allowed) {
    return is_allowed ? Code::kOk : Code::kPermissionDenied;
  };
  rig.ChooseNode();
  const bool is_key = rig.random.Chance(50);
  const ranges::Span span =
      is_key ? system::OnlyKey(rig.random.Key(stage.data.keys())) : rig.random.Range({});
  v1::ReadRequest read;
  is_key ? read.add_keys(span.begin) : span.CopyTo(*read.add_ranges()->mutable_range());
  rig.Expect(ranges::kReadMethod, read, code(IsWithin(span, readable)));
  v1::ScanRequest scan;
  span.CopyTo(*scan.mutable_range());
  rig.Stream(ranges::kScanMethod, scan.SerializeAsString(), code(IsWithin(span, readable)));

  v1::CommitRequest commit;
  commit.set_transaction_id(stage.data.Begin().transaction_id());
  const v1::Write write = rig.random.Write(stage.data.keys());
  *commit.add_writes() = write;
  const ranges::Span written = write.op() == v1::Write::DELETE_RANGE
                                   ? ranges::Span{write.key(), write.value()}
                                   : system::OnlyKey(write.key());
  const bool reveals = write.op() >= v1::Write::ADD && write.op() <= v1::Write::PUT_IF_ABSENT;
  bool is_allowed = IsWithin(written, writable) && (!reveals || IsWithin(written, readable));
  if (rig.random.Chance(50)) {
    commit.set_read_stamp(stage.data.PastStamp());
    is_key ? commit.add_read_keys(span.begin) : span.CopyTo(*commit.add_read_ranges());
    is_allowed = is_allowed && IsWithin(span, readable);
  }
  const auto result =
      is_allowed ? stage.data.Send(commit) : rig.Expect(ranges::kCommitMethod, commit, code(false));
  rig.Require(!result.message.starts_with("conflict: transaction"), "a user learns a foreign id");
  v1::OutcomeRequest outcome;
  outcome.set_transaction_id(commit.transaction_id());
  outcome.set_key(write.key());
  rig.Expect(ranges::kOutcomeMethod, outcome, code(system::SpanHas(writable, write.key())));
}

}  // namespace

void UseGrants(Stage stage) {
  Rig& rig = stage.rig;
  stage.admin.AddRoot();
  etcdserverpb::AuthUserAddRequest user;
  user.set_name("alice");
  user.set_password("hers");
  CallAuth(rig, "UserAdd", user);
  const ranges::Span readable = rig.random.Range({});
  const ranges::Span writable = rig.random.Range({});
  AddRoleOfAlice(rig, "all", authpb::Permission::READWRITE,
                 {std::string(1, '\0'), std::string(1, '\0')});
  AddRoleOfAlice(rig, "reader", authpb::Permission::READ, AsPermission(readable));
  AddRoleOfAlice(rig, "writer", authpb::Permission::WRITE, AsPermission(writable));
  CallAuth(rig, "AuthEnable", etcdserverpb::AuthEnableRequest());
  etcdserverpb::AuthenticateRequest login;
  login.set_name(user.name());
  login.set_password(user.password());
  rig.metadata.Add(
      "token", rig.Ask<etcdserverpb::AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", login)
                   .token());
  const auto as_root = [&](const char* name, const Message& request) {
    edge::Metadata own = std::exchange(rig.metadata, {});
    stage.admin.LogIn(0);
    CallAuth(rig, name, request);
    rig.metadata = std::move(own);
  };

  for (int i = 0; i < 12; ++i) TryRequests(stage, readable, writable);
  v1::HoldRequest hold;
  hold.set_name("of-root");
  hold.set_ttl_seconds(3600);
  edge::Metadata hers = std::exchange(rig.metadata, {});
  stage.admin.LogIn(0);
  AddRoleOfAlice(rig, "auditor", authpb::Permission::READ, AsPermission({}));
  rig.Expect(ranges::kHoldMethod, hold, Code::kOk);
  rig.metadata = std::move(hers);
  hold.set_release(true);
  rig.Expect(ranges::kHoldMethod, hold,
             IsWithin({}, writable) ? Code::kOk : Code::kPermissionDenied);
  etcdserverpb::AuthRoleDeleteRequest removal;
  for (const char* role : {"auditor", "reader"}) {
    removal.set_role(role);
    as_root("RoleDelete", removal);
  }
  for (int i = 0; i < 4; ++i) TryRequests(stage, {"c", "c"}, writable);
  removal.set_role("writer");
  as_root("RoleDelete", removal);
  rig.Expect(ranges::kBeginMethod, v1::BeginRequest(), Code::kPermissionDenied);
  as_root("AuthDisable", etcdserverpb::AuthDisableRequest());
  rig.metadata = {};
  rig.Expect(ranges::kHoldMethod, hold, Code::kOk);
}

}  // namespace lockstep::serial
