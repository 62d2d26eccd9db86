// Other ways to the same result: a replica that has just started and meets a failing read, and the
// prediction of a renewal.
#include "kv/state/lease/renewal_prediction.h"
#include "workloads/cluster/conformance/machine_script.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::mixed {
namespace {

using TwinWork =
    absl::FunctionRef<absl::StatusOr<std::string>(kv::KvMachine&, machine::StoreTransaction&)>;

// Long scans repeat themselves, so the stride grows.
void FailReadsInTurn(MachineScript& script, TwinWork work) {
  const auto twin = std::make_unique<kv::KvMachine>(script.limits);
  for (int failing = 1;; failing += 1 + static_cast<int>(script.Between(0, failing / 4))) {
    const auto discarded = script.rows->Begin();
    script.ExpectOk(twin->Load(script.fiber(), *discarded));
    kv::CountingStore counted(*discarded, failing);
    const absl::Status status = work(*twin, counted).status();
    if (counted.reads() < failing) return script.ExpectOk(status);
    script.Require(absl::IsUnavailable(status),
                   absl::StrCat("the error of read ", failing, ", not ", status.ToString()));
  }
}

void FailReadsOfCommand(MachineScript& script) {
  using enum CommandKind;
  const std::string command = script.OneOf(
      {kv::EncodeCommand(kTxn, script.requests.Txn(script.revision(), 2)),
       kv::EncodeCommand(kPut, PutOf(script.Key())),
       kv::EncodeCommand(kDeleteRange, script.requests.DeleteRange()),
       kv::EncodeCommand(kCompact, Numbers(script.Revision())),
       kv::EncodeCommand(kLeaseRevoke, Numbers(script.Lease())), kv::EncodeCommand(kSweep, "")});
  const std::string sent = OnBehalfOf(script.DrawLogin(), command);
  script.NoteRequest(kv::NameOf(static_cast<CommandKind>(command.front())), command.substr(1));
  FailReadsInTurn(script, [&](kv::KvMachine& twin, machine::StoreTransaction& rows) {
    ScriptContext context(rows, script.environment().clock.Wall(), /*awaits=*/true);
    return twin.Apply(script.fiber(), sent, context);
  });
}

void FailReadsOfQuery(MachineScript& script) {
  using enum CommandKind;
  const std::string query = script.OneOf(
      {kv::EncodeCommand(kRange, script.requests.Range(script.revision())),
       kv::EncodeCommand(kRange, AllKeysAt(script.Revision())), kv::EncodeCommand(kHashKv, ""),
       kv::EncodeCommand(kLeaseTimeToLive, Numbers(script.Lease(), 1)),
       kv::EncodeCommand(kUserSpace, kv::EncodeCommand(kPut, PutOf(script.Key())))});
  const std::string sent = OnBehalfOf(script.DrawLogin(), query);
  script.NoteRequest(kv::NameOf(static_cast<CommandKind>(query.front())), query.substr(1));
  FailReadsInTurn(script, [&](kv::KvMachine& twin, machine::StoreTransaction& rows) {
    return twin.Query(script.fiber(), sent, rows);
  });
}

void FailReadsOfCheck(MachineScript& script) {
  script.NoteRequest("the check of invariants", "");
  FailReadsInTurn(
      script,
      [&](kv::KvMachine& twin, machine::StoreTransaction& rows) -> absl::StatusOr<std::string> {
        if (absl::Status status = twin.CheckInvariants(script.fiber(), rows); !status.ok())
          return status;
        return "";
      });
}

std::string RenewalOf(MachineScript& script) {
  kv::internal::LeaseRenewRequest renewal;
  for (int i = 0; i < 3; ++i) renewal.add_ids(script.Lease());
  return kv::EncodeCommand(CommandKind::kLeaseRenew, renewal);
}

std::string DrawEarlierCommand(MachineScript& script, const KeyspaceModel& model) {
  using enum CommandKind;
  if (model.HasAlarm(pb::CORRUPT) || model.HasAlarm(pb::NOSPACE)) {
    const auto [type, member] = *model.alarms().begin();
    return kv::EncodeCommand(kAlarm, AlarmOf(pb::AlarmRequest::DEACTIVATE, type, member));
  }
  if (script.Chance(3))
    return kv::EncodeCommand(kAlarm, AlarmOf(pb::AlarmRequest::ACTIVATE, pb::CORRUPT, 1));
  if (script.Chance(6))
    return AuthCommand(script.OneOf({AuthOp::kEnable, AuthOp::kDisable}), Strings());
  const int64_t lease = script.Lease();
  if (model.keys().LeaseTtls().empty() || script.Chance(35))
    return kv::EncodeCommand(kLeaseGrant, LeaseOf(lease, script.Between(1, 3)));
  if (script.Chance(40))
    return script.OneOf({RenewalOf(script), kv::EncodeCommand(kLeaseRevoke, Numbers(lease))});
  kv::internal::LeaseTick tick;
  tick.set_from(model.keys().lease_time() + (script.Chance(10) ? 1 : 0));
  tick.set_to(tick.from() + script.OneOf({1, 999, 1000, 1000}));
  tick.set_until(tick.to());
  return kv::EncodeCommand(kLeaseTick, tick);
}

void PredictRenewal(MachineScript& script) {
  KeyspaceModel future = script.model;
  std::vector<std::pair<Login, std::string>> earlier;
  std::vector<std::string> sent;
  while (script.Chance(75)) {
    const Login login = script.Chance(80) ? kMember : script.OneOf({Login(), script.DrawLogin()});
    const std::string& command =
        earlier.emplace_back(login, DrawEarlierCommand(script, future)).second;
    sent.push_back(OnBehalfOf(login, command));
    future.Apply(login, command);
  }
  const Login login = script.Chance(80) ? kMember : script.OneOf({Login(), script.DrawLogin()});
  const std::string renewal = RenewalOf(script);
  const auto predicted =
      script.machine->PredictResult(OnBehalfOf(login, renewal), {{sent.begin(), sent.end()}});
  for (const auto& [sender, command] : earlier) script.Write(sender, command);
  if (!predicted)
    return script.Require(!earlier.empty() || !login.is_member || future.HasAlarm(pb::CORRUPT),
                          "a prediction");
  const Answer expected = future.Apply(login, renewal);
  const Answer told = FromOutcome(*predicted);
  if (expected.code != 0 || told.code != 0) return script.Expect(told, expected);
  script.Require(std::ranges::equal(Parse<kv::internal::LeaseRenewResponse>(told.body).ttls(),
                                    Parse<kv::internal::LeaseRenewResponse>(expected.body).ttls(),
                                    [](int64_t ttl, int64_t right) {
                                      return ttl == right || ttl == kv::kUndecidedTtl;
                                    }),
                 "a renewal is predicted rightly, or left undecided");
}

}  // namespace

std::vector<MachineStep> MachineTwins() {
  return {
      {12, FailReadsOfCommand}, {8, FailReadsOfQuery}, {1, FailReadsOfCheck}, {40, PredictRenewal}};
}

}  // namespace lockstep::mixed
