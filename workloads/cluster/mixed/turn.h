// Turn: one operation of one client. It makes calls, and judges their answers by the ledger.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_TURN_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_TURN_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/gateway/message_json.h"
#include "workloads/cluster/mixed/cluster_model.h"
#include "workloads/cluster/mixed/features.h"
#include "workloads/cluster/mixed/overload.h"
#include "workloads/cluster/ranges_sim_workload.h"
#include "workloads/kv/audit_monitor.h"
#include "workloads/kv/kv_workload.h"
#include "workloads/kv/user_rate_monitor.h"

namespace lockstep::mixed {

// Without faults, every call must be answered within this time.
inline constexpr Duration kCalmTimeout = Seconds(6);

// What the clients of one run share.
struct Stage final {
  // Of the user who fills a quota.
  struct Quota final {
    int64_t bytes_max = 0;
    int64_t acknowledged_bytes = 0;  // of all puts
    int64_t puts = 0;                // in flight
    int64_t puts_peak = 0;
  };

  Stage(Features its_features, Referee its_referee)
      : features(its_features), referee(std::move(its_referee)), partitions(referee.world) {}

  const Features features;
  Referee referee;
  ClusterModel cluster{referee};
  system::RangesSimWorkload partitions;
  StreamCensus streams{referee.world};
  int keys = 0;
  std::set<std::string> created;                        // keyspaces whose creation was acknowledged
  std::map<runtime::Address, int64_t> first_answer_ns;  // by port
  std::optional<gateway::MessageJson> json;
  Quota quota;
  kv::UserRateMonitor rates;
  std::optional<kv::AuditMonitor> audit;
  uint64_t invoked = 0;
  uint64_t completed = 0;
};

// One client's machine.
struct Host final {
  struct WatchCount final {
    size_t requested = 0;
    size_t ended = 0;
  };

  runtime::Environment& environment;
  const sim::ClientPlan& plan;
  std::map<runtime::Address, std::shared_ptr<edge::GrpcChannel>> channels{};
  size_t node = 0;                                    // the last that answered
  std::map<size_t, WatchCount> watches{};             // by node
  std::vector<pb::WatchCreateRequest> interrupted{};  // for the next stream to resume
};

struct Reply final {
  std::string method;
  std::string request;
  Answer answer{};
  std::vector<std::string> messages{};  // of a stream
  // False after a timeout, a lost leader and the like: the answer says nothing about the state.
  bool is_definite = false;
  Window during{};  // from the call to its return
  Window fresh{};   // what a linearizable read may see
  Window local{};   // what the node may know without asking the leader
  Window
      freshest{};  // of a snapshot or hash: `fresh`, unless the node may have given up on a quorum

  int64_t called_ns = 0;

  bool ok() const { return answer.code == 0; }
};

// Lives on the stack of its fiber. Methods that make calls suspend.
class Turn final {
 public:
  using Expected = absl::FunctionRef<Answer(const State&)>;

  Turn(Fiber& its_fiber, Stage& its_stage, Host& its_host, Keyspace& its_keyspace, uint64_t seed);

  uint64_t Below(uint64_t bound) { return random_.Below(bound); }
  int64_t Between(int64_t low, int64_t high) {
    return low + static_cast<int64_t>(Below(static_cast<uint64_t>(high - low + 1)));
  }
  bool Chance(uint64_t percent) { return Below(100) < percent; }
  template <typename Items>
  auto Pick(const Items& items) {
    return *std::next(std::begin(items), static_cast<int64_t>(Below(std::size(items))));
  }
  // The turns of a burst then prefer one key and one lease, and in some bursts one node.
  void JoinBurst(uint64_t seed);
  // Mostly the key of the burst, if there is one.
  std::optional<std::string> BurstKey();
  // Not empty. Often a key that exists, also that of a lock.
  std::string Key();
  std::string Value();
  // Mostly a lease that exists.
  int64_t Lease();
  int64_t revision() const { return ledger.model().keys().revision(); }
  void ChooseNode();
  std::shared_ptr<edge::GrpcChannel> Channel();
  edge::Metadata Metadata() const;

  // Over gRPC or the JSON gateway.
  Reply Call(const std::string& method, const std::string& request);
  // Sends the requests, and reads until the stream ends or `timeout` has passed.
  Reply Stream(const std::string& method, const std::vector<std::string>& messages);

  // A definite answer must be the expected one of some state in the window.
  void Judge(const Reply& reply, Window window, Expected expected);
  // Judges only whether the call was refused for its user. True if it has another definite answer.
  bool JudgeAccess(const Reply& reply, Window window, bool needs_root);
  // A write that succeeded must be in the log. `convert` makes the method's answer of the
  // command's.
  void JudgeWrite(const Reply& reply, const std::string& command,
                  Answer (*convert)(const Answer&) = nullptr);
  // Whether a node that lags, as far as `local`, may refuse the login like this.
  bool ExplainsRefusal(const Answer& refusal, Window local, Expected expected) const;
  void Require(bool holds, const Reply& reply, const std::string& problem) const;

  // It must name the node, a cluster and a term.
  bool IsOwn(const pb::ResponseHeader& header, int64_t called_ns) const;

  // These count their uses, so ask them last.
  bool MayFindPortClosed(int64_t called_ns) const;
  bool HasMetLimit(const marks::Mark& exemption) const;
  bool HasMetStreamLimit(size_t at_node, int64_t since_ns) const;

  // These call and judge.
  Reply Read(const std::string& method, CommandKind kind, const Message& request,
             bool is_local = false);
  Reply Write(const std::string& method, CommandKind kind, const Message& request);

  Fiber& fiber;
  Stage& stage;
  Host& host;
  Keyspace& keyspace;
  Ledger& ledger;
  kv::KvWorkload requests;
  Login login;
  size_t node = 0;
  Duration timeout;
  edge::Metadata headers;  // besides the token

 private:
  runtime::Address Address() const;
  std::vector<std::string> KeysOf(const std::string& method, const std::string& request) const;
  Reply Exchange(const std::string& method, const std::string& request,
                 absl::FunctionRef<void(Reply&)> send);
  Answer PostJson(std::string_view path, const Reply& call);
  void JudgeRate(const Reply& reply, int64_t called_ns);
  bool IsDefinite(const Answer& answer) const;

  base::SequentialRandom random_;
  uint64_t focus_ = 0;  // of its burst
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_TURN_H_
