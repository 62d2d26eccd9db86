#include "framework/diagnostics/warning_module.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/early_warning.h"
#include "framework/diagnostics/member_report.h"
#include "framework/diagnostics/slow_service.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/timeouts.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::diagnostics {
namespace {

// A tenth of a large disk can last for months, so there only the trend counts.
constexpr uint64_t kAmpleDiskBytes = uint64_t{2} << 30;

// Learners beside three voters, or five and more, are there by design.
bool LacksVoters(size_t voters, size_t members) {
  return members >= 3 && voters != 3 && voters < 5;
}

Condition DegradedLink(const std::string& peer, const replica::LinkTrouble& link) {
  std::vector<std::string> signs;
  if (link.loss_percent > 0)
    signs.push_back(absl::StrCat("loses ", link.loss_percent, " % of the packets"));
  if (link.bytes_per_second > 0) {
    signs.push_back(absl::StrCat("carries only ",
                                 health::ShownBytes(static_cast<int64_t>(link.bytes_per_second)),
                                 " a second, while more waits to be sent"));
  }
  return {Condition::Severity::kWarning,
          "link_degraded",
          absl::StrCat("for 20 s, the network to ", peer, " ", absl::StrJoin(signs, " and ")),
          {{"Look for a faulty or congested link, a bandwidth limit or a wrong MTU between the two "
            "hosts. Elections and timeouts follow from this. Its host shows the connections.",
            "ss -tin"}}};
}

class WarningModule final : public Module {
 public:
  explicit WarningModule(const ModuleHost& host)
      : group_(host.group.client()),
        environment_(host.environment),
        modules_(replica::GroupModules::OfNode(group_)) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      ExamineRequests(found);
      ExamineDisk(fiber, found);
      ExamineDescriptors(found);
      ExamineStreams(found);
      ExamineLearner(fiber, found);
      ExamineLinks(fiber, found);
    });
  }

  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& /*next*/,
                                               edge::GrpcServer* grpc) override {
    grpc_ = grpc;
    return nullptr;
  }

  void Spawn(fiber::Scope& work) override {
    work.Spawn("health.examine", [this](Fiber& fiber) {
      for (;;) {
        fiber.SleepFor(base::kExaminationPause);
        modules_.Conditions(fiber);
      }
    });
  }

 private:
  void ExamineRequests(std::vector<Condition>& found) const {
    telemetry::RequestMonitor* const monitor = group_.local().monitor;
    if (monitor == nullptr) return;
    for (const auto& [group, log] : monitor->load_logs()) {
      std::optional<Condition> slow = FindSlowService(log, modules_.node().telemetry->slow_request);
      if (slow) found.push_back(*std::move(slow));
    }
  }

  void ExamineDisk(Fiber& fiber, std::vector<Condition>& found) {
    const auto status = group_.Status(fiber, fiber.now() + replica::kLocalTimeout);
    const auto space = environment_.disk.FreeSpace(fiber);
    const uint64_t reserve = modules_.node().disk_reserve_bytes;
    // The check disk_full covers these.
    if (!space.ok() || space->free_bytes < reserve || (status.ok() && status->no_space)) return;
    const uint64_t room = space->free_bytes - reserve;
    const uint64_t used = space->total_bytes - std::min(space->total_bytes, space->free_bytes);
    const base::Forecast forecast = disk_trend_.Note(fiber.now(), used, used + room);
    const bool is_near = base::IsNearLimit(used, used + room) && room < kAmpleDiskBytes;
    if (!is_near && !forecast.is_soon) return;
    const auto shown = [](uint64_t bytes) {
      return health::ShownBytes(static_cast<int64_t>(bytes));
    };
    found.push_back(
        {Condition::Severity::kWarning,
         "disk_low",
         absl::StrCat(is_near ? "its disk is nearly full: " : "its disk is filling up: ",
                      shown(space->free_bytes), " of ", shown(space->total_bytes),
                      " free, with a reserve of ", shown(reserve), forecast.clause),
         {{"On its host, grow the file system of --data-dir or --wal-dir, or delete other files "
           "there. If it is the store that grows, delete data now: freeing its space needs room.",
           "lockstep status"}}});
  }

  void ExamineDescriptors(std::vector<Condition>& found) const {
    if (!modules_.node().process) return;
    const replica::ProcessFigures process = modules_.node().process();
    if (!base::IsNearLimit(process.open_files, process.open_files_max)) return;
    found.push_back({Condition::Severity::kWarning,
                     "descriptors_low",
                     absl::StrCat("it has ", process.open_files, " of ", process.open_files_max,
                                  " file descriptors open, and at the limit can open no file or "
                                  "connection"),
                     {{"Raise ulimit -n or LimitNOFILE, and restart it.", "", true}}});
  }

  void ExamineStreams(std::vector<Condition>& found) const {
    if (grpc_ == nullptr) return;
    const edge::StreamPlaces& open = grpc_->budget().streams;
    const edge::StreamLimits& limits = grpc_->options().budget.streams;
    const auto examine = [&](size_t used, size_t limit, const char* kind) {
      if (!base::IsNearLimit(used, limit)) return;
      found.push_back(
          {Condition::Severity::kWarning,
           "streams_low",
           absl::StrCat("its clients have ", used, " of ", limit, kind,
                        " open, and it refuses those beyond"),
           {{"Find the clients that leave streams open, or spread them over more members. With "
             "little memory, a higher --memory-limit allows more.",
             "lockstep top"}}});
    };
    examine(open.calls(), limits.calls_max, " streams");
    examine(open.fibers(), limits.fibers_max, " streams other than watches");
  }

  void ExamineLearner(Fiber& fiber, std::vector<Condition>& found) {
    const auto list = group_.Members(fiber, fiber.now() + replica::kLocalTimeout);
    if (!list.ok()) return;
    const std::vector<replica::Member>& members = (*list)->members;
    const replica::Member* const self = (*list)->Find(environment_.node);
    const auto voters =
        static_cast<size_t>(std::ranges::count(members, false, &replica::Member::is_learner));
    const bool is_needed =
        self != nullptr && self->is_learner && LacksVoters(voters, members.size());
    if (!promotion_.IsOverdue(fiber.now(), is_needed)) return;
    found.push_back({Condition::Severity::kWarning,
                     "learner_unpromoted",
                     absl::StrCat("it has been a learner for over an hour, while only ", voters,
                                  " of ", members.size(), " members vote"),
                     {{"Promote learners until three or five members vote. The cluster then "
                       "survives the loss of one more node.",
                       "lockstep member promote " + ShownId(environment_.node)}}});
  }

  void ExamineLinks(Fiber& fiber, std::vector<Condition>& found) {
    const MonoTime deadline = fiber.now() + replica::kLocalTimeout;
    const auto list = group_.Members(fiber, deadline);
    const auto counts = group_.Counts(fiber, deadline);
    if (!list.ok() || !counts.ok()) return;
    for (const auto& [id, peer] : counts->peers) {
      const replica::Member* const member = (*list)->Find(id);
      if (member != nullptr && peer.link.HoldsAt(fiber.now()))
        found.push_back(DegradedLink(member->name.empty() ? ShownId(id) : member->name, peer.link));
    }
  }

  replica::GroupClient& group_;
  runtime::Environment& environment_;
  replica::GroupModules& modules_;
  const edge::GrpcServer* grpc_ = nullptr;  // null on a port that has only HTTP
  base::Trend disk_trend_;
  base::ProcedureTimer promotion_;
};

}  // namespace

void StartWarningModule(const ModuleHost& host) { host.Start<WarningModule>(); }

}  // namespace lockstep::diagnostics
