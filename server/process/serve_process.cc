#include "server/process/serve_process.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/file_thread.h"
#include "framework/base/status_macros.h"
#include "net/connection_capacity.h"
#include "net/signals.h"
#include "server/config/serve_plan.h"
#include "server/process/loop_watch.h"
#include "server/process/program_file.h"
#include "server/process/service_manager.h"
#include "server/restart/check_restart.h"

namespace lockstep::server {
namespace {

class ProcessOwner final : public NodeOwner {
 public:
  void Adjust(replica::NodeOptions& options) override { ReportReadiness(options); }
  void Attach(net::Loop& loop, std::function<void()> stop) override {
    signals_.Deliver(loop, [stop = std::move(stop)](int) { stop(); });
  }

 private:
  net::Signals signals_{SIGINT, SIGTERM};
};

void SettleConnectionLimit(ServePlan& plan) {
  const size_t capacity = net::RaiseConnectionCapacity(plan.config.shards);
  size_t& limit = plan.config.node.client_connections_max;
  if (limit > capacity) {
    plan.ignored.push_back(absl::StrCat("--max-client-connections ", limit,
                                        " (ulimit and vm.max_map_count allow ", capacity, ")"));
  }
  limit = std::min<size_t>(limit == 0 ? plan.memory.connections() : limit, capacity);
}

void RehearseFindingProgram(ServePlan& plan) {
  const std::optional<ProgramFile> program = ProgramFile::OfThisProcess();
  if (!plan.plan_again || !program) return;
  plan.plan_again = [file = *program,
                     again = plan.plan_again](NextProgram) -> absl::StatusOr<ServePlan> {
    ASSIGN_OR_RETURN(const NextProgram next, file.Examine());
    return again(next);
  };
}

int CheckRestart(const ServePlan& plan, const NodeService& service,
                 const std::function<void(const std::string&)>& report) {
  const RestartVerdict verdict = CheckRestartBlocking(plan, service);
  for (const std::string& note : verdict.notes) report("warning: " + note);
  for (const diagnostics::Obstacle& one : verdict.obstacles)
    report(absl::StrCat("the member would not come back: ", one.cause, ". ", one.way_out));
  if (!verdict.obstacles.empty()) return kExitNodeFailed;
  std::printf("%s would come back from a restart with this program and these flags\n",
              plan.config.node.name.c_str());
  return 0;
}

}  // namespace

int ServeProcess(absl::StatusOr<ServePlan> plan, const NodeService& service,
                 const std::function<void(const std::string&)>& report) {
  if (!plan.ok()) {
    report(std::string(plan.status().message()));
    // A service manager must try again after a failed DNS lookup.
    return absl::IsUnavailable(plan.status()) ? kExitNodeFailed : kExitBadFlags;
  }
  if (plan->only_checks) {
    PrintOpenPorts(plan->open_ports);
    if (plan->checks_restart) return CheckRestart(*plan, service, report);
    std::printf("%s", Describe(*plan).c_str());
    return 0;
  }
  SettleConnectionLimit(*plan);
  RehearseFindingProgram(*plan);
  LoopWatch::TakeSignal();
  ProcessOwner owner;
  const absl::Status served = RunMember(*std::move(plan), service, owner);
  if (!served.ok()) {
    // If nobody reads standard error, SIGALRM ends the process, so that it can be started again.
    constexpr unsigned kReportSeconds = 5;
    const unsigned earlier_alarm = alarm(kReportSeconds);
    report(std::string(served.message()));
    alarm(earlier_alarm);
  }
  const int code = served.ok() ? 0 : kExitNodeFailed;
  if (!disk::FileThread::IsAnyLeftAfter(Duration(0))) return code;
  // A rehearsal that hangs in a file could wake up while the caller destroys the flags.
  std::fflush(nullptr);
  _exit(code);
}

}  // namespace lockstep::server
