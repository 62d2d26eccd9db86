// Receipts: a cluster's record of the scheduled backups that belong to its history.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_RECEIPTS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_RECEIPTS_H_

#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::replica {
class GroupClient;
}  // namespace lockstep::replica

namespace lockstep::backups {

// All methods may suspend.
class Receipts {
 public:
  virtual ~Receipts() = default;
  // Returns those of `wanted` that are stored. The read is linearizable.
  virtual absl::StatusOr<std::set<std::string>> Find(Fiber& fiber,
                                                     const std::set<std::string>& wanted) = 0;
  // Stores or deletes one. After an error the change may still take effect.
  virtual absl::Status Set(Fiber& fiber, const std::string& receipt, bool is_stored) = 0;
};

// Keeps the receipts in the group's replicated state, and borrows `group`. Set returns
// FAILED_PRECONDITION until the members have agreed on protocol 8.
std::unique_ptr<Receipts> MakeReplicatedReceipts(replica::GroupClient& group);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_RECEIPTS_H_
