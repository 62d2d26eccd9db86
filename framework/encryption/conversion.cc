#include "framework/encryption/conversion.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/encryption/segment_conversion.h"
#include "framework/encryption/store_conversion.h"
#include "framework/log/log_names.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/node/encryption/record_file.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/wire/frames.h"

namespace lockstep::encryption {
namespace {

using replica::PathIn;

constexpr Duration kProgressInterval = Seconds(5);
constexpr std::string_view kQuarantineSuffix = ".damaged";

absl::Status ConvertRecordFile(Fiber& fiber, const FileRewriter& rewriter,
                               const std::string& path) {
  constexpr uint64_t kStep = uint64_t{256} << 10;
  ASSIGN_OR_RETURN(auto from, rewriter.disk().Open(fiber, path, runtime::OpenMode::kRead));
  ASSIGN_OR_RETURN(const std::string start,
                   ReadConfirmed(fiber, *from, 0, replica::kRecordHeaderBytes));
  const std::optional<uint32_t> key = replica::KeyOfRecordFile(start);
  if (key.value_or(0) == rewriter.keys().current_key()) return absl::OkStatus();
  if (key) from = replica::AsRecordFile(std::move(from), rewriter.keys(), rewriter.random());
  const auto read = [&](uint64_t offset) -> absl::StatusOr<std::string> {
    if (!key) return ReadConfirmed(fiber, *from, offset, kStep);
    std::string bytes(kStep, '\0');
    ASSIGN_OR_RETURN(const size_t count, from->Read(fiber, offset, absl::MakeSpan(bytes)));
    bytes.resize(count);
    return bytes;
  };
  return rewriter.Replace(fiber, path, [&](std::unique_ptr<runtime::File> to) -> absl::Status {
    if (rewriter.target() != nullptr)
      to = replica::AsRecordFile(std::move(to), *rewriter.target(), rewriter.random());
    for (uint64_t offset = 0;; offset += kStep) {
      ASSIGN_OR_RETURN(const std::string bytes, read(offset));
      if (!bytes.empty()) RETURN_IF_ERROR(to->Write(fiber, offset, bytes));
      if (bytes.size() < kStep) return to->DataSync(fiber);
    }
  });
}

absl::Status NamingUnconverted(const std::string& path, const absl::Status& status) {
  if (status.ok()) return status;
  const char* advice = "check the disk, and replace this member if the file stays unreadable";
  if (absl::StrContains(path, ".damaged")) advice = "it is quarantined, so move it away";
  if (absl::IsResourceExhausted(status)) advice = "free space on its disk";
  return {status.code(),
          absl::StrCat("cannot convert ", path, ": ", status.message(), "; ", advice)};
}

}  // namespace

absl::StatusOr<Conversion> Conversion::Survey(Fiber& fiber, runtime::Disk& disk,
                                              const std::string& store_name) {
  Conversion conversion(disk);
  // The next attempt of an unfinished restore deletes what the shards have.
  const bool has_shards = !replica::IsUnfinishedRestore(
      replica::ReadIdentity(fiber, disk, replica::ShardPath(ShardId(0))).status());
  ASSIGN_OR_RETURN(const std::vector<std::string> names, conversion.Enter(fiber, ""));
  for (const std::string& name : names) {
    uint32_t shard = 0;
    if (replica::IsSealedPath(name))
      RETURN_IF_ERROR(conversion.Add(fiber, {Kind::kRecordFile, name}));
    if (has_shards && name.starts_with("shard-") && absl::SimpleAtoi(name.substr(6), &shard))
      RETURN_IF_ERROR(conversion.SurveyShard(fiber, ShardId(shard), store_name));
  }
  return conversion;
}

absl::Status Conversion::SurveyShard(Fiber& fiber, ShardId shard, const std::string& store_name) {
  const std::string directory = replica::ShardPath(shard);
  ASSIGN_OR_RETURN(const std::vector<std::string> names, Enter(fiber, directory));
  const absl::StatusOr<replica::Identity> identity = replica::ReadIdentity(fiber, disk_, directory);
  if (absl::IsNotFound(identity.status())) {
    if (std::ranges::count(names, store_name) == 0) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat(directory, "/IDENTITY is missing: copy IDENTITY.copy to that name"));
  }
  RETURN_IF_ERROR(identity.status());
  const uint32_t format = replica::BaseFormat(identity->format_version);
  if (format > replica::FormatOf(wire::kProtocolVersion) ||
      format < replica::Identity::kFormatVersionMin) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory has format version ", format,
                     ", which this program cannot read; use the program that wrote it"));
  }
  RETURN_IF_ERROR(replica::CheckLogIsPresent(fiber, disk_, directory));
  shards_.push_back(directory);
  for (const std::string& name : names) {
    const std::string path = PathIn(directory, name);
    if (name == "log") {
      RETURN_IF_ERROR(SurveyLog(fiber, path, {identity->cluster, identity->node, shard}));
    } else if (name == store_name || name == store_name + std::string(kQuarantineSuffix)) {
      // A quarantined store may turn out to be the last intact copy.
      RETURN_IF_ERROR(SurveyFiles(fiber, path, Kind::kStoreFile));
    } else if (name == store_name + ".replaced" || name == "trial") {
      leftover_directories_.push_back(path);
    } else if (replica::IsSealedPath(path)) {
      RETURN_IF_ERROR(Add(fiber, {Kind::kRecordFile, path}));
    } else if (replica::IsSealedPath(path + "/")) {
      RETURN_IF_ERROR(SurveyFiles(fiber, path, Kind::kRecordFile));
    }
  }
  return absl::OkStatus();
}

absl::Status Conversion::SurveyLog(Fiber& fiber, const std::string& path,
                                   const replica::LogIdentity& log) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, Enter(fiber, path));
  for (const std::string& name : names) {
    std::string_view segment = name;
    if (segment.ends_with(kQuarantineSuffix)) segment.remove_suffix(kQuarantineSuffix.size());
    if (const auto sequence = replica::SequenceOf(segment))
      RETURN_IF_ERROR(Add(fiber, {Kind::kSegment, PathIn(path, name), 0, log, *sequence}));
    if (name == replica::kSpareName || name == replica::kCopyName)
      leftover_files_.push_back(PathIn(path, name));
  }
  return absl::OkStatus();
}

absl::Status Conversion::SurveyFiles(Fiber& fiber, const std::string& path, Kind kind) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, Enter(fiber, path));
  for (const std::string& name : names) RETURN_IF_ERROR(Add(fiber, {kind, PathIn(path, name)}));
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> Conversion::Enter(Fiber& fiber, const std::string& path) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.List(fiber, path));
  directories_.push_back(path);
  if (std::erase(names, kCopyInProgress) > 0)
    leftover_files_.emplace_back(path.empty() ? kCopyInProgress : PathIn(path, kCopyInProgress));
  std::erase(names, "LOCK");
  std::erase(names, "lost+found");
  return names;
}

absl::Status Conversion::Add(Fiber& fiber, File file) {
  if (file.kind == Kind::kRecordFile && file.path.ends_with(".tmp")) {
    leftover_files_.push_back(std::move(file.path));
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const auto opened, disk_.Open(fiber, file.path, runtime::OpenMode::kRead));
  ASSIGN_OR_RETURN(file.bytes, opened->Size(fiber));
  bytes_ += file.bytes;
  files_.push_back(std::move(file));
  return absl::OkStatus();
}

absl::Status Conversion::CheckSpace(Fiber& fiber) const {
  if (files_.empty()) return absl::OkStatus();
  // A table grows by 0.5 %.
  const uint64_t needed = std::ranges::max(files_, {}, &File::bytes).bytes + bytes_ / 100;
  const absl::StatusOr<runtime::Space> space = disk_.FreeSpace(fiber);
  if (!space.ok() || space->free_bytes >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("changing the encryption of the data directory needs ", needed,
                   " free bytes, and its disk has ", space->free_bytes,
                   ": free space, or start with the previous flags; nothing was changed"));
}

absl::Status Conversion::Run(Fiber& fiber, const FileRewriter& rewriter,
                             runtime::Trace& trace) const {
  const bool encrypts = rewriter.target() != nullptr;
  for (const std::string& path : leftover_files_) RETURN_IF_ERROR(disk_.Remove(fiber, path));
  for (const std::string& path : leftover_directories_)
    RETURN_IF_ERROR(disk_.RemoveDirectory(fiber, path));
  if (encrypts) RETURN_IF_ERROR(MarkShards(fiber, true));
  // A killed process may have left names that a power loss would undo, also of converted files.
  RETURN_IF_ERROR(SyncDirectories(fiber));
  uint64_t done = 0;
  MonoTime next_report = fiber.now();
  for (const File& file : files_) {
    if (fiber.now() >= next_report) {
      trace.Emit(runtime::TraceLevel::kInfo, "encryption.converting",
                 {{"done_bytes", done}, {"total_bytes", bytes_}});
      next_report = fiber.now() + kProgressInterval;
    }
    RETURN_IF_ERROR(NamingUnconverted(file.path, Convert(fiber, rewriter, file)));
    done += file.bytes;
  }
  return encrypts ? absl::OkStatus() : MarkShards(fiber, false);
}

absl::Status Conversion::Convert(Fiber& fiber, const FileRewriter& rewriter, const File& file) {
  if (file.kind == Kind::kSegment)
    return ConvertSegment(fiber, rewriter, file.path, file.log, file.sequence);
  if (file.kind == Kind::kStoreFile) return ConvertStoreFile(fiber, rewriter, file.path);
  return ConvertRecordFile(fiber, rewriter, file.path);
}

absl::Status Conversion::MarkShards(Fiber& fiber, bool is_encrypted) const {
  for (const std::string& shard : shards_) {
    ASSIGN_OR_RETURN(replica::Identity identity, replica::ReadIdentity(fiber, disk_, shard));
    identity.format_version = replica::FormatWithEncryption(identity.format_version, is_encrypted);
    RETURN_IF_ERROR(replica::ReplaceIdentity(fiber, disk_, shard, identity));
  }
  return absl::OkStatus();
}

absl::Status Conversion::SyncDirectories(Fiber& fiber) const {
  for (const std::string& path : directories_) RETURN_IF_ERROR(disk_.SyncDirectory(fiber, path));
  return absl::OkStatus();
}

}  // namespace lockstep::encryption
