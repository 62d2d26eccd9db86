// Before a typed service gets a new version, all members must run the same program.
//
// Comparing outcomes is not enough. After a rollout, any leader's build may decide the migration.
// If that is the wrong one, the right program cannot load the group's state.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_SAME_PROGRAM_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_SAME_PROGRAM_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/replica/group_build.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// For the member that is asked. `conflict` names a type or a migration in which the two programs
// differ. The result continues "member 2 and the leader", and is empty if the upgrade may go on.
inline std::string DescribeOtherProgram(const std::optional<std::string>& conflict,
                                        const ReplayOptions& own, uint64_t askers_build) {
  if (conflict) {
    return absl::StrCat("run programs that differ in ", *conflict,
                        ": start the right one on all members");
  }
  // The operator's word must name the asker's build too, which may be the wrong one.
  const std::array tokens = {BuildToken(own.build), BuildToken(askers_build)};
  const auto is_accepted = [&](const std::string& token) {
    return std::ranges::count(own.accepted, token) > 0;
  };
  if (askers_build == own.build || std::ranges::all_of(tokens, is_accepted)) return "";
  return absl::StrCat(
      "run different builds: start the same one on all members. If both are built from the same "
      "source, start that member with --accept-replay ",
      tokens[0], ",", tokens[1]);
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_SAME_PROGRAM_H_
