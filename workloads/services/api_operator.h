// ApiOperator: the operator of an ApiCluster, and the receiver of its outbox.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_API_OPERATOR_H_
#define LOCKSTEP_WORKLOADS_SERVICES_API_OPERATOR_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "framework/calls/inspection.h"
#include "workloads/services/api_calls.h"

namespace lockstep::services {

// All methods with a Fiber suspend.
class ApiOperator final {
 public:
  ApiOperator(ApiCluster& cluster, ApiCalls& calls);

  // The steps.
  absl::Status ListRows(Fiber& fiber);
  absl::Status AskRoutes(Fiber& fiber);
  // Each call of a member to its own groups fails in turn. It must refuse or answer rightly.
  absl::Status AskWithFailingCalls(Fiber& fiber);
  absl::Status LabelMember(Fiber& fiber);
  absl::Status MakeMistake(Fiber& fiber);
  absl::Status BreakTimer(Fiber& fiber);
  absl::Status Upgrade(Fiber& fiber);
  // Returns when all of it is delivered or dropped.
  absl::Status SendMail(Fiber& fiber);

  absl::Status MisuseTable(Fiber& fiber);
  // From slot 2, which `sender` has, to slot 1.
  absl::Status MailToStoppedSlot(Fiber& fiber, const ApiCluster::Member& sender);
  // Of a restored cluster that holds its outbox.
  absl::Status ReleaseOutbox(Fiber& fiber, const ApiCluster::Member& member);

  // The items of all pages.
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, service::Inspection asked);
  uint32_t SlotOf(const std::string& book) const;

 private:
  struct Mail final {
    // What the handler does wrong.
    enum class Flaw : uint8_t { kNone, kUrl, kHeader, kMethod, kTls, kException, kLargeAnswer };

    bool succeeds() const;

    uint32_t slot = 0;
    sim::VirtualTime not_before{};
    Flaw flaw = Flaw::kNone;
    int status = 200;
    bool fetches = false;
    std::set<std::pair<uint64_t, uint64_t>> attempts{};  // fencing token and failures
    std::string answer{};
  };

  absl::StatusOr<std::string> Deliver(Delivery& delivery, uint64_t serial);
  void Receive(Fiber& fiber, runtime::Stream& stream);
  absl::Status ResolveFailed(Fiber& fiber, size_t count);
  absl::Status CheckLettersDeleted(Fiber& fiber);
  // As an online backup does.
  absl::Status PauseRelays(Fiber& fiber, bool pauses);
  // Also while the cluster elects a leader.
  absl::Status MailBetween(Fiber& fiber, const ApiCluster::Member& member, uint32_t from,
                           uint32_t to);
  absl::Status Resolve(Fiber& fiber, const service::Resolution& resolution);
  absl::Status CheckRows(Fiber& fiber, const service::Inspection& asked,
                         const std::multimap<uint32_t, std::string>& by_slot);
  // The sum over all members and slots.
  absl::Status AwaitMetric(Fiber& fiber, const std::string& series, size_t expected);

  ApiCluster& cluster_;
  ApiCalls& calls_;
  Dice& dice_ = cluster_.dice;
  const size_t deliveries_max_ = dice_.Between<size_t>(1, 3);
  std::map<uint64_t, Mail> mail_;            // by serial
  std::map<std::string, size_t> in_flight_;  // at the receiver, by sender
  bool has_broken_timer_ = false;
};

// Each of these ends a run, because calls may fail for a while afterwards.
// A member that is cut off must not answer with its outdated state, or claim that it is current.
absl::Status IsolateMember(Fiber& fiber, ApiCluster& cluster, ApiCalls& calls, ApiOperator& admin);
// Backups of stopped members from different times must be reconciled or refused.
// REQUIRES: three members have two slots with one replica.
absl::Status RestoreMixedBackups(Fiber& fiber, ApiCluster& cluster, ApiOperator& admin);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_API_OPERATOR_H_
