#include "kv/api/threads/thread_services.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

namespace lockstep::kv {
namespace {

// The watch hub asks for the term after each page of events, which has brought the term along.
class ThreadGroupClient final : public replica::GroupClient {
 public:
  using GroupClient::GroupClient;

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string request,
                                    replica::Consistency consistency, MonoTime deadline) override {
    auto answer = GroupClient::Query(fiber, std::move(request), consistency, deadline);
    if (answer.ok()) ++answers_;
    return answer;
  }
  absl::StatusOr<raft::Term> Term(Fiber& fiber, MonoTime deadline) override {
    return answers_ > 0 ? TermOfAnswers(fiber, deadline) : GroupClient::Term(fiber, deadline);
  }
  uint64_t answers() const { return answers_; }

 private:
  uint64_t answers_ = 0;
};

class KvThreadService final : public replica::ThreadService {
 public:
  KvThreadService(const replica::ThreadContext& context, const ThreadOptions& options,
                  Services* on_shard)
      : on_shard_(on_shard),
        group_(context.environment, context.directory, context.group),
        caller_(group_, context.environment, options.cluster, options.service),
        gate_(caller_, options.service),
        reads_(context, options, caller_, gate_),
        watch_(caller_, options.cluster, options.service) {
    caller_.SetReadShortcut(std::bind_front(&KvThreadService::MayStillWatch, this));
    watch_.AddTo(gate_);
  }

  void Register(edge::GrpcRegistry& registry) override {
    gate_.Register(registry);
    reads_.Register(registry);
  }

  std::function<void()> Report() override {
    const ThreadReport report{reads_.counts(), watch_.hub().watches(),
                              watch_.hub().unsynced_watches()};
    return [services = on_shard_, thread = caller_.environment().shard, report] {
      services->thread_reports()[thread] = report;
    };
  }

 private:
  // After a change of permissions, one fiber of the hub checks all watches. This makes it one
  // crossing for each user instead of one for each watch. The permissions are never older than the
  // hub's last page.
  bool MayStillWatch(Fiber& fiber, const Identity& identity, std::string_view key,
                     std::string_view range_end) {
    if (std::exchange(checked_after_, group_.answers()) != group_.answers()) checked_.clear();
    std::shared_ptr<const Rights>& rights = checked_[{identity.user, identity.revision}];
    if (rights == nullptr) rights = reads_.CurrentRights(fiber, identity);
    return rights != nullptr && rights->MayRead(key, range_end);
  }

  Services* const on_shard_;  // dereferenced only there
  ThreadGroupClient group_;
  Caller caller_;
  Gate gate_;
  ThreadReads reads_;
  std::map<std::pair<std::string, uint64_t>, std::shared_ptr<const Rights>> checked_;
  uint64_t checked_after_ = 0;
  WatchService watch_;
};

class KvThreadFactory final : public replica::ThreadServiceFactory {
 public:
  KvThreadFactory(ThreadOptions options, Services* on_shard)
      : options_(std::move(options)), on_shard_(on_shard) {}

  std::unique_ptr<replica::ThreadService> Make(
      const replica::ThreadContext& context) const override {
    return std::make_unique<KvThreadService>(context, options_, on_shard_);
  }

 private:
  const ThreadOptions options_;
  Services* const on_shard_;
};

}  // namespace

void ServeOnClientThreads(edge::GrpcRegistry& registry, Services& services, ThreadOptions options) {
  // The users' rates, the tokens' last uses, the audit log and the two callbacks belong to shard 0.
  if (options.service.user_rate_max > 0) return;
  if (options.service.token_ttl > Duration(0) && options.service.json_tokens == nullptr) return;
  options.service.current_quota_bytes = nullptr;
  options.service.on_snapshot = nullptr;
  const bool has_audit_log = std::exchange(options.service.has_audit_log, false);
  const auto factory = std::make_shared<KvThreadFactory>(options, &services);
  registry.ServeOnClientThreads(kThreadRangeMethod, factory);
  if (has_audit_log) return;
  registry.ServeOnClientThreads(kThreadTxnMethod, factory);
  registry.ServeOnClientThreads("/etcdserverpb.Watch/Watch", factory);
}

}  // namespace lockstep::kv
