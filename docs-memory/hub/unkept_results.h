// Keeps the results of the hub's commands out of the store.
//
// Every replica stores a result in its proposer's session, for up to a thousand further commands.
// Results quote documents, ids and schemas, and no erasure reaches a session. So from
// kHubUsersVersion on, only the waiting caller gets the result, and the session gets its checksum.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_UNKEPT_RESULTS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_UNKEPT_RESULTS_H_

#include <string>
#include <utility>

#include "docs-memory/hub/user_erasure.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/machine/forwarding.h"

namespace lockstep::docs {

// A caller gets such a result only if its node has skipped the entry by a snapshot.
inline constexpr char kUnkeptResultField[] = "unkept";

class UnkeptResults final : public machine::ForwardingMachine {
 public:
  using ForwardingMachine::ForwardingMachine;

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    ASSIGN_OR_RETURN(std::string result, ForwardingMachine::Apply(fiber, command, context));
    if (context.machine_version() < kHubUsersVersion) return result;
    // Replicas compare their results, to find a divergence.
    const auto checksum = static_cast<int64_t>(base::Checksum64(result, 0));
    if (context.is_awaited()) context.Answer(std::move(result));
    return Document{{"status", 503}, {kUnkeptResultField, checksum}}.bytes();
  }
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_UNKEPT_RESULTS_H_
