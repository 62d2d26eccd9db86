// Calls the hub's HTTP routes, and compares the answers with the model.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_HUB_CALLER_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_HUB_CALLER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "framework/edge/http/http_client.h"
#include "workloads/documents/reference/generator.h"

namespace lockstep::docs::reference {

// The only writer of a namespace, except for a store that syncs between its calls. Every function
// with a Fiber& suspends.
class HubCaller final {
 public:
  static constexpr char kTenant[] = "ours";
  static constexpr char kSpace[] = "agents";

  // The references outlive it.
  HubCaller(runtime::Network& network, StoreModel& model) : network_(network), model_(model) {}

  // Waits for the hub and gets a token. Call it first.
  absl::Status LogIn(Fiber& fiber);
  const std::string& token() const { return token_; }
  // Returns the body of the answer, which must have this status. An empty `body` makes it a GET.
  absl::StatusOr<Document> Call(Fiber& fiber, const std::string& token, const std::string& target,
                                const Document& body, int status = 200);

  absl::Status Write(Fiber& fiber, Operation operation);
  absl::Status CheckFind(Fiber& fiber, Generator& draw, const Document& filter);
  absl::Status CheckPast(Fiber& fiber, Generator& draw);
  absl::Status CheckFilteredToken(Fiber& fiber, Generator& draw);
  absl::Status CheckGeneratedIds(Fiber& fiber);
  absl::Status CheckBadRequests(Fiber& fiber, Generator& draw);
  absl::Status CheckMonitoring(Fiber& fiber);
  // REQUIRES: this document has the only conflict of the namespace.
  absl::Status ResolveConflict(Fiber& fiber, const std::string& collection,
                               const Document& document);

 private:
  absl::StatusOr<edge::HttpResponse> Send(Fiber& fiber, const std::string& token,
                                          const std::string& target, const Document& body);

  runtime::Network& network_;
  StoreModel& model_;
  std::string token_;
  uint64_t requests_ = 0;
  std::map<std::string, CollectionModel> pasts_;  // by the hub's sequence
};

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_HUB_CALLER_H_
