// `lockstep snapshot`: saving, examining and restoring snapshots of etcd and of Lockstep.
#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <cstdio>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/backup/clear_backup.h"
#include "cli/backup/snapshot_file.h"
#include "cli/backup/snapshot_restore.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/keyspace.h"
#include "cli/progress_bar.h"
#include "cli/table.h"
#include "disk/plain_file.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "kv/backup/etcd_import.h"
#include "kv/backup/etcd_snapshot.h"
#include "kv/backup/revision_bump.h"
#include "kv/cluster/catalog.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kSnapshotFooter[] = R"(
Snapshots use etcd's format: etcdctl and etcdutl can read them, and Lockstep reads snapshots from
etcd 3.4 to 3.6. A snapshot holds one keyspace; `lockstep backup` covers a whole cluster.

Examples:
  lockstep snapshot save backup.db --endpoints 10.0.0.1:2379
  lockstep snapshot status backup.db -w table
  lockstep snapshot restore backup.db --data-dir /var/lib/lockstep --name n1 \
      --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 \
      --initial-advertise-peer-urls http://10.0.0.1:2380
  openssl rand -hex 32 > key; lockstep snapshot save backup.sealed --backup-key-file key

Restore every member from the same file, each with its own --name and directory. Then start them
as usual.

Exit status: 0 success; 1 failure, such as a corrupt file; 2 usage error; 3 endpoint unreachable.)";

int ExitCodeOf(const std::string& what, const absl::Status& status) {
  if (status.ok()) return kExitOk;
  PrintError(what, std::string(status.message()));
  return kExitFailed;
}

// ---- save

struct SaveFlags final {
  std::string keyspace;
  ClientOptions client;
  std::string file;
  std::string key_file;
};

// Where blobs go; checks the last one, which is the checksum of the others.
class Saving final {
 public:
  Saving(std::unique_ptr<disk::OutputFile> file, const std::optional<crypto::SecretKey>& key)
      : file_(std::move(file), key) {}

  absl::Status Add(const std::string& blob) {
    if (!last_.empty()) hash_.Add(last_);
    last_ = blob;
    bytes_ += blob.size();
    return file_.AppendBlocking(blob);
  }
  absl::Status Finish() {
    if (last_.size() != edge::kSha256Bytes || hash_.Finish() != last_) {
      return absl::DataLossError(
          "what arrived is not whole: its SHA-256 does not fit. Save it again");
    }
    return file_.CommitBlocking();
  }
  uint64_t bytes() const { return bytes_; }

 private:
  SnapshotOutput file_;
  edge::RunningSha256 hash_;
  std::string last_;
  uint64_t bytes_ = 0;
};

absl::Status SaveBlobs(Fiber& fiber, edge::GrpcClientStream& stream, const std::string& endpoint,
                       Saving& saving) {
  ProgressBar progress("saved");
  etcdserverpb::SnapshotResponse piece;
  for (std::string message; stream.Read(fiber, &message);) {
    if (!piece.ParseFromString(message))
      return absl::DataLossError(endpoint + ": the answer is malformed");
    RETURN_IF_ERROR(saving.Add(piece.blob()));
    progress.ShowBytes(saving.bytes(), saving.bytes() + piece.remaining_bytes());
  }
  return absl::OkStatus();
}

int Receive(Fiber& fiber, Client& client, Saving& saving) {
  constexpr char kWhat[] = "snapshot save";
  const std::string& endpoint = client.endpoints().front();
  std::unique_ptr<edge::GrpcClientStream> stream;
  const edge::GrpcResult opened = client.endpoint(0).OpenStream(
      fiber, "/etcdserverpb.Maintenance/Snapshot", fiber.now() + Seconds(10), stream);
  if (!opened.ok()) {
    PrintError(kWhat, absl::StrCat(endpoint, ": ", opened.message));
    return kExitUnreachable;
  }
  stream->Write(fiber, "");
  stream->EndWrites();
  if (const absl::Status saved = SaveBlobs(fiber, *stream, endpoint, saving); !saved.ok())
    return ExitCodeOf(kWhat, saved);
  if (stream->status().ok()) return ExitCodeOf(kWhat, saving.Finish());
  PrintError(kWhat, absl::StrCat(endpoint, ": ", stream->status().message));
  return stream->outcome() == edge::GrpcOutcome::kNeverSent ? kExitUnreachable : kExitFailed;
}

void WarnIfLeaderless(Fiber& fiber, Client& client) {
  const edge::GrpcResult answer = client.endpoint(0).Call(
      fiber, "/etcdserverpb.Maintenance/Status", "", fiber.now() + client.command_timeout());
  etcdserverpb::StatusResponse status;
  if (!answer.ok() || !status.ParseFromString(answer.response) || status.leader() != 0) return;
  PrintError("snapshot save",
             "warning: this member has no leader, so the snapshot may lack acknowledged writes. "
             "If another member has a quorum, save from that one");
}

// etcd and the ports of further keyspaces have no such method.
void NameWhatIsLeftOut(Fiber& fiber, Client& client) {
  const edge::GrpcResult answer = client.endpoint(0).Call(
      fiber, "/lockstep.admin.v1.Admin/Status", "", fiber.now() + client.command_timeout());
  admin::v1::StatusResponse status;
  if (!answer.ok() || !status.ParseFromString(answer.response)) return;
  std::vector<std::string> missing;
  size_t partitions = 0;
  for (const auto& group : status.groups()) {
    if (group.keyspace().empty()) {
      ++partitions;
    } else if (group.keyspace() != system::kMainKeyspace) {
      missing.push_back("keyspace " + group.keyspace());
    }
  }
  if (partitions > 0) missing.push_back(absl::StrCat(partitions, " partition(s)"));
  if (missing.empty()) return;
  PrintError("snapshot save",
             absl::StrCat("warning: the snapshot has only the keyspace main. It leaves out: ",
                          absl::StrJoin(missing, ", "), ". `lockstep backup create` saves all"));
}

int Save(SaveFlags& flags) {
  constexpr char kWhat[] = "snapshot save";
  if (flags.client.endpoints.size() != 1) {
    PrintError(kWhat, absl::StrCat("a snapshot is one member's: name one of --endpoints ",
                                   absl::StrJoin(flags.client.endpoints, ",")));
    return kExitUsage;
  }
  const auto key = ReadKeyForOutput(flags.key_file, flags.file);
  if (!key.ok()) {
    PrintError(kWhat, std::string(key.status().message()));
    return kExitUsage;
  }
  ClientOptions main_port = flags.client;
  if (const int code = EnterEtcdKeyspace(kWhat, flags.keyspace, flags.client); code != kExitOk)
    return code;
  auto file = disk::OutputFile::CreateBlocking(flags.file);
  if (!file.ok()) return ExitCodeOf(kWhat, file.status());
  Saving saving(*std::move(file), *key);
  const int exit_code = RunClient(kWhat, flags.client, [&](Fiber& fiber, Client& client) {
    const int received = Receive(fiber, client, saving);
    if (received != kExitOk) return received;
    WarnIfLeaderless(fiber, client);
    NameWhatIsLeftOut(fiber, client);
    if (!*key) WarnIfMemberIsEncrypted(fiber, kWhat, client, 0);
    return received;
  });
  // Only the main port tells whether its member is encrypted.
  if (exit_code == kExitOk && !*key && main_port.endpoints != flags.client.endpoints) {
    main_port.password = flags.client.password;
    RunClient(kWhat, main_port, [&](Fiber& fiber, Client& client) {
      WarnIfMemberIsEncrypted(fiber, kWhat, client, 0);
      return kExitOk;
    });
  }
  if (exit_code == kExitOk) {
    std::printf("Snapshot saved at %s (%s)\n", flags.file.c_str(),
                FormatBytes(static_cast<int64_t>(saving.bytes())).c_str());
  }
  return exit_code;
}

// ---- status, verify

struct FileFlags final {
  std::string file;
  std::string key_file;
  std::string format = "simple";
  ClientOptions unused;
};

absl::Status WithFile(const FileFlags& flags,
                      const std::function<absl::Status(Fiber&, bbolt::Source&)>& work) {
  return InFiber([&](Fiber& fiber) -> absl::Status {
    ASSIGN_OR_RETURN(const auto file, OpenSnapshotFile(fiber, flags.file, flags.key_file));
    absl::Status status = work(fiber, *file);
    if (status.ok()) return status;
    return absl::Status(status.code(), absl::StrCat(flags.file, ": ", status.message()));
  });
}

std::string Format(const kv::EtcdSnapshot::Status& status, const std::string& format) {
  if (format == "json") {
    return absl::StrCat(boost::json::serialize(boost::json::object{{"hash", status.hash},
                                                                   {"revision", status.revision},
                                                                   {"totalKey", status.rows},
                                                                   {"totalSize", status.bytes}}),
                        "\n");
  }
  if (format == "fields") {
    return absl::StrCat("\"Hash\" : ", status.hash, "\n\"Revision\" : ", status.revision,
                        "\n\"Keys\" : ", status.rows, "\n\"Size\" : ", status.bytes, "\n");
  }
  const std::vector<std::string> row = {absl::StrCat(absl::Hex(status.hash)),
                                        absl::StrCat(status.revision), absl::StrCat(status.rows),
                                        FormatBytes(static_cast<int64_t>(status.bytes))};
  if (format == "simple") return absl::StrCat(absl::StrJoin(row, ", "), "\n");
  return FormatTable({"HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"}, {row});
}

absl::Status PrintStatus(const FileFlags& flags) {
  return WithFile(flags, [&](Fiber& fiber, bbolt::Source& content) -> absl::Status {
    ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, content));
    ASSIGN_OR_RETURN(const kv::EtcdSnapshot::Status status, snapshot.ReadStatus(fiber));
    std::printf("%s", Format(status, flags.format).c_str());
    return absl::OkStatus();
  });
}

absl::Status Verify(const FileFlags& flags) {
  return WithFile(flags, [&](Fiber& fiber, bbolt::Source& content) -> absl::Status {
    ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, content));
    ASSIGN_OR_RETURN(const kv::SnapshotDigest digest, kv::ReadDigest(fiber, content));
    RETURN_IF_ERROR(digest.Check());
    ASSIGN_OR_RETURN(const kv::EtcdFacts facts, snapshot.ReadFacts(fiber));
    int64_t revision = facts.compacted;
    uint64_t versions = 0;
    RETURN_IF_ERROR(
        snapshot.VisitRows(fiber, [&](const kv::EtcdRowPlace& place, const mvccpb::KeyValue& row) {
          revision = std::max(revision, place.revision.main);
          ++versions;
          return kv::CheckRow(place, row);
        }));
    std::printf("%s is whole: revision %lld, %llu versions of keys, %zu leases, %zu users\n",
                flags.file.c_str(), static_cast<long long>(revision),
                static_cast<unsigned long long>(versions), facts.leases.size(), facts.users.size());
    if (digest.stored.empty()) {
      PrintError("snapshot verify",
                 "it is a copy of a member's database, without a SHA-256: that no value in it was "
                 "changed cannot be told");
    }
    return absl::OkStatus();
  });
}

CLI::App* AddFileCommand(CLI::App& parent, const char* name, const char* help, FileFlags& flags) {
  CLI::App* const app = parent.add_subcommand(name, help);
  app->add_option("FILE", flags.file, "The snapshot")->required();
  AddKeyFlag(*app, flags.key_file);
  AcceptClientFlags(*app, flags.unused);
  app->footer(kSnapshotFooter);
  return app;
}

// ---- restore

struct RestoreFlags final {
  RestoreSettings settings;
  bool marks_compacted = true;
  ClientOptions unused;
};

int RunRestore(RestoreFlags& flags, bool has_mark, bool has_bump) {
  constexpr char kWhat[] = "snapshot restore";
  RestoreSettings& settings = flags.settings;
  if (has_mark && !flags.marks_compacted && !has_bump) settings.bump = 0;
  settings.skips_to_clock = !has_bump && settings.bump > 0;
  std::string wrong;
  if (settings.bump < 0 || settings.bump > std::numeric_limits<int64_t>::max() / 2) {
    wrong = absl::StrCat("--bump-revision ", settings.bump, " is out of range");
  } else if (has_mark && flags.marks_compacted != (settings.bump > 0)) {
    wrong = "--bump-revision and --mark-compacted go together: use both, or neither";
  }
  if (!wrong.empty()) {
    PrintError(kWhat, wrong);
    return kExitUsage;
  }
  const absl::Status restored = Restore(settings);
  if (restored.ok()) return kExitOk;
  PrintError(kWhat, std::string(restored.message()));
  return absl::IsInvalidArgument(restored) ? kExitUsage : kExitFailed;
}

Command AddRestore(CLI::App& parent) {
  auto flags = std::make_shared<RestoreFlags>();
  RestoreSettings& settings = flags->settings;
  settings.bump = kv::kDefaultRevisionBump;
  CLI::App* const app =
      parent.add_subcommand("restore", "Create the data directory of one member of a new cluster");
  app->add_option("FILE", settings.file, "The snapshot, the same for all members")->required();
  server::AddRestoreTargetFlags(*app, settings.target);
  app->add_flag("--skip-hash-check", settings.skips_hash,
                "Restore a copy of a member's database, which has no checksum");
  auto* const bump =
      app->add_option(
             "--bump-revision", settings.bump,
             "Amount to add to the revision, so that clients notice the restore; 0 keeps it")
          ->capture_default_str();
  auto* const mark =
      app->add_flag("--mark-compacted", flags->marks_compacted,
                    "Mark all earlier revisions as compacted (with --bump-revision)");
  app->add_flag("--renumber-revisions", settings.renumbers,
                "Replace revisions of more than 14 digits by lower ones, in the same order; "
                "restart all clients afterwards")
      ->excludes(bump, mark);
  AddKeyFlag(*app, settings.key_file);
  AcceptClientFlags(*app, flags->unused);
  app->footer(kSnapshotFooter);
  return {app,
          [flags, bump, mark] { return RunRestore(*flags, mark->count() > 0, bump->count() > 0); }};
}

}  // namespace

std::vector<Command> AddSnapshot(CLI::App& root) {
  CLI::App* const group =
      root.add_subcommand("snapshot", "Save, verify and restore snapshots in etcd's format");
  group->require_subcommand(1);
  group->footer(kSnapshotFooter);

  auto save = std::make_shared<SaveFlags>();
  CLI::App* const saving = group->add_subcommand("save", "Save a snapshot of one member to a file");
  saving->add_option("FILE", save->file, "Output file; replaced if it exists")->required();
  AddClientFlags(*saving, save->client);
  AddKeyspaceFlag(*saving, save->keyspace);
  AddKeyFlag(*saving, save->key_file);
  saving->footer(kSnapshotFooter);

  auto status = std::make_shared<FileFlags>();
  CLI::App* const stating = AddFileCommand(
      *group, "status", "Print hash, revision, rows and size of a snapshot", *status);
  stating
      ->add_option("-w,--write-out", status->format, "Output format: simple, json, fields or table")
      ->check(CLI::IsMember({"simple", "json", "fields", "table"}))
      ->capture_default_str();

  auto verify = std::make_shared<FileFlags>();
  CLI::App* const verifying =
      AddFileCommand(*group, "verify", "Read a whole snapshot and check its integrity", *verify);

  return {{saving, [save] { return Save(*save); }},
          {stating, [status] { return ExitCodeOf("snapshot status", PrintStatus(*status)); }},
          {verifying, [verify] { return ExitCodeOf("snapshot verify", Verify(*verify)); }},
          AddRestore(*group)};
}

}  // namespace lockstep::cli
