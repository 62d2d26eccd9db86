// AuthSimWorkload: users of a simulated cluster, and somebody who gives and takes their rights.
#ifndef LOCKSTEP_WORKLOADS_KV_AUTH_SIM_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_KV_AUTH_SIM_WORKLOAD_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "checkers/violation.h"
#include "framework/base/random.h"
#include "framework/edge/grpc/grpc_client.h"
#include "sim/cluster/workload.h"
#include "sim/world.h"
#include "workloads/kv/audit_monitor.h"
#include "workloads/kv/rights_log.h"
#include "workloads/kv/user_rate_monitor.h"
#include "workloads/kv/user_space_monitor.h"

namespace google::protobuf {
class MessageLite;
}

namespace lockstep::kv {

// The first client is root: it turns users on, and then gives one user after the other the right to
// a key of its own, takes rights away again, each in one of several ways, and changes passwords.
// The others log in as users, and read and write what they may, what they might no longer, and what
// they never could. Nobody may do what was taken away, and nobody is refused what was given; a
// token is good until the password changes, on every member, however often these restart. In some
// universes users have a limit to their rate, and what they change is in the members' audit logs.
// In some they have a limit of space: then a right is one to many keys, which the users fill, and
// root looks how much there is.
class AuthSimWorkload final : public sim::Workload {
 public:
  struct Options final {
    int64_t user_rate_max = 0;  // as ServiceOptions has it
    bool has_audit_log = false;
    int64_t user_space_max = 0;  // as ServiceOptions has it
  };
  // What that universe has.
  static Options DrawOptions(const sim::World& world);

  // Borrows the world.
  AuthSimWorkload(sim::World& world, const Options& options)
      : options_(options), space_(options.user_space_max), audit_(world) {}
  explicit AuthSimWorkload(sim::World& world) : AuthSimWorkload(world, DrawOptions(world)) {}

  void Configure(replica::NodeOptions& options) override;
  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override;
  bool RaisesProtocol() const override { return true; }
  edge::Metadata LogInOperator(Fiber& fiber, edge::GrpcChannel& channel) override;
  bool HasFailed() const override { return violation().has_value(); }
  std::optional<checkers::Violation> Check() override { return violation(); }
  uint64_t invoked() const override { return invoked_; }
  uint64_t completed() const override { return completed_; }

 private:
  static constexpr size_t kUsers = 3;
  static constexpr Duration kTimeout = Seconds(3);

  // A key that one user has the right to, by a role that has no other purpose.
  struct Grant final {
    size_t user = 0;
    std::string name;  // of the key and of the role
    Fact right;
  };
  // A user's password, from its setting to the next.
  struct Password final {
    std::string text;
    Fact good;
  };
  struct Token final {
    std::string text;
    size_t password = 0;  // in the user's passwords_
  };
  struct Client final {
    const sim::ClientPlan& plan;
    base::SequentialRandom random;                             // of this turn
    std::vector<std::unique_ptr<edge::GrpcChannel>> channels;  // by endpoint; null: not yet
    size_t endpoint = 0;
    size_t user = 0;
    std::vector<Token> tokens;  // the newest last
  };

  const std::optional<checkers::Violation>& violation() const {
    if (log_.violation()) return log_.violation();
    if (limit_violation_) return limit_violation_;
    return audit_.violation();
  }

  static std::string UserName(size_t user);
  static std::string CallerName(const Client& client);
  // Some node, which is another one now and then, and after a call without an answer. The token is
  // the client's user's or, if it is the first client, root's.
  edge::GrpcResult Call(Fiber& fiber, runtime::Environment& environment, Client& client,
                        const std::string& token, const std::string& method,
                        const google::protobuf::MessageLite& request);
  void CheckRate(const Client& client, int64_t called_ns, const edge::GrpcResult& result);
  void Report(std::optional<checkers::Violation> found) {
    if (!limit_violation_) limit_violation_ = std::move(found);
  }
  enum class Done {
    kOnce,
    kPerhapsAgain,  // some call was never answered, so it may be done once more, at any time
    kNobodyKnows,   // the universe was over before there was an answer
  };
  // As root, until it is done, or was done before, which `done_already` says.
  Done InsistAsRoot(Fiber& fiber, runtime::Environment& environment, Client& client,
                    const std::string& method, const google::protobuf::MessageLite& request,
                    absl::string_view done_already);

  // ---- Root.
  void SetUp(Fiber& fiber, runtime::Environment& environment, Client& client);
  void Manage(Fiber& fiber, runtime::Environment& environment, Client& client);
  void Give(Fiber& fiber, runtime::Environment& environment, Client& client);
  void Take(Fiber& fiber, runtime::Environment& environment, Client& client, Grant& grant);
  void ChangePassword(Fiber& fiber, runtime::Environment& environment, Client& client);
  // Adds up what each user holds.
  void Measure(Fiber& fiber, runtime::Environment& environment, Client& client);

  // ---- Users.
  void Use(Fiber& fiber, runtime::Environment& environment, Client& client);
  bool LogIn(Fiber& fiber, runtime::Environment& environment, Client& client);
  // A call that was made with the token so many before the newest is answered.
  void Judge(Client& client, const edge::GrpcResult& result, const Fact& needed, size_t back,
             uint64_t began, const std::string& what);
  // One call, for which the right to the key may or may not be enough.
  void TryKey(Fiber& fiber, runtime::Environment& environment, Client& client, const Grant& grant);
  // Where there is a limit of space: puts, or deletes, one of the right's keys.
  void Fill(Fiber& fiber, runtime::Environment& environment, Client& client, const Grant& grant);

  const Options options_;
  RightsLog log_;
  UserRateMonitor rates_;
  UserSpaceMonitor space_;
  std::optional<checkers::Violation> limit_violation_;
  size_t callers_[kUsers] = {};  // clients that act as that user
  AuditMonitor audit_;
  bool is_on_ = false;
  std::vector<std::unique_ptr<Grant>> grants_;
  std::vector<Password> passwords_[kUsers];
  std::string root_token_;
  uint64_t invoked_ = 0;
  uint64_t completed_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_AUTH_SIM_WORKLOAD_H_
