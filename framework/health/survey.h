// Survey: the reports of all members that answer.
#ifndef LOCKSTEP_FRAMEWORK_HEALTH_SURVEY_H_
#define LOCKSTEP_FRAMEWORK_HEALTH_SURVEY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/fiber/scheduler.h"
#include "framework/health/report.h"
#include "framework/runtime/clock.h"

namespace lockstep::health {

// What one endpoint has answered.
struct Probe final {
  std::string endpoint;
  bool is_given = false;  // the operator has named it
  std::optional<Report> report;
  std::string error;  // why there is no report
  bool is_reached = false;
  bool is_leaderless = false;  // without a report, it says so on a page that needs no login
  bool has_conflict = false;   // likewise
  bool awaits_state = false;   // likewise
  int64_t round_trip_ms = 0;
  int64_t clock_offset_ms = 0;  // from the surveyor's clock, within half a round trip
  int64_t lag = 0;              // entries that were committed before the request and not applied
};

struct Survey final {
  std::vector<Probe> examined;  // with a report, one for each member
  std::vector<Probe> failed;
  std::vector<Report::Member> members;  // the most recent list
  // The examined member that was asked for the evidence about all groups; empty: none was.
  std::string examiner;

  // Each returns null if there is none.
  const Probe* Find(const std::string& id) const;
  const Probe* FailureOf(const Report::Member& member) const;
  // A member that leads and is connected to a majority.
  const Probe* Leader() const;
  // Whether an examined member has a peer connection to this one.
  bool IsConnected(const std::string& id) const;
  // Also counts a leader that was not examined.
  bool HasLeader() const;
  // The member's name, or else its id.
  std::string NameOf(const std::string& id) const;
  // Empty: it has none.
  std::string ZoneOf(const std::string& id) const;
  // Of the examiner; may be empty.
  const std::vector<Report::Group>& groups() const;
  // The schedule with the newest backup that a member knows; may be null.
  const Report::Schedule* NewestBackup() const;
  bool is_reached() const;
};

// The surveyor's way to the members. Several fibers use it at once.
class Reach {
 public:
  virtual ~Reach() = default;

  // Calls /lockstep.Group/Diagnose. `extra_time` comes on top of the usual timeout. Suspends.
  virtual edge::GrpcResult Diagnose(Fiber& fiber, const std::string& endpoint,
                                    const std::string& request, Duration extra_time) = 0;
  // Has the member rehearse a restart now. Otherwise it reports its last rehearsal. May suspend.
  virtual void Rehearse(Fiber& /*fiber*/, const std::string& /*endpoint*/) {}
  // Where to ask a member that the report from `via` has named.
  virtual std::vector<std::string> EndpointsOf(const Report::Member& member,
                                               const std::string& /*via*/) {
    return member.client_urls;
  }
};

// Asks the endpoints at once, and each other member as soon as a report names it. Then has the
// leader examine all groups. Suspends.
Survey TakeSurvey(Fiber& fiber, Reach& reach, runtime::Clock& clock,
                  const std::vector<std::string>& endpoints);

// "host:port" of an endpoint.
std::string WithoutScheme(const std::string& endpoint);

}  // namespace lockstep::health

#endif  // LOCKSTEP_FRAMEWORK_HEALTH_SURVEY_H_
