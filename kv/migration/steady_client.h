// SteadyClient: calls that may be repeated, to a cluster that may change leaders meanwhile.
#ifndef LOCKSTEP_KV_MIGRATION_STEADY_CLIENT_H_
#define LOCKSTEP_KV_MIGRATION_STEADY_CLIENT_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "client/connection.h"

namespace google::protobuf {
class MessageLite;
}

namespace lockstep::kv {

inline constexpr char kRangeMethod[] = "/etcdserverpb.KV/Range";

// For requests that do no harm when they are carried out twice. Borrows the connection.
class SteadyClient final {
 public:
  // `name`: of the cluster, in errors.
  SteadyClient(client::Connection& connection, std::string name)
      : connection_(connection), name_(std::move(name)) {}

  // Tries for half a minute. The error is what the server said, with gRPC's code. Suspends.
  absl::Status Call(Fiber& fiber, std::string_view method,
                    const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite& response);
  // Puts the cluster's name before an error.
  absl::Status Named(const absl::Status& status) const;

  client::Connection& connection() { return connection_; }
  const std::string& name() const { return name_; }
  // How many requests were sent again, and so may have been carried out twice.
  uint64_t retries() const { return retries_; }

  static constexpr Duration kAnswerTimeout = Seconds(10);

 private:
  client::Connection& connection_;
  const std::string name_;
  uint64_t retries_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_STEADY_CLIENT_H_
