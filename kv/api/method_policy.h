// The policies of all methods of a keyspace's port, in one table.
#ifndef LOCKSTEP_KV_API_METHOD_POLICY_H_
#define LOCKSTEP_KV_API_METHOD_POLICY_H_

#include <optional>
#include <string_view>

#include "framework/access/method_policy.h"

namespace lockstep::kv {

using access::MethodPolicy;

// A method of the packages lockstep.* without a row has the default: root only, and audited.
// Nothing: the method is of another package and has no row.
std::optional<MethodPolicy> PolicyOf(std::string_view method);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_METHOD_POLICY_H_
