#include "server/restart/host_rehearsal.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "disk/access_probes.h"
#include "disk/posix_disk.h"
#include "disk/rereading.h"
#include "framework/base/status_macros.h"
#include "framework/log/sync_mark.h"
#include "framework/members/peer_address.h"
#include "framework/node/directory/identity_fit.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/peers/peer_schemes.h"
#include "net/bind_probe.h"
#include "net/socket_address.h"
#include "server/backups/offloaded.h"
#include "server/config/log_outputs.h"
#include "server/directory/etcd_fence.h"
#include "server/directory/log_place.h"
#include "server/directory/node_directory.h"
#include "server/directory/restore_target.h"
#include "server/directory/self_signed.h"
#include "server/serve_identity.h"
#include "server/tls_files.h"

namespace lockstep::server {

const char kCorrectFilesAdvice[] =
    "Keep it running, and put the file back or correct its configuration. If it is to restart with "
    "other flags, try those on its host with --check-restart.";
const char kDirectoryAdvice[] =
    "Keep it running, and put its directory back as it was. If that cannot be done, take a backup "
    "now, and replace the member.";

namespace {

constexpr char kKeyAdvice[] =
    "Keep it running, and put the key back. To rotate, name the old key in "
    "--previous-encryption-key-file. If the key is lost, take a backup now, and replace the "
    "member.";
constexpr char kWritingAdvice[] =
    "On its host, correct the owner and mode, mount the file system for writing, or free space and "
    "inodes.";
constexpr char kSocketAdvice[] =
    "On its host, create that directory and let it write there. If its socket is gone, restart it.";
constexpr char kPortAdvice[] =
    "Give its host that address back or free the port, or correct the --listen flags.";
constexpr char kCertificateAdvice[] =
    "Put back the certificate that worked, or issue one that is valid now for the host in its peer "
    "URL, from a CA that the members trust (docs/operations/tls.md).";

absl::Status WithSubject(absl::string_view subject, const absl::Status& status) {
  return status.ok() ? status
                     : absl::Status(status.code(), absl::StrCat(subject, ": ", status.message()));
}

std::vector<runtime::Address> ListenAddressesOf(const replica::NodeOptions& node) {
  std::vector<runtime::Address> all;
  for (const auto* some : {&node.peer_listen, &node.client_listen, &node.client_listen_plain,
                           &node.metrics_listen, &node.metrics_listen_tls}) {
    for (const runtime::Address& one : *some) {
      if (!absl::StartsWith(one, net::kUnixPrefix)) all.push_back(replica::WithoutScheme(one));
    }
  }
  return all;
}

absl::Status ProbeSocketDirectoriesBlocking(const replica::NodeOptions& node) {
  for (const auto* some : {&node.client_listen, &node.client_listen_plain, &node.metrics_listen}) {
    for (const runtime::Address& one : *some) {
      if (!absl::StartsWith(one, net::kUnixPrefix)) continue;
      const std::string directory =
          std::filesystem::path(one.substr(net::kUnixPrefix.size())).parent_path();
      if (!directory.empty())
        RETURN_IF_ERROR(WithSubject(one, disk::ProbeNewFileBlocking(directory)));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckIsOwnDataBlocking(const ServePlan& plan) {
  ASSIGN_OR_RETURN(const auto identity, ReadIdentityBlocking(plan.data_dir));
  if (identity) return CheckIsOwnDirectory(*identity, plan.config);
  return absl::FailedPreconditionError(absl::StrCat(
      "--data-dir ", plan.data_dir,
      " has no member's data (shard-0/IDENTITY is missing), so a start would begin empty"));
}

absl::Status CheckShard(Fiber& fiber, runtime::Disk& disk, const replica::NodeConfig& config,
                        ShardId shard) {
  const std::string directory = replica::ShardPath(shard);
  ASSIGN_OR_RETURN(const replica::Identity found, replica::ReadIdentity(fiber, disk, directory));
  // A start converts the encryption before it claims the directory.
  const uint32_t format =
      replica::FormatWithEncryption(replica::FormatOf(config.node.protocol_version_max),
                                    replica::IsEncryptedFormat(found.format_version));
  RETURN_IF_ERROR(replica::CheckIdentityFits(
      found, {format, config.node.cluster, config.self, config.shards, found.directory, {}}));
  return replica::CheckLogIsPresent(fiber, disk, directory);
}

// The log writes its files in place, and recycles old segments.
absl::Status ProbeLogFilesBlocking(const std::string& log) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(log, error), end; !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename();
    if (name.ends_with(".log") || replica::IsSyncMarkName(name) || name == "LOCK")
      RETURN_IF_ERROR(disk::ProbeChangingBlocking(it->path()));
  }
  return absl::OkStatus();
}

}  // namespace

std::string PortOfAddress(const runtime::Address& address) {
  return address.substr(std::min(address.rfind(':'), address.size()));
}

bool HostRehearsal::Passes(const absl::Status& status, const std::string& way_out) {
  if (!status.ok()) obstacles_.push_back({std::string(status.message()), way_out});
  return status.ok();
}

void HostRehearsal::CheckFiles(Fiber& fiber, const std::string& service) {
  if (Offloaded(fiber, offload_, [&] { return CheckDirectoryBlocking(service); })) {
    CheckShards(fiber);
    if (obstacles_.empty())
      offload_.Run(fiber, runtime::Lane::kGeneral, [&] { CheckWritingBlocking(); });
  }
  CheckCredentials(fiber);
}

bool HostRehearsal::CheckDirectoryBlocking(const std::string& service) {
  for (const std::string& name : plan_.log_outputs) {
    if (name != kStandardError && name != kStandardOutput)
      Passes(WithSubject("--log-outputs", disk::ProbeWritingBlocking(name)), kCorrectFilesAdvice);
  }
  const std::string& path = plan_.data_dir;
  if (const auto audit = plan_.shared_settings.find("audit-log");
      audit != plan_.shared_settings.end() && audit->second == "true")
    Passes(disk::ProbeChangingBlocking(path + "/audit.log"), kWritingAdvice);
  Passes(ProbeSocketDirectoriesBlocking(plan_.config.node), kSocketAdvice);
  return Passes(CheckIsNotEtcdsBlocking(path), kDirectoryAdvice) &&
         Passes(CheckIsRestored(path), kDirectoryAdvice) &&
         Passes(CheckIsOwnDataBlocking(plan_), kDirectoryAdvice) &&
         Passes(CheckServiceBlocking(path, service), kDirectoryAdvice) &&
         Passes(CheckLogPlacesBlocking(path, plan_.wal_dir, plan_.config.shards), kDirectoryAdvice);
}

void HostRehearsal::CheckShards(Fiber& fiber) {
  const auto disk = Offloaded(fiber, offload_, [&] {
    return disk::PosixDisk::OpenBlocking(offload_, plan_.data_dir, "none");
  });
  if (!Passes(disk.status(), kDirectoryAdvice)) return;
  const std::string& key_file = plan_.encryption_key_file;
  Passes(WithSubject(key_file.empty() ? plan_.data_dir : "--encryption-key-file " + key_file,
                     encryption::CheckMasterKeys(fiber, **disk, plan_.master_keys,
                                                 plan_.config.node.store_name)),
         kKeyAdvice);
  for (ShardId shard(0); shard.value() < plan_.config.shards; ++shard) {
    if (!Passes(CheckShard(fiber, **disk, plan_.config, shard), kDirectoryAdvice)) return;
  }
}

void HostRehearsal::CheckWritingBlocking() {
  const auto is_usable = [this](const std::string& directory) {
    return Passes(disk::ProbeContentsBlocking(directory), kWritingAdvice);
  };
  const auto takes_file = [this](const std::string& directory) {
    return Passes(disk::ProbeNewFileBlocking(directory), kWritingAdvice);
  };
  if (!is_usable(plan_.data_dir) || !takes_file(plan_.data_dir) ||
      !Passes(disk::ProbeWritingBlocking(plan_.data_dir + "/LOCK"), kWritingAdvice))
    return;
  for (ShardId id(0); id.value() < plan_.config.shards; ++id) {
    const std::string shard = absl::StrCat(plan_.data_dir, "/", replica::ShardPath(id));
    const std::string store = absl::StrCat(shard, "/", plan_.config.node.store_name);
    const std::string log = shard + "/log";
    std::error_code ignored;
    if (!is_usable(shard)) return;
    // The log may have a disk of its own, or be about to move to one.
    if (std::filesystem::exists(log, ignored) && !(is_usable(log) && takes_file(log))) return;
    if (!Passes(ProbeLogFilesBlocking(log), kWritingAdvice) ||
        !Passes(disk::ProbeChangingBlocking(store + "/LOCK"), kWritingAdvice))
      return;
    // A member without a store fetches one, but this would be the time to know.
    if (!std::filesystem::exists(store, ignored)) continue;
    if (!is_usable(store) ||
        !Passes(disk::ProbeReadingBlocking(store + "/CURRENT"), kDirectoryAdvice))
      return;
  }
}

absl::StatusOr<PortCredentials> HostRehearsal::LoadPort(Fiber& fiber, const char* use,
                                                        const replica::TlsPort& port) {
  const std::string subject = absl::StrCat("its ", use, " certificate ", port.certificate_file);
  auto texts = Offloaded(fiber, offload_, [&] {
    const disk::Rereading rereading;
    return ReadCredentialsBlocking(port);
  });
  RETURN_IF_ERROR(WithSubject(subject, texts.status()));
  PortCredentials loaded{*std::move(texts), port.policy};
  RETURN_IF_ERROR(WithSubject(subject, trials_.Load(fiber, loaded).status()));
  return loaded;
}

void HostRehearsal::CheckCredentials(Fiber& fiber) {
  replica::NodeConfig config = plan_.config;
  offload_.Run(fiber, runtime::Lane::kGeneral,
               [&] { FindSelfSignedBlocking(plan_.data_dir, config); });
  if (config.client_tls)
    Passes(LoadPort(fiber, "client", *config.client_tls).status(), kCorrectFilesAdvice);
  if (config.metrics_tls)
    Passes(LoadPort(fiber, "metrics", *config.metrics_tls).status(), kCorrectFilesAdvice);
  dialing_ = replica::PeerNetwork::NoCertificates();
  if (config.peer_tls) {
    dialing_ = LoadPort(fiber, "peer", *config.peer_tls);
    if (!Passes(dialing_.status(), kCorrectFilesAdvice)) return;
    serving_ = *dialing_;
  }
  if (config.peer_dial_tls) {
    dialing_ = LoadPort(fiber, "peer-client", *config.peer_dial_tls);
    // A member that listens in the clear needs them only for https peers.
    if (config.peer_tls) Passes(dialing_.status(), kCorrectFilesAdvice);
  }
  if (!plan_.join || plan_.join->certificate_file ==
                         config.client_tls.value_or(replica::TlsPort()).certificate_file)
    return;
  replica::TlsPort joining;
  joining.certificate_file = plan_.join->certificate_file;
  joining.key_file = plan_.join->key_file;
  if (std::ranges::any_of(plan_.join->endpoints,
                          [](const auto& url) { return replica::IsHttps(url); }))
    Passes(LoadPort(fiber, "--join", joining).status(), kCorrectFilesAdvice);
}

void HostRehearsal::CheckPorts(Fiber& fiber, const replica::NodeOptions* running) {
  const auto may_be_taken = [&](const runtime::Address& address) {
    return running == nullptr || std::ranges::count(ListenAddressesOf(*running),
                                                    PortOfAddress(address), PortOfAddress) > 0;
  };
  offload_.Run(fiber, runtime::Lane::kGeneral, [&] {
    for (const runtime::Address& address : ListenAddressesOf(plan_.config.node)) {
      // A start binds it in whichever families the host has.
      const bool is_wildcard = address.starts_with("[::]:");
      const absl::Status bound =
          net::ProbeBindingBlocking(is_wildcard ? PortOfAddress(address) : address);
      if (!absl::IsAlreadyExists(bound) || !may_be_taken(address)) Passes(bound, kPortAdvice);
    }
  });
}

void HostRehearsal::CheckOwnCertificates(Fiber& fiber, const replica::MemberList& list) {
  const replica::NodeConfig& config = plan_.config;
  const replica::Member* const self = list.Find(config.self);
  if (self == nullptr || self->peers.empty() || list.members.size() == 1) return;
  const absl::string_view scheme = replica::SchemeIn(self->peers.front());
  if (!scheme.empty() && scheme != config.peer_scheme()) {
    obstacles_.push_back(
        {absl::StrCat("its peers dial ", self->peers.front(), ", but it would listen with ",
                      config.peer_scheme()),
         "Change its --listen-peer-urls, and try the new flags on its host with --check-restart. "
         "Or change its URL back with lockstep member update."});
  }
  if (!serving_ || !config.peer_tls || config.peer_tls->self_signed) return;
  const auto accepts = [&](const replica::TlsPort& port, const absl::Status& verdict) {
    return Passes(
        WithSubject("its peers would refuse the certificate " + port.certificate_file, verdict),
        kCertificateAdvice);
  };
  if (!accepts(*config.peer_tls,
               trials_.TryAsServer(fiber, TrustingItself(*serving_), self->peers)) ||
      !accepts(config.peer_dial_tls.value_or(*config.peer_tls),
               trials_.TryAsClient(fiber, TrustingItself(*dialing_))))
    return;
  // No probe shows the peers a certificate that only serves. They likely trust what this member
  // does, if that covers its other certificate.
  if (config.peer_dial_tls && trials_.TryAsClient(fiber, *dialing_).ok())
    accepts(*config.peer_tls, trials_.TryAsServer(fiber, *serving_, self->peers));
}

absl::StatusOr<TlsTrials::Context> HostRehearsal::DialingContext(Fiber& fiber) {
  return dialing_.ok() ? trials_.Load(fiber, *dialing_) : dialing_.status();
}

std::shared_ptr<runtime::Network> HostRehearsal::PeerDialer(Fiber& fiber) {
  return trials_.PeerDialer(DialingContext(fiber), plan_.config.peer_tls.has_value());
}

}  // namespace lockstep::server
