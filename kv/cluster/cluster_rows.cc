#include "kv/cluster/cluster_rows.h"

#include <boost/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/urls.h"

namespace lockstep::system {
namespace {

constexpr char kClusterPrefix[] = "_/cluster/";
constexpr Duration kRowsLookPause = Milliseconds(500);
constexpr Duration kRowsTimeout = Seconds(2);

std::string NodeRow(const replica::Member& member, const std::string& peer_scheme) {
  boost::json::array peers;
  for (const runtime::Address& address : member.peers)
    peers.emplace_back(replica::UrlOf(peer_scheme, address));
  return boost::json::serialize(boost::json::object{
      {"name", member.name},
      {"peer_urls", std::move(peers)},
      {"client_urls", boost::json::array(member.client_urls.begin(), member.client_urls.end())},
      {"is_learner", member.is_learner}});
}

}  // namespace

void ClusterRows::NoteBackup(const std::string& keyspace, uint64_t bytes) {
  const absl::Time now = absl::FromUnixNanos(environment_.clock.Wall().ns);
  backups_["_/backups/" + keyspace] = boost::json::serialize(boost::json::object{
      {"time", absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", now, absl::UTCTimeZone())},
      {"member", absl::StrCat(absl::Hex(environment_.node.value()))},
      {"bytes_sent", bytes}});
  work_.WakeOne();
}

void ClusterRows::WriteBackups(Fiber& fiber) {
  if (backups_.empty()) return;
  std::map<std::string, std::string> rows = std::exchange(backups_, {});
  const std::string command = ChangeCommand({{rows.begin(), rows.end()}});
  const auto written = follower_.system().Propose(fiber, command, fiber.now() + kRowsTimeout,
                                                  machine::Purpose::kUpkeep);
  // Newer rows of the same keyspaces stay.
  if (!written.ok()) backups_.merge(rows);
}

absl::Status ClusterRows::WriteNodes(Fiber& fiber) {
  replica::GroupClient& system = follower_.system();
  const MonoTime deadline = fiber.now() + kRowsTimeout;
  ASSIGN_OR_RETURN(const replica::ReplicaStatus status, system.Status(fiber, deadline));
  if (status.role != raft::Role::kLeader) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto list, follower_.main().Members(fiber, deadline));
  const auto read = [&](std::string query) {
    return RowsOfAnswer(
        system.Query(fiber, std::move(query), replica::Consistency::kSerializable, deadline));
  };
  const std::string version = SortableNumber(list->version);
  ASSIGN_OR_RETURN(const std::vector<SystemRow> stored, read(RowQuery(kMembersVersionKey)));
  // This node's list may be the older one.
  if (!stored.empty() && stored.front().value >= version) return absl::OkStatus();
  const int64_t revision = stored.empty() ? 0 : stored.front().revision;
  ASSIGN_OR_RETURN(const std::vector<SystemRow> rows, read(RowsQuery(kClusterPrefix)));
  std::map<std::string, std::string> wanted = {{kMembersVersionKey, version}};
  for (const replica::Member& member : list->members) {
    wanted[absl::StrFormat("%snodes/%016x", kClusterPrefix, member.id.value())] =
        NodeRow(member, peer_scheme_);
  }
  SystemChange change{{wanted.begin(), wanted.end()}};
  for (const SystemRow& row : rows) {
    if (!wanted.contains(row.key)) change.deletes.push_back(row.key);
  }
  return system
      .Propose(fiber, ChangeIfUnchangedCommand(change, kMembersVersionKey, revision), deadline,
               machine::Purpose::kUpkeep)
      .status();
}

void ClusterRows::Run(Fiber& fiber) {
  for (;;) {
    WriteNodes(fiber).IgnoreError();
    WriteBackups(fiber);
    work_.Wait(fiber, fiber.now() + kRowsLookPause);
  }
}

}  // namespace lockstep::system
