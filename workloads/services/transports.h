// The ways in which a client can call a Notebook.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_TRANSPORTS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_TRANSPORTS_H_

#include <string>
#include <utility>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/runtime/environment.h"
#include "workloads/services/notebook.h"

namespace lockstep::services {

inline constexpr Duration kApiTimeout = Seconds(8);

// The first two serve every method, and the others only rpcs.
enum class Transport : uint8_t { kClient, kGroupBytes, kGrpc, kJson, kWebSocket };

struct NoteCall final {
  std::string_view method;
  Note note{};
  std::string token = "ann";
  std::string key{};  // for idempotency
  Transport transport = Transport::kGrpc;
  std::string address{};
  std::vector<std::pair<std::string, std::string>> metadata{};  // lockstep::Client sends none

  bool is_cut = false;         // the request ends inside a field; not for lockstep::Client
  bool may_fail_late = false;  // a stream's error may follow its headers without any note

  bool is_stream() const { return method == kFollow.name; }
  bool is_query() const { return is_stream() || method == kNext.name; }
};

struct Reply final {
  // The notes and the code.
  std::string ToString() const;

  std::vector<Note> notes{};
  absl::Status status{};
};

absl::StatusOr<std::string> ResponseOf(const edge::GrpcResult& result);

// Over a connection of its own. Suspends.
Reply SendCall(Fiber& fiber, runtime::Environment& environment, const NoteCall& call);

// Reads until the text has `end`, or the stream ends. Suspends.
std::string ReadUntil(Fiber& fiber, runtime::Stream& stream, std::string_view end);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_TRANSPORTS_H_
