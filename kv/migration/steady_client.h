// SteadyClient: calls that may be repeated, to a cluster that may change leaders meanwhile.
#ifndef LOCKSTEP_KV_MIGRATION_STEADY_CLIENT_H_
#define LOCKSTEP_KV_MIGRATION_STEADY_CLIENT_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "framework/edge/grpc/grpc_client.h"

namespace google::protobuf {
class MessageLite;
}

namespace lockstep::kv {

// For requests that do no harm when they are carried out twice. Borrows the client.
class SteadyClient final {
 public:
  // `name`: of the cluster, in errors. `client` is a server::Client, or a simulation's equivalent.
  template <typename Client>
  SteadyClient(Client& client, std::string name)
      : endpoints_(client.endpoints().size()),
        ask_(std::bind_front(&Client::AskOneUntil, &client)),
        open_stream_(std::bind_front(&Client::OpenStream, &client)),
        forget_login_(std::bind_front(&Client::ForgetLogin, &client)),
        name_(std::move(name)) {}

  // Asks one endpoint after the other, for half a minute, until one answers. The error is what the
  // server said, with gRPC's code. Suspends.
  absl::Status Call(Fiber& fiber, std::string_view method,
                    const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite& response);
  // To the first endpoint that can be reached, beginning with the one that answered last. It ends
  // when that server has no leader any more. Suspends.
  absl::StatusOr<std::unique_ptr<edge::GrpcClientStream>> OpenStream(Fiber& fiber,
                                                                     std::string_view method);
  // Why a stream of OpenStream has ended, with gRPC's code; UNAVAILABLE: another one may be opened,
  // and begins with the next endpoint. REQUIRES: it is done.
  absl::Status EndOf(const edge::GrpcClientStream& stream);

  const std::string& name() const { return name_; }

 private:
  void TryNextEndpoint() { endpoint_ = (endpoint_ + 1) % endpoints_; }
  absl::Status Named(absl::StatusCode code, absl::string_view text) const;

  const size_t endpoints_;
  const std::function<edge::GrpcResult(Fiber&, size_t endpoint, std::string_view method,
                                       const std::string& request, MonoTime deadline)>
      ask_;
  const std::function<absl::StatusOr<std::unique_ptr<edge::GrpcClientStream>>(
      Fiber&, size_t endpoint, std::string_view method, const edge::Metadata&, MonoTime deadline)>
      open_stream_;
  const std::function<void(size_t endpoint)> forget_login_;
  const std::string name_;
  size_t endpoint_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_STEADY_CLIENT_H_
