// Gate: what every call of a client passes, over gRPC or HTTP, before its body is parsed.
//
// The order is: the service's Screen, the user's rate, the request's size, the service's Authorize.
// The audit log notes the result. A gate decides on one member and before anything is proposed, so
// its limits cannot make replicas differ.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_GATE_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_GATE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/access/audit_log.h"
#include "framework/access/call.h"
#include "framework/access/credentials.h"
#include "framework/access/method_policy.h"
#include "framework/access/user_rates.h"
#include "lockstep/client_limits.h"

namespace lockstep::access {

// A service derives from it to say who its users are. Borrows the environment. Methods with a Call
// or a Fiber suspend.
class Gate {
 public:
  Gate(runtime::Environment& environment, const ClientLimits& limits,
       const std::string& audit_file = kAuditLogFile);
  Gate(const Gate&) = delete;
  Gate& operator=(const Gate&) = delete;
  virtual ~Gate() = default;

  // Puts the gate in front of a method. The gate must outlive its calls.
  void Guard(edge::GrpcRegistry& registry, const std::string& method, MethodPolicy policy);
  // Calls `serve` for an HTTP request that passes. The path stands for the method.
  edge::GrpcStatus Serve(Fiber& fiber, const edge::HttpRequest& request, std::string_view token,
                         MethodPolicy policy, absl::FunctionRef<edge::GrpcStatus()> serve);
  // For a guarded method's request while it is still JSON. Counts nothing, and audits a refusal.
  edge::GrpcStatus Preview(Fiber& fiber, const edge::GrpcRequest& request, MethodPolicy policy);
  // Audits one message of an open stream, if it was refused for lack of permission. Does not wait
  // for the disk.
  void NoteRefusal(Fiber& fiber, std::string_view method, std::string_view message,
                   const std::string& peer, const Credentials& credentials,
                   const edge::GrpcStatus& status);

  // Adds the findings of the audit log.
  void ExamineAuditLog(std::vector<Condition>& conditions) const {
    if (audit_ != nullptr) audit_->Examine(conditions);
  }

  bool has_audit_log() const { return audit_ != nullptr; }
  bool has_rate_limit() const { return rates_.is_on(); }

 protected:
  virtual Credentials CredentialsOf(const edge::GrpcRequest& request) const;
  // "": nobody, who has no rate. Only called with a rate limit or an audit log.
  virtual std::string UserOf(Fiber& fiber, const Credentials& credentials,
                             const std::string& peer) = 0;
  // Only asked of a user who is over the rate.
  virtual bool IsOperator(const Call& /*call*/) { return false; }
  virtual edge::GrpcStatus Screen(const Call& /*call*/, MethodPolicy /*policy*/) { return {}; }
  virtual edge::GrpcStatus Authorize(const Call& /*call*/, MethodPolicy /*policy*/) { return {}; }

  // RESOURCE_EXHAUSTED and INVALID_ARGUMENT, in the words of the service's protocol.
  virtual edge::GrpcStatus TooManyRequests() const;
  virtual edge::GrpcStatus TooLarge(size_t bytes) const;

  // For the audit log: the request as JSON without its secrets, or "".
  virtual std::string Summarize(std::string_view /*method*/, std::string_view /*message*/) {
    return "";
  }
  // The refusal in the response of a method that has returned OK.
  virtual edge::GrpcStatus RefusalIn(const Call& /*call*/) const { return {}; }
  // The revision that a call has made, by its response. 0: none, or the service has no revisions.
  virtual int64_t RevisionIn(const Call& /*call*/) const { return 0; }
  virtual bool LacksPermission(const edge::GrpcStatus& status) const;

 private:
  edge::GrpcStatus Run(const Call& call, MethodPolicy policy,
                       absl::FunctionRef<edge::GrpcStatus()> serve);
  edge::GrpcStatus Pass(const Call& call, MethodPolicy policy, bool counts);
  bool IsWithinRate(const Call& call, MethodPolicy policy, bool counts);
  edge::GrpcStatus Audit(const Call& call, MethodPolicy policy,
                         absl::FunctionRef<edge::GrpcStatus()> serve);
  AuditLog::Asked Describe(std::string_view method, std::string_view message,
                           const std::string& peer, const Credentials& credentials);

  const size_t request_bytes_max_;
  UserRates rates_;
  const std::unique_ptr<AuditLog> audit_;  // may be null
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_GATE_H_
