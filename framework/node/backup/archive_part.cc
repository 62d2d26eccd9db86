#include "framework/node/backup/archive_part.h"

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "framework/base/check.h"
#include "framework/members/envelope.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// The row of an archived chunk. A chunk's entries have no room for configurations or outcomes.
constexpr std::string_view kArchivedChunkKey = "archived";
// In its place, for ArchivedEntries::may_lack_causes.
constexpr std::string_view kLastArchivedChunksKey = "archived-near-end";

std::string EncodeOutcomesAndConfigurations(const ArchivedEntries& archived) {
  std::vector<raft::SnapshotMeta> configurations;
  for (const raft::Entry& entry : archived.entries) {
    if (entry.kind == raft::EntryKind::kConfiguration)
      configurations.push_back({entry.index, entry.term, *entry.configuration});
  }
  MemberWriter out;
  out.String(EncodeTailOutcomes({archived.entries.back().index, archived.outcomes}));
  out.List(configurations,
           [&](const raft::SnapshotMeta& one) { out.String(wire::EncodeSnapshotMeta(one)); });
  return out.Take();
}

// REQUIRES: the entries are consecutive, and there is one.
bool DecodeOutcomesAndConfigurations(std::string_view bytes, ArchivedEntries& archived) {
  MemberReader in(bytes);
  archived.outcomes = DecodeTailOutcomes(in.String()).known;
  const raft::Index first = archived.entries.front().index;
  bool is_valid = true;
  in.List([&] {
    const absl::StatusOr<raft::SnapshotMeta> meta = wire::DecodeSnapshotMeta(in.String());
    is_valid &= meta.ok() && meta->index >= first && meta->index <= archived.entries.back().index;
    if (!is_valid) return;
    raft::Entry& entry = archived.entries[meta->index - first];
    entry.kind = raft::EntryKind::kConfiguration;
    entry.payload.reset();
    entry.configuration = std::make_shared<const raft::Configuration>(meta->configuration);
  });
  return is_valid && in.done();
}

}  // namespace

GroupOutcomes OutcomesBetween(const GroupOutcomes& known, raft::Index first, raft::Index end) {
  GroupOutcomes some{.first = std::max(first, known.first), .outcomes = {}, .run = {}};
  end = std::min(end, known.end());
  if (some.first < end) {
    const auto range =
        std::span(known.outcomes).subspan(some.first - known.first, end - some.first);
    some.outcomes.assign(range.begin(), range.end());
  }
  return some;
}

LogPosition LogPosition::Read(MemberReader& in) {
  return {raft::Index(in.U64()), raft::Term(in.U64()), {static_cast<int64_t>(in.U64())}};
}

void LogPosition::Write(MemberWriter& out) const {
  out.U64(index.value());
  out.U64(term.value());
  out.U64(static_cast<uint64_t>(time.ns));
}

ArchivePart ArchivePart::Of(GroupId group, const LogPosition& after,
                            const ArchivedEntries& archived) {
  if (archived.entries.empty()) return {group, after, after, after.index};
  const LogPosition last = LogPosition::Of(archived.entries.back());
  CHECK_EQ(last.index, after.index + archived.entries.size());
  MemberWriter out;
  out.List(archived.entries, [&](const raft::Entry& entry) {
    out.U64(entry.term.value());
    out.U64(static_cast<uint64_t>(entry.timestamp_ns));
    out.String(entry.kind == raft::EntryKind::kCommand ? *entry.payload : std::string_view());
  });
  out.String(EncodeOutcomesAndConfigurations(archived));
  return {group, after, last, last.index, out.Take()};
}

ArchivePart ArchivePart::Read(MemberReader& in) {
  return {GroupId(in.U64()),     LogPosition::Read(in), LogPosition::Read(in),
          raft::Index(in.U64()), in.String(),           in.U64()};
}

void ArchivePart::Write(MemberWriter& out) const {
  out.U64(group.value());
  after.Write(out);
  last.Write(out);
  out.U64(settled.value());
  out.String(body);
  out.U64(build);
}

std::optional<ArchivedEntries> ArchivePart::Decode() const {
  ArchivedEntries archived;
  if (body.empty()) return last == after ? std::optional(archived) : std::nullopt;
  MemberReader in(body);
  bool is_valid = after.index < last.index;
  in.List([&] {
    is_valid &= archived.entries.size() < last.index.value() - after.index.value();
    if (!is_valid) return;
    raft::Entry& entry = archived.entries.emplace_back();
    entry.index = after.index + archived.entries.size();
    entry.term = raft::Term(in.U64());
    entry.timestamp_ns = static_cast<int64_t>(in.U64());
    std::string payload = in.String();
    if (payload.empty()) return;
    is_valid = DecodeEnvelope(payload).has_value();
    entry.kind = raft::EntryKind::kCommand;
    entry.payload = std::make_shared<const std::string>(std::move(payload));
  });
  is_valid = is_valid && !archived.entries.empty() &&
             LogPosition::Of(archived.entries.back()) == last &&
             DecodeOutcomesAndConfigurations(in.String(), archived) && in.done();
  return is_valid ? std::optional(std::move(archived)) : std::nullopt;
}

BackupChunk MakeArchivedChunk(GroupId group, ArchivedEntries archived) {
  CHECK(!archived.entries.empty());
  BackupChunk chunk{group};
  const std::string key(archived.may_lack_causes ? kLastArchivedChunksKey : kArchivedChunkKey);
  chunk.rows.push_back({static_cast<uint8_t>(machine::Column::kSystem), key,
                        EncodeOutcomesAndConfigurations(archived)});
  chunk.entries = std::move(archived.entries);
  return chunk;
}

bool IsArchivedChunk(const BackupChunk& chunk) {
  return !chunk.entries.empty() && chunk.rows.size() == 1 &&
         (chunk.rows.front().key == kArchivedChunkKey ||
          chunk.rows.front().key == kLastArchivedChunksKey);
}

std::optional<ArchivedEntries> EntriesOfArchivedChunk(BackupChunk chunk) {
  ArchivedEntries archived{
      std::move(chunk.entries), {}, chunk.rows.front().key == kLastArchivedChunksKey};
  if (!DecodeOutcomesAndConfigurations(chunk.rows.front().value, archived)) return std::nullopt;
  return archived;
}

}  // namespace lockstep::replica
