// PageBudget: bounds the memory of the hub's large responses while their clients read them.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_PAGE_BUDGET_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_PAGE_BUDGET_H_

#include <cstddef>
#include <memory>
#include <utility>

#include "framework/edge/http/http_types.h"
#include "framework/edge/memory_budget.h"
#include "framework/edge/memory_lease.h"

namespace lockstep::docs {

// A read whose response does not fit drops it, waits for room and runs again. A stream of events
// ends instead, and its listener resumes. Small responses and those of writes never wait.
// Outlives its responses.
class PageBudget final : public edge::HttpHandler {
 public:
  PageBudget(std::unique_ptr<edge::HttpHandler> hub, size_t bytes_max, Duration timeout)
      : hub_(std::move(hub)), budget_(bytes_max), timeout_(timeout) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return hub_->Refuse(refusal);
  }

 private:
  bool Fits(size_t bytes) const;
  void ChargeEvents(edge::HttpResponse& response, const std::shared_ptr<edge::MemoryLease>& lease);

  const std::unique_ptr<edge::HttpHandler> hub_;
  edge::MemoryBudget budget_;
  const Duration timeout_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_PAGE_BUDGET_H_
