#include "framework/edge/grpc/grpc_server_session.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/tunable.h"
#include "framework/edge/grpc/http2_session.h"
#include "framework/edge/grpc/response_lanes.h"
#include "framework/edge/http/http_message.h"

namespace lockstep::edge {
namespace {

constexpr limits::TunableCap kServerWindowCap{"grpc.stream_window_bytes", 64, 4096};
constexpr limits::Tunable<size_t> kFreeServerCalls{"grpc.free_calls", kFreeCallsMax, 0, 2};
// No budget counts recycled calls, so an idle connection keeps only a few small ones.
constexpr size_t kIdleFreeCallsMax = 16;
constexpr size_t kFreeCallBytesMax = 3072;
// What a deferred call holds besides its headers and body.
constexpr size_t kDeferredCallBytes = 1024;

using absl::string_view;

constexpr string_view kContentType = "application/grpc";
// Up to this size, the limits on the number of calls bound what their headers and handlers hold.
constexpr limits::Tunable<size_t> kUncountedBytesMax{"grpc.uncounted_bytes", 2048, 0, 256};

bool IsReserved(string_view name) {
  // (Headers of grpc-gateway, which tell the metadata of a request that is no gRPC.)
  if (absl::StartsWith(name, "grpc-metadata-")) return false;
  return name[0] == ':' || name == "te" || name == "user-agent" || absl::StartsWith(name, "grpc-");
}

}  // namespace

// nghttp2 calls these from within Feed and Pull; they only record.
struct ServerCallbacks final {
  static GrpcServerSession& Of(void* user) { return *static_cast<GrpcServerSession*>(user); }
  static ServerCall* CallOf(nghttp2_session* session, int32_t id) {
    return Http2CallOf<ServerCall>(session, id);
  }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    ServerCall& call = Of(user).Acquire(frame->hd.stream_id);
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, &call);
    return 0;
  }

  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name,
                      size_t name_bytes, const uint8_t* value, size_t value_bytes, uint8_t,
                      void* user) {
    ServerCall* call = CallOf(session, frame->hd.stream_id);
    if (call == nullptr) return 0;
    call->header_bytes_ += name_bytes + value_bytes + 32;
    if (name_bytes == 0 || call->header_bytes_ > kHeaderBytesMax) {
      return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    const bool is_wanted = nghttp2_check_header_value(value, value_bytes) != 0 &&
                           (name[0] == ':' || nghttp2_check_header_name(name, name_bytes) != 0);
    if (!is_wanted) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      Of(user).OnHeader(*call, Http2Text(name, name_bytes), Http2Text(value, value_bytes));
    }
    return 0;
  }

  static int OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    GrpcServerSession& self = Of(user);
    const uint8_t type = frame->hd.type;
    if (type == NGHTTP2_SETTINGS) self.greeted_ = true;
    if (type == NGHTTP2_RST_STREAM) self.OnReset();
    if (type != NGHTTP2_HEADERS && type != NGHTTP2_DATA) return 0;
    ServerCall* call = CallOf(session, frame->hd.stream_id);
    if (call == nullptr) return 0;
    if (type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      self.OnHeadersEnd(*call);
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) self.OnRemoteEnd(*call);
    return 0;
  }

  static int OnData(nghttp2_session* session, uint8_t, int32_t id, const uint8_t* data, size_t size,
                    void* user) {
    // The connection's window opens again at once: one slow call must not stop the others. The
    // call's own window is what holds its sender back.
    nghttp2_session_consume_connection(session, size);
    if (ServerCall* call = CallOf(session, id)) Of(user).OnData(*call, Http2Text(data, size));
    return 0;
  }

  static int OnClose(nghttp2_session* session, int32_t id, uint32_t, void* user) {
    if (ServerCall* call = CallOf(session, id)) Of(user).OnClose(*call);
    return 0;
  }

  static int OnSent(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS) return 0;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    ServerCall* call = CallOf(session, frame->hd.stream_id);
    if (call != nullptr && !call->flags_.remote_ended) Of(user).OnEarlyEnd(*call);
    return 0;
  }

  static ssize_t SendData(nghttp2_session* session, int32_t id, uint8_t* out, size_t bytes_max,
                          uint32_t* data_flags, nghttp2_data_source*, void* user) {
    return Http2SendData<ServerCall>(session, id, data_flags, [&](ServerCall& call) {
      return Of(user).OnSendData(call, out, bytes_max, data_flags);
    });
  }

  static void Configure(nghttp2_session_callbacks* callbacks, nghttp2_option* option) {
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, OnBeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, OnHeader);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, OnFrame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, OnData);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, OnClose);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, OnSent);
    // Its rules for headers refuse the authority that etcd's Go client sends, "#initially=[...]".
    // What matters of them is in OnHeader and OnHeadersEnd.
    nghttp2_option_set_no_http_messaging(option, 1);
    // Its own limit reads the machine's clock; ours is in OnReset.
    nghttp2_option_set_stream_reset_rate_limit(option, std::numeric_limits<uint64_t>::max(), 0);
  }

  // The budgets rely on the session's totals being the sums over its calls.
  static void CheckTotals(const GrpcServerSession& self) {
    size_t requests = 0;
    size_t deferred = 0;
    size_t queued = 0;
    size_t prepaid = 0;
    for (const auto& call : self.calls_) {
      requests += call->held_bytes_ + call->counted_header_bytes_ + call->handed_bytes_;
      deferred += call->deferred_bytes_;
      queued += call->out_.bytes();
      if (call->flags_.is_prepaid) prepaid += call->out_.bytes();
    }
    CHECK_EQ(self.request_bytes_, requests);
    CHECK_EQ(self.deferred_bytes_, deferred);
    CHECK_EQ(self.deferred_.empty(), deferred == 0);
    CHECK_EQ(self.queued_bytes_, queued);
    CHECK_EQ(self.prepaid_bytes_, prepaid);
    CHECK_LE(self.counted_bytes_, queued - prepaid);
  }

  static Http2SessionPtr NewSession(GrpcServerSession* self, const GrpcServerLimits& limits) {
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limits.concurrent_calls_max},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
         static_cast<uint32_t>(kServerWindowCap(limits.stream_window_bytes))},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kHeaderBytesMax},
    };
    return NewHttp2Server(self, Configure, settings);
  }
};

GrpcServerSession::GrpcServerSession(const GrpcRegistry& registry, const GrpcServerLimits& limits)
    : registry_(registry),
      limits_(limits),
      request_bytes_max_(limits.request_bytes_max),
      begun_bytes_max_(limits.request_bytes_max / 4 * 3),
      session_(ServerCallbacks::NewSession(this, limits)) {}

// (A connection that breaks closes no call.)
GrpcServerSession::~GrpcServerSession() {
  for (const auto& call : calls_) {
    const bool is_open = call->phase_ == ServerCall::Phase::kArriving || call->open();
    if (is_open && call->method_ != nullptr) call->method_->counts->Ended(GrpcCode::kCancelled);
  }
}

absl::Status GrpcServerSession::Feed(MonoTime now, string_view bytes) {
  now_ = now;
  return Http2Feed(session_.get(), bytes);
}

absl::Status GrpcServerSession::Pull(std::string* out, size_t bytes_max) {
  return Http2Pull(session_.get(), out, bytes_max);
}

bool GrpcServerSession::WantsToSend() const {
  return nghttp2_session_want_write(session_.get()) != 0;
}

bool GrpcServerSession::finished() const {
  return !WantsToSend() && nghttp2_session_want_read(session_.get()) == 0;
}

size_t GrpcServerSession::outbound_frames() const {
  return nghttp2_session_get_outbound_queue_size(session_.get());
}

void GrpcServerSession::TakeEvents(std::vector<Event>* into) {
  into->clear();
  into->swap(events_);
}

void GrpcServerSession::GoAway() {
  const int32_t last = nghttp2_session_get_last_proc_stream_id(session_.get());
  nghttp2_submit_goaway(session_.get(), NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR, nullptr, 0);
}

void GrpcServerSession::Ping() { nghttp2_submit_ping(session_.get(), NGHTTP2_FLAG_NONE, nullptr); }

ServerCall& GrpcServerSession::Acquire(int32_t id) {
  if (free_.empty()) free_.push_back(std::make_unique<ServerCall>(limits_.message_bytes_max));
  calls_.push_back(std::move(free_.back()));
  free_.pop_back();
  ServerCall& call = *calls_.back();
  call.id_ = id;
  call.phase_ = ServerCall::Phase::kArriving;
  call.place_ = calls_.size() - 1;
  return call;
}

void GrpcServerSession::Recycle(ServerCall& call) {
  CHECK_EQ(call.phase_, ServerCall::Phase::kClosed);
  CHECK_EQ(calls_[call.place_].get(), &call);
  DropRequest(call);
  std::unique_ptr<ServerCall> owned = std::move(calls_[call.place_]);
  if (call.place_ + 1 < calls_.size()) {
    calls_[call.place_] = std::move(calls_.back());
    calls_[call.place_]->place_ = call.place_;
  }
  calls_.pop_back();
  call.flags_ = ServerCall::Flags();
  call.method_ = nullptr;
  call.path_.clear();
  call.verb_.clear();
  call.authority_.clear();
  call.metadata_.Clear();
  if (call.header_bytes_ > kUncountedBytesMax()) {
    std::exchange(call.metadata_, {});
    for (std::string* text : {&call.path_, &call.verb_, &call.authority_}) text->shrink_to_fit();
  }
  Count(call.counted_header_bytes_, 0);
  call.header_bytes_ = 0;
  call.deadline_ = kNoDeadline;
  call.status_ = GrpcStatus();
  const bool is_small = call.reader_.capacity() + call.out_.capacity() <= kFreeCallBytesMax;
  if (is_small) free_.push_back(std::move(owned));
  free_.resize(std::min({free_.size(), kFreeServerCalls(), kIdleFreeCallsMax + calls_.size()}));
  if (base::AreCostlyChecksOn()) ServerCallbacks::CheckTotals(*this);
}

// --- what arrives --------------------------------------------------------------------------------

void GrpcServerSession::OnHeader(ServerCall& call, string_view name, string_view value) {
  if (name == ":path") {
    call.path_.assign(value.data(), value.size());
  } else if (name == ":method") {
    call.flags_.is_post = value == "POST";
    if (!call.flags_.is_post) call.verb_.assign(value.data(), value.size());
  } else if (name == ":authority") {
    if (registry_.http() != nullptr) call.authority_.assign(value.data(), value.size());
  } else if (name == "content-type") {
    // "application/grpc", then nothing, "+codec" or ";parameters".
    call.flags_.is_grpc = absl::StartsWith(value, kContentType) &&
                          (value.size() == kContentType.size() ||
                           value[kContentType.size()] == '+' || value[kContentType.size()] == ';');
    if (!call.flags_.is_grpc) call.metadata_.Add(name, value);
  } else if (name == "grpc-timeout") {
    const std::optional<Duration> timeout = ParseGrpcTimeout(value);
    call.flags_.has_bad_timeout = !timeout.has_value();
    if (call.flags_.has_bad_timeout) call.metadata_.Add(name, value);
    if (timeout.has_value() && timeout->count() < kNoDeadline.ns - now_.ns) {
      call.deadline_ = now_ + *timeout;
    }
  } else if (name == "grpc-encoding") {
    if (value == "gzip") call.reader_.AcceptGzip();
  } else if (!IsReserved(name)) {
    if (!absl::EndsWith(name, "-bin") && !IsValidUtf8(value)) call.flags_.has_bad_metadata = true;
    call.metadata_.Add(name, value);
  }
}

void GrpcServerSession::OnHeadersEnd(ServerCall& call) {
  if (!Count(call.counted_header_bytes_, call.header_bytes_)) {
    std::exchange(call.metadata_, {});
    if (!call.flags_.is_grpc) return RefuseHttp(call, "503");
    return Finish(call, GrpcStatus(GrpcCode::kResourceExhausted, limits_.busy_text));
  }
  if (!call.flags_.is_post || !call.flags_.is_grpc) return BeginHttp(call);
  if (call.flags_.has_bad_timeout) {
    return Finish(call, GrpcStatus(GrpcCode::kInternal, "malformed grpc-timeout"));
  }
  if (call.flags_.has_bad_metadata) {
    return Finish(call, GrpcStatus(GrpcCode::kInvalidArgument, "metadata is not valid UTF-8"));
  }
  call.method_ = registry_.Find(call.path_);
  if (call.method_ == nullptr) return Finish(call, registry_.DescribeMissing(call.path_));
  ++call.method_->counts->started;
  if (call.method_->unary != nullptr) return;
  call.phase_ = ServerCall::Phase::kStarted;
  events_.push_back({EventKind::kStarted, &call});
}

void GrpcServerSession::OnData(ServerCall& call, string_view bytes) {
  call.unconsumed_bytes_ += bytes.size();
  const bool is_taken_in =
      call.phase_ == ServerCall::Phase::kArriving || call.phase_ == ServerCall::Phase::kStarted;
  if (!is_taken_in) return Consume(call);
  if (call.method_->http != nullptr) return OnHttpData(call, bytes);
  const bool had_message = call.reader_.HasMessage();
  call.reader_.Append(bytes);
  GrpcStatus fault = had_message ? GrpcStatus() : call.reader_.Check();
  if (fault.ok() && !Hold(call)) {
    fault = GrpcStatus(GrpcCode::kResourceExhausted, limits_.busy_text);
  }
  if (!fault.ok()) return Abort(call, std::move(fault));
  if (call.deferred_bytes_ > 0) return;
  if (call.method_->unary != nullptr) return Consume(call);
  // Of a streaming call only the message that is being read on is taken without being asked for.
  if (!call.reader_.HasMessage()) return Consume(call);
  if (!had_message) events_.push_back({EventKind::kReadable, &call});
}

void GrpcServerSession::OnRemoteEnd(ServerCall& call) {
  call.flags_.remote_ended = true;
  if (call.phase_ == ServerCall::Phase::kStarted) {
    events_.push_back({EventKind::kReadable, &call});
  }
  if (call.phase_ != ServerCall::Phase::kArriving || call.deferred_bytes_ > 0) return;
  if (call.method_->http != nullptr) {
    call.phase_ = ServerCall::Phase::kStarted;
    return events_.push_back({EventKind::kStarted, &call});
  }
  const size_t message_bytes = call.reader_.HasMessage() ? call.reader_.Front().size() : 0;
  const bool is_one_message = call.reader_.HasMessage() &&
                              call.reader_.buffered_bytes() == message_bytes + kGrpcPrefixBytes;
  if (!is_one_message) {
    return Finish(
        call, GrpcStatus(GrpcCode::kInternal, "grpc: a unary request must be exactly one message"));
  }
  if (call.reader_.IsCompressed()) {
    GrpcStatus inflated = HandOver(call, &call.inflated_);
    if (!inflated.ok()) return Finish(call, std::move(inflated));
  }
  call.method_->counts->Received(call.message().size());
  call.phase_ = ServerCall::Phase::kStarted;
  events_.push_back({EventKind::kStarted, &call});
}

void GrpcServerSession::OnReset() {
  const Duration cost(1'000'000'000 / limits_.resets_per_second);
  reset_debt_ = std::max(Duration(0), reset_debt_ - (now_ - reset_time_)) + cost;
  reset_time_ = now_;
  if (reset_debt_ <= cost * limits_.resets_burst) return;
  nghttp2_session_terminate_session(session_.get(), NGHTTP2_ENHANCE_YOUR_CALM);
}

void GrpcServerSession::OnClose(ServerCall& call) {
  CHECK_NE(call.phase_, ServerCall::Phase::kClosed);
  const bool has_status = call.phase_ == ServerCall::Phase::kFinished;
  if (!has_status && call.method_ != nullptr) call.method_->counts->Ended(GrpcCode::kCancelled);
  call.phase_ = ServerCall::Phase::kClosed;
  EndDeferral(call);
  ChangeQueue(call, [](MessageQueue& queue) { queue.Clear(); });
  events_.push_back({EventKind::kClosed, &call});
}

void GrpcServerSession::OnEarlyEnd(ServerCall& call) {
  // What the client still sends for this call is of no use: tell it to stop, without an error.
  nghttp2_submit_rst_stream(session_.get(), NGHTTP2_FLAG_NONE, call.id_, NGHTTP2_NO_ERROR);
}

void GrpcServerSession::Consume(ServerCall& call) {
  if (call.unconsumed_bytes_ == 0) return;
  nghttp2_session_consume_stream(session_.get(), call.id_, call.unconsumed_bytes_);
  call.unconsumed_bytes_ = 0;
}

// Many large requests that all arrive at once, a frame of each in turn, would be in each other's
// way: none of them would be complete before its deadline. So only as many begin as there is room
// for when they are.
bool GrpcServerSession::Hold(ServerCall& call) {
  if (call.deferred_bytes_ > 0) return Defer(call);
  const size_t arrived = call.reader_.buffered_bytes();
  const size_t to_come = call.method_->unary != nullptr ? call.reader_.missing_bytes() : 0;
  const size_t held = arrived + to_come;
  CHECK_GE(held, call.held_bytes_);
  const bool begins = to_come > 0 && held > call.held_bytes_;
  request_bytes_ += held - call.held_bytes_;
  call.held_bytes_ = held;
  // A flood of other requests must not end a watch or a lease's keep-alives.
  if (call.method_->streaming != nullptr && call.reader_.HasMessage() &&
      held <= kUncountedBytesMax.usual())
    return true;
  // A light client's small request may arrive in two reads, and must not fail for that.
  const bool is_light = request_bytes_ <= kUncountedBytesMax();
  if (!begins || is_light) return request_bytes_ <= request_bytes_max_;
  const bool fits = request_bytes_ <= begun_bytes_max_;
  // A request that can never fit would only hold up those behind it.
  const bool waits =
      fits ? has_deferred_queue_ && ExceedsWindow(held) : held <= limits_.request_bytes_max / 4 * 3;
  if (waits && Defer(call)) return true;
  if (fits) WidenWindow(call);
  return fits;
}

bool GrpcServerSession::ExceedsWindow(size_t bytes) const {
  return std::cmp_greater(bytes, limits_.stream_window_bytes);
}

// Its memory is reserved, so the rest may come in one round trip.
void GrpcServerSession::WidenWindow(ServerCall& call) {
  if (!ExceedsWindow(call.held_bytes_)) return;
  nghttp2_session_set_local_window_size(
      session_.get(), NGHTTP2_FLAG_NONE, call.id_,
      static_cast<int32_t>(std::min<size_t>(call.held_bytes_, kConnectionWindowBytes)));
}

bool GrpcServerSession::Defer(ServerCall& call) {
  const size_t arrived = call.reader_.buffered_bytes();
  const size_t body = std::clamp(static_cast<size_t>(limits_.stream_window_bytes), arrived,
                                 arrived + call.reader_.missing_bytes());
  const size_t bytes =
      std::max(call.deferred_bytes_, kDeferredCallBytes + call.header_bytes_ + body);
  const size_t total = deferred_bytes_ - call.deferred_bytes_ + bytes;
  if (total > deferred_bytes_max_) return false;
  deferred_bytes_ = total;
  if (std::exchange(call.deferred_bytes_, bytes) > 0) return true;
  request_bytes_ -= std::exchange(call.held_bytes_, 0);
  Count(call.counted_header_bytes_, 0);
  call.reader_.Reserve(body);
  call.deferred_at_ = now_;
  deferred_.push_back(&call);
  return true;
}

void GrpcServerSession::EndDeferral(ServerCall& call) {
  if (call.deferred_bytes_ == 0) return;
  CHECK_GE(deferred_bytes_, call.deferred_bytes_);
  deferred_bytes_ -= std::exchange(call.deferred_bytes_, 0);
  std::erase(deferred_, &call);
}

bool GrpcServerSession::ResumeDeferred() {
  const auto size_of = [](const ServerCall& call) {
    return call.reader_.buffered_bytes() + call.reader_.missing_bytes();
  };
  const auto next = std::ranges::find_if(deferred_, [&](const ServerCall* call) {
    return (call == deferred_.front() || !ExceedsWindow(size_of(*call))) &&
           request_bytes_ + size_of(*call) <= begun_bytes_max_;
  });
  if (next == deferred_.end()) return false;
  ServerCall& call = **next;
  EndDeferral(call);
  call.held_bytes_ = size_of(call);
  request_bytes_ += call.held_bytes_;
  Count(call.counted_header_bytes_, call.header_bytes_);
  WidenWindow(call);
  Consume(call);
  if (call.flags_.remote_ended) OnRemoteEnd(call);
  return true;
}

void GrpcServerSession::ExpireDeferred(MonoTime now, Duration timeout) {
  for (size_t i = deferred_.size(); i > 0; --i) {
    ServerCall& call = *deferred_[i - 1];
    if (now >= std::min(call.deadline_, call.deferred_at_ + timeout))
      Finish(call, GrpcStatus(GrpcCode::kResourceExhausted, limits_.busy_text));
  }
}

bool GrpcServerSession::Count(size_t& counted, size_t bytes) {
  request_bytes_ -= counted;
  counted = bytes > kUncountedBytesMax() ? bytes : 0;
  request_bytes_ += counted;
  return counted == 0 || request_bytes_ <= request_bytes_max_;
}

GrpcStatus GrpcServerSession::HandOver(ServerCall& call, std::string* message) {
  if (!call.reader_.IsCompressed()) {
    message->assign(call.reader_.Front().data(), call.reader_.Front().size());
    // These bytes were admitted when they arrived.
    Count(call.handed_bytes_, message->size());
    return {};
  }
  GrpcStatus inflated = call.reader_.Inflate(message);
  inflated_bytes_ += message->size();
  if (!inflated.ok() || Count(call.handed_bytes_, message->size())) return inflated;
  return {GrpcCode::kResourceExhausted, limits_.busy_text};
}

void GrpcServerSession::ResumeInflation() {
  inflated_bytes_ = 0;
  for (const auto& call : calls_) {
    if (call->open() && call->method_->streaming != nullptr && call->reader_.HasMessage()) {
      events_.push_back({EventKind::kReadable, call.get()});
    }
  }
}

void GrpcServerSession::DropRequest(ServerCall& call) {
  EndDeferral(call);
  Count(call.handed_bytes_, 0);
  if (!call.inflated_.empty()) std::string().swap(call.inflated_);
  CHECK_GE(request_bytes_, call.held_bytes_);
  request_bytes_ -= std::exchange(call.held_bytes_, 0);
  call.reader_.Clear();
  if (call.phase_ != ServerCall::Phase::kClosed) Consume(call);
  call.unconsumed_bytes_ = 0;
}

GrpcServerSession::ReadOutcome GrpcServerSession::Read(ServerCall& call, std::string* message) {
  if (!call.open()) return ReadOutcome::kNothingYet;
  // A handler that reads on is done with the message before.
  Count(call.handed_bytes_, 0);
  if (!call.reader_.HasMessage()) {
    if (!call.flags_.remote_ended) return ReadOutcome::kNothingYet;
    if (call.reader_.buffered_bytes() == 0) return ReadOutcome::kEnd;
    Abort(call, GrpcStatus(GrpcCode::kInternal, "grpc: the request ends within a message"));
    return ReadOutcome::kNothingYet;
  }
  if (call.reader_.IsCompressed() && is_inflation_paused()) return ReadOutcome::kNothingYet;
  if (GrpcStatus handed = HandOver(call, message); !handed.ok()) {
    std::string().swap(*message);
    Abort(call, std::move(handed));
    return ReadOutcome::kNothingYet;
  }
  call.method_->counts->Received(message->size());
  const size_t taken = call.reader_.Front().size() + kGrpcPrefixBytes;
  request_bytes_ -= taken;
  call.held_bytes_ -= taken;
  call.reader_.Pop();
  if (!call.reader_.HasMessage()) Consume(call);
  GrpcStatus fault = call.reader_.Check();
  if (!fault.ok()) Abort(call, std::move(fault));
  return ReadOutcome::kMessage;
}

// --- what is sent --------------------------------------------------------------------------------

void GrpcServerSession::Respond(ServerCall& call, string_view response) {
  if (!call.open()) return;
  ChangeQueue(call, [&](MessageQueue& queue) { queue.Push(response); });
  FinishUnary(call);
}

void GrpcServerSession::RespondOwned(ServerCall& call, std::string response) {
  if (!call.open()) return;
  ChangeQueue(call, [&](MessageQueue& queue) { queue.PushOwned(std::move(response)); });
  FinishUnary(call);
}

void GrpcServerSession::RespondPart(ServerCall& call, string_view part, size_t bytes_left) {
  if (!call.open()) return;
  const bool is_first = !call.flags_.headers_sent;
  ChangeQueue(call, [&](MessageQueue& queue) {
    if (is_first) queue.PushPrefix(part.size() + bytes_left);
    queue.PushRaw(part);
  });
  if (!is_first) return ResumeSending(call);
  call.method_->counts->Sent(part.size() + bytes_left);
  SubmitHeaders(call);
}

void GrpcServerSession::SetPrepaid(ServerCall& call, bool is_prepaid) {
  ChangeQueue(call, [&](MessageQueue&) { call.flags_.is_prepaid = is_prepaid; });
}

void GrpcServerSession::SetLane(ServerCall& call, ResponseLane lane) {
  static_assert(static_cast<size_t>(ResponseLane::kStreams) + 1 == kLaneCount);
  if (lane != call.flags_.lane) ChangeQueue(call, [&](MessageQueue&) { call.flags_.lane = lane; });
}

void GrpcServerSession::FinishUnary(ServerCall& call) {
  CHECK(call.method_->unary != nullptr);
  call.phase_ = ServerCall::Phase::kFinished;
  DropRequest(call);
  call.method_->counts->Sent(call.out_.bytes() - kGrpcPrefixBytes);
  call.method_->counts->Ended(GrpcCode::kOk);
  SubmitHeaders(call);
}

void GrpcServerSession::ChangeQueue(ServerCall& call,
                                    absl::FunctionRef<void(MessageQueue& queue)> change) {
  const auto prepaid = [&] { return call.flags_.is_prepaid ? call.out_.bytes() : 0; };
  const auto counted = [&] {
    return std::min(call.out_.bytes() - prepaid(), limits_.counted_bytes_max);
  };
  const auto in_lane = [&] {
    return call.flags_.lane == ResponseLane::kWrites
               ? std::min(call.out_.bytes(), limits_.counted_bytes_max)
               : counted();
  };
  queued_bytes_ -= call.out_.bytes();
  counted_bytes_ -= counted();
  prepaid_bytes_ -= prepaid();
  lane_bytes_[static_cast<size_t>(call.flags_.lane)] -= in_lane();
  change(call.out_);
  lane_bytes_[static_cast<size_t>(call.flags_.lane)] += in_lane();
  prepaid_bytes_ += prepaid();
  queued_bytes_ += call.out_.bytes();
  counted_bytes_ += counted();
}

void GrpcServerSession::Finish(ServerCall& call, GrpcStatus status) {
  if (call.phase_ == ServerCall::Phase::kFinished) return;
  if (call.phase_ == ServerCall::Phase::kClosed) return;
  if (call.method_ != nullptr && call.method_->http != nullptr) return RefuseHttp(call, "503");
  call.phase_ = ServerCall::Phase::kFinished;
  DropRequest(call);
  call.status_ = std::move(status);
  if (call.method_ != nullptr) call.method_->counts->Ended(call.status_.code);
  if (call.flags_.headers_sent) return ResumeSending(call);
  const std::string message = PercentEncode(call.status_.message);
  const std::array<nghttp2_nv, 4> headers = {
      Http2Header(":status", "200"), Http2Header("content-type", kContentType),
      Http2Header("grpc-status", GrpcCodeDigits(call.status_.code)),
      Http2Header("grpc-message", message, kHttp2NameBorrowed)};
  const size_t count = message.empty() ? 3 : 4;
  CHECK_EQ(nghttp2_submit_response(session_.get(), call.id_, headers.data(), count, nullptr), 0);
}

void GrpcServerSession::Abort(ServerCall& call, GrpcStatus status) {
  const bool has_handler = call.open();
  Finish(call, std::move(status));
  if (has_handler) events_.push_back({EventKind::kAborted, &call});
}

void GrpcServerSession::Write(ServerCall& call, absl::Span<const string_view> pieces) {
  if (!call.open()) return;
  CHECK(call.method_->streaming != nullptr);
  const size_t before = call.out_.bytes();
  ChangeQueue(call, [&](MessageQueue& queue) { queue.Push(pieces); });
  call.method_->counts->Sent(call.out_.bytes() - before - kGrpcPrefixBytes);
  if (!call.flags_.headers_sent) {
    SubmitHeaders(call);
  } else {
    ResumeSending(call);
  }
}

void GrpcServerSession::SubmitHeaders(ServerCall& call) {
  call.flags_.headers_sent = true;
  const std::array<nghttp2_nv, 2> headers = {Http2Header(":status", "200"),
                                             Http2Header("content-type", kContentType)};
  nghttp2_data_provider provider = {};
  provider.read_callback = &ServerCallbacks::SendData;
  CHECK_EQ(
      nghttp2_submit_response(session_.get(), call.id_, headers.data(), headers.size(), &provider),
      0);
}

void GrpcServerSession::ResumeSending(ServerCall& call) {
  if (!std::exchange(call.flags_.send_is_deferred, false)) return;
  nghttp2_session_resume_data(session_.get(), call.id_);
}

size_t GrpcServerSession::OnSendData(ServerCall& call, uint8_t* out, size_t bytes_max,
                                     uint32_t* data_flags) {
  size_t taken = 0;
  ChangeQueue(call, [&](MessageQueue& queue) { taken = queue.Take(out, bytes_max); });
  if (taken > 0 && std::exchange(call.flags_.write_is_blocked, false)) {
    events_.push_back({EventKind::kWritable, &call});
  }
  if (!call.out_.empty()) return taken;
  if (call.phase_ == ServerCall::Phase::kFinished && call.method_->http != nullptr) {
    *data_flags = NGHTTP2_DATA_FLAG_EOF;
  } else if (call.phase_ == ServerCall::Phase::kFinished) {
    *data_flags = NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    SubmitTrailers(call);
  } else if (taken == 0) {
    call.flags_.send_is_deferred = true;
  }
  return taken;
}

void GrpcServerSession::SubmitTrailers(ServerCall& call) {
  const std::string message = PercentEncode(call.status_.message);
  const std::array<nghttp2_nv, 2> trailers = {
      Http2Header("grpc-status", GrpcCodeDigits(call.status_.code)),
      Http2Header("grpc-message", message, kHttp2NameBorrowed)};
  const size_t count = message.empty() ? 1 : 2;
  CHECK_EQ(nghttp2_submit_trailer(session_.get(), call.id_, trailers.data(), count), 0);
}

// --- requests that are HTTP and not gRPC
// ----------------------------------------------------------- Browsers and curl speak HTTP/2
// wherever there is TLS, and ask for /health.

void GrpcServerSession::BeginHttp(ServerCall& call) {
  if (registry_.http() == nullptr) return RefuseHttp(call, call.flags_.is_post ? "415" : "405");
  call.method_ = registry_.http();
  // The handler reads it as it reads the others.
  if (call.deadline_ == kNoDeadline) return;
  call.metadata_.Add("grpc-timeout", FormatGrpcTimeout(call.deadline_ - now_));
  call.deadline_ = kNoDeadline;
}

void GrpcServerSession::OnHttpData(ServerCall& call, string_view bytes) {
  call.reader_.Append(bytes);
  Consume(call);
  request_bytes_ += bytes.size();
  call.held_bytes_ += bytes.size();
  // (A message as JSON is a third larger, and has names.)
  if (call.held_bytes_ > 2 * limits_.message_bytes_max) return RefuseHttp(call, "413");
  if (request_bytes_ > request_bytes_max_) RefuseHttp(call, "503");
}

void GrpcServerSession::RefuseHttp(ServerCall& call, string_view http_status) {
  call.phase_ = ServerCall::Phase::kFinished;
  DropRequest(call);
  const nghttp2_nv header = Http2Header(":status", http_status);
  CHECK_EQ(nghttp2_submit_response(session_.get(), call.id_, &header, 1, nullptr), 0);
}

HttpRequest GrpcServerSession::HttpRequestOf(const ServerCall& call) const {
  HttpRequest request;
  request.method = call.flags_.is_post ? "POST" : call.verb_;
  request.target = call.path_;
  if (!call.authority_.empty()) request.headers.Add("Host", call.authority_);
  for (size_t i = 0; i < call.metadata_.size(); ++i) {
    const string_view name = call.metadata_.name(i);
    const string_view value = call.metadata_.value(i);
    request.headers.Add({name.data(), name.size()}, {value.data(), value.size()});
  }
  request.body = std::string(call.reader_.buffered());
  return request;
}

void GrpcServerSession::RespondHttp(ServerCall& call, const HttpResponse& response) {
  if (!call.open()) return;
  std::vector<std::pair<std::string, std::string>> fields = {
      {":status", std::to_string(response.status)}};
  for (const auto& [name, value] : response.headers.all())
    fields.emplace_back(absl::AsciiStrToLower(name), value);
  if (!response.more && HasBody(response))
    fields.emplace_back("content-length", std::to_string(response.body.size()));
  std::vector<nghttp2_nv> headers;
  headers.reserve(fields.size());
  for (const auto& [name, value] : fields)
    headers.push_back(Http2Header(name, value, kHttp2Copied));
  call.flags_.headers_sent = true;
  nghttp2_data_provider provider = {};
  provider.read_callback = &ServerCallbacks::SendData;
  CHECK_EQ(
      nghttp2_submit_response(session_.get(), call.id_, headers.data(), headers.size(), &provider),
      0);
  if (HasBody(response) && call.verb_ != "HEAD") WriteHttp(call, response.body);
}

void GrpcServerSession::WriteHttp(ServerCall& call, string_view piece) {
  if (!call.open()) return;
  ChangeQueue(call, [&](MessageQueue& queue) { queue.PushRaw(piece); });
  ResumeSending(call);
}

void GrpcServerSession::BreakHttp(ServerCall& call) {
  if (!call.open()) return;
  nghttp2_submit_rst_stream(session_.get(), NGHTTP2_FLAG_NONE, call.id_, NGHTTP2_INTERNAL_ERROR);
}

void GrpcServerSession::EndHttp(ServerCall& call) {
  if (!call.open()) return;
  call.phase_ = ServerCall::Phase::kFinished;
  DropRequest(call);
  ResumeSending(call);
}

}  // namespace lockstep::edge
