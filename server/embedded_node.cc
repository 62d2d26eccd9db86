// lockstep::Node: a member on a thread of its own.
#include <pthread.h>

#include <algorithm>
#include <condition_variable>
#include <csignal>
#include <future>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "lockstep/group.h"
#include "lockstep/module.h"
#include "lockstep/node.h"
#include "server/config/service_plan.h"
#include "server/directory/encryption_keys.h"

namespace lockstep {
namespace {

replica::TlsSettings TlsSettingsOf(const Node::Options::Tls& tls) {
  replica::TlsSettings settings;
  settings.cert_file = tls.cert_file;
  settings.key_file = tls.key_file;
  settings.trusted_ca_file = tls.trusted_ca_file;
  settings.client_cert_auth = !tls.trusted_ca_file.empty();
  return settings;
}

server::ServeSettings SettingsOf(const Node::Options& options) {
  server::ServeSettings settings;
  replica::NodeSettings& node = settings.node;
  node.name = options.name;
  node.listen_client_urls = options.clients.listen;
  node.advertise_client_urls = options.clients.advertise;
  node.client_tls = TlsSettingsOf(options.clients.tls);
  node.listen_peer_urls = options.peers.listen;
  node.initial_advertise_peer_urls = options.peers.advertise;
  node.peer_tls = TlsSettingsOf(options.peers.tls);
  node.listen_metrics_urls = options.metrics_urls;
  node.initial_cluster = absl::StrJoin(options.cluster.members, ",", absl::PairFormatter("="));
  node.initial_cluster_token = options.cluster.token;
  node.heartbeat_interval_ms = options.cluster.heartbeat_interval / Milliseconds(1);
  node.election_timeout_ms = options.cluster.election_timeout / Milliseconds(1);
  settings.data_dir = options.data_dir;
  settings.memory_limit = options.memory_limit;
  settings.join = absl::StrJoin(options.cluster.join, ",");
  settings.force_new_cluster = options.cluster.force_new;
  settings.client_threads = std::to_string(options.client_threads);
  settings.log_level = options.log.level;
  settings.log_outputs = options.log.outputs;
  settings.log_format = options.log.format;
  settings.telemetry = {.slow_request = options.log.slow_request,
                        .enables_tracing = !options.tracing.collector.empty(),
                        .collector = options.tracing.collector,
                        .service_name = options.tracing.service_name,
                        .instance_id = options.tracing.instance_id,
                        .sampling_rate = options.tracing.samples_per_million};
  settings.machine = options.machine;
  settings.backups = options.backups;
  settings.encryption = options.encryption;
  return settings;
}

absl::StatusOr<server::ServePlan> EmbeddedPlanOf(const std::string& service,
                                                 const Node::Options& options) {
  ASSIGN_OR_RETURN(server::ServePlan plan,
                   server::ServicePlanOf(service, SettingsOf(options),
                                         {options.admin.token, options.admin.common_names}));
  if (options.clients.listen.empty()) {
    plan.config.node.client_listen.clear();
    plan.config.node.client_urls.clear();
  }
  plan.memory.owns_process = false;
  return plan;
}

// The thread and those that it starts never take a signal that is meant for the program.
std::thread StartThreadWithoutSignals(std::function<void()> body) {
  sigset_t blocked;
  sigfillset(&blocked);
  for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGPROF})
    sigdelset(&blocked, own);
  sigset_t previous;
  CHECK_EQ(pthread_sigmask(SIG_BLOCK, &blocked, &previous), 0);
  const absl::Cleanup restore = [&] { pthread_sigmask(SIG_SETMASK, &previous, nullptr); };
  return std::thread(std::move(body));
}

// Wakes the caller with UNAVAILABLE if the call is dropped or unwound.
template <typename T>
class PendingAnswer final {
 public:
  ~PendingAnswer() { Set(absl::UnavailableError("the node is not running")); }

  std::future<absl::StatusOr<T>> future() { return promise_.get_future(); }
  void Set(absl::StatusOr<T> answer) {
    if (!std::exchange(is_set_, true)) promise_.set_value(std::move(answer));
  }

 private:
  std::promise<absl::StatusOr<T>> promise_;
  bool is_set_ = false;
};

}  // namespace

// An embedded node has one shard, which runs on `thread_`.
class Node::Runner final : private server::NodeOwner {
 public:
  Runner(const server::ServePlan& plan, const NodeService& service) {
    thread_ = StartThreadWithoutSignals([this, plan, &service] {
      absl::Status ended = server::RunMember(plan, service, *this);
      const std::lock_guard lock(mutex_);
      ended_ = std::move(ended);
      changed_.notify_all();
    });
  }
  ~Runner() override {
    Stop().IgnoreError();
    thread_.join();
  }

  absl::Status AwaitStart() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return has_started_ || ended_; });
    if (has_started_) return absl::OkStatus();
    return ended_->ok() ? absl::FailedPreconditionError("this member was removed from its cluster")
                        : *ended_;
  }

  absl::Status Stop() {
    RETURN_IF_ERROR(CheckMayBlock());
    Post([this] {
      if (stop_) std::exchange(stop_, nullptr)();
    });
    return Wait();
  }

  absl::Status Wait() {
    RETURN_IF_ERROR(CheckMayBlock());
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return ended_.has_value(); });
    return *ended_;
  }

  // Runs `work` in a fiber of the node. It may borrow from the caller, who waits for it.
  template <typename T>
  absl::StatusOr<T> Call(
      Duration timeout,
      const std::function<absl::StatusOr<T>(Fiber&, replica::GroupClient&, MonoTime)>& work) {
    RETURN_IF_ERROR(CheckMayBlock());
    auto answer = std::make_shared<PendingAnswer<T>>();
    auto future = answer->future();
    Post([this, timeout, &work, answer = std::move(answer)] {
      if (calls_ == nullptr) return;
      calls_->Spawn("node.call", [this, timeout, &work, answer](Fiber& fiber) {
        const MonoTime deadline = fiber.now() + std::min(timeout, kNoDeadline - fiber.now());
        answer->Set(work(fiber, *client_, deadline));
      });
    });
    return future.get();
  }

  // Only for `work`.
  NodeId self() const { return self_; }

 private:
  void Adjust(replica::NodeOptions& options) override {
    AddTask(options, std::bind_front(&Runner::AcceptCalls, this));
  }

  void Attach(net::Loop& loop, std::function<void()> stop) override {
    stop_ = std::move(stop);
    const std::lock_guard lock(mutex_);
    loop_ = &loop;
  }

  void Detach() override {
    const std::lock_guard lock(mutex_);
    loop_ = nullptr;
  }

  // Suspends until the shard ends. A shard that reopens its store calls it again.
  void AcceptCalls(Fiber& fiber, const Group& group, runtime::Environment& environment) {
    fiber::Scope calls(fiber.scheduler());
    calls_ = &calls;
    client_ = &group.client();
    self_ = environment.node;
    const absl::Cleanup refuse = [this] { calls_ = nullptr; };
    {
      const std::lock_guard lock(mutex_);
      has_started_ = true;
      changed_.notify_all();
    }
    fiber::Event().Wait(fiber);
  }

  // Drops the task if the node has ended.
  void Post(absl::AnyInvocable<void()> task) {
    const std::lock_guard lock(mutex_);
    if (loop_ != nullptr) loop_->Post(std::move(task));
  }

  absl::Status CheckMayBlock() const {
    if (std::this_thread::get_id() != thread_.get_id()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "a callback of the service called its own Node, which would deadlock");
  }

  std::mutex mutex_;  // guards the next four
  std::condition_variable changed_;
  net::Loop* loop_ = nullptr;
  bool has_started_ = false;
  std::optional<absl::Status> ended_;

  // Only the node's thread uses these.
  std::function<void()> stop_;
  fiber::Scope* calls_ = nullptr;
  replica::GroupClient* client_ = nullptr;
  NodeId self_;

  std::thread thread_;
};

absl::StatusOr<std::unique_ptr<Node>> Node::Start(const NodeService& service,
                                                  const Options& options) {
  const ClientLimits* const limits = service.enforced_limits();
  RETURN_IF_ERROR(
      server::CheckAuditLogConsent(options.encryption, limits != nullptr && limits->audit_log));
  ASSIGN_OR_RETURN(server::ServePlan plan, EmbeddedPlanOf(service.name(), options));
  plan.plan_again = [name = service.name(), options](server::NextProgram) {
    return EmbeddedPlanOf(name, options);
  };
  auto runner = std::make_unique<Runner>(plan, service);
  RETURN_IF_ERROR(runner->AwaitStart());
  return std::unique_ptr<Node>(new Node(std::move(runner)));
}

Node::Node(std::unique_ptr<Runner> runner) : runner_(std::move(runner)) {}

Node::~Node() = default;

absl::StatusOr<std::string> Node::Propose(std::string command, Duration timeout) {
  return runner_->Call<std::string>(
      timeout, [&](Fiber& fiber, replica::GroupClient& client, MonoTime deadline) {
        return Group(client).Propose(fiber, std::move(command), deadline);
      });
}

absl::StatusOr<std::string> Node::Query(std::string request, Duration timeout) {
  return runner_->Call<std::string>(timeout,
                                    [&](Fiber& fiber, replica::GroupClient& client,
                                        MonoTime deadline) -> absl::StatusOr<std::string> {
                                      return client.Query(fiber, std::move(request),
                                                          replica::Consistency::kLinearizable,
                                                          deadline);
                                    });
}

absl::StatusOr<Node::State> Node::GetState() {
  return runner_->Call<State>(
      kDefaultTimeout,
      [&](Fiber& fiber, replica::GroupClient& client, MonoTime deadline) -> absl::StatusOr<State> {
        ASSIGN_OR_RETURN(const replica::ReplicaStatus status, client.Status(fiber, deadline));
        return State{.member = runner_->self().value(),
                     .leader = status.leader.value(),
                     .term = status.term.value(),
                     .applied_index = status.applied.value(),
                     .machine_version = status.machine_version,
                     .divergence = status.divergence ? status.divergence->message : ""};
      });
}

absl::Status Node::Stop() { return runner_->Stop(); }

absl::Status Node::Wait() { return runner_->Wait(); }

}  // namespace lockstep
