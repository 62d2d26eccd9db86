// The embedding client against a model server on the simulated network.
#include <array>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/mcp/embedding_client.h"
#include "framework/edge/http/retry_policy.h"
#include "workloads/documents/parts/checks.h"
#include "workloads/documents/parts/fiber_threads.h"

namespace lockstep::docs::queries {
namespace {

struct ModelAnswer final {
  int status;  // 0: the body says what happens instead
  const char* body;
  absl::StatusCode code;
  int retry_after = 0;  // in seconds
};

constexpr ModelAnswer kModelAnswers[] = {
    {200, R"({"data": [{"embedding": [1], "index": null}, {"embedding": [2]}]})",
     absl::StatusCode::kOk},
    {200, "html", absl::StatusCode::kUnavailable},
    {400, "no", absl::StatusCode::kInvalidArgument},
    {413, "no", absl::StatusCode::kInvalidArgument},
    {422, "no", absl::StatusCode::kInvalidArgument},
    {500, "exceeds the Context Length", absl::StatusCode::kInvalidArgument},
    {500, "no", absl::StatusCode::kUnavailable},
    {503, "too large", absl::StatusCode::kUnavailable},
    {503, "busy", absl::StatusCode::kResourceExhausted, 7},
    {429, "busy", absl::StatusCode::kResourceExhausted},
    {401, "no", absl::StatusCode::kFailedPrecondition},
    {0, "reset", absl::StatusCode::kUnavailable},
    {0, "silence", absl::StatusCode::kDeadlineExceeded},
    {0, "stop", absl::StatusCode::kUnavailable}};

class EndpointTrial final {
 public:
  explicit EndpointTrial(Rig& rig) : rig_(rig) {}

  void Check() {
    runtime::Environment& devices = rig_.environment;
    const std::string query = trial_.Text("`?a=/`");
    target_ = "/v1/embeddings" + query;
    options_ = {trial_.Text("http://device:81/v1`/embeddings``/``/`") + query,
                std::string(trial_.OneIn(2) ? 1 : 256, 'm'), trial_.Text("`sesame`"), "", 500};
    CheckBadOptions();
    const auto url = mcp::CheckEmbeddingOptions(options_);
    if (!rig_.Ok(url.status())) return;
    auto route = edge::OutsideRoute::Open(
        rig_.fiber, {devices.scheduler, devices.network, devices.clock, devices.trace}, *url);
    if (!rig_.Ok(route.status())) return;
    route_ = *std::move(route);
    fibers_.Spawn("model", std::bind_front(&EndpointTrial::Serve, this));
    const auto spawn = [this](const mcp::EmbeddingClient::Task& task) {
      fibers_.Spawn("request", std::bind_front(task, std::ref(*route_)));
    };
    client_.emplace(options_, *url, spawn, thread_, devices.clock);
    for (int call = 0; call < 5 && answer_.status != 0; ++call) Call();
  }

 private:
  void CheckBadOptions() {
    std::array<mcp::EmbeddingOptions, 5> bad;
    bad.fill(options_);
    bad[0].url = "device:81";
    bad[1].model.clear();
    bad[2].model.resize(257, 'm');
    bad[3].model = "\xFF";
    bad[4].key = "a\n";
    for (const auto& options : bad)
      trial_.Expect(absl::IsInvalidArgument(mcp::CheckEmbeddingOptions(options).status()),
                    "bad embedding options are accepted");
  }

  void Call() {
    answer_ = trial_.Pick(kModelAnswers);
    const MonoTime start = rig_.fiber.now();
    const auto vectors = client_->Embed({"a", "b"}, stop_.get_token());
    trial_.Note(vectors.status().ToString());
    trial_.Same("code", absl::StatusCodeToString(vectors.status().code()),
                absl::StatusCodeToString(answer_.code));
    trial_.Same("number of timeouts",
                (rig_.fiber.now() - start) / Milliseconds(options_.timeout_ms),
                int64_t{answer_.code == absl::StatusCode::kDeadlineExceeded});
    trial_.Expect(edge::RetryAfter(vectors.status()) == Seconds(answer_.retry_after),
                  "Retry-After is lost");
    if (vectors.ok())
      trial_.Same("vectors", Term::List(*vectors), Term::Array({VectorOf({1}), VectorOf({2})}));
    if (answer_.status <= 200) return;
    std::string shown = absl::StrCat(answer_.body, options_.key.empty() ? " " : " ***");
    shown.resize(300, '.');
    trial_.Same("message", std::string(vectors.status().message()),
                absl::StrCat("device:81 answered HTTP ", answer_.status, ": ", shown));
  }

  // Accepts only one connection, so the client must keep it.
  void Serve(Fiber& fiber) {
    const auto stream = listener_->Accept(fiber).value();
    listener_.reset();
    while (ReadRequest(fiber, *stream)) {
      std::string body = answer_.body;
      if (body == "reset") return stream->Abort();
      if (body == "stop") stop_.request_stop();
      if (answer_.status == 0) continue;
      if (answer_.status != 200)
        absl::StrAppend(&body, "\r\n", options_.key, std::string(300, '.'));
      rig_.Ok(stream->Write(
          fiber,
          absl::StrCat("HTTP/1.1 ", answer_.status, " X\r\nRetry-After: ", answer_.retry_after,
                       "\r\nContent-Length: ", body.size(), "\r\n\r\n", body)));
    }
  }

  bool ReadRequest(Fiber& fiber, runtime::Stream& stream) {
    std::string request;
    for (char piece[512]; !request.ends_with('}');) {
      const size_t bytes = stream.Read(fiber, absl::MakeSpan(piece)).value_or(0);
      if (bytes == 0) return false;
      request.append(piece, bytes);
    }
    trial_.Expect(request.starts_with("POST " + target_ + " ") &&
                      absl::StrContains(request, ": application/json\r\n"),
                  "an embedding request has a wrong head");
    trial_.Same("presence of the key", absl::StrContains(request, " Bearer " + options_.key),
                !options_.key.empty());
    return trial_.Same("request", FromJson(request.substr(request.find('{'))),
                       Document{{"model", options_.model}, {"input", Value::Array({"a", "b"})}});
  }

  Rig& rig_;
  Trial& trial_ = rig_.trial;
  mcp::EmbeddingOptions options_;
  std::string target_;
  ModelAnswer answer_ = kModelAnswers[0];
  std::stop_source stop_;
  std::unique_ptr<runtime::Listener> listener_ =
      rig_.environment.network.Listen("device:81").value();
  std::unique_ptr<edge::OutsideRoute> route_;
  std::optional<mcp::EmbeddingClient> client_;
  fiber::Scope fibers_{rig_.environment.scheduler};
  FiberThread thread_{fibers_};
};

}  // namespace

void CheckEmbeddingEndpoint(Rig& rig) { EndpointTrial(rig).Check(); }

}  // namespace lockstep::docs::queries
