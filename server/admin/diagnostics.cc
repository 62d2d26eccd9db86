#include "server/admin/diagnostics.h"

#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/node/timeouts.h"
#include "server/backups/offloaded.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

constexpr Duration kSlowSyncMemory = Seconds(60);

// Parsers reject the whole answer if one string is not UTF-8.
std::string AsUtf8(const std::string& text) {
  return edge::IsValidUtf8(text) ? text : absl::CHexEscape(text);
}

std::string ShownPath(const std::string& path) {
  std::error_code ignored;
  return AsUtf8(std::filesystem::absolute(path, ignored));
}

std::string ShownId(NodeId id) { return id == NodeId() ? "" : absl::StrCat(absl::Hex(id.value())); }

boost::json::array MembersAsJson(const replica::MemberList& list,
                                 const replica::ReplicaStatus& status,
                                 const replica::ShardCounts& counts, NodeId self) {
  boost::json::array members;
  for (const replica::Member& member : list.members) {
    boost::json::array urls;
    for (const std::string& url : member.client_urls) urls.emplace_back(AsUtf8(url));
    const auto peer = counts.peers.find(member.id);
    members.push_back(boost::json::object{
        {"id", ShownId(member.id)},
        {"name", AsUtf8(member.name)},
        {"client_urls", std::move(urls)},
        {"voter", std::ranges::count(status.configuration.voters, member.id) != 0},
        {"connected",
         member.id == self || (peer != counts.peers.end() && peer->second.is_connected)}});
  }
  return members;
}

boost::json::array DivergencesAsJson(const replica::ShardCounts& counts) {
  boost::json::array all;
  for (const auto& [group, divergence] : counts.diverged) {
    all.push_back(boost::json::object{{"group", group.value()},
                                      {"message", AsUtf8(divergence.message)},
                                      {"in_majority", divergence.is_in_majority}});
  }
  return all;
}

boost::json::array SchedulesAsJson(backups::Scheduler& scheduler,
                                   const replica::BackupOptions& service, WallTime now) {
  boost::json::array all;
  for (const auto& [name, state] : scheduler.Refresh(service)) {
    all.push_back(boost::json::object{
        {"name", AsUtf8(name)},
        {"source", scheduler.options().schedules.contains(name) ? "flag" : "cluster"},
        {"every_seconds", state->schedule.every / Seconds(1)},
        {"offset_seconds", state->schedule.offset / Seconds(1)},
        {"keep", state->schedule.keep},
        {"target", state->schedule.target},
        {"url", AsUtf8(state->url)},
        {"encrypted", scheduler.options().key.has_value()},
        {"running", state->is_running},
        {"stale", state->IsStale(now)},
        {"last_success", state->last_success()},
        {"last_backup", state->last ? AsUtf8(state->url + state->last->ToString()) : ""},
        {"last_bytes", state->last_bytes},
        {"kept", state->kept},
        {"failures", state->failures},
        {"error", AsUtf8(state->error)}});
  }
  return all;
}

absl::StatusOr<WallTime> ReadExpiryBlocking(const replica::TlsPort& port) {
  ASSIGN_OR_RETURN(const edge::TlsCredentials credentials, ReadCredentialsBlocking(port));
  ASSIGN_OR_RETURN(const auto context, edge::TlsContext::Make(credentials, port.policy));
  return context->valid_until();
}

boost::json::array CertificatesAsJson(Fiber& fiber, runtime::Offload& offload,
                                      const std::map<std::string, replica::TlsPort>& ports) {
  boost::json::array all;
  for (const auto& [use, port] : ports) {
    const auto expiry = Offloaded(fiber, offload, std::bind_front(ReadExpiryBlocking, port));
    all.push_back(
        boost::json::object{{"use", use},
                            {"file", ShownPath(port.certificate_file)},
                            {"key_file", ShownPath(port.key_file)},
                            {"self_signed", port.self_signed.has_value()},
                            {"expires", (expiry.value_or(WallTime()) - WallTime()) / Seconds(1)},
                            {"error", AsUtf8(std::string(expiry.status().message()))}});
  }
  return all;
}

struct Diagnostics final {
  absl::StatusOr<std::string> operator()(Fiber& fiber, replica::GroupClient& group,
                                         runtime::Environment& environment,
                                         const replica::NodeOptions& options) const {
    const WallTime now = environment.clock.Wall();
    const MonoTime deadline = fiber.now() + replica::kLocalTimeout;
    ASSIGN_OR_RETURN(const replica::ReplicaStatus status, group.Status(fiber, deadline));
    ASSIGN_OR_RETURN(const replica::ShardCounts counts, group.Counts(fiber, deadline));
    ASSIGN_OR_RETURN(const auto list, group.Members(fiber, deadline));
    const auto space = environment.disk.FreeSpace(fiber);
    const auto alarms =
        options.alarms ? options.alarms(fiber, group, environment) : std::vector<std::string>();
    return boost::json::serialize(boost::json::object{
        {"member", ShownId(environment.node)},
        {"name", AsUtf8(options.name)},
        {"leader", ShownId(status.leader)},
        {"time_ms", (now - WallTime()) / Milliseconds(1)},
        {"data_dir", data_dir},

        {"commit_index", status.commit.value()},
        {"applied_index", status.applied.value()},
        {"last_index", status.last_index.value()},
        {"awaits_state", status.awaits_state},
        {"slow_fsync", counts.slow_sync_until > MonoTime() &&
                           fiber.now() - counts.slow_sync_until < kSlowSyncMemory},
        {"disk_full",
         status.no_space || (space.ok() && space->free_bytes < options.disk_reserve_bytes)},
        {"disk_free_bytes", space.ok() ? space->free_bytes : 0},
        {"disk_reserve_bytes", options.disk_reserve_bytes},
        {"alarms", boost::json::array(alarms.begin(), alarms.end())},
        {"members", MembersAsJson(*list, status, counts, environment.node)},
        {"divergences", DivergencesAsJson(counts)},
        {"certificates", CertificatesAsJson(fiber, environment.offload, ports)},
        {"backups", SchedulesAsJson(*scheduler, options.backup, now)}});
  }

  std::string data_dir;
  std::shared_ptr<backups::Scheduler> scheduler;
  std::map<std::string, replica::TlsPort> ports{};  // by use
};

}  // namespace

void AddDiagnostics(const ServePlan& plan, const std::shared_ptr<backups::Scheduler>& scheduler,
                    replica::NodeOptions& options) {
  Diagnostics diagnostics{ShownPath(plan.data_dir), scheduler};
  if (plan.config.client_tls) diagnostics.ports["client"] = *plan.config.client_tls;
  if (plan.config.peer_tls) diagnostics.ports["peer"] = *plan.config.peer_tls;
  options.diagnose = std::move(diagnostics);
}

}  // namespace lockstep::server
