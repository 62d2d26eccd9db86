// MakeQuietStreamSteps of part_steps.h. Each step is one HTTP stream with silences, and compares
// every piece of the answer and its time.
#include <vector>

#include "absl/strings/match.h"
#include "framework/edge/http/http_registry.h"
#include "framework/gateway/answers.h"
#include "framework/gateway/gateway.h"
#include "samples.pb.h"
#include "workloads/services/part_steps.h"

namespace lockstep::services {
namespace {

constexpr char kQuietPath[] = "/samples.Notebook/Follow";
constexpr int kHeartbeatSeconds = 10;

enum class StreamReader : uint8_t { kAnybody, kOwnClient, kEtcdClient, kBrowser };

struct QuietCall final {
  struct Turn final {
    int silence_seconds = 0;
    uint64_t cursor = 0;
  };

  StreamReader reader = StreamReader::kAnybody;
  bool is_unframed = false;
  std::vector<Turn> turns{};  // the last one ends the stream
  edge::GrpcStatus end{};
  std::string last_event_id{};
};

class QuietStreamSteps final : public Steps, private runtime::Trace {
 public:
  explicit QuietStreamSteps(const Setup& setup) : Steps(setup) {
    // Messages that are written together leave together.
    setup.limits.FixLimit("gateway.stream_write_bytes", 1024);
    methods_.AddStreaming(kQuietPath, std::bind_front(&QuietStreamSteps::Serve, this));
  }

  absl::Status Step() override {
    using enum edge::GrpcCode;
    call_ = {static_cast<StreamReader>(dice_.Below(4)), dice_.OneIn(2)};
    for (uint64_t left = 1 + dice_.Below(3); left > 0; --left) {
      const int silence = call_.turns.empty() ? dice_.Pick({0, 3, 25}) : dice_.Pick({3, 11, 25});
      call_.turns.push_back({silence, dice_.Pick<uint64_t>({0, 5, UINT64_MAX})});
    }
    call_.end = {dice_.Pick({kOk, kOk, kUnavailable, kOutOfRange}), "why"};
    call_.last_event_id = dice_.Pick({"", "*", "18446744073709551615", "%39"});
    RETURN_IF_ERROR(Same("stream", Read(Request()), Expected()));
    RETURN_IF_ERROR(Same("request of a stream", heard_, ExpectedRequest()));
    return RefuseListener();
  }

 private:
  bool is_browser() const { return call_.reader == StreamReader::kBrowser; }

  edge::HttpRequest Request() const {
    edge::HttpRequest request{"POST", kQuietPath, {}, R"({"book":"b","cursor":7})"};
    request.minor_version = call_.is_unframed ? 0 : 1;
    request.headers.Add("Idempotency-Key", "key");
    if (call_.reader == StreamReader::kOwnClient)
      request.headers.Add("Grpc-Metadata-Quorum-Timeout", "1S");
    if (!is_browser()) return request;
    request.method = "GET";
    request.target += "?access_token=a%2Bb&request=" + edge::PercentEncoded(request.body);
    request.body.clear();
    request.headers.Add("Accept", "text/event-stream");
    request.headers.Add("Last-Event-ID", call_.last_event_id);
    return request;
  }

  std::string ExpectedRequest() const {
    const std::string& id = call_.last_event_id;
    if (!is_browser()) return "b 7 ";
    return absl::StrCat("b ",
                        id.empty()    ? "7"
                        : id == "*"   ? "0"
                        : id == "%39" ? "9"
                                      : id,
                        " Bearer a+b");
  }

  edge::GrpcStatus Serve(Fiber& fiber, const edge::GrpcRequest& request,
                         edge::GrpcServerStream& stream) {
    std::string message;
    samples::Note note;
    CHECK(stream.Read(fiber, &message) && note.ParseFromString(message));
    heard_ = absl::StrCat(note.book(), " ", note.cursor(), " ",
                          request.metadata.Find("authorization").value_or(""));
    for (const QuietCall::Turn& turn : call_.turns) {
      if (turn.silence_seconds > 0) edge::NoteQuietStream(request);
      if (turn.silence_seconds > 0) fiber.SleepFor(Seconds(turn.silence_seconds));
      note.set_cursor(turn.cursor);
      if (&turn != &call_.turns.back()) stream.Write(fiber, note.SerializeAsString());
    }
    return call_.end;
  }

  // The status, and each piece behind the second in which it came.
  std::string Read(const edge::HttpRequest& request) {
    gateway::Gateway& gateway = call_.reader == StreamReader::kEtcdClient ? etcd_ : typed_;
    const MonoTime start = fiber_.now();
    const auto second = [&] { return (fiber_.now() - start) / Seconds(1); };
    const edge::HttpResponse response = gateway.Handle(fiber_, request);
    std::string text = absl::StrCat(response.status);
    for (std::optional piece = response.body; piece;
         piece = response.more ? response.more(fiber_) : std::nullopt)
      absl::StrAppend(&text, "|", second(), ":", *piece);
    return text;
  }

  std::string Heartbeat() const {
    if (is_browser()) return ":\n\n";
    const bool has_one = call_.reader == StreamReader::kAnybody ||
                         (call_.reader == StreamReader::kEtcdClient && call_.is_unframed);
    return has_one ? " " : "";
  }

  std::string Message(uint64_t cursor) const {
    const std::string field = cursor == 0 ? "" : absl::StrCat(R"(,"cursor":")", cursor, "\"");
    const std::string json = R"({"book":"b")" + field + "}";
    if (is_browser())
      return absl::StrCat("id: ", cursor == 0 ? "*" : absl::StrCat(cursor), "\ndata: ", json,
                          "\n\n");
    const bool is_open = call_.reader == StreamReader::kOwnClient && call_.is_unframed;
    return absl::StrCat(R"({"result":)", json, "}\n", is_open ? " " : "");
  }

  // Of a stream that ends before its headers.
  std::string Refusal(int second) const {
    const edge::HttpResponse error = gateway::ErrorAnswer(call_.end);
    if (!is_browser()) {
      return absl::StrCat(error.status, "|", second, ":",
                          call_.end.ok() ? "" : gateway::StreamError(call_.end));
    }
    if (call_.end.ok()) return "204|0:";
    return error.status == 503 ? "200|0:: " + error.body + "\nretry: 1000\n\n"
                               : "400|0:" + error.body;
  }

  std::string Ending() const {
    if (!is_browser()) return call_.end.ok() ? "" : gateway::StreamError(call_.end);
    if (call_.end.ok()) return "event: end\ndata: {}\n\n";
    const edge::HttpResponse error = gateway::ErrorAnswer(call_.end);
    return (error.status == 503 ? ": " : "event: error\ndata: ") + error.body + "\n\n";
  }

  std::string Expected() const {
    const int first_silence = call_.turns[0].silence_seconds;
    const bool starts_empty = first_silence > 0 && call_.reader != StreamReader::kOwnClient;
    if (call_.turns.size() == 1 && !starts_empty) return Refusal(first_silence);
    std::string text = "200";
    std::string opening = is_browser() ? "retry: 1000\n\n" : "";
    const auto add = [&](int second, const std::string& piece) {
      absl::StrAppend(&text, "|", second, ":", std::exchange(opening, ""), piece);
    };
    if (starts_empty) add(0, "");
    int now = 0;
    for (const QuietCall::Turn& turn : call_.turns) {
      for (int silent = kHeartbeatSeconds; silent < turn.silence_seconds && !Heartbeat().empty();
           silent += kHeartbeatSeconds)
        add(now + silent, Heartbeat());
      now += turn.silence_seconds;
      const std::string piece = &turn == &call_.turns.back() ? Ending() : Message(turn.cursor);
      if (!piece.empty()) add(now, piece);
    }
    return text;
  }

  absl::Status RefuseListener() {
    const auto [query, id, cause] = dice_.Pick<std::tuple<const char*, const char*, const char*>>(
        {{"?book=b", "", "request="},
         {"?request=%", "", "bad %"},
         {"?request=%7B%22other%22:1%7D", "", "other"},
         {"", "18446744073709551616", "Last-Event-ID"},
         {"", "%", "Last-Event-ID"}});
    edge::HttpRequest request{"GET", absl::StrCat(kQuietPath, query), {}, ""};
    request.headers.Add("Accept", "text/event-stream");
    request.headers.Add("Last-Event-ID", id);
    RETURN_IF_ERROR(Same("status of events from etcd", etcd_.Handle(fiber_, request).status, 405));
    const edge::HttpResponse response = typed_.Handle(fiber_, request);
    return Require(response.status == 400 && absl::StrContains(response.body, cause),
                   "wrong refusal of a listener: " + response.body);
  }

  static gateway::Api MakeApi(bool is_typed) {
    return {.schema = {.descriptors = "", .uses_linked_types = true},
            .method_at = [](std::string_view path) { return path; },
            .has_typed_streams = is_typed};
  }
  bool enabled(runtime::TraceLevel /*level*/) const override { return false; }
  void Emit(runtime::TraceLevel, std::string_view, absl::Span<const runtime::TraceField>) override {
  }

  QuietCall call_;
  std::string heard_;
  edge::GrpcRegistry methods_;
  edge::HttpRegistry pages_;
  edge::GrpcServer server_{fiber_.scheduler(), *this, methods_, {}};
  gateway::Gateway typed_{MakeApi(/*is_typed=*/true), server_, pages_};
  gateway::Gateway etcd_{MakeApi(/*is_typed=*/false), server_, pages_};
};

}  // namespace

std::unique_ptr<Steps> MakeQuietStreamSteps(const Steps::Setup& setup) {
  return std::make_unique<QuietStreamSteps>(setup);
}

}  // namespace lockstep::services
