// Commands for the state machine: those of clients, those of nodes, and malformed ones.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/watch/change_query.h"
#include "workloads/cluster/conformance/machine_script.h"

namespace lockstep::mixed {
namespace {

using enum CommandKind;
using kv::EncodeCommand;

void WritePut(MachineScript& script) {
  pb::PutRequest put = PutOf(script.Key());
  put.set_value(script.Value());
  if (script.Chance(35)) put.set_lease(script.Lease());
  script.Write(script.DrawLogin(), EncodeCommand(kPut, put));
}

void WriteManyKeys(MachineScript& script) {
  const int64_t lease = script.Chance(50) ? script.Lease() : 0;
  pb::TxnRequest txn = PutsOf(script.Between(2, 24), "many", lease);
  // etcd does not see a duplicate in an open range, so one revision can change a key twice.
  if (script.Chance(30)) {
    auto& deletion = *txn.add_success()->mutable_request_delete_range();
    deletion.set_key(script.Key());
    deletion.set_range_end(kZeroKey);
    if (script.Chance(50)) txn.mutable_success()->SwapElements(0, txn.success_size() - 1);
  }
  script.Write(kMember, EncodeCommand(kTxn, txn));
}

void WriteAnyRequest(MachineScript& script) {
  pb::RequestOp op;
  std::string command;
  if (script.Chance(65)) {
    command =
        EncodeCommand(kTxn, *op.mutable_request_txn() = script.requests.Txn(script.revision(), 2));
  } else if (script.Chance(60)) {
    command = EncodeCommand(kPut, *op.mutable_request_put() = script.requests.Put());
  } else {
    command = EncodeCommand(kDeleteRange,
                            *op.mutable_request_delete_range() = script.requests.DeleteRange());
  }
  // The model validates before it checks permissions, as the service does.
  script.Write(kv::KvModel::Validate(op).code == 0 ? script.DrawLogin() : kMember, command);
}

// Few keys and many intervals, so that they overlap and touch.
void AddOverlappingWrites(MachineScript& script, pb::TxnRequest& txn, int depth) {
  const auto key = [&] { return absl::StrCat("k", script.Below(8)); };
  for (int64_t left = script.Between(2, 5); left > 0; --left) {
    pb::RequestOp& op =
        script.Chance(depth == 0 ? 90 : 50) ? *txn.add_success() : *txn.add_failure();
    if (depth < 2 && script.Chance(20)) {
      AddOverlappingWrites(script, *op.mutable_request_txn(), depth + 1);
    } else if (script.Chance(35)) {
      op.mutable_request_put()->set_key(key());
    } else {
      op.mutable_request_delete_range()->set_key(key());
      if (script.Chance(85)) op.mutable_request_delete_range()->set_range_end(key());
    }
  }
}

void WriteOverlaps(MachineScript& script) {
  pb::TxnRequest txn;
  txn.add_compare()->set_key("absent");
  txn.mutable_compare(0)->set_version(script.Chance(90) ? 1 : 0);
  AddOverlappingWrites(script, txn, 0);
  script.Write(kMember, EncodeCommand(kTxn, txn));
}

void WriteCompaction(MachineScript& script) {
  const Login login = script.DrawLogin();
  if (script.Chance(85))
    return script.Write(login, EncodeCommand(kCompact, Numbers(script.Revision())));
  const int64_t ahead = script.Between(0, 3);
  script.Write(login, EncodeCommand(kAdvanceRevision, Numbers(script.Revision() + ahead)));
}

void WriteLease(MachineScript& script) {
  const Login login = script.DrawLogin();
  const int64_t id = script.Lease();
  if (script.Chance(20)) return script.Write(login, EncodeCommand(kLeaseRevoke, Numbers(id)));
  if (script.Chance(65))
    return script.Write(
        login,
        EncodeCommand(kLeaseGrant,
                      LeaseOf(id, script.OneOf<int64_t>({1, 2, 2, 3, 5, 128, kv::kLeaseTtlMax}))));
  kv::internal::LeaseRenewRequest renewal;
  for (size_t left = script.Below(4); left > 0; --left) renewal.add_ids(script.Lease());
  script.Write(script.Chance(80) ? kMember : login, EncodeCommand(kLeaseRenew, renewal));
}

std::string TickOf(int64_t from, int64_t to, int64_t until, bool ends_outage = false) {
  kv::internal::LeaseTick tick;
  tick.set_from(from);
  tick.set_to(to);
  tick.set_until(until);
  if (ends_outage) tick.set_grace_margin(500);
  return EncodeCommand(kLeaseTick, tick);
}

// Round steps often hit the end of a lease exactly.
void WriteTick(MachineScript& script) {
  if (script.model.keys().LeaseTtls().empty()) return;
  const int64_t from =
      script.model.keys().lease_time() + (script.Chance(15) ? script.Between(-1, 1) : 0);
  const int64_t to = from + script.OneOf({1, 500, 500, 999, 1000, 3000});
  const bool ends_outage = script.Chance(15);
  script.Write(kMember, TickOf(from, to, to + script.OneOf({0, 0, 500}), ends_outage));
}

std::string DrawAuthChange(MachineScript& script) {
  using enum AuthOp;
  const std::string user =
      script.Chance(85) ? script.OneOf({"u", "u1"}) : script.OneOf({kRoot, kRoot, ""});
  const std::string role =
      script.Chance(90) ? script.OneOf({"r", "u"}) : script.OneOf({kRoot, kRoot, ""});
  const std::string password = absl::StrCat("p", script.Below(100));
  const auto key =
      script.OneOf<std::string>({"k", "k", "k1", "k1", "k2", kZeroKey, "", script.Key()});
  const auto end = script.OneOf<std::string>({"", "k1", "k2", "l", kZeroKey, script.Key()});
  if (script.Chance(20))
    return AuthCommand(kRoleGrantPermission,
                       PermissionOf(role, key, end, script.OneOf({0, 0, 1, 1, 2, 2, 2, 3})));
  if (script.Chance(25)) return AuthCommand(kRoleRevokePermission, Strings(role, key, end));
  if (script.Chance(25))
    return AuthCommand(script.Chance(80) ? kUserGrantRole : kUserRevokeRole, Strings(user, role));
  if (script.Chance(25))
    return AuthCommand(kUserAdd, UserOf(user, password, password, script.Chance(20)));
  if (script.Chance(30)) return AuthCommand(kRoleAdd, Strings(role));
  return script.OneOf({AuthCommand(kUserChangePassword, Strings(user, password, password)),
                       AuthCommand(kUserDelete, Strings(user)),
                       AuthCommand(kRoleDelete, Strings(role)),
                       AuthCommand(kRoleGrantPermission, Strings(role)),
                       AuthCommand(kEnable, Strings()), AuthCommand(kDisable, Strings())});
}

void WriteAuth(MachineScript& script) {
  const Login login = script.Chance(75) ? kMember : script.DrawLogin();
  script.Write(login, DrawAuthChange(script));
}

void WriteRootAndEnable(MachineScript& script) {
  const auto token_key = [&] {
    return kv::AuthFacts::Decode(script.Query({}, AuthCommand(AuthOp::kFacts, Strings())).body)
        .value()
        .token_key;
  };
  const std::string kept = script.model.auth().is_enabled() ? token_key() : "";
  for (const std::string name : {kRoot, "u"}) {
    script.Write(kMember, AuthCommand(AuthOp::kUserAdd, UserOf(name, "p", "p")));
    if (script.Chance(30)) script.Write(kMember, AuthCommand(AuthOp::kEnable, Strings()));
    script.Write(kMember, AuthCommand(AuthOp::kUserGrantRole, Strings(name, name)));
  }
  script.Write(kMember, AuthCommand(AuthOp::kEnable, Strings()));
  if (script.Chance(20)) script.Reload();
  const std::string offered = absl::StrCat(script.Below(SIZE_MAX));
  script.Write(kMember,
               EncodeCommand(kAuth, kv::EncodeAuthRequest(AuthOp::kMakeTokenKey, offered)));
  if (script.Chance(20)) script.Reload();
  script.Require(token_key() == (kept.empty() ? offered : kept),
                 "tokens use the first key since AuthEnable");
}

void WriteLongName(MachineScript& script) {
  const auto name = Strings(std::string(32768 + script.Below(2), 'n'));
  for (const AuthOp op :
       {AuthOp::kUserAdd, AuthOp::kUserDelete, AuthOp::kRoleAdd, AuthOp::kRoleDelete})
    script.Write(kMember, AuthCommand(op, name));
}

void WriteAlarm(MachineScript& script) {
  const Login login = script.DrawLogin();
  const uint64_t member = script.OneOf<uint64_t>({1, 2, UINT64_MAX - 1});
  const int type = script.OneOf({pb::NOSPACE, pb::CORRUPT});
  if (script.Chance(20)) {
    return script.Write(login,
                        EncodeCommand(kAlarm, AlarmOf(script.OneOf({pb::AlarmRequest::ACTIVATE,
                                                                    pb::AlarmRequest::DEACTIVATE}),
                                                      type, member)));
  }
  if (script.model.alarms().empty()) return;
  const auto [raised, owner] = *script.model.alarms().rbegin();
  script.Write(kMember,
               EncodeCommand(kAlarm, AlarmOf(pb::AlarmRequest::DEACTIVATE, raised, owner)));
}

// A member's first report that fits the newest check counts. If it differs, the member is corrupt.
void WriteHashReport(MachineScript& script) {
  auto& known = *script.hash_reports.mutable_reports();
  const kv::internal::HashReport first = known.empty() ? kv::internal::HashReport() : known[0];
  kv::internal::HashReport report;
  report.set_check(first.check() + script.OneOf({-1, 0, 0, 0, 0, 1, 1, 2}));
  report.set_member(1 + script.Below(3));
  report.set_revision(script.Chance(90) ? 1 : 2);
  report.add_parts()->set_end(script.Chance(90) ? "" : "k");
  report.mutable_parts(0)->set_hash(script.Chance(85) ? 1 : 2);
  if (report.check() == first.check() + 1) {
    known.Clear();
    *known.Add() = report;
  } else if (report.check() == first.check() && report.revision() == first.revision() &&
             report.parts(0).end() == first.parts(0).end() &&
             std::none_of(known.begin(), known.end(),
                          [&](const auto& one) { return one.member() == report.member(); })) {
    *known.Add() = report;
    if (report.parts(0).hash() != first.parts(0).hash())
      script.model.Apply(kMember, EncodeCommand(kAlarm, AlarmOf(pb::AlarmRequest::ACTIVATE,
                                                                pb::CORRUPT, report.member())));
  }
  script.Expect(script.Apply(kMember, EncodeCommand(kHashReport, report)), Answer());
  script.Require(script.Query(kMember, EncodeCommand(kHashReports, "")) == Ok(script.hash_reports),
                 "the reports of the newest check");
  script.Read(kMember, EncodeCommand(kAlarms, ""));
}

void WriteMalformed(MachineScript& script) {
  if (!script.model.alarms().empty()) return;
  const std::string envelope = kv::PutActor(kv::Actor::User("u", 1), "");
  for (const std::string& bytes :
       {envelope.substr(0, script.Below(envelope.size() + 1)),
        envelope.substr(0, 1) + kGarbage + envelope.substr(2) + EncodeCommand(kTxn, "")}) {
    script.Expect(script.Apply({}, bytes), kv::kUnknownCommand);
    script.Expect(script.Query({}, bytes), kv::kUnknownCommand);
  }
  const auto op = static_cast<AuthOp>(script.Between(0, 11));
  for (const std::string& command :
       {EncodeCommand(
            script.OneOf({kPut, kDeleteRange, kTxn, kCompact, kAlarm, kLeaseGrant, kLeaseRevoke,
                          kLeaseRenew, kLeaseTick, kHashReport, kAdvanceRevision, kRange}),
            kGarbage),
        EncodeCommand(kAuth, ""), EncodeCommand(kAuth, kv::EncodeAuthRequest(op, kGarbage)),
        EncodeCommand(kLeaseGrant, LeaseOf(0, 1)), EncodeCommand(kLeaseGrant, LeaseOf(9, 0)),
        TickOf(1, 1, 1), TickOf(1, 3, 2)}) {
    const Login login = script.DrawLogin();
    const Answer answer = script.Apply(login, command);
    if (script.model.auth().CheckRoot(login).code == 0 || !IsAuthRefusal(answer))
      script.Expect(answer, kv::kUnknownCommand);
  }
  script.Expect(script.Apply(kMember, EncodeCommand(kLeaseGrant, LeaseOf(9, kv::kLeaseTtlMax + 1))),
                kv::kLeaseTtlTooLarge);
  script.Expect(
      script.Apply(kMember, EncodeCommand(kAdvanceRevision, Numbers((int64_t{1} << 62) + 1))),
      kv::kFutureRevision);
  const auto no_alarm = script.OneOf({AlarmOf(pb::AlarmRequest::ACTIVATE, pb::NONE, 1),
                                      AlarmOf(pb::AlarmRequest::ACTIVATE, 9, 1),
                                      AlarmOf(pb::AlarmRequest::GET, pb::NOSPACE, 1)});
  script.Expect(script.Apply(kMember, EncodeCommand(kAlarm, no_alarm)), Answer());
}

// The machine misses some commands, and then loads the state that another replica made of them.
void WriteBehindItsBack(MachineScript& script) {
  std::unique_ptr<kv::KvMachine> lagging = std::move(script.machine);
  script.Reload();
  for (int64_t left = script.Between(1, 12); left > 0; --left)
    script.OneOf({WritePut, WriteManyKeys, WriteAnyRequest, WriteLease, WriteTick, WriteAuth,
                  WriteAlarm})(script);
  script.machine = std::move(lagging);
  script.Reload();
  ReadWholeMachine(script);
}

}  // namespace

std::vector<MachineStep> MachineCommands() {
  return {{130, WritePut},     {15, WriteManyKeys},    {120, WriteAnyRequest},
          {30, WriteOverlaps}, {15, WriteCompaction},  {50, WriteLease},
          {25, WriteTick},     {80, WriteAuth},        {6, WriteRootAndEnable},
          {1, WriteLongName},  {50, WriteAlarm},       {12, WriteHashReport},
          {6, WriteMalformed}, {4, WriteBehindItsBack}};
}

}  // namespace lockstep::mixed
