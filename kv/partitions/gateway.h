// Gateway: the service lockstep.ranges.v1.Ranges of one node, and its upkeep.
#ifndef LOCKSTEP_KV_PARTITIONS_GATEWAY_H_
#define LOCKSTEP_KV_PARTITIONS_GATEWAY_H_

#include <functional>
#include <memory>

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/metric_text.h"
#include "framework/runtime/environment.h"
#include "kv/partitions/access.h"
#include "kv/partitions/budgeted_reads.h"
#include "kv/partitions/change_feed.h"
#include "kv/partitions/committer.h"
#include "kv/partitions/concluder.h"
#include "kv/partitions/counts.h"
#include "kv/partitions/partitions.h"
#include "kv/partitions/reader.h"
#include "kv/partitions/settler.h"
#include "kv/partitions/upkeep.h"

namespace lockstep::ranges {

// Belongs to shard 0, and borrows its environment. Keeps nothing that a client would miss.
class Gateway final {
 public:
  // Whether this node's disk is too full for new values. May suspend.
  using IsDiskShort = std::function<bool(Fiber&)>;
  // Whether the partitions may grow by so many bytes. May suspend.
  using FitsQuota = std::function<bool(Fiber&, size_t bytes)>;
  // What the caller may use now; null: everything. Fills in an empty login. May suspend.
  using FindGrants = std::function<absl::StatusOr<std::shared_ptr<const Grants>>(
      Fiber&, const edge::GrpcRequest&, Login&)>;

  // A call takes `request_timeout` at most, and so does each page of a scan.
  Gateway(runtime::Environment& environment, const replica::GroupClient& clock,
          Partitions::FindMap find_map, IsDiskShort is_disk_short, Duration request_timeout,
          FitsQuota fits_quota, FindGrants find_grants);
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  void Register(edge::GrpcRegistry& registry);
  // Call it as soon as there is a map. Suspends until it is unwound.
  void Run(Fiber& fiber, const UpkeepPolicy& policy);
  // Suspends.
  void WriteMetrics(Fiber& fiber, edge::MetricText& text);

  Partitions& partitions() { return partitions_; }
  Settler& settler() { return settler_; }
  ScanHolds& holds() { return reader_.holds(); }

 private:
  MonoTime DeadlineOf(Fiber& fiber, const edge::GrpcRequest& call) const;
  absl::StatusOr<std::shared_ptr<const Grants>> GrantsOf(Fiber& fiber,
                                                         const edge::GrpcRequest& call) const;
  absl::Status Commit(Fiber& fiber, const edge::GrpcRequest& call, v1::CommitRequest& request,
                      v1::CommitResponse& response);
  absl::Status Begin(Fiber& fiber, MonoTime deadline, v1::BeginResponse& response);
  absl::Status CheckSpace(Fiber& fiber, size_t bytes) const;
  absl::Status Outcome(Fiber& fiber, const v1::OutcomeRequest& request, MonoTime deadline,
                       v1::OutcomeResponse& response);
  absl::Status Explain(const Grants* grants, absl::Status status);
  absl::Status PollChanges(Fiber& fiber, const edge::GrpcRequest& call,
                           const v1::ChangesRequest& request, v1::ChangesResponse& response);
  absl::Status Scan(Fiber& fiber, const edge::GrpcRequest& call, edge::GrpcServerStream& stream);

  runtime::Environment& environment_;
  const IsDiskShort is_disk_short_;
  const FitsQuota fits_quota_;
  const FindGrants find_grants_;
  const Duration request_timeout_;
  GatewayCounts counts_;
  Partitions partitions_;
  Concluder concluder_{partitions_};
  Settler settler_{partitions_, concluder_, counts_};
  Reader reader_{partitions_, settler_, counts_};
  ChangeFeed feed_{partitions_, settler_, reader_.holds()};
  BudgetedReads reads_{reader_, feed_, request_timeout_};
  Committer committer_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_GATEWAY_H_
