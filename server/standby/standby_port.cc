#include "server/standby/standby_port.h"

#include <memory>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_server.h"
#include "framework/node/directory/identity.h"
#include "framework/node/node.h"
#include "framework/node/node_networks.h"
#include "framework/store/memory_store.h"

namespace lockstep::server {
namespace {

// Shows kStandbyDirectory as a data directory.
class StandbyDisk final : public runtime::Disk {
 public:
  explicit StandbyDisk(runtime::Disk& whole) : whole_(whole) {}

  absl::StatusOr<std::unique_ptr<runtime::File>> Open(Fiber& fiber, const std::string& path,
                                                      runtime::OpenMode mode) override {
    return whole_.Open(fiber, Below(path), mode);
  }
  absl::Status Rename(Fiber& fiber, const std::string& from, const std::string& to) override {
    return whole_.Rename(fiber, Below(from), Below(to));
  }
  absl::Status Remove(Fiber& fiber, const std::string& path) override {
    return whole_.Remove(fiber, Below(path));
  }
  absl::Status CreateDirectory(Fiber& fiber, const std::string& path) override {
    return whole_.CreateDirectory(fiber, Below(path));
  }
  absl::Status RemoveDirectory(Fiber& fiber, const std::string& path) override {
    return whole_.RemoveDirectory(fiber, Below(path));
  }
  absl::Status SyncDirectory(Fiber& fiber, const std::string& path) override {
    return whole_.SyncDirectory(fiber, Below(path));
  }
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& path) override {
    return whole_.List(fiber, Below(path));
  }
  absl::StatusOr<bool> Exists(Fiber& fiber, const std::string& path) override {
    return whole_.Exists(fiber, Below(path));
  }
  absl::StatusOr<runtime::Space> FreeSpace(Fiber& fiber) override {
    return whole_.FreeSpace(fiber);
  }

 private:
  static std::string Below(const std::string& path) {
    return absl::StrCat(kStandbyDirectory, path.empty() ? "" : "/", path);
  }

  runtime::Disk& whole_;
};

// A node of one member and one shard, which no peer can find.
void IsolateForReads(NodeId self, replica::NodeOptions& options) {
  options.members = {{self, {options.members.at(self).front()}}};
  options.names = {{self, options.name}};
  options.peer_advertise = options.bootstrap_peers = {};
  options.peer_listen = {""};
  options.peer_tls = options.peer_dial_tls = std::nullopt;
  options.open_store = [](Fiber&, runtime::Environment&, const std::string&) {
    return std::make_unique<store::MemoryStore>();
  };
  options.store_reader = {};
  options.log.cipher = nullptr;
  options.is_new_cluster = options.may_be_new_cluster = false;
  options.divergence_check_interval = Duration(0);
  options.replay = {.is_guarded = false};
  // It would take part in the primary's switches.
  options.backup.scheduler = nullptr;
}

}  // namespace

absl::Status StandbyPort::Run(Fiber& fiber) {
  while (failure_.ok()) {
    if (wants_reads_) {
      changed_.Wait(fiber);
      continue;
    }
    serves_probes_ = true;
    failure_.Update(ServeProbes(fiber));
    serves_probes_ = false;
    changed_.WakeAll();
  }
  return failure_;
}

absl::Status StandbyPort::ServeProbes(Fiber& fiber) {
  replica::NodeOptions options = make_options_();
  if (options.client_tls) options.client_tls->policy.protocols = {"http/1.1"};
  ASSIGN_OR_RETURN(const auto networks, replica::NodeNetworks::Open(fiber, environment_, options));
  std::vector<std::unique_ptr<runtime::Listener>> listeners;
  const auto listen = [&](runtime::Network& network,
                          const std::vector<runtime::Address>& addresses) -> absl::Status {
    for (const runtime::Address& address : addresses) {
      ASSIGN_OR_RETURN(listeners.emplace_back(), network.Listen(address));
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(listen(networks->clients(), options.client_listen));
  RETURN_IF_ERROR(listen(networks->plain(), options.client_listen_plain));
  RETURN_IF_ERROR(listen(networks->monitors(), options.metrics_listen));
  if (!options.metrics_listen_tls.empty())
    RETURN_IF_ERROR(listen(networks->secure_monitors(), options.metrics_listen_tls));
  const std::unique_ptr<edge::HttpHandler> pages = MakeLoadingPages(report_);
  edge::HttpServer server(environment_.scheduler, environment_.trace, *pages);
  fiber::Scope scope(environment_.scheduler);
  networks->Spawn(scope);
  for (const auto& listener : listeners)
    scope.Spawn("standby.probes", [&](Fiber& own) { server.Serve(own, *listener); });
  while (!wants_reads_) changed_.Wait(fiber);
  return absl::OkStatus();
}

void StandbyPort::ServeReads(Fiber& fiber, replica::Mirror& mirror) {
  wants_reads_ = true;
  changed_.WakeAll();
  const absl::Cleanup hand_back = [this] {
    wants_reads_ = false;
    changed_.WakeAll();
  };
  while (serves_probes_) changed_.Wait(fiber);
  if (failure_.ok()) failure_ = RunReadingNode(fiber, mirror);
}

absl::Status StandbyPort::RunReadingNode(Fiber& fiber, replica::Mirror& mirror) {
  replica::NodeOptions options = make_options_();
  IsolateForReads(environment_.node, options);
  options.mirror = &mirror;
  AddStandbyPage(report_, options);
  StandbyDisk disk(environment_.disk);
  RETURN_IF_ERROR(disk.RemoveDirectory(fiber, replica::ShardPath(ShardId(0))));
  const runtime::Environment& own = environment_;
  runtime::Environment reading{own.node,    own.shard,        own.scheduler, own.clock,
                               own.random,  own.network,      disk,          own.offload,
                               own.mailbox, own.fault_points, own.trace};
  replica::NodeShared shared(1);
  fiber::Event never;
  return replica::RunNode(fiber, reading, options, shared, never);
}

}  // namespace lockstep::server
