// WatchSource: what watches ask of the group, and the header of what their clients are told.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_SOURCE_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_SOURCE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/node/group_client.h"
#include "framework/runtime/environment.h"
#include "kv/api/watch/watch_batch.h"
#include "kv/state/watch/change_query.h"

namespace etcdserverpb {
class ResponseHeader;
}

namespace lockstep::kv {

// Borrows the group's client and the environment. Methods that take a Fiber suspend.
class WatchSource final {
 public:
  WatchSource(replica::GroupClient& group, runtime::Environment& environment, ClusterId cluster)
      : group_(group), environment_(environment), cluster_(cluster) {}

  replica::GroupClient& group() { return group_; }
  runtime::Environment& environment() { return environment_; }

  // Of a page's usual size, whatever the query says. An error: this node does not answer just now.
  absl::StatusOr<WatchBatch> Read(Fiber& fiber, ChangeQuery query);
  // ChangePage::rights for which all watches were looked at: what is read with others is not to be
  // sent yet.
  int64_t rights() const { return rights_; }
  void SetRights(int64_t rights) { rights_ = rights; }
  // Whether users count: else everything is allowed.
  static bool HasUsers(int64_t rights) { return rights % 2 != 0; }
  // For the headers from now on.
  void RefreshTerm(Fiber& fiber);

  etcdserverpb::ResponseHeader Header(int64_t revision) const;
  // As a field of a WatchResponse.
  std::string EncodedHeader(int64_t revision) const;

 private:
  replica::GroupClient& group_;
  runtime::Environment& environment_;
  const ClusterId cluster_;
  uint64_t term_ = 0;
  int64_t rights_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_SOURCE_H_
