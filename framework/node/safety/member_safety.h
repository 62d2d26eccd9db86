// MemberSafety: takes a census of all groups, for readiness, removals and `lockstep member check`
// (docs/decisions/0102).
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_MEMBER_SAFETY_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_MEMBER_SAFETY_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/node/node_options.h"
#include "framework/node/safety/census.h"

namespace lockstep::replica {

// Metadata of a request that removes members, and its values.
inline constexpr char kRemovalMetadata[] = "removal";
inline constexpr char kForcedRemoval[] = "force";
inline constexpr char kHandOverRemoval[] = "hand-over";  // see RisksOfRemoving

// Belongs to shard 0, and is used while that runs. Borrows its arguments. All methods suspend.
class MemberSafety final {
 public:
  // `first`: a client of the node's first group.
  MemberSafety(GroupClient& first, runtime::Environment& environment, const NodeOptions& options)
      : first_(first), environment_(environment), options_(options) {}

  // Reports this node's copies to its peers, until the fiber is unwound.
  void Serve(Fiber& fiber);

  // Answers a request of kCheckMemberMethod. INVALID_ARGUMENT, NOT_FOUND: a bad request. Other
  // errors: the first group has no quorum.
  absl::StatusOr<Risks> Check(Fiber& fiber, absl::string_view request, MonoTime deadline);

  // Why `change` must not be proposed to `group`. Leaves time for the proposal before the deadline.
  static absl::StatusOr<Risks> CheckChange(Fiber& fiber, GroupClient& group,
                                           const MemberChange& change,
                                           const edge::Metadata& metadata, MonoTime deadline);

  // UNAVAILABLE while a voter awaits copies. Once it has them, always OK.
  absl::Status CheckHasCopies(Fiber& fiber);

  // With `tries_commits`, each leader also commits an empty entry. Fails if the first group or the
  // list of groups cannot be read.
  absl::StatusOr<Census> TakeCensus(Fiber& fiber, Duration timeout, bool tries_commits = false);

 private:
  absl::StatusOr<std::vector<GroupPlan>> ListGroups(Fiber& fiber, MonoTime deadline);
  Risks Assess(Fiber& fiber, MonoTime deadline, absl::FunctionRef<Risks(const Census&)> rule);
  absl::StatusOr<std::string> ReportCopies(Fiber& fiber, const std::string& request,
                                           MonoTime deadline);

  GroupClient& first_;
  runtime::Environment& environment_;
  const NodeOptions& options_;
  fiber::Semaphore probing_{1};  // anyone may ask for /readyz, and a census wakes every group
  bool has_copies_ = false;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_MEMBER_SAFETY_H_
