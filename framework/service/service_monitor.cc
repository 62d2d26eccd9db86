#include "framework/service/service_monitor.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/node/timeouts.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/handler_output.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kBacklogLifetime = Seconds(2);

std::string WithError(const std::string& problem, const std::string& error) {
  return error.empty() ? problem : absl::StrCat(problem, " (", error, ")");
}

void ReportBacklog(const Backlog& backlog, uint32_t version, std::vector<Condition>& found) {
  const auto warn = [&](const char* check, std::string problem, std::vector<RepairStep> repair) {
    found.push_back({Condition::Severity::kWarning, check, std::move(problem), std::move(repair),
                     /*is_of_cluster=*/true});
  };
  for (const Backlog::Work& work : backlog.messages) {
    if (work.stuck > 0) {
      warn("outbox_stuck",
           WithError(absl::StrCat(work.stuck, " messages of the outbox ", Quoted(work.name),
                                  " keep failing"),
                     work.error),
           {{"Repair their receiver; they are then delivered within a minute. If their handler "
             "fails or crashes, deploy a corrected program. To give one up, pass its id to "
             "`lockstep outbox drop`.",
             "lockstep outbox list"}});
    }
    if (work.dead > 0) {
      warn(
          "dead_letters",
          WithError(
              absl::StrCat(work.dead, " messages of ", Quoted(work.name), " are dead letters"),
              work.error),
          {{absl::StrCat("See why they failed, and repair their receiver or their rows. To correct "
                         "the handler of an inbox or of an answer, deploy it as version ",
                         version + 1, " and finish that upgrade."),
            "lockstep outbox list --dead"},
           {"Try them again. To give one up instead, pass its id to `lockstep outbox drop`.",
            "lockstep outbox retry --all"}});
    }
  }
  for (const Backlog::Work& work : backlog.timers) {
    warn("timer_failing",
         WithError(absl::StrCat("the timer ", Quoted(work.name), " keeps failing for ", work.stuck,
                                " keys"),
                   work.error),
         {{"The leader logs the cause as timer.failed.", "lockstep service timers"},
          // Beside the old handler, a corrected one without a version would be refused.
          {absl::StrCat("If the handler is wrong, raise the service's version to ", version + 1,
                        ", add the corrected handler with Since{", version + 1,
                        "}, restart the members one by one, and finish the upgrade. If a row is "
                        "wrong, correct it with a command instead. The timers fire again every "
                        "10 s."),
           "lockstep upgrade finish"}});
  }
  for (const Backlog::Progress& backfill : backlog.backfills) {
    if (backfill.error.empty()) continue;
    const char* const advice =
        replica::IsCrashRefusal(backfill.error)
            ? "Restart the members with a corrected program, or delete the row; --check-deploy "
              "names it. Then run `lockstep entry retry` for that entry, and try again."
            : "The leader logs the cause as handler.failed. Correct that row, or the program on "
              "every member; a corrected Conversion needs a new version. Then try again.";
    warn("migration_failing", WithError(backfill.what + " has stopped", backfill.error),
         {{advice, "lockstep service resume"}});
  }
}

Condition DescribeMalformedRow(uint32_t slot) {
  return {Condition::Severity::kCritical,
          "row_malformed",
          absl::StrCat("its state of ", GroupName(slot),
                       " has a malformed row, which can hold up timers, messages and migrations"),
          {{"Transfer the leadership of that group until its leader does not report this. If all "
            "members do, restore a backup."},
           {"Then repair the members that report it, one at a time: stop it, move the directory "
            "`state` out of each shard-* directory, start it, and let it catch up."}}};
}

// A method's checks may be off for good, and abandoned rows have no declaration.
std::vector<std::string> UncheckedDeclarations(const Handlers& handlers) {
  using enum Handlers::Kind;
  std::vector<std::string> names;
  for (const Handlers::Kind kind : {kTable, kTimer, kOutbox, kInbox}) {
    for (const auto& [name, versions] : handlers.all(kind)) {
      if (handlers.IgnoresType(name)) names.push_back(Quoted(name));
    }
  }
  return names;
}

}  // namespace

Backlog ServiceMonitor::ReadBacklog(Fiber& fiber) {
  if (fiber.now() < backlog_expires_) return backlog_;
  Backlog sum;
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
    if (!groups_.IsHere(slot) || !groups_.local(slot).LeaderStatus(fiber)) continue;
    const auto bytes = groups_.local(slot).QueryStale(fiber, kBacklogQuery, "",
                                                      fiber.now() + replica::kLocalTimeout);
    sum.Add(Decoded<Backlog>(bytes.value_or("")));
  }
  backlog_expires_ = fiber.now() + kBacklogLifetime;
  return backlog_ = std::move(sum);
}

void ServiceMonitor::Examine(Fiber& fiber, std::vector<Condition>& found) {
  ReportBacklog(ReadBacklog(fiber), groups_.handlers().version(), found);
  const std::vector<std::string> unchecked = UncheckedDeclarations(groups_.handlers());
  if (type_change_.IsOverdue(fiber.now(), !unchecked.empty())) {
    found.push_back({Condition::Severity::kWarning,
                     "type_unchecked",
                     "IgnoreStoredType has been in the program for over an hour, so no deploy "
                     "is checked against the stored data of " +
                         absl::StrJoin(unchecked, ", "),
                     {{"Once each member has logged service.types_forgotten and any upgrade is "
                       "finished, deploy without that call. Stop the members with SIGTERM. To keep "
                       "several types in one table, keep the call and remove its Declare."}},
                     /*is_of_cluster=*/true});
  }
  std::string mismatch;
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
    if (!groups_.IsHere(slot)) continue;
    LocalGroup& group = groups_.local(slot);
    const auto checked =
        group.QueryStale(fiber, kMismatchQuery, "", fiber.now() + replica::kLocalTimeout);
    if (checked.status().message() == kMalformedOwnData)
      found.push_back(DescribeMalformedRow(slot));
    if (mismatch.empty()) mismatch = checked.value_or("");
    if (slot == 0 || groups_.handlers().limits().quota_bytes <= 0 || !group.LeaderStatus(fiber))
      continue;
    const size_t before = found.size();
    group.quota().Examine(fiber, found);
    for (size_t i = before; i < found.size(); ++i)
      found[i].problem.insert(0, "in " + GroupName(slot) + ", ");
  }
  if (mismatch.empty()) return;
  found.push_back(
      {Condition::Severity::kCritical,
       "type_mismatch",
       "its program does not match the stored schema: " + mismatch,
       {{"Restart it with the previous program, or with a corrected one. Then check again.",
         "lockstep doctor"}}});
}

void ServiceMonitor::WriteOwnMetrics(Fiber& fiber, uint32_t slot, edge::MetricText& text) {
  LocalGroup& group = groups_.local(slot);
  const bool leads = group.LeaderStatus(fiber).has_value();
  const auto bytes = group.QueryStale(fiber, kMetricsQuery, leads ? "gauges" : "",
                                      fiber.now() + replica::kLocalTimeout);
  edge::MetricLabels labels;
  if (groups_.slots() > 0) labels.push_back({"slot", absl::StrCat(slot)});
  for (const MetricSample& sample : Decoded<std::vector<MetricSample>>(bytes.value_or(""))) {
    if (sample.is_gauge) {
      text.Gauge(sample.name, sample.help, sample.value, labels);
    } else {
      text.Counter(sample.name, sample.help, static_cast<uint64_t>(sample.value), labels);
    }
  }
}

void ServiceMonitor::WriteMetrics(Fiber& fiber, edge::MetricText& text) {
  Backlog backlog = ReadBacklog(fiber);
  // A series that exists only during an outage is of no use to an alert.
  Backlog zeros;
  for (const auto& [name, versions] : groups_.handlers().all(Handlers::Kind::kOutbox))
    zeros.messages.push_back({name});
  for (const auto& [name, versions] : groups_.handlers().all(Handlers::Kind::kTimer))
    zeros.timers.push_back({name});
  backlog.Add(zeros);
  for (const Backlog::Work& work : backlog.messages) {
    for (const auto& [state, count] :
         {std::pair("pending", work.pending), std::pair("stuck", work.stuck),
          std::pair("dead", work.dead)}) {
      text.Gauge("lockstep_service_outbox_messages",
                 "Undelivered messages of the groups that this member leads", count,
                 {{"outbox", work.name}, {"state", state}});
    }
  }
  for (const Backlog::Work& work : backlog.timers) {
    text.Gauge("lockstep_service_failing_timers",
               "Timers whose handler has failed, in the groups that this member leads", work.stuck,
               {{"timer", work.name}});
  }
  text.Gauge("lockstep_service_running_migrations",
             "Migrations and index builds in the groups that this member leads",
             backlog.backfills.size());
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
    if (groups_.IsHere(slot)) WriteOwnMetrics(fiber, slot, text);
  }
}

}  // namespace lockstep::service
