// A group's build is the build of the program whose outcomes count. It is replicated state, so at
// each entry all replicas agree on it (build_check.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_GROUP_BUILD_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_GROUP_BUILD_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::replica {

inline constexpr uint32_t kGroupBuildVersion = 9;  // of the peer protocol

// In Column::kSystem. Absent: the group has named no build.
inline constexpr std::string_view kGroupBuildKey = "program";

// A command of EnvelopeKind::kAgree that makes `build` the group's build from the next entry on.
inline std::string GroupBuildCommand(uint64_t build) { return "p" + base::BigEndian64(build); }

inline constexpr size_t kBuildNamingBytes = 1 + sizeof(uint64_t);
inline constexpr size_t kBuildClaimBytes = kBuildNamingBytes + 2 * sizeof(uint64_t);

// Also for a claim (build_claims.h). Nothing for the other commands of EnvelopeKind::kAgree.
inline std::optional<uint64_t> BuildNamedBy(std::string_view command) {
  if (!command.starts_with('p')) return std::nullopt;
  if (command.size() != kBuildNamingBytes && command.size() != kBuildClaimBytes)
    return std::nullopt;
  return base::ReadBigEndian(command.substr(1, sizeof(uint64_t)));
}

inline void ApplyGroupBuild(std::string_view command, machine::StoreTransaction& store) {
  if (const std::optional<uint64_t> build = BuildNamedBy(command))
    store.Put(machine::Column::kSystem, kGroupBuildKey, base::BigEndian64(*build));
}

// As the value of --accept-replay, it says that `build` applies all commands as the one before.
inline std::string BuildToken(uint64_t build) {
  return absl::StrCat("build:", absl::Hex(build, absl::kZeroPad16));
}

inline constexpr char kDiffersFromMembers[] =
    " differently than the program that the other members run";

inline constexpr char kRefusesState[] = "this member's program refuses the state of group ";

// Whether a replica has refused a call because it only votes. The call had no effect.
inline bool IsRefusedStateError(const absl::Status& status) {
  return absl::IsUnavailable(status) && absl::StartsWith(status.message(), kRefusesState);
}

// Whether a replica has refused a replay for this reason. What it had applied before is then right.
inline bool IsRefusalOfBuild(std::string_view message) {
  return message.find(kDiffersFromMembers) != std::string_view::npos;
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_GROUP_BUILD_H_
