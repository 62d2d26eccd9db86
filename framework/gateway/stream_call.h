// StreamCall: a streaming call of the gateway. Its messages leave as JSON.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_STREAM_CALL_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_STREAM_CALL_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/grpc/quiet_stream.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/gateway/answer_room.h"
#include "framework/gateway/call_record.h"
#include "framework/gateway/message_json.h"

namespace lockstep::gateway {

// What a call is made of, whoever asks.
struct CallFacts final {
  std::string method;  // "/etcdserverpb.Watch/Watch"
  edge::Metadata metadata;
  MonoTime deadline = kNoDeadline;
  std::string peer;
};

// The handler runs in a fiber of its own, which is unwound when this is destroyed: when the client
// has gone, that is. What it writes waits here, up to a bound, until somebody takes it.
//
// Invariant: queued_bytes_ is the size of messages_.
class StreamCall final : public edge::GrpcServerStream {
 public:
  // The text that is sent for a message and its JSON. May suspend.
  using Format = std::function<absl::StatusOr<std::string>(Fiber&, std::string_view message,
                                                           const std::string& json)>;
  // For a request of the client: a request that the handler answers with a message that this client
  // takes for a heartbeat, or "".
  using HeartbeatRule = std::function<std::string(std::string_view request)>;

  // Server and JSON are borrowed.
  StreamCall(fiber::Scheduler& scheduler, edge::GrpcServer& server, const MessageJson& json,
             std::string response_type, CallFacts facts);
  StreamCall(const StreamCall&) = delete;
  StreamCall& operator=(const StreamCall&) = delete;
  ~StreamCall() override;

  // Replaces the lines of Take.
  void set_format(Format format) { format_ = std::move(format); }
  // REQUIRES: nothing was pushed.
  void set_heartbeat_rule(HeartbeatRule rule) { heartbeat_rule_ = std::move(rule); }
  // Passes the handler the request that the rule has found, if any.
  void AskForHeartbeat();

  // The client's messages, and that it sends no more. What comes after the end is dropped.
  void Push(std::string request);
  void EndRequests();
  bool has_requests() const { return !requests_.empty(); }
  // Suspends until the handler has read what was pushed, or the call has ended; lets others run in
  // any case. False: it has ended.
  bool AwaitRead(Fiber& fiber);
  // Calls `push` each time that all was read, until it returns false, and then EndRequests.
  // REQUIRES: started.
  void Feed(std::function<bool()> push);
  // The same for a `push` that suspends.
  void Feed(std::function<bool(Fiber&)> push);
  // Ends the call because of a request. REQUIRES: started.
  void Refuse(edge::GrpcStatus status);
  // For the requests. Released with the call, or when the handler has read all that was fed.
  edge::RequestCharge& charge() { return charge_; }
  // The handler is borrowed.
  void Start(const edge::StreamHandler& handler, std::unique_ptr<CallRecord> record);
  // {"result":{...}} and a newline for what has been written, as soon as there is something. At the
  // end, if the call has failed, why; then nothing. Suspends.
  std::optional<std::string> Take(Fiber& fiber);
  // Suspends until Take would not wait. False: `until` came first.
  bool AwaitNews(Fiber& fiber, MonoTime until);
  // The same without a limit. False: the handler has called NoteQuietStream first.
  bool AwaitAcceptance(Fiber& fiber);
  // Whether Take has told the end.
  bool is_over() const { return is_over_; }
  // REQUIRES: is_over().
  const edge::GrpcStatus& status() const { return *status_; }
  // Of the answer that begins with what the first Take has returned.
  int http_status() const;
  MonoTime deadline() const { return facts_.deadline; }

  bool Read(Fiber& fiber, std::string* message) override;
  void Write(Fiber& fiber, absl::string_view message) override;
  size_t queued_bytes() const override { return queued_bytes_; }
  void KeepOpen(std::unique_ptr<edge::GrpcStreamKeeper> keeper) override;

 private:
  class Open;
  struct Room final : AnswerRoom, edge::QuietStreamListener {
    Room(edge::GrpcServer& server, fiber::WaitQueue& queue) : AnswerRoom(server), waiting(queue) {}
    void OnQuiet() override {
      if (!std::exchange(was_quiet, true)) waiting.WakeAll();
    }

    fiber::WaitQueue& waiting;
    bool was_quiet = false;
  };

  bool HasNews() const { return !messages_.empty() || status_; }
  // Waits for one wake-up, and ends the call at its deadline.
  void WaitOnce(Fiber& fiber, MonoTime until);
  void Deliver(std::string request);
  bool IsFull() const;
  void TellOfRoomLater();
  void TakeRequest(std::string* message);
  void Append(std::string message);
  void End(edge::GrpcStatus status);
  std::string TakeLine(Fiber& fiber);

  const MessageJson& json_;
  const std::string response_type_;
  const CallFacts facts_;
  Format format_;
  HeartbeatRule heartbeat_rule_;
  std::string heartbeat_request_;
  std::deque<std::string> requests_;
  bool requests_ended_ = false;
  fiber::WaitQueue pushed_;
  fiber::WaitQueue read_;
  std::deque<std::string> messages_;
  size_t queued_bytes_ = 0;
  size_t leaving_bytes_ = 0;  // of the lines that the last Take returned
  bool awaits_room_ = false;
  std::optional<edge::GrpcStatus> status_;  // once it has ended
  bool is_over_ = false;                    // and that was told
  fiber::WaitQueue written_;
  fiber::WaitQueue taken_;
  Room room_;
  edge::RequestCharge charge_;
  std::unique_ptr<CallRecord> record_;  // from Start on
  // Of a call that goes on when its handler has returned.
  std::unique_ptr<Open> open_;
  std::unique_ptr<edge::GrpcStreamKeeper> keeper_;
  fiber::Scope scope_;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_STREAM_CALL_H_
