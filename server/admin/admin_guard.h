// Decides who may call the admin methods of a service that has no users of its own.
#ifndef LOCKSTEP_SERVER_ADMIN_ADMIN_GUARD_H_
#define LOCKSTEP_SERVER_ADMIN_ADMIN_GUARD_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/node/node_options.h"

namespace lockstep::server {

// With neither a token nor names, only clients on this host are admitted.
struct AdminAccess final {
  std::string token{};
  std::vector<std::string> common_names{};  // of verified client certificates

  // `authorization` is the header's value. UNAUTHENTICATED and PERMISSION_DENIED say what is
  // needed.
  absl::Status Check(const runtime::Address& peer, absl::string_view authorization,
                     absl::string_view common_name) const;
};

// Guards the admin methods of all fixed groups. The service's own guards apply as well.
void GuardAdminMethods(const AdminAccess& access, replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_ADMIN_GUARD_H_
