// Connection: calls to a cluster in which any member may be dead, frozen or cut off.
//
// A call begins at the endpoint that answered last. The next endpoint joins in when that one fails,
// or shows no quorum within `failover_after`, and the first answer counts. No attempt is given up
// before the call's deadline, so a slow cluster still answers.
//
// If a request must not be repeated, the endpoints compete with a probe instead, and only the
// winner gets the request. A single endpoint is never probed.
#ifndef LOCKSTEP_CLIENT_CONNECTION_H_
#define LOCKSTEP_CLIENT_CONNECTION_H_

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/endpoint.h"

namespace lockstep::client {

// For any number of fibers of one scheduler.
class Connection {
 public:
  enum class Retry {
    kIfUnseen,     // at most one member gets the request
    kUntilAnswer,  // several may get it, also at the same time
  };
  struct Answer final {
    // If all endpoints have failed, this is the failure that says most. With kIfUnseen, its outcome
    // tells whether the request was sent.
    edge::GrpcResult last{};
    size_t endpoint = 0;     // where `last` comes from
    std::string failures{};  // unless ok(): what each endpoint said
    bool is_seen = false;    // some member was reached

    bool ok() const { return last.ok(); }
    // Whether the same request may succeed a little later.
    bool may_pass() const;
  };
  // Must end by the call's deadline. It is unwound if another endpoint answers first.
  using Attempt = absl::FunctionRef<edge::GrpcResult(Fiber&, size_t endpoint)>;

  explicit Connection(Settings settings) : settings_(std::move(settings)) {}
  virtual ~Connection() = default;

  // Makes an endpoint for each target, unless it has already. Neither dials nor suspends. The
  // devices outlive the connection.
  absl::Status Prepare(Fiber& fiber, const edge::TlsDevices& devices);
  // Instead of Prepare: also uses the endpoints of `other`, which outlives this.
  void Borrow(const Connection& other);

  // Replaces the endpoints that follow those of the settings. Only for callers that hold theirs by
  // Share. REQUIRES: Prepare was called.
  void SetDiscovered(const edge::TlsDevices& devices, const std::vector<Target>& targets);

  // REQUIRES for these three: an endpoint.
  Answer Call(Fiber& fiber, std::string_view method, std::string_view request, Retry retry,
              MonoTime deadline);
  // As Call, for what is not one unary call.
  Answer Try(Fiber& fiber, Retry retry, MonoTime deadline, Attempt attempt);
  // Finds an endpoint that has a quorum.
  Answer Choose(Fiber& fiber, MonoTime deadline);

  // Reports a failure, so that the next call begins elsewhere.
  void Leave(size_t at);
  // Goes along with every call from now on.
  void AddMetadata(const std::string& name, const std::string& value) {
    settings_.metadata.Add(name, value);
  }

  const Settings& settings() const { return settings_; }
  size_t size() const { return endpoints_.size(); }
  size_t current() const { return current_; }
  Endpoint& endpoint(size_t at) { return *endpoints_.at(at); }
  std::shared_ptr<Endpoint> Share(size_t at) { return endpoints_.at(at); }

 protected:
  virtual std::shared_ptr<Endpoint> MakeEndpoint(fiber::Scheduler& scheduler,
                                                 runtime::Network& network, const Target& target);

 private:
  Answer Race(Fiber& fiber, MonoTime deadline, Attempt attempt);
  void Record(size_t at, edge::GrpcResult result, Answer& answer);

  Settings settings_;
  std::unique_ptr<edge::TlsNetwork> tls_;
  std::vector<std::shared_ptr<Endpoint>> endpoints_;
  size_t current_ = 0;
};

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_CONNECTION_H_
