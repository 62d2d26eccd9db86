// StandbyPort: what answers at a standby's client and metrics addresses.
#ifndef LOCKSTEP_SERVER_STANDBY_STANDBY_PORT_H_
#define LOCKSTEP_SERVER_STANDBY_STANDBY_PORT_H_

#include <functional>
#include <utility>

#include "framework/node/node_options.h"
#include "framework/replica/mirror.h"
#include "server/standby/standby_page.h"

namespace lockstep::server {

// In the data directory. The node that serves reads keeps its empty log there.
inline constexpr char kStandbyDirectory[] = "standby";

// Used on one thread. Methods suspend.
class StandbyPort final {
 public:
  // `make_options` returns those of the member after its promotion. REQUIRES: kStandbyDirectory
  // exists on the environment's disk.
  StandbyPort(runtime::Environment& environment, std::function<replica::NodeOptions()> make_options,
              StandbyReporter report)
      : environment_(environment),
        make_options_(std::move(make_options)),
        report_(std::move(report)) {}

  // Answers probes whenever ServeReads does not run. Returns only if the addresses cannot be
  // served.
  absl::Status Run(Fiber& fiber);
  // Runs the service's node over the mirror, until it is unwound or Run returns.
  void ServeReads(Fiber& fiber, replica::Mirror& mirror);

 private:
  absl::Status ServeProbes(Fiber& fiber);
  absl::Status RunReadingNode(Fiber& fiber, replica::Mirror& mirror);

  runtime::Environment& environment_;
  const std::function<replica::NodeOptions()> make_options_;
  const StandbyReporter report_;
  bool wants_reads_ = false;
  bool serves_probes_ = false;
  absl::Status failure_;
  fiber::WaitQueue changed_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_STANDBY_STANDBY_PORT_H_
