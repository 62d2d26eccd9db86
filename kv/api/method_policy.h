// MethodPolicy: which guards a method passes. The gate and the audit log read this one table.
#ifndef LOCKSTEP_KV_API_METHOD_POLICY_H_
#define LOCKSTEP_KV_API_METHOD_POLICY_H_

#include <optional>
#include <string_view>

namespace lockstep::kv {

struct MethodPolicy final {
  // Who may call while authentication is enabled.
  enum class Need {
    kNobody,
    kPermission,  // the state machine decides
    kUser,
    kRoot,     // as this member knows it, so the method works without a quorum
    kRootNow,  // after this member has caught up with the leader
  };
  enum Trait : unsigned {
    kAudited = 1,      // also when it is permitted
    kSized = 2,        // the gate applies --max-request-bytes
    kCharged = 4,      // the gate counts the request against the keyspace's quota
    kInReadOnly = 8,   // a read-only keyspace serves it
    kOneRequest = 16,  // only its answers are a stream
    kRawBytes = 32,    // its request is not protobuf
    kNestsTxns = 64,
  };

  Need need = Need::kRoot;
  unsigned traits = kAudited | kSized;

  bool Has(Trait trait) const { return (traits & trait) != 0; }
};

// A method of the packages lockstep.* without a row has the default: root only, and audited.
// Nothing: the method is of another package and has no row.
std::optional<MethodPolicy> PolicyOf(std::string_view method);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_METHOD_POLICY_H_
