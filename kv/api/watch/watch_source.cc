#include "kv/api/watch/watch_source.h"

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/node/timeouts.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_actor.h"

namespace lockstep::kv {
namespace {

// What one query reads: some hundreds of small changes.
constexpr limits::Tunable<uint64_t> kPageBytes{"watch.page_bytes", uint64_t{256} * 1024, 1, 4096};
constexpr limits::Tunable<uint64_t> kRevisionPartBytes{"watch.revision_part_bytes",
                                                       uint64_t{8} << 20, 1, 4096};
constexpr Duration kQueryTimeout = Seconds(5);

}  // namespace

absl::StatusOr<WatchBatch> WatchSource::Read(Fiber& fiber, ChangeQuery query) {
  const uint32_t thread = environment_.shard.value();
  if (thread > 0)
    query.follower = static_cast<uint8_t>(thread - environment_.mailbox.shard_count() + 1);
  query.bytes_max = environment_.fault_points.Fire("watch.short_page") ? 1 : kPageBytes();
  query.part_bytes_max =
      environment_.fault_points.Fire("watch.short_part") ? 1 : kRevisionPartBytes();
  ASSIGN_OR_RETURN(std::string bytes,
                   group_.Query(fiber, PutActor(Actor::Node(), EncodeChangeQuery(query)),
                                replica::Consistency::kSerializable, fiber.now() + kQueryTimeout));
  return WatchBatch::Decode(std::move(bytes));
}

void WatchSource::RefreshTerm(Fiber& fiber) {
  const auto term = group_.Term(fiber, fiber.now() + replica::kLocalTimeout);
  if (term.ok()) term_ = term->value();
}

etcdserverpb::ResponseHeader WatchSource::Header(int64_t revision) const {
  etcdserverpb::ResponseHeader header;
  header.set_cluster_id(group_.PublicCluster(cluster_).value());
  header.set_member_id(environment_.node.value());
  header.set_revision(revision);
  header.set_raft_term(term_);
  return header;
}

std::string WatchSource::EncodedHeader(int64_t revision) const {
  etcdserverpb::WatchResponse response;
  *response.mutable_header() = Header(revision);
  return response.SerializeAsString();
}

}  // namespace lockstep::kv
