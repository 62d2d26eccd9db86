#include "framework/edge/grpc/grpc_connection.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/edge/grpc/budgeted_room.h"
#include "framework/edge/grpc/read_throttle.h"
#include "framework/edge/http/http_types.h"
#include "framework/fiber/client_limit.h"

namespace lockstep::edge {
namespace {

constexpr limits::TunableCap kStreamQueueCap{"grpc.stream_queue_bytes", 1, 1024};
constexpr limits::TunableCap kServerReadCap{"grpc.read_bytes", 8, 512};
constexpr limits::Tunable<size_t> kKeptBufferBytes{"grpc.recycled_buffer_bytes",
                                                   kRecycledBufferBytesMax, 0, 256};
// What one Write takes at most, so that a large queue is not copied at once.
constexpr limits::Tunable<size_t> kWriteBytesMax{"grpc.write_bytes", 256 * 1024, 1, 512};
// How often a client that has stalled for long is looked at, as its queue may be full by then.
constexpr Duration kStallPause = Seconds(1);
// A message up to that size is small: a stream with nothing queued may write it however much the
// others have queued.
constexpr limits::Tunable<size_t> kSmallMessageBytes{"grpc.small_message_bytes", 64 * 1024, 0, 256};
// The next part of a response waits while its call has more than this queued.
constexpr limits::Tunable<size_t> kQueuedPartBytes{"grpc.queued_part_bytes", size_t{256} * 1024, 0,
                                                   256};
// For the last words of a connection.
constexpr Duration kLinger = Seconds(1);
constexpr Duration kInflationPause = Milliseconds(1);
// Other connections wake nobody when they free memory.
constexpr Duration kThrottleRecheck = Milliseconds(10);
constexpr Duration kDeferredRecheck = Milliseconds(2);
// A connection may keep the turn for this long, so that enough memory for its request collects.
constexpr Duration kDeferredTurn = Milliseconds(20);
constexpr Duration kDeferredPeriod = 5 * kDeferredTurn;

// Connections that have waited in vain share the start of each period. So any number of them
// leave the rest to requests that fit.
MonoTime EndOfDeferredTurn(MonoTime now, MonoTime waiting_since) {
  return std::max(waiting_since, now - (now - MonoTime()) % kDeferredPeriod) + kDeferredTurn;
}

// When a client has used up its request memory, the methods with few calls share a little more.
size_t RequestBytesForRareMethods(const GrpcBudget& server) {
  const size_t free = server.requests.free_bytes();
  return free - std::min(free, server.requests.bytes_max() * 5 / 32);
}

bool IsRareMethod(const GrpcServerSession& session, const GrpcMethod& method) {
  constexpr size_t kRareCallsMax = 32;
  size_t count = 0;
  return std::ranges::none_of(session.calls(), [&](const auto& call) {
    return call->open() && &call->method() == &method && ++count > kRareCallsMax;
  });
}

}  // namespace

// The handler's side of a call. Recycled with it.
class GrpcConnection::CallRun final : public ServerCallAttachment, public StreamPlaces::Call {
 public:
  struct Link final : fiber::ListLink {
    CallRun* run = nullptr;
  };

  // These need OpenStream to be complete.
  CallRun(GrpcConnection& c, ServerCall& s);
  ~CallRun() override;

  void OnTurn() override { connection.SpawnRun(*this); }
  void OnTooLate() override { connection.Refuse(*this); }

  // Other calls can keep the connection busy for ever, so each stream is timed by itself.
  void ResetIfStalled(MonoTime now) {
    const size_t queued = connection.session_.queued_bytes(call);
    if (std::exchange(checked_bytes, queued) != queued || queued == 0) moved_at = now;
    if (now - moved_at <= connection.options_.stall_timeout) return;
    moved_at = now;
    connection.session_.BreakHttp(call);
    connection.WakeWriter();
  }

  // Otherwise a queue that has drained and is as long as before would seem not to have moved.
  void NoteWrite() { checked_bytes = 0; }

  GrpcConnection& connection;
  ServerCall& call;

  fiber::WaitQueue readable;
  fiber::WaitQueue writable;
  std::string response;
  MemoryLease lease;        // of the response, until it is sent
  bool is_counted = false;  // in running_calls_
  bool is_endless = false;  // an answer over HTTP that has no end
  std::optional<fiber::Scope> scope;
  // Of a call that goes on without a fiber.
  std::unique_ptr<OpenStream> open;
  std::unique_ptr<GrpcStreamKeeper> keeper;
  Link wants_room;
  size_t checked_bytes = 0;  // queued at the last ResetIfStalled
  MonoTime moved_at;
};

// On the stack of the call's fiber.
class GrpcConnection::Room final : public BudgetedRoom {
 public:
  Room(GrpcConnection& connection, ServerCall& call)
      : BudgetedRoom(connection.budget_, *connection.lanes_, connection.options_, call.deadline()),
        connection_(connection),
        call_(call) {}

  bool sends_parts() const override { return call_.method().unary != nullptr; }

 private:
  bool WritePart(Fiber& fiber, absl::string_view part, size_t bytes_left) override {
    CHECK(is_large());
    GrpcServerSession& session = connection_.session_;
    while (session.queued_bytes(call_) > kQueuedPartBytes()) {
      session.NotifyWhenWritable(call_);
      const MonoTime deadline = fiber.now() + connection_.options_.stall_timeout;
      if (!connection_.RunOf(call_).writable.Wait(fiber, deadline)) return false;
    }
    session.SetPrepaid(call_, true);
    session.RespondPart(call_, part, bytes_left);
    connection_.Settle();
    connection_.WakeWriter();
    return true;
  }

  GrpcConnection& connection_;
  ServerCall& call_;
};

class GrpcConnection::OpenStream final : public GrpcOpenStream {
 public:
  OpenStream(GrpcConnection& connection, ServerCall& call, CallRun& run)
      : connection_(connection), call_(call), run_(run) {}

  Taken Read(std::string* message) override {
    connection_.LimitRequests();
    const auto outcome = connection_.session_.Read(call_, message);
    if (connection_.session_.WantsToSend()) connection_.WakeWriter();
    connection_.Settle();
    if (outcome == GrpcServerSession::ReadOutcome::kMessage) return Taken::kMessage;
    return outcome == GrpcServerSession::ReadOutcome::kEnd ? Taken::kEnd : Taken::kNothingYet;
  }

  bool HasRoom(size_t bytes) override {
    if (connection_.IsFull(call_)) {
      connection_.session_.NotifyWhenWritable(call_);
      return false;
    }
    const ResponseLanes& lanes = *connection_.lanes_;
    if (bytes <= kSmallMessageBytes() || !lanes.are_streams_full() ||
        lanes.MayExceedStreamLane(bytes))
      return true;
    connection_.TellOfRoomLater(run_);
    return false;
  }

  void Write(absl::Span<const absl::string_view> pieces) override {
    connection_.session_.Write(call_, pieces);
    run_.NoteWrite();
    connection_.Settle();
    connection_.WakeWriter();
  }

  std::unique_ptr<ResponseRoom> NewRoom() override {
    return std::make_unique<Room>(connection_, call_);
  }

  std::shared_ptr<const void> HoldRoom(size_t bytes) override {
    auto room = std::make_shared<Room>(connection_, call_);
    room->HoldForStream(bytes);
    return room;
  }

  void Finish(GrpcStatus status) override {
    connection_.session_.Finish(call_, std::move(status));
    connection_.WakeWriter();
  }

 private:
  GrpcConnection& connection_;
  ServerCall& call_;
  CallRun& run_;
};

class GrpcConnection::ServerStream final : public GrpcServerStream {
 public:
  ServerStream(GrpcConnection& connection, ServerCall& call, CallRun& run, const Room& room)
      : connection_(connection), call_(call), run_(run), room_(room) {}

  bool Read(Fiber& fiber, std::string* message) override {
    for (;;) {
      connection_.LimitRequests();
      const auto outcome = connection_.session_.Read(call_, message);
      // Reading opens the client's window again, or has found the call to be malformed.
      if (connection_.session_.WantsToSend()) connection_.WakeWriter();
      connection_.Settle();
      if (outcome != GrpcServerSession::ReadOutcome::kNothingYet) {
        return outcome == GrpcServerSession::ReadOutcome::kMessage;
      }
      run_.readable.Wait(fiber);
    }
  }

  void Write(Fiber& fiber, absl::string_view message) override {
    while (connection_.IsFull(call_)) {
      connection_.session_.NotifyWhenWritable(call_);
      run_.writable.Wait(fiber);
    }
    if (room_.is_large()) connection_.session_.SetPrepaid(call_, true);
    connection_.session_.Write(call_, message);
    run_.NoteWrite();
    connection_.Settle();
    connection_.WakeWriter();
  }

  size_t queued_bytes() const override { return connection_.session_.queued_bytes(call_); }
  void KeepOpen(std::unique_ptr<GrpcStreamKeeper> keeper) override {
    run_.keeper = std::move(keeper);
  }

 private:
  GrpcConnection& connection_;
  ServerCall& call_;
  CallRun& run_;
  const Room& room_;
};

GrpcConnection::CallRun::CallRun(GrpcConnection& c, ServerCall& s) : connection(c), call(s) {
  wants_room.run = this;
}

GrpcConnection::CallRun::~CallRun() = default;

GrpcConnection::GrpcConnection(fiber::Scheduler& scheduler, const GrpcRegistry& registry,
                               const GrpcServerOptions& options, GrpcBudget& budget,
                               std::unique_ptr<runtime::Stream> stream)
    : scheduler_(scheduler),
      options_(options),
      stream_(std::move(stream)),
      session_(registry, options.limits),
      last_heard_(scheduler.now()),
      last_taken_(scheduler.now()),
      budget_(budget, options.queued_bytes_max),
      lanes_(std::make_unique<ResponseLanes>(budget, options.queued_bytes_max)),
      helpers_(scheduler) {}

GrpcConnection::~GrpcConnection() {
  helpers_.Cancel();
  for (const auto& call : session_.calls()) {
    if (call->attachment != nullptr) EndRun(RunOf(*call));
  }
}

// A stream with nothing queued may always write, so that the others' queues cannot starve it.
bool GrpcConnection::IsFull(const ServerCall& call) const {
  const size_t queued = session_.queued_bytes(call);
  return queued > kStreamQueueCap(options_.stream_queued_bytes_max) ||
         (queued > 0 && lanes_->are_streams_full());
}

void GrpcConnection::TellOfRoomLater(CallRun& run) {
  if (!run.wants_room.linked()) run.wants_room.InsertBefore(wanting_room_);
  if (std::exchange(tells_of_room_, true)) return;
  helpers_.Spawn("grpc.room", [this](Fiber& fiber) { TellOfRoom(fiber); });
}

// One after the other, as the first may take it all.
void GrpcConnection::TellOfRoom(Fiber& fiber) {
  while (wanting_room_.linked()) {
    lanes_->AwaitStreamRoom(fiber);
    if (!wanting_room_.linked()) break;
    CallRun& first = *static_cast<CallRun::Link*>(wanting_room_.next)->run;
    first.wants_room.Unlink();
    first.keeper->OnRoom();
    fiber.Yield();
  }
  tells_of_room_ = false;
}

void GrpcConnection::Serve(Fiber& fiber, absl::string_view already_read) {
  helpers_.Spawn("grpc.write", [this](Fiber& writer) { WriteLoop(writer); });
  WakeWriter();
  stream_->SetReadDeadline(fiber.now() + options_.preface_timeout);
  const auto buffer = std::make_unique<char[]>(kServerReadCap(options_.read_buffer_bytes));
  ReadThrottle throttle(budget_.server(), session_);
  const auto await_request_memory = [&] {
    const auto needs_window = [this] {
      return session_.queued_bytes() > 0 && !state_.writing && !session_.WantsToSend() &&
             (budget_.is_queue_full() || lanes_->is_blocked());
    };
    while (!state_.broken && throttle.ShouldPause(fiber.now(), needs_window())) {
      written_.Wait(fiber, fiber.now() + kThrottleRecheck);
      // A client that is not read has not stalled.
      last_heard_ = last_taken_ = fiber.now();
    }
  };
  bool is_alive = already_read.empty() || Feed(fiber, already_read);
  while (is_alive && !state_.broken) {
    const absl::StatusOr<size_t> count = stream_->Read(
        fiber, absl::MakeSpan(buffer.get(), kServerReadCap(options_.read_buffer_bytes)));
    if (count.ok() && *count > 0 && session_.finished()) {
      // All is said, and the writer lingers until the client has read it: a connection with bytes
      // that nobody reads would be reset, and the last words be lost.
      WakeWriter();
    } else if (count.ok()) {
      const size_t held = session_.request_bytes();
      is_alive = *count > 0 && Feed(fiber, absl::string_view(buffer.get(), *count));
      if (session_.finished()) WakeWriter();
      if (is_alive && session_.request_bytes() > held) await_request_memory();
      // More is waiting, and other connections go first.
      if (is_alive && *count == options_.read_buffer_bytes) fiber.Yield();
    } else {
      is_alive = absl::IsDeadlineExceeded(count.status()) && OnSilence(fiber.now());
    }
  }
  FlushLast(fiber);
}

void GrpcConnection::LimitRequests() {
  const size_t own = session_.request_bytes();
  const size_t own_max = options_.limits.request_bytes_max;
  const size_t free =
      std::max(budget_.request_bytes_free(), RequestBytesForRareMethods(budget_.server()));
  session_.SetRequestBytesMax(std::min(own_max, own + free),
                              std::min(own_max / 4 * 3, own + budget_.begun_bytes_free()));
  const MemoryBudget& deferred = budget_.server().deferred;
  session_.SetDeferredBytesMax(session_.deferred_bytes() + deferred.free_bytes(),
                               /*has_queue=*/deferred.used_bytes() > 0);
}

void GrpcConnection::ResumeDeferredRequests(Fiber& fiber) {
  const auto take_turn = [&](MonoTime waiting_since) {
    budget_.deferred_turn().Acquire(fiber, 1, kNoDeadline);
    const MemoryLease turn(budget_.deferred_turn(), 1);
    for (;; written_.Wait(fiber, fiber.now() + kDeferredRecheck)) {
      LimitRequests();
      const bool was_held_back = session_.request_bytes() == 0 || running_calls_ > 0;
      if (session_.ResumeDeferred()) {
        // A client that could not send has not stalled.
        if (was_held_back) last_heard_ = fiber.now();
        return true;
      }
      // A connection that holds much gets memory back from its own calls.
      if (session_.deferred_bytes() == 0 ||
          session_.request_bytes() > budget_.server().message_bytes_max ||
          fiber.now() >= EndOfDeferredTurn(fiber.now(), waiting_since))
        return false;
    }
  };
  for (MonoTime waiting_since = fiber.now(); session_.deferred_bytes() > 0;) {
    const bool has_resumed = take_turn(waiting_since);
    session_.ExpireDeferred(fiber.now(), options_.stall_timeout);
    HandleEvents();
    if (session_.WantsToSend()) WakeWriter();
    if (has_resumed) {
      waiting_since = fiber.now();
    } else if (session_.deferred_bytes() > 0) {
      written_.Wait(fiber, fiber.now() + kThrottleRecheck);
    }
  }
  state_.resuming = false;
}

void GrpcConnection::PauseInflation(Fiber& fiber) {
  fiber.SleepFor(kInflationPause);
  state_.pausing = false;
  session_.ResumeInflation();
  HandleEvents();
  written_.WakeAll();
}

bool GrpcConnection::Feed(Fiber& fiber, absl::string_view bytes) {
  const bool was_greeted = session_.greeted();
  last_heard_ = fiber.now();
  LimitRequests();
  state_.pinged = false;
  const bool is_sane = session_.Feed(fiber.now(), bytes).ok();
  HandleEvents();
  if (session_.WantsToSend()) WakeWriter();
  if (!was_greeted && session_.greeted()) {
    stream_->SetReadDeadline(last_heard_ + options_.keepalive_interval);
  }
  // Who makes us queue frames faster than they can be written is not listened to meanwhile.
  while (is_sane && !state_.broken &&
         (state_.pausing || session_.outbound_frames() > kOutboundFramesMax)) {
    written_.Wait(fiber);
  }
  return is_sane;
}

// The read deadline has passed. It is not moved with every read: that it is too early is found
// here.
bool GrpcConnection::OnSilence(MonoTime now) {
  if (!session_.greeted()) return false;
  MonoTime next = last_heard_ + options_.keepalive_interval;
  if (next <= now) {
    if (std::exchange(state_.pinged, true)) return false;
    session_.Ping();
    WakeWriter();
    next = now + options_.keepalive_timeout;
  }
  stream_->SetReadDeadline(next);
  return true;
}

void GrpcConnection::HandleEvents() {
  const fiber::NoSuspend guard(scheduler_);
  for (session_.TakeEvents(&events_); !events_.empty(); session_.TakeEvents(&events_)) {
    for (const GrpcServerSession::Event& event : events_) {
      switch (event.kind) {
        case GrpcServerSession::EventKind::kStarted:
          Start(*event.call);
          break;
        case GrpcServerSession::EventKind::kReadable:
          OnReadable(RunOf(*event.call));
          break;
        case GrpcServerSession::EventKind::kWritable:
          OnWritable(RunOf(*event.call));
          break;
        case GrpcServerSession::EventKind::kAborted:
          EndRun(RunOf(*event.call));
          // The handler's lease is gone, but what it has queued is not.
          session_.SetPrepaid(*event.call, false);
          break;
        case GrpcServerSession::EventKind::kClosed:
          Close(*event.call);
          break;
      }
    }
  }
  Settle();
}

void GrpcConnection::OnReadable(CallRun& run) {
  if (run.open != nullptr) {
    run.keeper->OnReadable(*run.open);
  } else {
    run.readable.WakeAll();
  }
}

void GrpcConnection::OnWritable(CallRun& run) {
  if (run.open != nullptr) {
    run.keeper->OnRoom();
  } else {
    run.writable.WakeAll();
  }
}

// Tells the budget. The queue's history is seen here, as it was empty before whatever begins it.
void GrpcConnection::Settle() {
  if (session_.is_inflation_paused() && !std::exchange(state_.pausing, true)) {
    helpers_.Spawn("grpc.inflation", [this](Fiber& fiber) { PauseInflation(fiber); });
  }
  budget_.SettleDeferred(session_.deferred_bytes());
  if (session_.deferred_bytes() > 0 && !std::exchange(state_.resuming, true)) {
    helpers_.Spawn("grpc.deferred", [this](Fiber& fiber) { ResumeDeferredRequests(fiber); });
  }
  if (!std::exchange(state_.has_queue, session_.queued_bytes() > 0)) last_taken_ = scheduler_.now();
  budget_.Settle(session_.request_bytes() + running_calls_ * kRunningCallBytes,
                 session_.queued_bytes() - session_.prepaid_bytes(),
                 session_.lane_bytes(ResponseLane::kReads));
  lanes_->Settle(session_);
}

GrpcConnection::CallRun& GrpcConnection::RunOf(ServerCall& call) {
  if (call.attachment == nullptr) call.attachment = std::make_unique<CallRun>(*this, call);
  return static_cast<CallRun&>(*call.attachment);
}

void GrpcConnection::Start(ServerCall& call) {
  CallRun& run = RunOf(call);
  if (!call.open()) return;  // reset or aborted within the same bytes
  CHECK(!run.scope.has_value());
  if (call.method().streaming == nullptr) {
    // Its fiber adds little to what a large request was granted.
    const bool is_large =
        call.method().unary != nullptr && call.message().size() >= 8 * kRunningCallBytes;
    if (!is_large && budget_.request_bytes_free() < kRunningCallBytes &&
        (RequestBytesForRareMethods(budget_.server()) < kRunningCallBytes ||
         !IsRareMethod(session_, call.method()))) {
      return Refuse(run);
    }
    run.is_counted = true;
    ++running_calls_;
    Settle();
    SpawnRun(run);
  } else if (!budget_.streams().Enter(run, scheduler_.now())) {
    return Refuse(run);
  }
  if (call.deadline() >= next_deadline_) return;
  if (next_deadline_ == kNoDeadline && deadline_moved_.empty()) {
    helpers_.Spawn("grpc.deadlines", [this](Fiber& fiber) { WatchDeadlines(fiber); });
  }
  next_deadline_ = call.deadline();
  deadline_moved_.WakeAll();
}

void GrpcConnection::SpawnRun(CallRun& run) {
  run.scope.emplace(scheduler_);
  run.scope->Spawn("grpc.call", [this, &run](Fiber& fiber) { RunCall(fiber, run.call); });
}

void GrpcConnection::Refuse(CallRun& run) {
  session_.Finish(run.call, {GrpcCode::kResourceExhausted, options_.limits.busy_text});
  WakeWriter();
}

void GrpcConnection::RunCall(Fiber& fiber, ServerCall& call) {
  CallRun& run = RunOf(call);
  const uint64_t anonymous = fiber::ClientAt(stream_->peer());
  fiber.set_client(anonymous);
  // A client that does not take its answers gets no more of them made.
  lanes_->AwaitStart(fiber, call.method().streaming != nullptr);
  // Also of calls that are unwound.
  struct Timer {
    GrpcCounts& counts;
    const fiber::Scheduler& scheduler;
    MonoTime begun = scheduler.now();
    ~Timer() {
      if (counts.times) counts.times->NoteTime(scheduler.now() - begun);
    }
  } const timer{*call.method().counts, scheduler_};
  Room room(*this, call);
  if (!client_name_) client_name_ = stream_->proven_name();
  const bool is_unary = call.method().unary != nullptr;
  const GrpcRequest request{call.path(),     is_unary ? call.message() : absl::string_view(),
                            call.metadata(), call.deadline(),
                            stream_->peer(), room,
                            *client_name_};
  if (call.method().http != nullptr) {
    RunHttp(fiber, call);
  } else if (is_unary) {
    RunUnary(fiber, call, request, room);
  } else {
    RunStream(fiber, call, request, room);
  }
  if (fiber.client() != anonymous) budget_.SetUser(fiber.client());
  run.lease = std::move(room.lease());
  run.lease.Resize(session_.queued_bytes(call));
  // What was queued is a copy, or was taken.
  run.response.clear();
  if (run.response.capacity() > kKeptBufferBytes()) std::string().swap(run.response);
  if (std::exchange(run.is_counted, false)) --running_calls_;
  Settle();
  WakeWriter();
}

void GrpcConnection::RunUnary(Fiber& fiber, ServerCall& call, const GrpcRequest& request,
                              Room& room) {
  std::string& response = RunOf(call).response;
  GrpcStatus status = call.method().unary(fiber, request, &response);
  if (status.ok() && room.sent_bytes() == 0)
    status = room.Admit(response.size(), session_.prepaid_bytes() > 0);
  if (!status.ok() || room.sent_bytes() > 0) return session_.Finish(call, std::move(status));
  session_.SetLane(call, room.lane());
  if (room.is_large()) session_.SetPrepaid(call, true);
  if (response.size() > kKeptBufferBytes()) {
    session_.RespondOwned(call, std::exchange(response, {}));
  } else {
    session_.Respond(call, response);
  }
}

void GrpcConnection::RunStream(Fiber& fiber, ServerCall& call, const GrpcRequest& request,
                               Room& room) {
  CallRun& run = RunOf(call);
  session_.SetLane(call, ResponseLane::kStreams);
  ServerStream stream(*this, call, run, room);
  GrpcStatus status = call.method().streaming(fiber, request, stream);
  if (status.ok() && run.keeper != nullptr) {
    run.open = std::make_unique<OpenStream>(*this, call, run);
    budget_.streams().ReturnFiber(run);
    run.keeper->OnReadable(*run.open);
  } else {
    session_.Finish(call, std::move(status));
  }
}

void GrpcConnection::RunHttp(Fiber& fiber, ServerCall& call) {
  HttpRequest request = session_.HttpRequestOf(call);
  request.peer = stream_->peer();
  request.is_encrypted = stream_->is_encrypted();
  const bool is_head = request.method == "HEAD";
  if (is_head) request.method = "GET";
  const HttpResponse response = call.method().http->Handle(fiber, request);
  std::string().swap(request.body);
  session_.RespondHttp(call, response);
  CallRun& run = RunOf(call);
  run.is_endless = response.more && !is_head && !response.is_complete;
  if (run.is_endless) session_.SetLane(call, ResponseLane::kStreams);
  while (response.more && !is_head) {
    Settle();
    WakeWriter();
    const std::optional<std::string> piece = response.more(fiber);
    if (!piece && response.is_complete && !response.is_complete()) return session_.BreakHttp(call);
    if (!piece) break;
    while (session_.queued_bytes(call) > kStreamQueueCap(options_.stream_queued_bytes_max)) {
      session_.NotifyWhenWritable(call);
      run.writable.Wait(fiber);
    }
    session_.WriteHttp(call, *piece);
    run.NoteWrite();
  }
  session_.EndHttp(call);
}

void GrpcConnection::EndRun(CallRun& run) {
  run.is_endless = false;
  run.checked_bytes = 0;
  run.scope.reset();
  run.lease = {};
  budget_.streams().Leave(run);
  run.wants_room.Unlink();
  run.keeper.reset();
  run.open.reset();
  if (std::exchange(run.is_counted, false)) --running_calls_;
}

void GrpcConnection::Close(ServerCall& call) {
  CallRun& run = RunOf(call);
  EndRun(run);
  run.response.clear();
  session_.Recycle(call);
}

void GrpcConnection::WriteLoop(Fiber& fiber) {
  std::string out;
  while (!state_.broken && !session_.finished()) {
    out.clear();
    to_write_.Reset();
    const size_t queued = session_.queued_bytes();
    if (!session_.Pull(&out, kWriteBytesMax()).ok()) state_.broken = true;
    const bool has_data = session_.queued_bytes() < queued;
    HandleEvents();
    if (!out.empty()) {
      WriteOut(fiber, out);
      if (has_data) last_taken_ = fiber.now();
      // Who takes a large answer as fast as it can be written is not the only one.
      if (out.size() >= kWriteBytesMax()) fiber.Yield();
    } else if (session_.queued_bytes() > 0) {
      AwaitClient(fiber);
    } else if (!session_.finished()) {  // a Pull without bytes may have closed the last stream
      if (out.capacity() > kKeptBufferBytes()) std::string().swap(out);
      to_write_.Wait(fiber);
    }
    written_.WakeAll();
  }
  if (!state_.broken) {
    // All is said. Give the client time to read it before the connection goes.
    stream_->CloseWrite();
    fiber.SleepFor(kLinger);
  }
  stream_->Abort();
}

void GrpcConnection::WriteOut(Fiber& fiber, absl::string_view bytes) {
  stream_->SetWriteDeadline(fiber.now() + options_.stall_timeout);
  state_.writing = true;
  if (!stream_->Write(fiber, bytes).ok()) state_.broken = true;
  state_.writing = false;
}

// The client's windows hold everything back.
void GrpcConnection::AwaitClient(Fiber& fiber) {
  const Duration stalled = StalledFor(fiber.now());
  const bool is_full = budget_.is_queue_full() || lanes_->is_blocked() ||
                       session_.queued_bytes() > options_.queued_bytes_max;
  if (stalled >= options_.stall_timeout && is_full) {
    state_.broken = true;
    return;
  }
  if (lanes_->IsStreamLaneFull()) {
    for (const auto& call : session_.calls()) {
      if (call->open()) RunOf(*call).ResetIfStalled(fiber.now());
    }
  }
  to_write_.Wait(fiber, fiber.now() + std::max(options_.stall_timeout - stalled, kStallPause));
}

Duration GrpcConnection::StalledFor(MonoTime now) const {
  if (session_.queued_bytes() > 0) return now - last_taken_;
  const bool is_only_arriving = session_.request_bytes() > 0 && running_calls_ == 0;
  return is_only_arriving ? now - last_heard_ : Duration(0);
}

void GrpcConnection::CutOff() {
  state_.broken = true;
  stream_->Abort();
  WakeWriter();
}

void GrpcConnection::FlushLast(Fiber& fiber) {
  const MonoTime until = fiber.now() + kLinger;
  while (!state_.broken && (state_.writing || session_.WantsToSend())) {
    WakeWriter();
    if (!written_.Wait(fiber, until)) return;
  }
}

void GrpcConnection::WatchDeadlines(Fiber& fiber) {
  for (;;) {
    while (next_deadline_ > fiber.now()) deadline_moved_.Wait(fiber, next_deadline_);
    next_deadline_ = kNoDeadline;
    for (const auto& call : session_.calls()) {
      if (!call->open()) continue;
      if (call->deadline() <= fiber.now()) {
        session_.Abort(*call, GrpcStatus(GrpcCode::kDeadlineExceeded, "context deadline exceeded"));
      } else {
        next_deadline_ = std::min(next_deadline_, call->deadline());
      }
    }
    HandleEvents();
    WakeWriter();
  }
}

void GrpcConnection::Drain() {
  session_.GoAway();
  for (const auto& call : session_.calls()) {
    if (call->attachment == nullptr || !call->open()) continue;
    CallRun& run = RunOf(*call);
    if (run.open != nullptr) run.keeper->OnDrain();
    if (run.is_endless) {
      EndRun(run);
      session_.EndHttp(*call);
    }
  }
  WakeWriter();
}

}  // namespace lockstep::edge
