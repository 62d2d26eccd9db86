// The methods with which an administrator inspects a typed service and resolves its dead letters.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_ADMIN_METHODS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_ADMIN_METHODS_H_

#include "framework/service/service_groups.h"

namespace lockstep::service {

// Adds replica::kInspectMethod and replica::kResolveMessageMethod. Borrows the groups.
void AddAdminMethods(ServiceGroups& groups, edge::GrpcRegistry& registry);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_ADMIN_METHODS_H_
