#include "kv/standby/snapshot_load.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "kv/backup/etcd_import.h"
#include "kv/backup/etcd_snapshot.h"

namespace lockstep::kv {
namespace {

constexpr Duration kSnapshotStallMax = Seconds(120);
constexpr limits::Tunable<size_t> kSnapshotWriteBytes{"standby.snapshot_write_bytes",
                                                      size_t{1} << 20, 512, 65536};

std::string DownloadedSnapshotPath() { return replica::ShardPath(ShardId(0)) + "/etcd-snapshot"; }

class DownloadedSnapshot final : public runtime::ByteSource {
 public:
  // It needs room for `copies` times its size.
  DownloadedSnapshot(runtime::Disk& disk, uint64_t copies) : disk_(disk), copies_(copies) {}

  absl::Status Download(Fiber& fiber, EtcdSource& etcd) {
    RemoveDownloadedSnapshot(fiber, disk_);
    ASSIGN_OR_RETURN(const EtcdSource::Stream stream, etcd.OpenSnapshot(fiber));
    ASSIGN_OR_RETURN(file_,
                     disk_.Open(fiber, DownloadedSnapshotPath(), runtime::OpenMode::kCreate));
    std::string unwritten;
    etcdserverpb::SnapshotResponse response;
    for (std::string bytes; stream->Read(fiber, &bytes, fiber.now() + kSnapshotStallMax);) {
      if (!response.ParseFromString(bytes))
        return absl::UnavailableError("etcd: a part of its snapshot is malformed");
      if (size_ == 0 && unwritten.empty())
        RETURN_IF_ERROR(CheckRoom(fiber, response.remaining_bytes()));
      unwritten += response.blob();
      if (unwritten.size() >= kSnapshotWriteBytes()) RETURN_IF_ERROR(Append(fiber, unwritten));
    }
    if (!stream->is_done() || !stream->status().ok()) return EtcdSource::FailureOf(*stream);
    RETURN_IF_ERROR(Append(fiber, unwritten));
    if (!HasDigest(size_)) return absl::UnavailableError("etcd: its snapshot is cut short");
    ASSIGN_OR_RETURN(const SnapshotDigest digest, ReadDigest(fiber, *this));
    return digest.Check();
  }

  absl::Status Read(Fiber& fiber, uint64_t offset, absl::Span<char> into) override {
    ASSIGN_OR_RETURN(const size_t bytes, file_->Read(fiber, offset, into));
    return bytes == into.size() ? absl::OkStatus()
                                : absl::UnavailableError("the downloaded snapshot has shrunk");
  }
  uint64_t size() const override { return size_; }

 private:
  absl::Status CheckRoom(Fiber& fiber, uint64_t bytes) {
    const absl::StatusOr<runtime::Space> space = disk_.FreeSpace(fiber);
    if (!space.ok() || space->free_bytes / copies_ >= bytes) return absl::OkStatus();
    return absl::ResourceExhaustedError(absl::StrCat("etcd's snapshot needs ", copies_ * bytes,
                                                     " bytes, but the disk has ", space->free_bytes,
                                                     " free"));
  }

  absl::Status Append(Fiber& fiber, std::string& bytes) {
    RETURN_IF_ERROR(file_->Write(fiber, size_, bytes));
    size_ += bytes.size();
    bytes.clear();
    return absl::OkStatus();
  }

  runtime::Disk& disk_;
  const uint64_t copies_;
  std::unique_ptr<runtime::File> file_;
  uint64_t size_ = 0;
};

using SnapshotUse = absl::FunctionRef<absl::Status(EtcdSnapshot&, const EtcdFacts&)>;

absl::Status UseSnapshot(Fiber& fiber, EtcdSource& etcd, runtime::Disk& disk, uint64_t copies,
                         SnapshotUse use) {
  const absl::Status status = [&]() -> absl::Status {
    DownloadedSnapshot file(disk, copies);
    RETURN_IF_ERROR(file.Download(fiber, etcd));
    ASSIGN_OR_RETURN(EtcdSnapshot snapshot, EtcdSnapshot::Open(fiber, file));
    ASSIGN_OR_RETURN(const EtcdFacts facts, snapshot.ReadFacts(fiber));
    return use(snapshot, facts);
  }();
  RemoveDownloadedSnapshot(fiber, disk);
  // A damaged download says nothing about etcd's history.
  return absl::IsDataLoss(status) ? absl::UnavailableError(status.message()) : status;
}

StandbyStep UsersStepOf(const EtcdFacts& facts) {
  StandbyStep step;
  StandbyStep::Users& users = *step.mutable_users();
  users.set_is_enabled(facts.auth.is_on);
  users.set_revision(facts.auth.revision);
  for (const auto& [name, user] : facts.users) {
    users.add_user_names(name);
    users.add_users(EncodeUser(name, user));
  }
  for (const auto& [name, role] : facts.roles) {
    users.add_role_names(name);
    users.add_roles(EncodeRole(name, role));
  }
  return step;
}

absl::Status LoadVersions(Fiber& fiber, EtcdSnapshot& snapshot, StandbyGroup& group) {
  StandbyStep step;
  size_t bytes = 0;
  const auto add = [&](const EtcdRowPlace& place, const mvccpb::KeyValue& row) -> absl::Status {
    RETURN_IF_ERROR(CheckRow(place, row));
    StandbyVersion& version = *step.mutable_versions()->add_versions();
    version.set_revision(place.revision.main);
    version.set_sub_revision(place.revision.sub);
    version.set_is_deletion(place.is_tombstone);
    *version.mutable_kv() = row;
    bytes += version.ByteSizeLong();
    if (bytes < kStandbyStepBytes()) return absl::OkStatus();
    bytes = 0;
    return group.Propose(fiber, std::exchange(step, {}));
  };
  RETURN_IF_ERROR(snapshot.VisitRows(fiber, add));
  return step.has_versions() ? group.Propose(fiber, std::move(step)) : absl::OkStatus();
}

}  // namespace

absl::Status LoadKeyspace(Fiber& fiber, EtcdSource& etcd, StandbyGroup& group,
                          runtime::Disk& disk) {
  ASSIGN_OR_RETURN(const etcdserverpb::ResponseHeader header, etcd.ReadHeader(fiber));
  StandbyStep step;
  step.mutable_wipe();
  do {
    RETURN_IF_ERROR(group.Propose(fiber, step));
  } while (group.state().has_more());
  const auto load = [&](EtcdSnapshot& snapshot, const EtcdFacts& facts) -> absl::Status {
    // The users come first, because a backup of the keys must need them.
    RETURN_IF_ERROR(group.Propose(fiber, UsersStepOf(facts)));
    step.mutable_begin_load()->set_source_cluster(header.cluster_id());
    step.mutable_begin_load()->set_compacted(facts.compacted);
    RETURN_IF_ERROR(group.Propose(fiber, step));
    RETURN_IF_ERROR(LoadVersions(fiber, snapshot, group));
    LeaseTtlMap ttls;
    for (const EtcdLease& lease : facts.leases) ttls[lease.id] = lease.ttl;
    *step.mutable_end_load() = EncodeStandbyLeases(ttls);
    return group.Propose(fiber, step);
  };
  return UseSnapshot(fiber, etcd, disk, /*copies=*/2, load);
}

absl::Status LoadUsers(Fiber& fiber, EtcdSource& etcd, StandbyGroup& group, runtime::Disk& disk) {
  return UseSnapshot(fiber, etcd, disk, /*copies=*/1, [&](EtcdSnapshot&, const EtcdFacts& facts) {
    return group.Propose(fiber, UsersStepOf(facts));
  });
}

void RemoveDownloadedSnapshot(Fiber& fiber, runtime::Disk& disk) {
  disk.Remove(fiber, DownloadedSnapshotPath()).IgnoreError();
}

}  // namespace lockstep::kv
