// Other ways to the same result: a replica that has just started and meets a failing read, a
// response that is sent while it is read, and the prediction of a renewal.
#include "kv/state/lease/renewal_prediction.h"
#include "workloads/cluster/conformance/machine_work.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::mixed {
namespace {

// Long scans repeat themselves, so the stride grows.
void FailReadsInTurn(MachineScript& script, const MachineWork& work) {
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

void FailReadsOfCommand(MachineScript& script) { FailReadsInTurn(script, DrawCommandWork(script)); }

void FailReadsOfQuery(MachineScript& script) { FailReadsInTurn(script, DrawQueryWork(script)); }

void ReadPlannedResponse(MachineScript& script) {
  const pb::RequestOp read = DrawValidRead(script);
  const auto view = script.rows->Snapshot();
  const auto in_pieces = [&](const kv::ResponseLimits& limits, int64_t good_pieces = INT64_MAX) {
    return ReadInPieces(script.fiber(), *view, read, limits, good_pieces);
  };
  const std::string whole = script.ValueOf(in_pieces({}));
  const auto cut = in_pieces({}, script.Between(0, 6));
  script.Require(cut.ok() ? *cut == whole : absl::IsCancelled(cut.status()), "the sink's error");
  const Answer answer = FromOutcome(whole);
  const size_t limit = script.Below(2 * whole.size());
  const Answer refusal = Refuse(kv::kResponseOverLimit);
  script.Expect(FromOutcome(script.ValueOf(in_pieces({.result_bytes_max = limit}))),
                answer.code == 0 && answer.body.size() > limit ? refusal : answer);
  const Answer sorted = FromOutcome(script.ValueOf(in_pieces({.bytes_max = limit})));
  if (sorted != refusal) script.Expect(sorted, answer);
  if (script.model.HasAlarm(pb::CORRUPT)) return;
  script.Expect(
      answer, script.model.Try(kMember,
                               read.has_request_txn()
                                   ? kv::EncodeCommand(CommandKind::kTxn, read.request_txn())
                                   : kv::EncodeCommand(CommandKind::kRange, read.request_range())));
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

// It changes nothing.
std::string DrawMalformedCommand(MachineScript& script, const KeyspaceModel& model) {
  using enum CommandKind;
  kv::internal::LeaseTick tick;
  tick.set_from(model.keys().lease_time());
  tick.set_to(tick.from() + script.OneOf({0, 5000}));
  tick.set_until(tick.to() - 1);
  const std::string unreadable =
      kv::EncodeCommand(script.OneOf({kLeaseGrant, kLeaseRenew, kLeaseTick}), kGarbage);
  const std::string command = script.OneOf({unreadable, kv::EncodeCommand(kLeaseTick, tick), {}});
  return script.Chance(10) ? kv::EncodeCommand(kAsUser, "") : OnBehalfOf(kMember, command);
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
    if (script.Chance(10)) sent.push_back(DrawMalformedCommand(script, future));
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
  return {{12, FailReadsOfCommand},
          {10, FailReadsOfQuery},
          {1, FailReadsOfCheck},
          {6, ReadPlannedResponse},
          {40, PredictRenewal}};
}

}  // namespace lockstep::mixed
