// FenceWatch: a member's part in a switch to a standby. It stops serving while the target has an
// open request. As the leader, it then completes the archive and names its end.
//
// A member is fenced for one request at a time, and confirms no other. So no two standbys get an
// end, even in different targets.
//
// After a start, clients wait until the member knows its history and has looked at each target. A
// target that is away holds them for 2 s at most, and the member then serves until it sees a
// request.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_FENCE_WATCH_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_FENCE_WATCH_H_

#include <memory>
#include <set>
#include <string>

#include "framework/backups/scheduler.h"
#include "framework/backups/standby/switch_files.h"
#include "framework/fiber/sync.h"
#include "framework/node/group_client.h"

namespace lockstep::backups {

// Used on shard 0. Borrows all.
class FenceWatch final {
 public:
  FenceWatch(Scheduler& scheduler, runtime::Environment& environment,
             const replica::GroupClient& node)
      : scheduler_(scheduler), environment_(environment), node_(node) {}

  // Works until the fiber is unwound.
  [[noreturn]] void Run(Fiber& fiber);

 private:
  enum class Seen : uint8_t { kNothingYet, kNoRequest, kRequest, kPromotion };

  // Waits until this member has applied the beginning of the cluster's history, if there is one.
  void AwaitHistory(Fiber& fiber);
  [[noreturn]] void Watch(Fiber& fiber, const std::string& url);
  absl::Status Look(Fiber& fiber, const std::string& url, std::unique_ptr<Target>& target,
                    Seen& seen);
  absl::Status ResumeIfCancelled(Fiber& fiber, Target& target, const SwitchListing& listing);
  absl::Status Fence(Fiber& fiber, Target& target, const SwitchListing& listing,
                     const SwitchId& request);
  absl::Status NameEnd(Fiber& fiber, const std::string& url, Target& target,
                       const SwitchListing& listing, const SwitchId& request);
  absl::Status TellOtherTargets(Fiber& fiber, const std::string& url, Target& target,
                                const SwitchId& promoted);
  // Null if no schedule archives the log there.
  std::shared_ptr<ScheduleState> ArchivingTo(const std::string& url);
  replica::RivalWatch& rivals() const;

  Scheduler& scheduler_;
  runtime::Environment& environment_;
  replica::GroupClient node_;
  std::set<std::string> urls_;  // of the targets
  size_t first_looks_ = 0;      // that have ended, one for each target
  fiber::Event has_looked_;     // at all targets
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_FENCE_WATCH_H_
