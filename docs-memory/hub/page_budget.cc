#include "docs-memory/hub/page_budget.h"

#include <optional>
#include <string>

#include "docs-memory/hub/hub_request.h"

namespace lockstep::docs {
namespace {

// The limit on connections bounds the sum of these.
constexpr size_t kSmallPageBytes = size_t{64} * 1024;

}  // namespace

bool PageBudget::Fits(size_t bytes) const {
  return bytes <= kSmallPageBytes || budget_.IsAvailable(bytes);
}

edge::HttpResponse PageBudget::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  edge::HttpResponse response = hub_->Handle(fiber, request);
  const size_t bytes = response.body.size();
  if ((bytes <= kSmallPageBytes && !response.more) || request.path() == "/metrics") return response;
  const auto lease = std::make_shared<edge::MemoryLease>(budget_, 0);
  if (!Fits(bytes) && IsRepeatableRead(request)) {
    std::string().swap(response.body);
    if (!budget_.Acquire(fiber, bytes, fiber.now() + timeout_)) {
      if (!response.more)
        return Refuse({503, "too many large pages are being sent: try again, or lower the limit"});
      // A listener that gets another status than 200 never comes back.
      response.more = nullptr;
      return response;
    }
    *lease = edge::MemoryLease(budget_, bytes);
    response = hub_->Handle(fiber, request);
  }
  lease->Resize(response.body.size());
  response.keeps = lease;
  if (response.more) ChargeEvents(response, lease);
  return response;
}

void PageBudget::ChargeEvents(edge::HttpResponse& response,
                              const std::shared_ptr<edge::MemoryLease>& lease) {
  // The server would keep the body for as long as the stream lasts.
  std::string first;
  if (response.body.size() > kSmallPageBytes) first.swap(response.body);
  response.more = [this, lease, first = std::move(first), more = std::move(response.more)](
                      Fiber& fiber) mutable -> std::optional<std::string> {
    if (!first.empty()) return std::exchange(first, {});
    lease->Resize(0);
    std::optional<std::string> events = more(fiber);
    if (!events || !Fits(events->size())) return std::nullopt;
    lease->Resize(events->size());
    return events;
  };
}

}  // namespace lockstep::docs
