#include "cli/backup/snapshot_restore.h"

#include <cstdio>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/backup/snapshot_file.h"
#include "cli/command.h"
#include "cli/progress_bar.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/recovery/directory_builder.h"
#include "kv/backup/etcd_import.h"
#include "kv/backup/etcd_snapshot.h"
#include "kv/cluster/backup.h"
#include "net/system_devices.h"

namespace lockstep::cli {
namespace {

constexpr char kWhat[] = "snapshot restore";
constexpr GroupId kKeys(1);

// The SHA-256 of the database.
absl::StatusOr<std::string> Examine(Fiber& fiber, const RestoreSettings& settings,
                                    kv::EtcdFacts* facts) {
  ProgressBar progress("verified");
  ASSIGN_OR_RETURN(const auto file,
                   OpenSnapshotFile(fiber, settings.file, settings.key_file, progress.OnBytes()));
  bbolt::Source& content = *file;
  ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, content));
  if (!kv::HasDigest(content.size()) && !settings.skips_hash) {
    return absl::DataLossError(
        "there is no SHA-256 at its end: it was cut short, or is the copy of a member's database. "
        "If "
        "it is a copy, restore it with --skip-hash-check");
  }
  ASSIGN_OR_RETURN(const kv::SnapshotDigest digest, kv::ReadDigest(fiber, content));
  if (!settings.skips_hash) RETURN_IF_ERROR(digest.Check());
  ASSIGN_OR_RETURN(*facts, snapshot.ReadFacts(fiber));
  return digest.actual;
}

absl::StatusOr<kv::Imported> Import(Fiber& fiber, const RestoreSettings& settings,
                                    const kv::EtcdFacts& facts, machine::OrderedStore& store) {
  ProgressBar progress("restored");
  ASSIGN_OR_RETURN(const auto file,
                   OpenSnapshotFile(fiber, settings.file, settings.key_file, progress.OnBytes()));
  ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, *file));
  kv::Renumbering renumber;
  if (settings.renumbers) {
    // A reader visits each page only once.
    ASSIGN_OR_RETURN(kv::EtcdSnapshot first_pass, kv::EtcdSnapshot::Open(fiber, *file));
    ASSIGN_OR_RETURN(renumber, kv::Renumbering::Of(fiber, first_pass, facts));
  }
  const auto rows = store.Group(kKeys);
  ASSIGN_OR_RETURN(const kv::Imported imported,
                   kv::ImportSnapshot(fiber, snapshot, facts, settings.bump, *rows, renumber));
  if (!settings.skips_to_clock) return imported;
  auto transaction = rows->Begin();
  RETURN_IF_ERROR(kv::OpenRevisionGap(fiber, *transaction));
  RETURN_IF_ERROR(replica::CommitWaiting(fiber, *rows, std::move(transaction)));
  return imported;
}

}  // namespace

absl::Status Restore(const RestoreSettings& settings) {
  server::RestoreTarget target = settings.target;
  if (target.data_dir.empty()) target.data_dir = target.node.name + ".lockstep";
  ASSIGN_OR_RETURN(replica::NodeConfig config, replica::ParseMembership(target.node));
  config.node.backup.service = system::kServiceName;
  replica::Identity identity;
  identity.node = config.self;
  identity.shard_count = config.shards;
  identity.initial = replica::InitialMembers(config.node.members, config.node.names);
  kv::EtcdFacts facts;
  RETURN_IF_ERROR(InFiber([&](Fiber& fiber) -> absl::Status {
    const absl::StatusOr<std::string> digest = Examine(fiber, settings, &facts);
    if (!digest.ok()) return NamingFile(settings.file, digest.status());
    // Members that were restored from other files, or not at all, are strangers.
    identity.cluster = replica::SeededCluster(
        config.node.cluster, absl::StrCat(*digest, " v", wire::kProtocolVersion, " ", settings.bump,
                                          settings.skips_to_clock ? " ticks" : " counted",
                                          settings.renumbers ? " renumbered" : ""));
    return absl::OkStatus();
  }));
  // A sole member has nobody to agree with, so it also differs from earlier restores of this file.
  if (identity.initial.size() == 1) {
    const uint64_t nonce = net::SystemRandom().Draw("restore.cluster");
    identity.cluster = replica::SeededCluster(identity.cluster, absl::StrCat(nonce));
  }
  absl::StatusOr<kv::Imported> imported;
  const auto fill =
      [&](Fiber& fiber,
          const replica::ShardStores& stores) -> absl::StatusOr<std::vector<replica::GroupSeed>> {
    imported = Import(fiber, settings, facts, stores.Of(kKeys));
    RETURN_IF_ERROR(NamingFile(settings.file, imported.status()));
    ASSIGN_OR_RETURN(const replica::GroupSeed seed,
                     replica::SeedState(fiber, identity, kKeys, stores.Of(kKeys)));
    return std::vector{seed};
  };
  RETURN_IF_ERROR(server::RestoreIntoBlocking(
      target, config, [&](Fiber& fiber, runtime::Environment& environment) {
        return replica::BuildDirectory(fiber, environment, config.node, identity, fill);
      }));
  std::printf("restored %s to %s: member %s of %zu, revision %lld, %llu versions of keys\n",
              settings.file.c_str(), target.data_dir.c_str(), target.node.name.c_str(),
              config.node.members.size(), static_cast<long long>(imported->head.revision),
              static_cast<unsigned long long>(imported->versions));
  if (imported->head.revision >= kv::kFirstLongRevision) {
    PrintError(kWhat,
               "warning: revisions have more than 14 digits, which Lua clients round; "
               "--renumber-revisions shortens them");
  }
  if (!facts.alarms.empty()) {
    PrintError(
        kWhat,
        "the old cluster had alarms, and the new one has them, too: see `etcdctl alarm list`, and "
        "take them back with `etcdctl alarm disarm`");
  }
  return absl::OkStatus();
}

}  // namespace lockstep::cli
