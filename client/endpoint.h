// Endpoint: the channel to one member, and the login there.
#ifndef LOCKSTEP_CLIENT_ENDPOINT_H_
#define LOCKSTEP_CLIENT_ENDPOINT_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/client_settings.h"
#include "framework/fiber/sync.h"

namespace lockstep::client {

// With the linearizable flag, this is how a member shows that it has a quorum.
inline constexpr char kProbeMethod[] = "/etcdserverpb.Cluster/MemberList";

// Whether the call failed because of this member or the way to it, so another may do better.
bool IsOutage(const edge::GrpcResult& result);
// Whether a refusal says that the token has expired or is older than a change of users.
bool IsAboutOldToken(absl::string_view message);
// The same, or that it is missing.
bool AsksForLogin(edge::GrpcCode code, absl::string_view message);
absl::Status StatusOf(const edge::GrpcResult& result);

// For any number of fibers of one scheduler. The network and the settings outlive it.
class Endpoint {
 public:
  Endpoint(fiber::Scheduler& scheduler, runtime::Network& network, const Target& target,
           const Settings& settings);
  virtual ~Endpoint() = default;

  // Does nothing without a user, or if the user is logged in.
  edge::GrpcResult LogIn(Fiber& fiber, MonoTime deadline);
  void ForgetLogin() { token_.reset(); }
  // Logs in first. Repeats the request only if the member has refused its token.
  edge::GrpcResult Call(Fiber& fiber, std::string_view method, std::string_view request,
                        MonoTime deadline, const edge::Metadata& extra = {});
  // Logs in before the deadline and sets `stream`, which has no deadline and must not outlive this.
  edge::GrpcResult OpenStream(Fiber& fiber, std::string_view method, MonoTime deadline,
                              std::unique_ptr<edge::GrpcClientStream>& stream,
                              const edge::Metadata& extra = {});

  // Succeeds if the member has shown a quorum within `max_age`, shows one now, or refuses to say.
  edge::GrpcResult Probe(Fiber& fiber, Duration max_age, MonoTime deadline);
  void set_quorum_seen(std::optional<MonoTime> time) { quorum_seen_ = time; }

  const Target& target() const { return target_; }

 protected:
  // Carries every unary call. The options have metadata.
  virtual edge::GrpcResult Send(Fiber& fiber, std::string_view method, std::string_view request,
                                const edge::GrpcCallOptions& options);

 private:
  edge::Metadata MetadataWith(const edge::Metadata& extra) const;

  const Target target_;
  const Settings& settings_;
  edge::GrpcChannel channel_;
  std::optional<std::string> token_;  // an empty one: authentication is off
  fiber::Semaphore logging_in_{1};    // a server takes long to check a password
  std::optional<MonoTime> quorum_seen_;
};

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_ENDPOINT_H_
