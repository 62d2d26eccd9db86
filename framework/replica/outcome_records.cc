#include "framework/replica/outcome_records.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/checksum.h"

namespace lockstep::replica {
namespace {

struct OutcomeRecordHeader final {
  uint64_t checksum = 0;  // of the rest of the record
  uint64_t group = 0;
  uint64_t from = 0;
  uint64_t count = 0;
  LastRun run;
};
static_assert(sizeof(OutcomeRecordHeader) == 72 && sizeof(EntryOutcome) == 8);

uint64_t OutcomeRecordChecksum(std::string_view record) {
  return base::Checksum64(record.substr(sizeof(OutcomeRecordHeader::checksum)));
}

}  // namespace

std::optional<EntryOutcome> GroupOutcomes::At(raft::Index index) const {
  if (index < first || index >= end()) return std::nullopt;
  return outcomes[index - first];
}

void GroupOutcomes::ReplaceFrom(raft::Index from, std::span<const EntryOutcome> added) {
  if (from < first || from > end()) first = from;
  outcomes.resize(from - first);
  outcomes.insert(outcomes.end(), added.begin(), added.end());
}

void GroupOutcomes::DropUpTo(raft::Index index) {
  if (index < first) return;
  const size_t count = std::min<size_t>(index - first + 1, outcomes.size());
  outcomes = {outcomes.begin() + static_cast<ptrdiff_t>(count), outcomes.end()};
  first = first + count;
}

void AppendOutcomeRecord(GroupId group, const LastRun& run, raft::Index from,
                         std::span<const EntryOutcome> added, std::string& out) {
  const OutcomeRecordHeader header{0, group.value(), from.value(), added.size(), run};
  const size_t start = out.size();
  out.append(reinterpret_cast<const char*>(&header), sizeof(header));
  if (!added.empty()) out.append(reinterpret_cast<const char*>(added.data()), added.size_bytes());
  const uint64_t checksum = OutcomeRecordChecksum(std::string_view(out).substr(start));
  std::memcpy(out.data() + start, &checksum, sizeof(checksum));
}

void ReadOutcomeRecords(std::string_view bytes, ShardOutcomes& groups) {
  OutcomeRecordHeader header;
  std::vector<EntryOutcome> added;
  while (bytes.size() >= sizeof(header)) {
    std::memcpy(&header, bytes.data(), sizeof(header));
    if (header.count > (bytes.size() - sizeof(header)) / sizeof(EntryOutcome)) return;
    const size_t body_bytes = header.count * sizeof(EntryOutcome);
    const std::string_view record = bytes.substr(0, sizeof(header) + body_bytes);
    if (header.checksum != OutcomeRecordChecksum(record)) return;
    if (header.from > UINT64_MAX - header.count) return;
    added.resize(header.count);
    if (body_bytes > 0) std::memcpy(added.data(), record.data() + sizeof(header), body_bytes);
    GroupOutcomes& group = groups[GroupId(header.group)];
    group.run = header.run;
    group.ReplaceFrom(raft::Index(header.from), added);
    bytes.remove_prefix(record.size());
  }
}

std::string EncodeTailOutcomes(const TailOutcomes& tail) {
  std::string bytes = base::BigEndian64(tail.last.value());
  AppendOutcomeRecord(GroupId(0), tail.known.run, tail.known.first, tail.known.outcomes, bytes);
  return bytes;
}

TailOutcomes DecodeTailOutcomes(std::string_view bytes) {
  const std::string_view last = bytes.substr(0, sizeof(uint64_t));
  ShardOutcomes groups;
  ReadOutcomeRecords(bytes.substr(last.size()), groups);
  return {raft::Index(base::ReadBigEndian(last)), std::move(groups[GroupId(0)])};
}

}  // namespace lockstep::replica
