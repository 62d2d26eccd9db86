// MemberConnection: etcd's calls for one key range, over exactly one connection.
#ifndef LOCKSTEP_KV_CACHE_MEMBER_CONNECTION_H_
#define LOCKSTEP_KV_CACHE_MEMBER_CONNECTION_H_

#include <memory>
#include <string>
#include <vector>

#include "client/endpoint.h"
#include "kv/cache/range_copy.h"

namespace lockstep::kv::cache {

// It never redials, so all answers come from one process. A second connection could reach a
// restored cluster, in which the same cluster id and revision stand for other data.
//
// Errors are UNAVAILABLE, unless the member refuses the user or the range is too large.
// The network, the settings and the options outlive it.
class MemberConnection final {
 public:
  // All changes since the previous update, up to and including `revision`.
  struct Update {
    std::vector<Entry> changes{};
    int64_t revision = 0;
  };

  MemberConnection(fiber::Scheduler& scheduler, runtime::Network& network,
                   const client::Target& target, const client::Settings& settings,
                   const KeyCache::Options& options);

  absl::Status LogIn(Fiber& fiber, MonoTime deadline);
  // A linearizable read of the store's revision, which needs permission for the whole range.
  absl::StatusOr<int64_t> ReadRevision(Fiber& fiber, MonoTime deadline);
  // REQUIRES: ReadRevision returned `revision`.
  absl::StatusOr<Entries> Load(Fiber& fiber, int64_t revision);
  absl::Status WatchAfter(Fiber& fiber, int64_t revision);

  // REQUIRES for both: WatchAfter succeeded. They may run in different fibers.
  absl::StatusOr<Update> NextUpdate(Fiber& fiber);
  // Asks for an update, even if no key of the range has changed.
  void RequestProgress(Fiber& fiber);

 private:
  edge::GrpcResult Call(Fiber& fiber, const char* method, const std::string& request,
                        MonoTime deadline);

  const KeyCache::Options& options_;
  const std::unique_ptr<runtime::Network> network_;
  client::Endpoint endpoint_;
  std::unique_ptr<edge::GrpcClientStream> watch_;
};

}  // namespace lockstep::kv::cache

#endif  // LOCKSTEP_KV_CACHE_MEMBER_CONNECTION_H_
