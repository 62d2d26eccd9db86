#include "kv/keyspace_conditions.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/health/report.h"
#include "kv/api/quota/raised_alarms.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/kv_machine.h"

namespace lockstep::kv {
namespace {

using enum Condition::Severity;

constexpr int64_t kLongRevision = 100'000'000'000'000;

Head ReadHeadHere(Fiber& fiber, Caller& caller) {
  const auto ask = [](Fiber&, replica::Replica& one) {
    // A simulation may wrap the machine.
    const auto* machine = dynamic_cast<const KvMachine*>(&one.machine());
    return machine != nullptr ? machine->head() : Head();
  };
  return caller.group().Ask(fiber, Caller::LocalDeadline(fiber), ask).value_or(Head());
}

std::vector<RepairStep> QuotaRepair(const std::string& keyspace, const Head& head, bool has_alarm) {
  const std::string flag = keyspace.empty() ? "" : " --keyspace " + keyspace;
  std::vector<RepairStep> steps;
  if (head.revision > head.compacted) {
    steps.push_back({"Discard the history of all keys.",
                     absl::StrCat("lockstep compaction --physical ", head.revision, flag)});
  } else {
    steps.push_back(
        {"A compaction keeps the values that its own revision deleted. After a large "
         "deletion, delete or put one more small key, and run the doctor again."});
  }
  steps.push_back(
      {"Reclaim the space. If that is not enough, delete keys and run the doctor again, or raise " +
           (keyspace.empty() ? "--quota-backend-bytes."
                             : "the setting keyspaces/" + keyspace + "/quota-bytes."),
       "lockstep defrag" + flag});
  if (has_alarm) steps.push_back({"Allow puts again.", "lockstep alarm disarm" + flag});
  return steps;
}

}  // namespace

std::vector<std::string> NamesOfRaisedAlarms(Fiber& fiber, Caller& caller) {
  etcdserverpb::AlarmResponse raised;
  std::vector<std::string> names;
  if (!GetRaisedAlarms(fiber, caller, {}, Caller::LocalDeadline(fiber), raised).ok()) return names;
  for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
    names.push_back(etcdserverpb::AlarmType_Name(alarm.alarm()));
  }
  return names;
}

void KeyspaceExaminer::Examine(Fiber& fiber, Space& space, std::vector<Condition>& conditions) {
  const std::string where = keyspace_.empty() ? "" : " in the keyspace " + keyspace_;
  const std::vector<std::string> alarms = NamesOfRaisedAlarms(fiber, caller_);
  const Head head = ReadHeadHere(fiber, caller_);
  const uint64_t used = space.UsedBytes(
      fiber, caller_.group().StoreBytes(fiber, Caller::LocalDeadline(fiber)).value_or(0));
  const auto quota = static_cast<uint64_t>(std::max<int64_t>(0, space.quota().bytes_max()));
  const base::Forecast forecast = trend_.Note(fiber.now(), used, quota);
  const bool is_near = base::IsNearLimit(used, quota);
  const bool has_alarm = std::ranges::count(alarms, "NOSPACE") > 0;
  if (has_alarm || is_near || forecast.is_soon) {
    std::string problem = (has_alarm ? "the NOSPACE alarm blocks puts"
                           : is_near ? "the quota is nearly used up"
                                     : "the quota is filling up") +
                          where;
    if (quota > 0) {
      absl::StrAppend(&problem, ": ", health::ShownBytes(static_cast<int64_t>(used)), " of ",
                      health::ShownBytes(static_cast<int64_t>(quota)), forecast.clause);
    }
    conditions.push_back({has_alarm ? kCritical : kWarning, "quota", std::move(problem),
                          QuotaRepair(keyspace_, head, has_alarm), /*is_of_cluster=*/true});
  }
  ExamineUsers(fiber, conditions);
  // The member's report has the alarms of the main keyspace.
  if (!keyspace_.empty() && std::ranges::count(alarms, "CORRUPT") > 0) {
    conditions.push_back(
        {kCritical,
         "divergence",
         "the CORRUPT alarm blocks reads and writes" + where,
         {{"Find the member whose keys differ, and replace it.",
           "lockstep alarm list --keyspace " + keyspace_},
          {"Then disarm the alarm.", "lockstep alarm disarm --keyspace " + keyspace_}},
         /*is_of_cluster=*/true});
  }
  if (!keyspace_.empty() || head.revision < kLongRevision) return;
  conditions.push_back(
      {kWarning,
       "long_revisions",
       "revisions have more than 14 digits, which Lua clients such as APISIX round",
       {{"If you have such clients, stop all clients, save a snapshot, and restore it with "
         "`lockstep snapshot restore --renumber-revisions`. A snapshot has only one keyspace and "
         "no partitions."}},
       /*is_of_cluster=*/true});
}

void KeyspaceExaminer::ExamineUsers(Fiber& fiber, std::vector<Condition>& conditions) {
  const auto ask = [](Fiber&, replica::Replica& one) {
    auto* const machine = dynamic_cast<KvMachine*>(&one.machine());
    return machine != nullptr && !machine->auth().is_on() && !machine->auth().users().empty();
  };
  const auto is_unguarded = caller_.group().Ask(fiber, Caller::LocalDeadline(fiber), ask);
  if (!is_unguarded.ok() || !auth_setup_.IsOverdue(fiber.now(), *is_unguarded)) return;
  const std::string flag = keyspace_.empty() ? "" : " --keyspace " + keyspace_;
  conditions.push_back(
      {kWarning,
       "auth_disabled",
       absl::StrCat("users exist", keyspace_.empty() ? "" : " in the keyspace ", keyspace_,
                    ", but authentication has been off for over an hour: every client has full "
                    "access"),
       {{absl::StrCat("Once root exists and all clients log in, run `lockstep auth enable", flag,
                      "`. If you want no authentication, delete the users."),
         "lockstep user list" + flag}},
       /*is_of_cluster=*/true});
}

}  // namespace lockstep::kv
