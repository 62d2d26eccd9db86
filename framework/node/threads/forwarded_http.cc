#include "framework/node/threads/forwarded_http.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace lockstep::replica {
namespace {

class HttpTarget final : public Relay::Party {
 public:
  HttpTarget(Relay& relay, uint64_t id, edge::HttpRequest request)
      : Party(relay, id), request_(std::move(request)), handler_(scheduler()) {
    handler_.Spawn("http.call", [this](Fiber& fiber) { Run(fiber); });
  }

  void OnPull() { pulls_.Release(); }

 private:
  void Run(Fiber& fiber);

  edge::HttpRequest request_;
  fiber::Semaphore pulls_{0};
  fiber::Scope handler_;
};

class HttpOrigin final : public Relay::Party {
 public:
  HttpOrigin(Relay& relay, const edge::HttpRequest& request) : Party(relay) {
    Start<HttpTarget>(request);
  }

  edge::HttpResponse AwaitResponse(Fiber& fiber) {
    answers_.Acquire(fiber);
    return std::move(response_);
  }
  bool has_more() const { return has_more_; }
  bool is_finite() const { return is_finite_; }
  bool is_complete() const { return is_complete_; }
  std::optional<std::string> Pull(Fiber& fiber) {
    Tell(&HttpTarget::OnPull);
    answers_.Acquire(fiber);
    return std::move(piece_);
  }

  void OnResponse(edge::HttpResponse response, bool is_streamed, bool has_end) {
    is_finite_ = has_end;
    response_ = std::move(response);
    has_more_ = is_streamed;
    answers_.Release();
  }
  void OnPiece(std::optional<std::string> piece, bool ends_body) {
    is_complete_ = ends_body;
    piece_ = std::move(piece);
    answers_.Release();
  }

 private:
  edge::HttpResponse response_;
  bool has_more_ = false;
  bool is_finite_ = false;
  bool is_complete_ = false;
  std::optional<std::string> piece_;
  fiber::Semaphore answers_{0};
};

// The response's callbacks and its room stay on this thread, until the origin unwinds the fiber.
void HttpTarget::Run(Fiber& fiber) {
  edge::HttpResponse response = server().registry().http()->http->Handle(fiber, request_);
  std::string().swap(request_.body);
  Tell(&HttpOrigin::OnResponse,
       edge::HttpResponse{response.status, std::move(response.headers), std::move(response.body)},
       response.more != nullptr, response.is_complete != nullptr);
  while (pulls_.Acquire(fiber)) {
    std::optional<std::string> piece = response.more(fiber);
    const bool is_complete = !piece && response.is_complete && response.is_complete();
    Tell(&HttpOrigin::OnPiece, std::move(piece), is_complete);
  }
}

}  // namespace

edge::HttpResponse ForwardedHttp::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  const auto origin = std::make_shared<HttpOrigin>(relay_, request);
  edge::HttpResponse response = origin->AwaitResponse(fiber);
  if (origin->has_more()) response.more = [origin](Fiber& own) { return origin->Pull(own); };
  if (origin->is_finite()) response.is_complete = [origin] { return origin->is_complete(); };
  return response;
}

}  // namespace lockstep::replica
