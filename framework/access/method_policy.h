// MethodPolicy: which guards a method passes.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_METHOD_POLICY_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_METHOD_POLICY_H_

namespace lockstep::access {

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
    kUncounted = 128,  // --user-rate-limit does not apply
    kOwnRate = 256,    // it applies apart from other methods
    kDiagnosis = 512,  // the operator may exceed it
  };

  Need need = Need::kRoot;
  unsigned traits = kAudited | kSized;

  bool Has(Trait trait) const { return (traits & trait) != 0; }
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_METHOD_POLICY_H_
