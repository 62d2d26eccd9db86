// MakeGatewaySteps of part_steps.h. Each step is one JSON call to a handler that echoes.
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/edge/http/http_registry.h"
#include "framework/gateway/gateway.h"
#include "workloads/services/part_steps.h"

namespace lockstep::services {
namespace {

using edge::GrpcCode;

constexpr std::string_view kUnaryPath = "/samples.Notebook/Next";
constexpr std::string_view kDownloadPath = "/samples.Notebook/Follow";
constexpr std::string_view kUploadPath = "/samples.Uploads/Upload";
constexpr char kHangingPath[] = "/samples.Notebook/Strike";
// A Note with such a text has kEchoBytesMax bytes.
constexpr size_t kEchoTextMax = 397;
constexpr size_t kEchoBytesMax = 400;

enum class Trouble : uint8_t {
  kDenied,
  kMalformed,  // the request after the good ones
  kOversized,  // likewise
  kHandlerHangs,
  kClientLeaves,
  kAnotherCallRuns,
  kNoRequestMemory,
  kNoResponseMemory,  // for a while
  kNone
};

struct EchoCall final {
  bool hangs() const {
    return trouble == Trouble::kHandlerHangs || trouble == Trouble::kClientLeaves;
  }
  bool has_bad_request() const {
    return trouble == Trouble::kMalformed || trouble == Trouble::kOversized;
  }

  std::string_view path;
  Trouble trouble = Trouble::kNone;
  bool is_socket = false;
  bool has_keeper = false;
  GrpcCode code = GrpcCode::kOk;  // of the handler
  size_t copies = 1;              // of each request
  std::vector<std::string> requests{};

  // What the handler has seen.
  edge::GrpcCounts counts{};
  std::string metadata{};
  std::shared_ptr<int> running = std::make_shared<int>();  // it holds a copy
};

EchoCall DrawEchoCall(Dice& dice) {
  using enum Trouble;
  EchoCall call{dice.Pick({kUnaryPath, kDownloadPath, kUploadPath, kUploadPath})};
  call.trouble = static_cast<Trouble>(dice.Between(0, static_cast<int>(kNone)));
  call.is_socket = dice.OneIn(2) && call.trouble != kNoRequestMemory;
  call.has_keeper = dice.OneIn(2);
  if (dice.OneIn(3)) call.code = GrpcCode::kAborted;
  if (call.path != kUnaryPath) call.copies = dice.Below(4);
  size_t count = call.has_bad_request() ? 0 : 1;
  // There the refusal would overtake some of the earlier answers.
  if (call.path == kUploadPath && !(call.is_socket && call.trouble == kOversized))
    count += dice.Below(4);
  for (char letter = 'a'; call.requests.size() < count; ++letter) {
    const std::string text(dice.Pick<size_t>({1, 30, kEchoTextMax}), letter);
    call.requests.push_back(R"({"text":")" + text + "\"}");
  }
  return call;
}

// What the client sends. Some messages have two requests.
std::vector<std::string> MessagesOf(Dice& dice, const EchoCall& call) {
  std::vector<std::string> messages;
  for (const std::string& request : call.requests) {
    if (messages.empty() || messages.back().size() > kEchoTextMax || dice.OneIn(2))
      messages.emplace_back();
    messages.back() += request;
  }
  if (call.trouble == Trouble::kOversized) {
    messages.push_back(R"({"text":")" + std::string(kEchoTextMax + 1, 'x') + "\"}");
  } else if (call.trouble == Trouble::kMalformed || call.is_socket) {
    // Nothing else ends the requests of a WebSocket.
    messages.emplace_back(dice.Pick({"]", R"({"cursor":"x"})"}));
  } else if (call.path == kUploadPath) {
    return messages;
  }
  messages.emplace_back(R"({"text":"ignored"})");
  return messages;
}

class EchoKeeper final : public edge::GrpcStreamKeeper {
 public:
  EchoKeeper(EchoCall& call, std::function<void(size_t)> on_write)
      : call_(call), on_write_(std::move(on_write)) {}

  void OnReadable(edge::GrpcOpenStream& stream) override {
    stream_ = &stream;
    if (left_ == 0) OnRoom();
  }
  void OnRoom() override {
    using Taken = edge::GrpcOpenStream::Taken;
    for (;; left_ = call_.copies) {
      for (; left_ > 0; --left_) {
        if (!stream_->HasRoom(message_.size())) return;
        stream_->Write({message_.substr(0, 1), message_.substr(1)});
        on_write_(message_.size());
      }
      const Taken taken = stream_->Read(&message_);
      if (taken == Taken::kEnd && !call_.hangs()) {
        stream_->Finish({call_.code, ""});
        stream_->Write({"too late"});
        stream_->Finish({GrpcCode::kInternal, "too late"});
      }
      if (taken != Taken::kMessage) return;
      call_.counts.Received(message_.size());
    }
  }
  void OnDrain() override {}

 private:
  EchoCall& call_;
  const std::shared_ptr<int> running_ = call_.running;
  const std::function<void(size_t)> on_write_;
  edge::GrpcOpenStream* stream_ = nullptr;
  std::string message_;
  size_t left_ = 0;  // copies of it
};

// A client that has sent all its messages, and reads slowly.
class SocketClient final : public runtime::Stream {
 public:
  SocketClient(const std::vector<std::string>& messages, std::string& lines) : lines_(lines) {
    for (const std::string& message : messages) {
      std::string frame = edge::EncodeWebSocketMessage(edge::WebSocketKind::kText, message);
      frame[1] |= '\x80';  // it has a mask
      unread_ += frame.insert(frame.size() - message.size(), 4, '\0');
    }
  }

  absl::StatusOr<size_t> Read(Fiber& fiber, absl::Span<char> into) override {
    if (unread_.empty()) fiber::Event().Wait(fiber);
    const size_t size = unread_.copy(into.data(), into.size());
    unread_.erase(0, size);
    return size;
  }
  absl::Status Write(Fiber& fiber, absl::string_view frame) override {
    constexpr char kLongFrame = 126;
    fiber.SleepFor(Milliseconds(1));
    const bool closes = frame == "\x88\x02\x03\xe8";
    absl::StrAppend(&lines_, closes ? "closed" : frame.substr(frame[1] == kLongFrame ? 4 : 2),
                    "\n");
    return absl::OkStatus();
  }
  void CloseWrite() override {}
  void Abort() override {}
  void SetReadDeadline(MonoTime /*deadline*/) override {}
  void SetWriteDeadline(MonoTime /*deadline*/) override {}
  const runtime::Address& peer() const override { return peer_; }

 private:
  const runtime::Address peer_ = "client";
  std::string unread_;
  std::string& lines_;
};

std::string CountsText(const edge::GrpcCounts& counts) {
  return absl::StrCat(absl::StrJoin({counts.started, counts.received, counts.received_bytes,
                                     counts.sent, counts.sent_bytes},
                                    " "),
                      " ", absl::StrJoin(counts.ended, ""));
}

// Of an error, only the code is left.
std::string WithoutErrorTexts(const std::string& lines) {
  constexpr std::string_view kCode = R"(code":)";
  std::string text;
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(lines, '\n'))) {
    const size_t at = line.find(kCode);
    text += at == line.npos ? line : absl::StrCat(std::stoi(line.substr(at + kCode.size())));
  }
  return text;
}

class GatewaySteps final : public Steps, private runtime::Trace {
 public:
  explicit GatewaySteps(const Setup& setup) : Steps(setup) {
    setup.limits.FixLimit("gateway.stream_queue_bytes", queue_bytes_);
    methods_.AddUnary(std::string(kUnaryPath), std::bind_front(&GatewaySteps::Echo, this));
    for (const std::string_view path : {kDownloadPath, kUploadPath})
      methods_.AddStreaming(std::string(path), std::bind_front(&GatewaySteps::EchoAll, this));
    methods_.AddUnary(kHangingPath, [](Fiber& fiber, const edge::GrpcRequest&, std::string*) {
      fiber::Event().Wait(fiber);
      return edge::GrpcStatus();
    });
  }

  absl::Status Step() override {
    call_ = DrawEchoCall(dice_);
    const std::string answer = WithoutErrorTexts(SendInTrouble());
    const std::string what =
        absl::StrCat(": ", std::string(call_.path), call_.is_socket ? " over a WebSocket" : "",
                     " with trouble ", static_cast<int>(call_.trouble));
    RETURN_IF_ERROR(Same("answer of the gateway" + what, answer, ExpectedAnswer()));
    RETURN_IF_ERROR(Same("metadata" + what, call_.metadata,
                         HandlerRuns() ? "client traceparent=1 tracestate=2 own=3" : ""));
    if (HandlerRuns() || call_.trouble == Trouble::kDenied) {
      call_.counts.started = 1;
      call_.counts.Ended(ExpectedCode());
    }
    edge::GrpcCounts& counts = *methods_.Find(std::string(call_.path))->counts;
    RETURN_IF_ERROR(
        Same("metrics" + what, CountsText(std::exchange(counts, {})), CountsText(call_.counts)));
    RETURN_IF_ERROR(Require(call_.running.use_count() == 1, "a handler outlives its call" + what));
    RETURN_IF_ERROR(Same("memory after a call" + what,
                         budget_.requests.used_bytes() + budget_.responses.used_bytes(), 0));
    return verdict_;
  }

 private:
  // Why the handler gets no request, if it gets none.
  std::optional<GrpcCode> Refusal() const {
    using enum Trouble;
    if (call_.trouble == kDenied) return GrpcCode::kPermissionDenied;
    if (call_.trouble == kAnotherCallRuns && calls_max_ == 1) return GrpcCode::kDeadlineExceeded;
    if (call_.trouble == kNoRequestMemory && call_.path != kUnaryPath)
      return GrpcCode::kResourceExhausted;
    if (!call_.requests.empty()) return std::nullopt;
    if (call_.trouble == kOversized) return GrpcCode::kResourceExhausted;
    if (call_.path != kUploadPath) return GrpcCode::kInvalidArgument;
    return call_.is_socket ? std::nullopt : std::optional(GrpcCode::kUnknown);
  }
  // A stream over a WebSocket begins before its first request.
  bool HandlerRuns() const {
    return !Refusal() || (call_.has_bad_request() && call_.is_socket && call_.path != kUnaryPath);
  }
  GrpcCode ExpectedCode() const {
    if (call_.trouble == Trouble::kClientLeaves) return GrpcCode::kCancelled;
    return Refusal().value_or(call_.hangs() ? GrpcCode::kDeadlineExceeded : call_.code);
  }
  std::string ExpectedAnswer() const {
    const GrpcCode code = ExpectedCode();
    std::string text = call_.path == kUnaryPath && code == GrpcCode::kOk ? call_.requests[0] : "";
    for (const std::string& request : call_.requests) {
      for (size_t i = 0; i < call_.copies && call_.path != kUnaryPath && !Refusal(); ++i)
        absl::StrAppend(&text, R"({"result":)", request, "}");
    }
    if (call_.trouble == Trouble::kClientLeaves) return text;
    if (code != GrpcCode::kOk) absl::StrAppend(&text, static_cast<int>(code));
    return text + "closed";
  }

  std::string SendInTrouble() {
    edge::MemoryBudget& scarce =
        call_.trouble == Trouble::kNoRequestMemory ? budget_.requests : budget_.responses;
    const bool is_scarce =
        call_.trouble == Trouble::kNoRequestMemory || call_.trouble == Trouble::kNoResponseMemory;
    const size_t taken = is_scarce ? scarce.bytes_max() : 0;
    scarce.Charge(taken);
    std::string lines;
    fiber::Scope clients(fiber_.scheduler());
    if (call_.trouble == Trouble::kAnotherCallRuns)
      clients.Spawn("other", [&](Fiber& own) {
        gateway_.Handle(own, {"POST", kHangingPath, {}, ""});
      });
    clients.Spawn("client", [&](Fiber& own) { Send(own, lines); });
    fiber_.SleepFor(Seconds(1));
    scarce.Release(taken);
    if (call_.path == kUploadPath && !call_.is_socket && call_.hangs())
      verdict_.Update(Same("memory of requests that were read", budget_.requests.used_bytes(), 0));
    fiber_.SleepFor(Milliseconds(1100));
    return lines;
  }

  edge::HttpRequest RequestHead() const {
    edge::HttpRequest request{call_.is_socket ? "GET" : "POST", std::string(call_.path), {}, ""};
    request.peer = "client";
    request.headers.Add("Grpc-Timeout",
                        call_.trouble == Trouble::kClientLeaves ? "99999999H" : "2S");
    request.headers.Add("Traceparent", "1");
    request.headers.Add("Tracestate", "2");
    request.headers.Add("Grpc-Metadata-Own", "3");
    request.headers.Add("Connection", "Upgrade");
    request.headers.Add("Upgrade", "websocket");
    request.headers.Add("Sec-WebSocket-Key", "key");
    request.headers.Add("Sec-WebSocket-Protocol", "chat, other");
    return request;
  }

  void Send(Fiber& fiber, std::string& lines) {
    constexpr size_t kChargedBytes = 9000;
    const std::vector<std::string> messages = MessagesOf(dice_, call_);
    edge::HttpRequest request = RequestHead();
    if (call_.is_socket) {
      SocketClient client(messages, lines);
      return gateway_.Handle(fiber, request).take_over(fiber, client);
    }
    request.body = absl::StrJoin(messages, "\n");
    if (call_.trouble == Trouble::kNoRequestMemory || dice_.OneIn(2))
      request.body.resize(kChargedBytes, ' ');
    const edge::HttpResponse response = gateway_.Handle(fiber, request);
    if (call_.path == kUnaryPath && response.status == 200)
      verdict_.Update(Require(budget_.responses.used_bytes() >= response.body.size(),
                              "the memory of an answer is not counted"));
    for (std::optional piece = response.body; piece;
         piece = response.more ? response.more(fiber) : std::nullopt) {
      lines += *piece;
      fiber.SleepFor(Milliseconds(1));
    }
    lines += "\nclosed";
  }

  std::shared_ptr<int> Enter(const edge::GrpcRequest& request) {
    call_.metadata = request.peer;
    for (size_t i = 0; i < request.metadata.size(); ++i)
      absl::StrAppend(&call_.metadata, " ", request.metadata.name(i), "=",
                      request.metadata.value(i));
    return call_.running;
  }

  edge::GrpcStatus Echo(Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
    const auto running = Enter(request);
    call_.counts.Received(request.message.size());
    *response = std::string(request.message);
    if (call_.hangs()) fiber::Event().Wait(fiber);
    if (call_.code == GrpcCode::kOk) call_.counts.Sent(response->size());
    return {call_.code, ""};
  }

  edge::GrpcStatus EchoAll(Fiber& fiber, const edge::GrpcRequest& request,
                           edge::GrpcServerStream& stream) {
    const auto running = Enter(request);
    const auto on_write = [this, &stream](size_t bytes) {
      call_.counts.Sent(bytes);
      const size_t allowed = budget_.responses.free_bytes() == 0 ? 0 : queue_bytes_;
      verdict_.Update(Require(stream.queued_bytes() - bytes <= allowed &&
                                  stream.queued_bytes() <= budget_.responses.used_bytes(),
                              "a stream queues more than it may, or does not count it"));
    };
    if (call_.has_keeper) {
      stream.KeepOpen(std::make_unique<EchoKeeper>(call_, on_write));
      return {};
    }
    for (std::string message; stream.Read(fiber, &message);) {
      call_.counts.Received(message.size());
      for (size_t i = 0; i < call_.copies; ++i) {
        stream.Write(fiber, message);
        on_write(message.size());
      }
    }
    if (call_.hangs()) fiber::Event().Wait(fiber);
    return {call_.code, ""};
  }

  gateway::Api MakeApi() {
    const auto authorize = [this](Fiber&, const edge::GrpcRequest&) {
      return edge::GrpcStatus(
          call_.trouble == Trouble::kDenied ? GrpcCode::kPermissionDenied : GrpcCode::kOk, "");
    };
    return {{.descriptors = "", .uses_linked_types = true},
            [](std::string_view path) { return path; },
            authorize,
            /*authorizes_streams=*/true};
  }
  static edge::GrpcServerOptions ServerOptions() {
    edge::GrpcServerOptions options;
    options.limits.message_bytes_max = kEchoBytesMax;
    return options;
  }
  bool enabled(runtime::TraceLevel /*level*/) const override { return false; }
  void Emit(runtime::TraceLevel, std::string_view, absl::Span<const runtime::TraceField>) override {
  }

  const size_t calls_max_ = dice_.Below(3);
  const size_t queue_bytes_ = dice_.Pick<size_t>({1, 100, 1000});
  EchoCall call_;
  absl::Status verdict_;
  edge::GrpcRegistry methods_;
  edge::HttpRegistry pages_;
  edge::GrpcServer server_{fiber_.scheduler(), *this, methods_, ServerOptions()};
  edge::GrpcBudget& budget_ = server_.budget();
  gateway::Gateway gateway_{MakeApi(), server_, pages_, calls_max_};
};

}  // namespace

std::unique_ptr<Steps> MakeGatewaySteps(const Steps::Setup& setup) {
  return std::make_unique<GatewaySteps>(setup);
}

}  // namespace lockstep::services
