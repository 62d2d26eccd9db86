// KubeApiServer: what an API server of Kubernetes asks of its store, and whether it is told the
// truth.
#ifndef LOCKSTEP_WORKLOADS_KV_KUBE_API_SERVER_H_
#define LOCKSTEP_WORKLOADS_KV_KUBE_API_SERVER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"
#include "framework/base/random.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/network.h"

namespace google::protobuf {
class MessageLite;
}
namespace etcdserverpb {
class WatchResponse;
}
namespace mvccpb {
class Event;
}

namespace lockstep::kv {

// What all API servers of a cluster share.
struct KubeJudge final {
  std::optional<checkers::Violation> violation;  // the first
  // To the tally, an object that all of them update: those with an answer, and those that may have
  // happened.
  uint64_t additions = 0;
  uint64_t possible_additions = 0;
  // For reports.
  uint64_t calls = 0;
  uint64_t answers = 0;
  uint64_t events = 0;
  uint64_t lists = 0;
  uint64_t compactions = 0;
  uint64_t comparisons = 0;  // of a whole cache with the store

  void Accuse(const std::string& oracle, const std::string& verdict, const std::string& where) {
    if (!violation) violation = checkers::Violation{"kubernetes: " + oracle, verdict, where};
  }
};

struct KubeOptions final {
  std::vector<runtime::Address> endpoints;
  int64_t page = 3;  // objects of a list's page
  uint32_t objects = 12;
  int64_t event_ttl = 2;  // seconds
  Duration request_timeout = Seconds(2);
  // Asked about a list that is older than what was known before the request.
  std::function<bool()> may_be_stale = [] { return false; };
};

// Keeps a cache of everything below /registry/: lists it in pages of one revision, then watches
// from there with prev_kv and progress requests, at any endpoint. Changes objects by transactions
// that compare their mod_revision with the cache's, as Kubernetes does.
// Invariant: cache_ is the store at revision_, or has_cache_ is false.
// Borrows the scheduler, the network and the judge. Methods that take a Fiber suspend.
class KubeApiServer final {
 public:
  KubeApiServer(fiber::Scheduler& scheduler, runtime::Network& network, KubeJudge& judge,
                const KubeOptions& options, uint32_t index);
  KubeApiServer(const KubeApiServer&) = delete;
  KubeApiServer& operator=(const KubeApiServer&) = delete;

  // One thing that users or controllers want, by these dice.
  void Act(Fiber& fiber, base::SequentialRandom& random);
  // What API servers do every five minutes: one of them compacts what was new a round ago.
  void Compact(Fiber& fiber);
  // Nothing fails any more: whether the cache reaches the present until the deadline. It is
  // compared with the store then, and the tally with the additions. False: nobody answered.
  bool Settle(Fiber& fiber, MonoTime deadline);
  // Whether the cache has no event left that was created with a lease.
  bool AwaitEndOfEvents(Fiber& fiber, MonoTime deadline);

 private:
  struct Object final {
    std::string value;
    int64_t revision = 0;  // mod_revision
    int64_t version = 0;
    bool operator==(const Object&) const = default;
  };
  using Objects = std::map<std::string, Object>;
  enum class Listing { kDone, kTooOld, kFailed };

  void Follow(Fiber& fiber);
  // All objects as of `revision`, or of the newest one if that is 0; then it is filled in.
  Listing List(Fiber& fiber, int64_t* revision, Objects* objects);
  void Watch(Fiber& fiber);
  // False: the watch has ended.
  bool OnResponse(const etcdserverpb::WatchResponse& response);
  void OnEvent(const mvccpb::Event& event);

  enum class Fate { kDone, kNothing, kUnknown };
  // Puts the value, or deletes the key if there is none, if `current` is what is there; else that
  // is filled in.
  Fate Replace(Fiber& fiber, const std::string& key, const std::optional<std::string>& value,
               int64_t lease, Object* current);
  void AddToTally(Fiber& fiber);
  void CreateEvent(Fiber& fiber, uint64_t number);
  // The store's newest revision; nothing if nobody answered.
  std::optional<int64_t> Newest(Fiber& fiber);
  // Whether that node answers a linearizable read.
  bool Answers(Fiber& fiber, size_t endpoint);
  bool AwaitRevision(Fiber& fiber, int64_t revision, MonoTime deadline);
  // Compares a copy of the cache with the store as it was then. False: nobody answered.
  bool Compare(Fiber& fiber);
  void CheckTally(uint64_t additions);

  // Another endpoint is asked next, if this one did not answer.
  edge::GrpcResult Call(Fiber& fiber, const char* method,
                        const google::protobuf::MessageLite& request);
  Object CachedOrNone(const std::string& key) const;

  runtime::Network& network_;
  KubeJudge& judge_;
  const KubeOptions options_;
  const std::string name_;  // unique, in events' keys and verdicts
  std::vector<std::unique_ptr<edge::GrpcChannel>> channels_;
  size_t endpoint_;    // for calls
  size_t watched_at_;  // for watches
  Objects cache_;
  int64_t revision_ = 0;
  bool has_cache_ = false;
  bool wants_progress_ = false;  // somebody waits for revision_ to grow
  fiber::WaitQueue heard_;
  int64_t lease_ = 0;  // of the next events; 0: none yet
  uint32_t lease_uses_ = 0;
  int64_t compact_version_ = 0;  // of compact_rev_key, as known
  int64_t compact_next_ = 0;     // what was the newest revision a round ago
  fiber::Scope follower_;        // gone before what it uses
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_KUBE_API_SERVER_H_
