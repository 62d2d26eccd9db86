// GroupLink: one group of a typed service, whether or not this node has a replica of it.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_GROUP_LINK_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_GROUP_LINK_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/base/status_macros.h"
#include "framework/node/group_calls.h"
#include "lockstep/method.h"

namespace lockstep::service {

// It travels between nodes.
struct GroupCall final {
  enum class Verb : uint8_t { kQuery, kPropose, kAwaitApplied, kFindKey, kRaiseVersion };

  Verb verb = Verb::kQuery;
  std::string bytes{};
  // For kQuery. Nothing: the state may have any age.
  std::optional<int64_t> staleness_ns{};
  // For kPropose. kFindKey returns "1" if the group has a result for it.
  std::optional<replica::CallKey> key{};
  bool may_wait = false;      // a waiting result is not stored under the key
  bool is_of_client = false;  // it needs a started group, and counts against the quota
  // For kAwaitApplied, which returns the applied index. For kRaiseVersion, the version.
  uint64_t index = 0;
  bool is_upkeep = false;  // for kPropose: no client or operator has asked for it
};

// For the fibers of shard 0. Errors are those of replica::GroupClient. All methods suspend.
class GroupLink {
 public:
  virtual ~GroupLink() = default;

  virtual absl::StatusOr<std::string> Run(Fiber& fiber, GroupCall call, MonoTime deadline) = 0;

  // For the framework's own queries and commands, by their names in service_format.h.
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view name, std::string_view message,
                                    MonoTime deadline) {
    return Run(fiber, {.bytes = internal::EncodeRequest(name, message), .staleness_ns = 0},
               deadline);
  }
  absl::StatusOr<std::string> QueryStale(Fiber& fiber, std::string_view name,
                                         std::string_view message, MonoTime deadline) {
    return Run(fiber, {.bytes = internal::EncodeRequest(name, message)}, deadline);
  }
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string_view name, std::string_view message,
                                      MonoTime deadline) {
    return Run(fiber, {GroupCall::Verb::kPropose, internal::EncodeRequest(name, message)},
               deadline);
  }
  absl::StatusOr<std::string> ProposeUpkeep(Fiber& fiber, std::string_view name,
                                            std::string_view message, MonoTime deadline) {
    return Run(fiber,
               {.verb = GroupCall::Verb::kPropose,
                .bytes = internal::EncodeRequest(name, message),
                .is_upkeep = true},
               deadline);
  }
  // Returns the applied index once it is `at_least`.
  absl::StatusOr<uint64_t> AwaitApplied(Fiber& fiber, uint64_t at_least, MonoTime deadline) {
    ASSIGN_OR_RETURN(
        const std::string index,
        Run(fiber, {.verb = GroupCall::Verb::kAwaitApplied, .index = at_least}, deadline));
    return base::ReadBigEndian(index);
  }
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_GROUP_LINK_H_
