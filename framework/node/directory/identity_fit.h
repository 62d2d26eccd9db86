// The check of ClaimDirectory (identity.h), for whoever must not change the directory.
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_IDENTITY_FIT_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_IDENTITY_FIT_H_

#include "absl/status/status.h"
#include "framework/node/directory/identity.h"

namespace lockstep::replica {

// FAILED_PRECONDITION: a node that expects one identity refuses a directory with the other.
absl::Status CheckIdentityFits(const Identity& found, const Identity& expected);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_IDENTITY_FIT_H_
