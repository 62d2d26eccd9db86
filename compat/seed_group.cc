#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/backup/seed.h"

namespace lockstep::replica {

absl::Status SeedGroup(Fiber& fiber, runtime::Environment& environment,
                       const std::string& directory, const Identity& identity, GroupId group,
                       machine::OrderedStore& store) {
  ASSIGN_OR_RETURN(const GroupSeed seed, SeedState(fiber, identity, group, store));
  RETURN_IF_ERROR(ClaimDirectory(fiber, environment.disk, directory, identity).status());
  RETURN_IF_ERROR(SeedLog(fiber, environment, directory, identity.cluster, {seed}));
  // What older programs do not read is in the state from the beginning.
  TwinFile file(environment.disk, absl::StrCat(directory, "/", kIdentityName));
  return RaiseFormat(fiber, file, FormatOf(wire::kProtocolVersion));
}

}  // namespace lockstep::replica
