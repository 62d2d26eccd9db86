// ApiCalls: the client of an ApiCluster, and its model of the Notebook.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_API_CALLS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_API_CALLS_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "workloads/services/api_cluster.h"

namespace lockstep::services {

// All methods with a Fiber suspend.
class ApiCalls final {
 public:
  struct Book final {
    uint64_t head = 0;
    std::map<uint64_t, std::string> notes;
  };

  explicit ApiCalls(ApiCluster& cluster) : cluster_(cluster) {}

  // Draws a node, and a transport that serves the method.
  NoteCall Routed(NoteCall call);
  // Sends the call and compares the reply with the model's.
  absl::Status Check(Fiber& fiber, const NoteCall& call);
  // Applies the call to the model.
  Reply Expect(const NoteCall& call);
  std::string AnyBook() { return dice_.Pick({"a", "b", "c", "d"}); }
  const std::map<std::string, Book>& books() const { return books_; }

  // The steps.
  absl::Status CallAnyRpc(Fiber& fiber);
  absl::Status RepeatCommand(Fiber& fiber);
  absl::Status WaitForNote(Fiber& fiber);
  absl::Status FollowBook(Fiber& fiber);
  absl::Status StallSubscriber(Fiber& fiber);
  absl::Status SendMalformed(Fiber& fiber);
  absl::Status SendInvalidCall(Fiber& fiber);
  absl::Status SendFromPage(Fiber& fiber);
  absl::Status MeetFaultyHandler(Fiber& fiber);
  absl::Status Reflect(Fiber& fiber);
  absl::Status ExceedSize(Fiber& fiber);
  absl::Status ExceedRate(Fiber& fiber);
  absl::Status ExceedQuota(Fiber& fiber);
  absl::Status ReadAuditLog(Fiber& fiber);

 private:
  absl::Status ListenFromOwnPage(Fiber& fiber);
  bool authenticates() const;
  std::string Unique(const char* prefix) { return absl::StrCat(prefix, ++serial_); }
  Reply Send(Fiber& fiber, const NoteCall& call);
  Reply Execute(const NoteCall& call, const std::string& principal);
  absl::Status Compare(const NoteCall& call, const Reply& reply, const Reply& expected);

  ApiCluster& cluster_;
  Dice& dice_ = cluster_.dice;
  const ClientLimits& limits_ = cluster_.settings.limits;
  std::map<std::string, Book> books_;
  std::set<std::string> revoked_;
  std::map<std::pair<std::string, std::string>, Reply> remembered_;  // by principal and key
  std::vector<NoteCall> keyed_;
  uint64_t serial_ = 0;
  bool has_filled_quota_ = false;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_API_CALLS_H_
