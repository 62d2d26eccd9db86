// PartitionClient: transactions over the partitioned keyspace, with TLS, login and failover.
// Link lockstep::ranges.
//
//   lockstep::PartitionClient partitions({.client = {.endpoints = {"https://10.0.0.1:2379"}},
//                                         .user = "shop", .password = password});
//   absl::Status status = partitions.Use([](Fiber& fiber, ranges::Client& client) {
//     return client.Apply(fiber, {{ranges::Write::Op::kAdd, "visits", "1"}}).status();
//   });
#ifndef LOCKSTEP_LOCKSTEP_PARTITIONS_H_
#define LOCKSTEP_LOCKSTEP_PARTITIONS_H_

#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "kv/partitions/client/client.h"  // IWYU pragma: export
#include "lockstep/client.h"              // IWYU pragma: export

namespace lockstep {

// A commit goes to one member only. A transaction is repeated only if it is known not to have
// committed. Bad options make every call fail with INVALID_ARGUMENT. The client must outlive its
// calls.
class PartitionClient final {
 public:
  struct Options {
    // `client.timeout` bounds each request, and the time for which a transaction is repeated.
    Client::Options client{};
    // The client logs in, and again when its token expires. Do not set `client.token` as well.
    std::string user{};
    std::string password{};
  };
  // Must not keep its arguments, throw, or block the thread. ranges::Client::Prefer has no effect.
  using Work = absl::FunctionRef<absl::Status(Fiber&, ranges::Client&)>;

  // For ordinary threads, any number at a time. The client starts threads of its own.
  explicit PartitionClient(const Options& options);
  // For the fibers of `environment`, in a simulation or inside a node.
  PartitionClient(runtime::Environment& environment, const Options& options);
  PartitionClient(PartitionClient&&) noexcept;
  PartitionClient& operator=(PartitionClient&&) noexcept;
  ~PartitionClient();

  // Runs `work` once on the client's thread, and returns its status.
  // Blocks. REQUIRES: the first constructor.
  absl::Status Use(Work work);
  // The same in this fiber. Suspends. REQUIRES: the second constructor.
  absl::Status Use(Fiber& fiber, Work work);

 private:
  struct State;

  std::unique_ptr<State> state_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_PARTITIONS_H_
