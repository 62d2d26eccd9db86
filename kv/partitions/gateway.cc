#include "kv/partitions/gateway.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/node/timeouts.h"
#include "framework/runtime/timeline.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/request_checks.h"
#include "kv/partitions/upkeep.h"

namespace lockstep::ranges {
namespace {

// Well below the time that `lockstep doctor` waits for the metrics.
constexpr Duration kMetricsPingTimeout = Milliseconds(500);

// Of the partitions on other nodes. While most of a partition's nodes answer, they report it
// themselves. A ping is needed because a process that hangs keeps its connections.
uint64_t CountWithoutMajority(Fiber& fiber, Router& router,
                              const std::vector<const Partition*>& remote) {
  std::set<NodeId> answering;
  for (const Partition* const one : remote) answering.insert(one->nodes.begin(), one->nodes.end());
  const std::vector<NodeId> asked(answering.begin(), answering.end());
  const MonoTime deadline = fiber.now() + kMetricsPingTimeout;
  InParallel(fiber, asked.size(), [&](Fiber& own, size_t i) {
    if (!router.CallAt(own, asked[i], {}, deadline).ok()) answering.erase(asked[i]);
  });
  const auto answers = [&](NodeId node) { return answering.contains(node); };
  return static_cast<uint64_t>(std::ranges::count_if(remote, [&](const Partition* one) {
    return 2 * std::ranges::count_if(one->nodes, answers) <= std::ssize(one->nodes);
  }));
}

}  // namespace

Gateway::Gateway(runtime::Environment& environment, const replica::GroupClient& clock,
                 Partitions::FindMap find_map, IsDiskShort is_disk_short, Duration request_timeout,
                 FitsQuota fits_quota, FindGrants find_grants)
    : environment_(environment),
      is_disk_short_(std::move(is_disk_short)),
      fits_quota_(std::move(fits_quota)),
      find_grants_(std::move(find_grants)),
      request_timeout_(request_timeout),
      partitions_(environment, clock, std::move(find_map)),
      committer_({partitions_, settler_, concluder_, reader_, counts_, environment.random}) {}

MonoTime Gateway::DeadlineOf(Fiber& fiber, const edge::GrpcRequest& call) const {
  return edge::AnswerDeadline(fiber.now(), call, request_timeout_);
}

absl::StatusOr<std::shared_ptr<const Grants>> Gateway::GrantsOf(
    Fiber& fiber, const edge::GrpcRequest& call) const {
  Login login;
  return find_grants_(fiber, call, login);
}

absl::Status Gateway::Explain(const Grants* grants, absl::Status status) {
  if (status.ok()) return status;
  return WithBounds(grants, partitions_.router().map().get(), std::move(status));
}

void Gateway::Register(edge::GrpcRegistry& registry) {
  edge::AddMethod<v1::BeginRequest, v1::BeginResponse>(
      registry, kBeginMethod, [this](Fiber& fiber, const auto& call, auto&, auto& response) {
        RETURN_IF_ERROR(GrantsOf(fiber, call).status());
        return Begin(fiber, DeadlineOf(fiber, call), response);
      });
  edge::AddMethod<v1::ReadRequest, v1::ReadResponse>(
      registry, kReadMethod, [this](Fiber& fiber, const auto& call, auto& request, auto& response) {
        if (!request.ranges().empty()) {
          const v1::KeyRange& first = request.ranges(0).range();
          runtime::NoteKeys(fiber, first.begin(), first.end());
        }
        if (!request.keys().empty()) runtime::NoteKeys(fiber, request.keys(0));
        ASSIGN_OR_RETURN(const auto grants, GrantsOf(fiber, call));
        RETURN_IF_ERROR(CheckAccess(grants.get(), request));
        return Explain(grants.get(), reads_.Read(fiber, call, request, response));
      });
  edge::AddMethod<v1::CommitRequest, v1::CommitResponse>(
      registry, kCommitMethod,
      [this](Fiber& fiber, const auto& call, auto& request, auto& response) {
        return Commit(fiber, call, request, response);
      });
  edge::AddMethod<v1::OutcomeRequest, v1::OutcomeResponse>(
      registry, kOutcomeMethod,
      [this](Fiber& fiber, const auto& call, auto& request, auto& response) {
        ASSIGN_OR_RETURN(const auto grants, GrantsOf(fiber, call));
        RETURN_IF_ERROR(CheckAccess(grants.get(), request));
        return Outcome(fiber, request, DeadlineOf(fiber, call), response);
      });
  edge::AddMethod<v1::ChangesRequest, v1::ChangesResponse>(
      registry, kChangesMethod,
      [this](Fiber& fiber, const auto& call, auto& request, auto& response) {
        return PollChanges(fiber, call, request, response);
      });
  registry.AddStreaming(
      kScanMethod,
      [this](Fiber& fiber, const edge::GrpcRequest& call, edge::GrpcServerStream& stream) {
        return edge::GrpcStatus::Of(Scan(fiber, call, stream));
      },
      /*takes_one_message=*/true);
}

absl::Status Gateway::Begin(Fiber& fiber, MonoTime deadline, v1::BeginResponse& response) {
  RETURN_IF_ERROR(partitions_.Map(fiber, deadline).status());
  ASSIGN_OR_RETURN(const Stamp stamp, partitions_.Draw(fiber, deadline));
  response.set_read_stamp(stamp);
  response.set_transaction_id(MakeId(stamp, environment_.random.Draw("ranges.id")));
  return absl::OkStatus();
}

absl::Status Gateway::Commit(Fiber& fiber, const edge::GrpcRequest& call,
                             v1::CommitRequest& request, v1::CommitResponse& response) {
  if (!request.writes().empty()) runtime::NoteKeys(fiber, request.writes(0).key());
  ASSIGN_OR_RETURN(const auto grants, GrantsOf(fiber, call));
  RETURN_IF_ERROR(CheckAccess(grants.get(), request));
  if (std::ranges::any_of(request.writes(), AddsValue))
    RETURN_IF_ERROR(CheckSpace(fiber, request.ByteSizeLong()));
  const bool is_blind = DeletesUnreadableKeys(grants.get(), request);
  const absl::Status status =
      Explain(grants.get(),
              committer_.Commit(fiber, std::move(request), DeadlineOf(fiber, call), response));
  return grants == nullptr ? status : WithoutForeignId(is_blind ? WithoutKeys(status) : status);
}

absl::Status Gateway::CheckSpace(Fiber& fiber, size_t bytes) const {
  if (!fits_quota_(fiber, bytes)) {
    return absl::ResourceExhaustedError(
        "database space exceeded: delete keys of the partitions, or raise partitions/quota-bytes "
        "with lockstep admin config set. Deleted keys take space for partitions/history-seconds" +
        std::string(kNothingHappened));
  }
  if (!is_disk_short_(fiber)) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat(kDiskIsShort, ": delete keys and release holds, or enlarge the disk",
                   std::string(kNothingHappened)));
}

absl::Status Gateway::Outcome(Fiber& fiber, const v1::OutcomeRequest& request, MonoTime deadline,
                              v1::OutcomeResponse& response) {
  const std::string& id = request.transaction_id();
  RETURN_IF_ERROR(CheckId(id));
  if (request.key().size() > kKeyBytesMax)
    return absl::InvalidArgumentError("no write has so long a key");
  RETURN_IF_ERROR(partitions_.Map(fiber, deadline).status());
  RETURN_IF_ERROR(
      partitions_.CheckIsPast(fiber, StampOfId(id), "the transaction id's stamp", deadline));
  ASSIGN_OR_RETURN(const Decision decision, settler_.Settle(fiber, id, request.key(), deadline));
  response.set_stamp(decision.stamp);
  if (decision.kind == Decision::Kind::kCommitted)
    response.set_outcome(v1::OutcomeResponse::COMMITTED);
  if (decision.kind == Decision::Kind::kAborted) response.set_outcome(v1::OutcomeResponse::NEVER);
  return absl::OkStatus();
}

absl::Status Gateway::PollChanges(Fiber& fiber, const edge::GrpcRequest& call,
                                  const v1::ChangesRequest& request,
                                  v1::ChangesResponse& response) {
  runtime::NoteKeys(fiber, request.range().begin(), request.range().end());
  Login login;
  ASSIGN_OR_RETURN(auto grants, find_grants_(fiber, call, login));
  RETURN_IF_ERROR(CheckAccess(grants.get(), request));
  RETURN_IF_ERROR(Explain(grants.get(), reads_.Poll(fiber, call, request, response)));
  // The wait may have outlasted the permission.
  ASSIGN_OR_RETURN(grants, find_grants_(fiber, call, login));
  return CheckAccess(grants.get(), request);
}

absl::Status Gateway::Scan(Fiber& fiber, const edge::GrpcRequest& call,
                           edge::GrpcServerStream& stream) {
  std::string bytes;
  v1::ScanRequest scan;
  if (!stream.Read(fiber, &bytes) || !scan.ParseFromString(bytes)) {
    return absl::InvalidArgumentError("the request is malformed");
  }
  runtime::NoteKeys(fiber, scan.range().begin(), scan.range().end());
  v1::ReadRequest read;
  read.set_read_stamp(scan.read_stamp());
  *read.add_ranges()->mutable_range() = scan.range();
  read.mutable_ranges(0)->set_page_bytes(scan.page_bytes());
  Login login;
  bool has_room = false;
  for (v1::ScanResponse page;;) {
    // For each page, because a scan may outlast the permission.
    ASSIGN_OR_RETURN(const auto grants, find_grants_(fiber, call, login));
    RETURN_IF_ERROR(CheckAccess(grants.get(), read));
    v1::ReadResponse found;
    RETURN_IF_ERROR(Explain(grants.get(), reads_.ReadScanPage(fiber, call, read, has_room, found)));
    if (page.read_stamp() == 0) page.set_read_stamp(found.read_stamp());
    read.set_read_stamp(page.read_stamp());
    page.mutable_rows()->Swap(found.mutable_ranges(0)->mutable_rows());
    found.mutable_ranges(0)->mutable_rows()->DeleteSubrange(0, found.ranges(0).rows_size());
    page.clear_rest();
    if (found.ranges(0).has_rest()) *page.mutable_rest() = found.ranges(0).rest();
    stream.Write(fiber, page.SerializeAsString());
    if (!found.ranges(0).has_rest()) return absl::OkStatus();
    *read.mutable_ranges(0)->mutable_range() = found.ranges(0).rest();
    // Reading need not suspend, and others want the thread too.
    fiber.Yield();
  }
}

void Gateway::Run(Fiber& fiber, const UpkeepPolicy& policy) {
  fiber::Scope upkeep(fiber.scheduler());
  upkeep.Spawn("ranges.settle",
               [&](Fiber& own) { SettleForgottenVotes(own, partitions_, settler_); });
  upkeep.Spawn("ranges.sweep", [&](Fiber& own) { SweepOldRows(own, partitions_, policy); });
  upkeep.Spawn("ranges.expand", [&](Fiber& own) { ExpandTombstones(own, partitions_); });
  upkeep.Spawn("ranges.upgrade", [&](Fiber& own) { UpgradePartitions(own, partitions_, policy); });
  upkeep.Spawn("ranges.router", [&](Fiber& own) {
    partitions_.router().Serve(own, std::bind_front(&Gateway::CheckSpace, this));
  });
  concluder_.Run(fiber);
}

void Gateway::WriteMetrics(Fiber& fiber, edge::MetricText& text) {
  uint64_t locks = 0;
  uint64_t votes = 0;
  uint64_t leaderless = 0;
  uint64_t local = 0;
  std::vector<const Partition*> remote;
  const std::shared_ptr<const PartitionMap> map = partitions_.router().map();
  if (map == nullptr) return;
  for (const Partition& partition : map->partitions()) {
    if (!partitions_.router().IsLocal(partition.group)) {
      remote.push_back(&partition);
      continue;
    }
    ++local;
    const auto facts = FactsOf(fiber, partitions_, partition);
    locks += facts.ok() ? facts->locks() : 0;
    votes += facts.ok() ? facts->unfinished_votes() : 0;
    const auto status =
        partitions_.Group(partition).Status(fiber, fiber.now() + replica::kLocalTimeout);
    leaderless += status.ok() && status->leader != NodeId(0) ? 0 : 1;
  }
  leaderless += CountWithoutMajority(fiber, partitions_.router(), remote);
  text.Gauge("lockstep_ranges_partitions", "Partitions of the keyspace", map->partitions().size());
  text.Gauge("lockstep_ranges_local_partitions", "Partitions that this node serves", local);
  text.Counter("lockstep_ranges_remote_calls_total", "Calls to partitions on other nodes",
               partitions_.router().remote_calls());
  text.Gauge("lockstep_ranges_partitions_without_leader",
             "Partitions here without a leader, and others of whose nodes half do not answer",
             leaderless);
  text.Gauge("lockstep_ranges_open_locks", "Locks in the partitions that this node serves", locks);
  text.Gauge("lockstep_ranges_unfinished_votes", "Votes that other parts may still need", votes);
  text.Counter("lockstep_ranges_reads_total", "Reads and pages of scans", counts_.reads);
  constexpr char kCommits[] = "lockstep_ranges_commits_total";
  text.Counter(kCommits, "Commits, by how many partitions they touch", counts_.commits_in_one,
               {{"parts", "one"}});
  text.Counter(kCommits, "", counts_.commits_in_several, {{"parts", "several"}});
  text.Counter("lockstep_ranges_conflicts_total", "Attempts that a conflict ended",
               counts_.conflicts);
  text.Counter("lockstep_ranges_unknown_outcomes_total", "Commits that were answered as unknown",
               counts_.unknown_outcomes);
  text.Counter("lockstep_ranges_lock_waits_total", "Reads and parts that met a lock",
               counts_.lock_waits);
  constexpr char kSettles[] = "lockstep_ranges_settles_total";
  text.Counter(kSettles, "Transactions of others that this node has ended",
               counts_.settled_committed, {{"outcome", "committed"}});
  text.Counter(kSettles, "", counts_.settled_aborted, {{"outcome", "aborted"}});
}

}  // namespace lockstep::ranges
