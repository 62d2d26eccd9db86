#include "kv/cluster/keyspace_ports.h"

#include <utility>

#include "framework/node/config/urls.h"
#include "kv/cluster/config.h"
#include "kv/cluster/keyspace_auth.h"

namespace lockstep::system {
namespace {

constexpr Duration kListenRetryPause = Seconds(1);
constexpr Duration kClosedPause = Milliseconds(20);

}  // namespace

replica::NodeOptions KeyspacePorts::OptionsOf(const std::string& keyspace, GroupId group,
                                              int offset) const {
  replica::NodeOptions options = parts_.node;
  options.client_listen = replica::ShiftPorts(options.client_listen, offset);
  options.client_listen_plain = replica::ShiftPorts(options.client_listen_plain, offset);
  kv::KvNodeOptions kv = parts_.kv;
  kv.service.keyspace = keyspace;
  kv.service.port_offset = offset;
  kv.service.current_quota_bytes = [&follower = parts_.follower, name = QuotaSetting(keyspace)] {
    return follower.catalog().Setting(name);
  };
  kv.service.on_snapshot = [this, keyspace](uint64_t bytes) {
    parts_.on_snapshot(keyspace, bytes);
  };
  if (group == kSystemGroup) {
    // Its upkeep does not depend on whether it has a port (cluster_rows.h).
    kv.service.is_read_only = true;
    kv.compaction = {};
    kv.corruption_check = {};
  }
  kv::Configure(options, std::move(kv));
  options.group = group;
  return options;
}

// The catalog may reach this node before the keyspace's own entries do.
void KeyspacePorts::AwaitClosed(Fiber& fiber, const std::string& keyspace, GroupId group) {
  const auto revision =
      static_cast<uint64_t>(parts_.follower.catalog().Setting(ClosedAtSetting(keyspace)));
  if (revision == 0) return;
  replica::GroupClient client = parts_.follower.main().Of(group);
  while (ReadAuthFacts(fiber, client).value_or(kv::AuthFacts()).revision < revision) {
    problems_[keyspace] = "its port is not open: this node does not have its users yet";
    fiber.SleepFor(kClosedPause);
  }
}

// A port that cannot be opened must not end the node, which serves other keyspaces too.
void KeyspacePorts::Serve(Fiber& fiber, replica::GroupHost& host, const std::string& keyspace,
                          const replica::NodeOptions& options) {
  AwaitClosed(fiber, keyspace, options.group);
  for (std::string told;;) {
    problems_.erase(keyspace);
    const absl::Status served = host.Serve(fiber, options);
    if (served.ok()) return;
    problems_[keyspace] = "its port is not open: " + std::string(served.message());
    if (std::exchange(told, problems_[keyspace]) != problems_[keyspace]) {
      parts_.trace.Emit(runtime::TraceLevel::kError, "keyspace.port_failed",
                        {{"keyspace", keyspace},
                         {"status", served.ToString()},
                         {"advice", "free the port, or set " + PortOffsetSetting(keyspace) +
                                        " with lockstep admin config set"}});
    }
    fiber.SleepFor(kListenRetryPause);
  }
}

void KeyspacePorts::Run(Fiber& fiber, replica::GroupHost& host) {
  struct Served final {
    int offset = 0;
    std::unique_ptr<fiber::Scope> scope;
  };
  std::map<std::string, Served> served;
  for (;;) {
    const Catalog& catalog = parts_.follower.catalog();
    for (const auto& [keyspace, group] : catalog.keyspaces) {
      const auto offset = static_cast<int>(catalog.Setting(PortOffsetSetting(keyspace)));
      Served& one = served[keyspace];
      if (std::exchange(one.offset, offset) == offset) continue;
      one.scope = std::make_unique<fiber::Scope>(fiber.scheduler());
      problems_.erase(keyspace);
      if (offset == 0) continue;
      one.scope->Spawn("system.keyspace",
                       [this, &host, name = keyspace, options = OptionsOf(keyspace, group, offset)](
                           Fiber& own) { Serve(own, host, name, options); });
    }
    parts_.follower.changed().Wait(fiber);
  }
}

std::string KeyspacePorts::ProblemOf(const std::string& keyspace) const {
  if (IsUnfinished(parts_.follower.catalog(), keyspace)) return kUnfinishedKeyspace;
  const auto found = problems_.find(keyspace);
  return found == problems_.end() ? "" : found->second;
}

}  // namespace lockstep::system
