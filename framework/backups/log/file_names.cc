#include "framework/backups/log/file_names.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/backups/archive.h"

namespace lockstep::backups {
namespace {

constexpr char kArchiveInfix[] = ".log_";
// Leaves room for arithmetic on numbers and times from a name.
constexpr uint64_t kSequenceMax = uint64_t{1} << 62;
constexpr uint32_t kGenerationMax = uint32_t{1} << 31;
constexpr int64_t kNameTimeMax = INT64_MAX - Seconds(86'400).count();

bool ParseBranchId(const std::vector<std::string>& parts, BranchId& id) {
  id.schedule = std::string(absl::StripSuffix(parts[0], ".log"));
  return absl::SimpleHexAtoi(parts[1], &id.history) && absl::SimpleHexAtoi(parts[2], &id.random) &&
         id.random != 0;
}

std::string BranchIdText(const BranchId& id) {
  return absl::StrFormat("%s%016x_%08x", ArchivePrefix(id.schedule), id.history, id.random);
}

bool ParseNameTime(const std::string& text, WallTime& time) {
  return absl::SimpleAtoi(text, &time.ns) && time.ns >= 0 && time.ns <= kNameTimeMax;
}

}  // namespace

std::string ArchivePrefix(const std::string& schedule) { return schedule + kArchiveInfix; }

std::optional<SegmentFileName> SegmentFileName::Parse(const std::string& name) {
  const std::vector<std::string> parts = absl::StrSplit(name, '_');
  SegmentFileName file;
  Branch& branch = file.branch;
  const bool is_valid =
      parts.size() == 13 && ParseBranchId(parts, branch.id) &&
      absl::SimpleAtoi(parts[3], &branch.generation) && branch.generation <= kGenerationMax &&
      absl::SimpleAtoi(parts[4], &branch.term) && absl::SimpleHexAtoi(parts[5], &branch.parent) &&
      absl::SimpleAtoi(parts[6], &branch.first) && ParseNameTime(parts[7], branch.begun) &&
      absl::SimpleAtoi(parts[8], &file.first) && absl::SimpleAtoi(parts[9], &file.last) &&
      ParseNameTime(parts[10], file.until) && absl::SimpleAtoi(parts[11], &file.bytes) &&
      absl::SimpleHexAtoi(parts[12], &file.nonce) && branch.first > 0 &&
      branch.first <= file.first && file.first <= file.last && file.last <= kSequenceMax &&
      file.ToString() == name;
  return is_valid ? std::optional(std::move(file)) : std::nullopt;
}

std::string SegmentFileName::PrefixOfHundred(const Branch& branch, uint64_t first) {
  return absl::StrFormat("%s_%d_%d_%08x_%d_%d_%07d", BranchIdText(branch.id), branch.generation,
                         branch.term, branch.parent, branch.first, branch.begun.ns, first / 100);
}

std::string SegmentFileName::ToString() const {
  return absl::StrFormat("%s%02d_%09d_%d_%d_%08x", PrefixOfHundred(branch, first), first % 100,
                         last, until.ns, bytes, nonce);
}

std::optional<BackupLink> BackupLink::Parse(const std::string& name) {
  const std::vector<std::string> parts =
      absl::StrSplit(absl::StripSuffix(name, ".link"), absl::MaxSplits('_', 6));
  BackupLink link;
  if (parts.size() != 7) return std::nullopt;
  link.backup = parts[6];
  const bool is_valid = ParseBranchId(parts, link.branch) &&
                        absl::SimpleAtoi(parts[3], &link.sequence) &&
                        link.sequence <= kSequenceMax && ParseNameTime(parts[4], link.from) &&
                        absl::SimpleHexAtoi(parts[5], &link.build) &&
                        BackupName::Parse(link.backup) && link.ToString() == name;
  return is_valid ? std::optional(std::move(link)) : std::nullopt;
}

std::string BackupLink::ToString() const {
  return absl::StrFormat("%s_%09d_%d_%016x_%s.link", BranchIdText(branch), sequence, from.ns, build,
                         backup);
}

}  // namespace lockstep::backups
