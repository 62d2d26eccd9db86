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

constexpr uint64_t kQuotaPercentMax = 90;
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

void ExamineKeyspace(Fiber& fiber, Caller& caller, Space& space, const std::string& keyspace,
                     std::vector<Condition>& conditions) {
  const std::string where = keyspace.empty() ? "" : " in the keyspace " + keyspace;
  const std::vector<std::string> alarms = NamesOfRaisedAlarms(fiber, caller);
  const Head head = ReadHeadHere(fiber, caller);
  const uint64_t used = space.UsedBytes(
      fiber, caller.group().StoreBytes(fiber, Caller::LocalDeadline(fiber)).value_or(0));
  const int64_t quota = space.quota().bytes_max();
  const bool has_alarm = std::ranges::count(alarms, "NOSPACE") > 0;
  if (has_alarm || (quota > 0 && used > static_cast<uint64_t>(quota) / 100 * kQuotaPercentMax)) {
    std::string problem =
        (has_alarm ? "the NOSPACE alarm blocks puts" : "the quota is nearly used up") + where;
    if (quota > 0) {
      absl::StrAppend(&problem, ": ", health::ShownBytes(static_cast<int64_t>(used)), " of ",
                      health::ShownBytes(quota));
    }
    conditions.push_back({has_alarm ? kCritical : kWarning, "quota", std::move(problem),
                          QuotaRepair(keyspace, head, has_alarm), /*is_of_cluster=*/true});
  }
  // The member's report has the alarms of the main keyspace.
  if (!keyspace.empty() && std::ranges::count(alarms, "CORRUPT") > 0) {
    conditions.push_back(
        {kCritical,
         "divergence",
         "the CORRUPT alarm blocks reads and writes" + where,
         {{"Find the member whose keys differ, and replace it.",
           "lockstep alarm list --keyspace " + keyspace},
          {"Then disarm the alarm.", "lockstep alarm disarm --keyspace " + keyspace}},
         /*is_of_cluster=*/true});
  }
  if (!keyspace.empty() || head.revision < kLongRevision) return;
  conditions.push_back(
      {kWarning,
       "long_revisions",
       "revisions have more than 14 digits, which Lua clients such as APISIX round",
       {{"If you have such clients, stop all clients, save a snapshot, and restore it with "
         "`lockstep snapshot restore --renumber-revisions`. A snapshot has only one keyspace and "
         "no partitions."}},
       /*is_of_cluster=*/true});
}

}  // namespace lockstep::kv
