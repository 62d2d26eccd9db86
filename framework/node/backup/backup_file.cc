#include "framework/node/backup/backup_file.h"

#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/members/envelope.h"
#include "framework/members/keys.h"
#include "framework/members/member_codec.h"
#include "framework/node/backup/archive_part.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kBackupMagic = "LKSTBKUP";
constexpr uint64_t kBackupVersion = 1;
// Only clusters at protocol 9 have such an id, and no older program can restore those.
constexpr uint64_t kBackupVersionWithPublicId = 2;
constexpr uint64_t kBackupBodyBytesMax = uint64_t{1} << 31;
constexpr uint64_t kBackupShardsMax = 1024;
constexpr uint64_t kHostedIdsEnd = uint64_t{1} << 31;
constexpr size_t kBackupHeaderBytes = 24;

// The header has a checksum of its own, so a corrupt length allocates no memory.
std::string BackupRecordHeader(uint64_t length, uint64_t checksum) {
  const std::string fields = BigEndian64(length) + BigEndian64(checksum);
  return fields + BigEndian64(base::Checksum64(fields));
}

std::string EncodeManifest(const BackupManifest& manifest) {
  MemberWriter out;
  const ClusterId shown = manifest.public_cluster.value_or(manifest.cluster);
  out.U64(shown == manifest.cluster ? kBackupVersion : kBackupVersionWithPublicId);
  if (shown != manifest.cluster) out.U64(shown.value());
  out.U64(manifest.id);
  out.String(manifest.service);
  out.U64(manifest.cluster.value());
  out.U64(manifest.node.value());
  out.U64(manifest.shards);
  out.U64(static_cast<uint64_t>(manifest.created.ns));
  out.U8(manifest.is_offline ? 1 : 0);
  out.U64(static_cast<uint64_t>(manifest.timestamp));
  out.String(EncodeMemberList(manifest.members));
  out.List(manifest.groups, [&](const BackupGroup& group) {
    out.U64(group.id.value());
    out.U8(group.hosted ? 1 : 0);
    if (!group.hosted) return;
    out.List(group.hosted->voters, [&](NodeId voter) { out.U64(voter.value()); });
    out.String(group.hosted->spec);
  });
  return out.Take();
}

absl::StatusOr<BackupManifest> DecodeManifest(std::string_view body) {
  MemberReader in(body);
  const uint64_t version = in.U64();
  if (version != kBackupVersion && version != kBackupVersionWithPublicId) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the backup has format ", version, ", which this program cannot read; use a newer one"));
  }
  BackupManifest manifest;
  if (version == kBackupVersionWithPublicId) manifest.public_cluster = ClusterId(in.U64());
  manifest.id = in.U64();
  manifest.service = in.String();
  manifest.cluster = ClusterId(in.U64());
  manifest.node = NodeId(in.U64());
  const uint64_t shards = in.U64();
  manifest.shards = static_cast<uint32_t>(shards);
  manifest.created.ns = static_cast<int64_t>(in.U64());
  manifest.is_offline = in.U8() != 0;
  manifest.timestamp = static_cast<int64_t>(in.U64());
  absl::StatusOr<MemberList> members = DecodeMemberList(in.String());
  bool is_valid = members.ok() && shards >= 1 && shards <= kBackupShardsMax;
  std::set<GroupId> ids;
  in.List([&] {
    BackupGroup& group = manifest.groups.emplace_back();
    group.id = GroupId(in.U64());
    is_valid &= ids.insert(group.id).second;
    if (in.U8() == 0) return;
    is_valid &= group.id.value() < kHostedIdsEnd;
    group.hosted = HostedGroup{group.id, {}, {}};
    in.List([&] { group.hosted->voters.emplace_back(in.U64()); });
    group.hosted->spec = in.String();
  });
  if (!is_valid || !in.done()) return absl::DataLossError("the backup's manifest is malformed");
  manifest.members = *std::move(members);
  return manifest;
}

std::optional<BackupChunk> DecodeBackupChunk(std::string_view body) {
  MemberReader in(body);
  BackupChunk chunk{GroupId(in.U64())};
  bool is_valid = true;
  in.List([&] {
    chunk.rows.push_back({in.U8(), in.String(), in.String()});
    is_valid &= chunk.rows.back().column < machine::kColumnCount;
  });
  in.List([&] {
    raft::Entry& entry = chunk.entries.emplace_back();
    entry.index = raft::Index(in.U64());
    entry.term = raft::Term(in.U64());
    entry.timestamp_ns = static_cast<int64_t>(in.U64());
    std::string payload = in.String();
    if (payload.empty()) return;
    is_valid &= DecodeEnvelope(payload).has_value();
    entry.kind = raft::EntryKind::kCommand;
    entry.payload = std::make_shared<const std::string>(std::move(payload));
  });
  if (!is_valid || !in.done()) return std::nullopt;
  return chunk;
}

}  // namespace

std::string EncodeBackupChunk(const BackupChunk& chunk) {
  MemberWriter out;
  out.U64(chunk.group.value());
  out.List(chunk.rows, [&](const wire::SnapshotRow& row) {
    out.U8(row.column);
    out.String(row.key);
    out.String(row.value);
  });
  out.List(chunk.entries, [&](const raft::Entry& entry) {
    out.U64(entry.index.value());
    out.U64(entry.term.value());
    out.U64(static_cast<uint64_t>(entry.timestamp_ns));
    out.String(entry.kind == raft::EntryKind::kCommand ? *entry.payload : std::string_view());
  });
  return out.Take();
}

absl::Status BackupWriter::WriteRecord(Fiber& fiber, std::string_view body) {
  if (body.size() > kBackupBodyBytesMax) {
    return absl::OutOfRangeError("a row of more than 2 GiB cannot be backed up");
  }
  // Chained, so that a reader notices a missing, repeated or moved record.
  checksum_ = base::Checksum64(body, checksum_);
  RETURN_IF_ERROR(output_(fiber, BackupRecordHeader(body.size(), checksum_)));
  for (size_t at = 0; at < body.size(); at += 2 * kBackupRecordBytes) {
    RETURN_IF_ERROR(output_(fiber, body.substr(at, 2 * kBackupRecordBytes)));
  }
  return absl::OkStatus();
}

absl::Status BackupWriter::Begin(Fiber& fiber, const BackupManifest& manifest) {
  RETURN_IF_ERROR(output_(fiber, kBackupMagic));
  return WriteRecord(fiber, EncodeManifest(manifest));
}

absl::Status BackupWriter::Add(Fiber& fiber, std::string_view chunk) {
  CHECK(!chunk.empty());
  return WriteRecord(fiber, chunk);
}

absl::Status BackupWriter::Finish(Fiber& fiber) { return WriteRecord(fiber, ""); }

absl::Status BackupReader::Corrupt(const char* problem) const {
  return absl::DataLossError(absl::StrCat("the backup is corrupt or truncated (", problem,
                                          " before byte ", offset_,
                                          "); use another copy, or create a new backup"));
}

absl::StatusOr<std::string> BackupReader::Take(Fiber& fiber, size_t bytes) {
  while (buffer_.size() < bytes) {
    ASSIGN_OR_RETURN(const std::string more, input_(fiber));
    if (more.empty()) break;
    buffer_ += more;
  }
  std::string taken = buffer_.substr(0, bytes);
  buffer_.erase(0, bytes);
  offset_ += taken.size();
  return taken;
}

absl::StatusOr<std::string> BackupReader::ReadRecord(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::string header, Take(fiber, kBackupHeaderBytes));
  if (header.size() < kBackupHeaderBytes) return Corrupt("it ends");
  const uint64_t length = ReadBigEndian64(header);
  const uint64_t checksum = ReadBigEndian64(std::string_view(header).substr(8));
  if (header != BackupRecordHeader(length, checksum) || length > kBackupBodyBytesMax) {
    return Corrupt("bad record header");
  }
  ASSIGN_OR_RETURN(std::string body, Take(fiber, length));
  if (body.size() < length) return Corrupt("it ends");
  if (base::Checksum64(body, checksum_) != checksum) return Corrupt("checksum mismatch");
  checksum_ = checksum;
  return body;
}

absl::StatusOr<BackupReader> BackupReader::Open(Fiber& fiber, BackupInput input) {
  BackupReader reader(std::move(input));
  ASSIGN_OR_RETURN(const std::string magic, reader.Take(fiber, kBackupMagic.size()));
  if (magic != kBackupMagic) {
    return absl::FailedPreconditionError(
        "this is not a Lockstep backup; for an etcd snapshot, use `lockstep snapshot`");
  }
  ASSIGN_OR_RETURN(const std::string body, reader.ReadRecord(fiber));
  ASSIGN_OR_RETURN(reader.manifest_, DecodeManifest(body));
  reader.summaries_.resize(reader.manifest_.groups.size());
  return reader;
}

// Returns false if the chunk is out of order.
bool BackupReader::Count(const BackupChunk& chunk) {
  const std::vector<BackupGroup>& groups = manifest_.groups;
  const bool is_archived = IsArchivedChunk(chunk);
  size_t position = is_archived ? 0 : position_;
  while (position < groups.size() && groups[position].id != chunk.group) ++position;
  if (position == groups.size()) return false;
  // No rows follow archived entries.
  position_ = is_archived ? groups.size() : position;
  BackupGroupSummary& summary = summaries_[position];
  if (!is_archived && !chunk.rows.empty() && summary.entries > 0) return false;
  for (const wire::SnapshotRow& row : chunk.rows) {
    if (is_archived) break;
    ++summary.rows;
    summary.bytes += row.key.size() + row.value.size();
    const auto column = static_cast<machine::Column>(row.column);
    if (column != machine::Column::kSystem || row.key != kAppliedKey) continue;
    const absl::StatusOr<raft::SnapshotMeta> applied = wire::DecodeSnapshotMeta(row.value);
    if (!applied.ok()) return false;
    summary.last_index = applied->index;
    summary.last_time.ns = applied->timestamp_ns;
  }
  for (const raft::Entry& entry : chunk.entries) {
    if (entry.index.value() != summary.last_index.value() + 1) return false;
    ++summary.entries;
    summary.bytes += entry.bytes();
    summary.last_index = entry.index;
    summary.last_time.ns = entry.timestamp_ns;
  }
  return true;
}

absl::StatusOr<std::optional<BackupChunk>> BackupReader::Next(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::string body, ReadRecord(fiber));
  if (body.empty()) {
    ASSIGN_OR_RETURN(const std::string rest, Take(fiber, 1));
    if (!rest.empty()) return Corrupt("data after the last record");
    return std::optional<BackupChunk>();
  }
  std::optional<BackupChunk> chunk = DecodeBackupChunk(body);
  if (!chunk || !Count(*chunk)) return Corrupt("malformed record");
  return chunk;
}

absl::Status BackupReader::Verify(Fiber& fiber) {
  for (;;) {
    ASSIGN_OR_RETURN(const std::optional<BackupChunk> chunk, Next(fiber));
    if (!chunk) return absl::OkStatus();
  }
}

}  // namespace lockstep::replica
