// What a start does on its own host, without the effects. A node may be running meanwhile.
#ifndef LOCKSTEP_SERVER_RESTART_HOST_REHEARSAL_H_
#define LOCKSTEP_SERVER_RESTART_HOST_REHEARSAL_H_

#include <optional>
#include <string>
#include <vector>

#include "framework/diagnostics/restart_module.h"
#include "server/restart/tls_trials.h"
#include "server/serve.h"

namespace lockstep::server {

// The way out for a file that a flag names, and for flags that a start refuses.
extern const char kCorrectFilesAdvice[];
// The way out for a directory that is not the member's current one.
extern const char kDirectoryAdvice[];

// One rehearsal. Borrows its arguments, and appends what it finds. Its methods suspend.
class HostRehearsal final {
 public:
  HostRehearsal(const ServePlan& plan, TlsTrials& trials, runtime::Offload& offload,
                std::vector<diagnostics::Obstacle>& obstacles)
      : plan_(plan), trials_(trials), offload_(offload), obstacles_(obstacles) {}

  // The data directory, the logs, the keys and the certificates.
  void CheckFiles(Fiber& fiber, const std::string& service);
  // A port of `running` may be in use. Without `running`, any may.
  void CheckPorts(Fiber& fiber, const replica::NodeOptions* running);

  // These come after CheckFiles has found nothing.
  // What every peer would refuse, whichever CAs it trusts.
  void CheckOwnCertificates(Fiber& fiber, const replica::MemberList& list);
  absl::StatusOr<TlsTrials::Context> DialingContext(Fiber& fiber);
  std::shared_ptr<runtime::Network> PeerDialer(Fiber& fiber);

 private:
  // Returns whether the status is OK.
  bool Passes(const absl::Status& status, const std::string& way_out);
  bool CheckDirectoryBlocking(const std::string& service);
  void CheckWritingBlocking();
  void CheckShards(Fiber& fiber);
  void CheckCredentials(Fiber& fiber);
  absl::StatusOr<PortCredentials> LoadPort(Fiber& fiber, const char* use,
                                           const replica::TlsPort& port);

  const ServePlan& plan_;
  TlsTrials& trials_;
  runtime::Offload& offload_;
  std::vector<diagnostics::Obstacle>& obstacles_;
  std::optional<PortCredentials> serving_;  // of the peer port
  absl::StatusOr<PortCredentials> dialing_;
};

// ":2379" of an address.
std::string PortOfAddress(const runtime::Address& address);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_HOST_REHEARSAL_H_
