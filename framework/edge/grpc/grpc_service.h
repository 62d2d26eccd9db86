// What a gRPC service is made of: handlers that take bytes and give bytes, by the name of their
// method.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_SERVICE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_SERVICE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "framework/base/limits.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_counts.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::replica {
class ThreadServiceFactory;
}

namespace lockstep::edge {

// Responses up to this size never wait for larger ones of other connections.
inline constexpr size_t kSmallResponseBytes = limits::kResponseRoomBytes / 4;

// Room for the response of one call, in what the clients of a server may make it hold. Gone with
// the call.
class ResponseRoom {
 public:
  virtual ~ResponseRoom() = default;
  // Suspends until a response of about `bytes` may be made. Small responses, those up to
  // limits::kResponseRoomBytes and larger ones wait in separate queues. False: it took too long,
  // answer Busy(). A unary call may reserve again, which gives up its earlier room. A streaming
  // call reserves at most once.
  virtual bool Reserve(Fiber& fiber, size_t bytes) = 0;
  // For a unary response of unknown size. Reserves limits::kResponseRoomBytes if the server has
  // them now, and otherwise kSmallResponseBytes. Returns which, or 0 for Busy().
  virtual size_t ReserveAvailable(Fiber& fiber) {
    return Reserve(fiber, limits::kResponseRoomBytes) ? limits::kResponseRoomBytes : 0;
  }
  // The same for a read of single keys. It takes kSmallResponseBytes rather than wait for the other
  // reads of its connection.
  virtual size_t ReserveForLookup(Fiber& fiber) { return ReserveAvailable(fiber); }
  // For a unary call that waits for a commit while it holds the room, which delays no other kind
  // of call. Returns how large the response may be, at least `bytes`, or 0 for Busy(). With 0 bytes
  // it gets a share of the memory that is idle, so any number of writes can be in flight.
  virtual size_t ReserveForWrite(Fiber& fiber, size_t bytes) {
    if (bytes == 0) bytes = kSmallResponseBytes;
    return Reserve(fiber, bytes) ? bytes : 0;
  }
  virtual GrpcStatus Busy() const = 0;

  // Whether the handler may send its unary response with SendPart instead of returning it.
  virtual bool sends_parts() const { return false; }
  // Sends the next bytes of the response, after which exactly `bytes_left` follow. Suspends while
  // the client is behind. False: the client has stalled, so return an error. If the handler returns
  // an error, the client gets no valid response.
  // REQUIRES: sends_parts(), and room of more than limits::kResponseRoomBytes.
  bool SendPart(Fiber& fiber, absl::string_view part, size_t bytes_left) {
    const bool is_sent = WritePart(fiber, part, bytes_left);
    sent_bytes_ += part.size();
    return is_sent;
  }
  size_t sent_bytes() const { return sent_bytes_; }

 private:
  virtual bool WritePart(Fiber& /*fiber*/, absl::string_view /*part*/, size_t /*bytes_left*/) {
    return false;
  }

  size_t sent_bytes_ = 0;
};

// What a handler is told. Borrowed while the handler runs.
struct GrpcRequest final {
  absl::string_view method;  // "/package.Service/Method"
  // The one message of a unary call; empty for a streaming one, which reads its messages.
  absl::string_view message;
  const Metadata& metadata;
  // When the client stops waiting; the call is unwound then.
  MonoTime deadline;
  const std::string& peer;
  // A handler whose response may be large asks here right before it makes it; any other response is
  // counted when it is there.
  ResponseRoom& room;
  // The common name that the client's certificate proves; "" without one.
  absl::string_view client_name = {};
};

// A streaming call whose handler has returned and left it open: see GrpcServerStream::KeepOpen.
// Nothing here suspends.
class GrpcOpenStream {
 public:
  virtual ~GrpcOpenStream() = default;

  enum class Taken { kMessage, kNothingYet, kEnd };
  // Takes the next message, if it is here. kEnd: the client will send no more.
  virtual Taken Read(std::string* message) = 0;
  // Whether a message of about `bytes` should be written now. If not, OnRoom is called when that
  // may have changed.
  virtual bool HasRoom(size_t bytes) = 0;
  // Queues a message, given in pieces, whether or not there is room.
  virtual void Write(absl::Span<const absl::string_view> pieces) = 0;
  // Ends the call. What was written is sent before.
  virtual void Finish(GrpcStatus status) = 0;
  // Like GrpcRequest::room, until it is destroyed. It must not outlive the keeper. Null: this
  // transport has none.
  virtual std::unique_ptr<ResponseRoom> NewRoom() { return nullptr; }
  // The same for a message that will be written soon: takes the room at once, even if there is
  // none.
  virtual std::shared_ptr<const void> HoldRoom(size_t /*bytes*/) { return nullptr; }
};

// Who looks after such a call: it costs no fiber while nothing happens. Destroyed when the call is
// over, however it ended. Nothing here may suspend, nor destroy the connection.
class GrpcStreamKeeper {
 public:
  virtual ~GrpcStreamKeeper() = default;
  // The client has sent something, or will send no more. Called once at first, whatever it has
  // sent; `stream` is always the same and lives as long as the call.
  virtual void OnReadable(GrpcOpenStream& stream) = 0;
  virtual void OnRoom() = 0;
  // The server is stopping, and waits for this call to end.
  virtual void OnDrain() = 0;
};

// The two directions of a streaming call, as its handler sees them. When the client resets the
// call, its deadline passes or the connection ends, the handler's fiber is unwound, so none of
// these reports it. At most one fiber reads and one writes at a time; they may be two, in a scope
// of the handler's own.
class GrpcServerStream {
 public:
  virtual ~GrpcServerStream() = default;
  // Suspends until the client has sent a message; false: it will send no more.
  virtual bool Read(Fiber& fiber, std::string* message) = 0;
  // Queues a message; suspends first, while too much is queued: back-pressure.
  virtual void Write(Fiber& fiber, absl::string_view message) = 0;
  // Bytes written that the client has not taken yet.
  virtual size_t queued_bytes() const = 0;
  // Has the call go on in the hands of `keeper` when its handler returns OK: for calls that are
  // many and mostly wait. Whoever fakes a stream needs it only if somebody calls it.
  virtual void KeepOpen(std::unique_ptr<GrpcStreamKeeper> keeper);
};

// Handlers may suspend. An OK unary handler has filled `*response`, which comes empty.
using UnaryHandler =
    std::function<GrpcStatus(Fiber& fiber, const GrpcRequest& request, std::string* response)>;
// Serves client streaming, server streaming and both.
using StreamHandler =
    std::function<GrpcStatus(Fiber& fiber, const GrpcRequest& request, GrpcServerStream& stream)>;

// A unary handler on a client thread returns this code to have shard 0 serve the call instead.
inline constexpr auto kForwardToShard = static_cast<GrpcCode>(-1);

class HttpHandler;

// One of the three is set.
struct GrpcMethod final {
  UnaryHandler unary;
  StreamHandler streaming;
  HttpHandler* http = nullptr;     // what answers requests that are no calls
  bool takes_one_message = false;  // of a streaming one: only the server streams
  std::shared_ptr<GrpcCounts> counts = std::make_shared<GrpcCounts>();
  bool is_guarded = false;  // it has a guard or an interceptor
  std::shared_ptr<const replica::ThreadServiceFactory> thread_service{};  // null: shard 0 serves it
};

// The methods of a server. Complete before the first connection; outlives the server.
class GrpcRegistry final {
 public:
  // REQUIRES: `method` is "/package.Service/Method" and new.
  void AddUnary(std::string method, UnaryHandler handler);
  void AddStreaming(std::string method, StreamHandler handler, bool takes_one_message = false);
  // What is asked before a method runs: unless it is OK, it is the answer. May suspend.
  using Guard = std::function<GrpcStatus(Fiber& fiber, const GrpcRequest& request)>;
  // For the methods that are there already and whose names begin so.
  void AddGuard(absl::string_view prefix, const Guard& guard);
  // Run in place of a method's handler, which they may call: they also see how the call ends.
  using UnaryInterceptor = std::function<GrpcStatus(
      Fiber&, const GrpcRequest&, std::string* response, const UnaryHandler& next)>;
  using StreamInterceptor = std::function<GrpcStatus(Fiber&, const GrpcRequest&, GrpcServerStream&,
                                                     const StreamHandler& next)>;
  // Installs the one that fits the method. REQUIRES: the method was added.
  void Intercept(absl::string_view method, UnaryInterceptor unary, StreamInterceptor streaming);
  // Lets client threads serve the method with handlers of their own
  // (framework/node/threads/thread_service.h). These must enforce the guards that the method has
  // now. A later guard or interceptor takes it back to shard 0. REQUIRES: the method was added.
  void ServeOnClientThreads(absl::string_view method,
                            std::shared_ptr<const replica::ThreadServiceFactory> factory);
  // Has requests over HTTP/2 that are not gRPC answered, too. Borrowed. Without: 405 and 415.
  void SetHttp(HttpHandler& handler) { http_.http = &handler; }

  // Null if there is none.
  const GrpcMethod* Find(absl::string_view method) const;
  // Null if such requests are refused.
  const GrpcMethod* http() const { return http_.http == nullptr ? nullptr : &http_; }
  // What to answer when there is none.
  GrpcStatus DescribeMissing(absl::string_view method) const;
  // By name.
  const std::map<std::string, GrpcMethod, std::less<>>& methods() const { return methods_; }
  // Has the time of calls measured, of the methods that are there.
  void MeasureTimes();

 private:
  void Add(std::string method, GrpcMethod handlers);

  std::map<std::string, GrpcMethod, std::less<>> methods_;
  GrpcMethod http_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_SERVICE_H_
