// GroupQuota: --quota-backend-bytes for one group of a service, as this member sees it.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_GROUP_QUOTA_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_GROUP_QUOTA_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/access/quota.h"
#include "framework/node/group_calls.h"
#include "framework/service/handlers.h"
#include "lockstep/group.h"

namespace lockstep::service {

// All methods suspend.
class GroupQuota final {
 public:
  GroupQuota(const Group& group, runtime::Environment& environment, Handlers handlers);

  // Whether a client may propose the command. RESOURCE_EXHAUSTED.
  absl::Status Check(Fiber& fiber, std::string_view command,
                     const std::optional<replica::CallKey>& key, MonoTime deadline);
  void Examine(Fiber& fiber, std::vector<Condition>& found) { quota_.Examine(fiber, found); }

 private:
  absl::StatusOr<access::Growth> GrowthBy(Fiber& fiber, std::string_view command,
                                          const std::optional<replica::CallKey>& key,
                                          MonoTime deadline);
  absl::StatusOr<int64_t> CountBytes(Fiber& fiber);

  const Group group_;
  runtime::Clock& clock_;
  const Handlers handlers_;
  access::Quota quota_;
};

// Whether the replica here would answer a command with this key without running it. Suspends.
absl::StatusOr<bool> IsKeyKnown(Fiber& fiber, const Group& group, const replica::CallKey& key);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_GROUP_QUOTA_H_
