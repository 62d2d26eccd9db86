#include "framework/backups/archive.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

constexpr char kNameTimeFormat[] = "%E4Y%m%dT%H%M%SZ";
constexpr uint64_t kMarkerBytesMax = 65'536;

std::string MarkerLine(uint64_t fingerprint) { return absl::StrFormat("%016x\n", fingerprint); }

}  // namespace

std::optional<BackupName> BackupName::Parse(const std::string& name) {
  const std::vector<std::string> parts = absl::StrSplit(absl::StripSuffix(name, ".backup"), '_');
  BackupName parsed;
  absl::Time created;
  if (parts.size() != 5 || !absl::ParseTime(kNameTimeFormat, parts[1], &created, nullptr) ||
      created < absl::UnixEpoch() || !absl::SimpleAtoi(parts[2], &parsed.sequence) ||
      !absl::SimpleHexAtoi(parts[3], &parsed.series) ||
      !absl::SimpleHexAtoi(parts[4], &parsed.nonce)) {
    return std::nullopt;
  }
  parsed.schedule = parts[0];
  parsed.time = WallTime{absl::ToUnixNanos(created)};
  if (parsed.ToString() != name) return std::nullopt;
  return parsed;
}

std::string BackupName::ToString() const {
  return absl::StrFormat(
      "%s_%s_%06d_%016x_%08x.backup", schedule,
      absl::FormatTime(kNameTimeFormat, absl::FromUnixNanos(time.ns), absl::UTCTimeZone()),
      sequence, series, nonce);
}

// An unreadable marker makes its series foreign, which deletes nothing.
bool Archive::MarkerNamesAMember(Fiber& fiber, const BackupName& backup) {
  const auto marker = target_.Open(fiber, backup.ToString() + kVerifiedSuffix);
  if (!marker.ok()) return false;
  std::string text(std::min((*marker)->size(), kMarkerBytesMax), '\0');
  return (*marker)->Read(fiber, 0, absl::MakeSpan(text)).ok() &&
         std::ranges::any_of(owner_.members, [&](uint64_t member) {
           return absl::StrContains(text, MarkerLine(member));
         });
}

absl::Status Archive::Load(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<std::string> files, target_.List(fiber, schedule_ + "_"));
  entries_.clear();
  for (const std::string& file : files) {
    const std::optional<BackupName> name = BackupName::Parse(file);
    if (name)
      entries_.push_back({*name, std::ranges::binary_search(files, file + kVerifiedSuffix)});
  }
  std::ranges::sort(entries_, {}, [](const Entry& entry) {
    return std::tuple(entry.name.sequence, entry.name.time, entry.name.nonce);
  });
  std::map<uint64_t, BackupName> newest;
  for (const Entry& entry : entries_) {
    last_sequence_ = entry.name.sequence;
    if (entry.is_verified) newest[entry.name.series] = entry.name;
  }
  own_series_ = owner_.members;
  // The member that began a series may have been replaced since.
  for (const auto& [series, backup] : newest) {
    if (!own_series_.contains(series) && MarkerNamesAMember(fiber, backup))
      own_series_.insert(series);
  }
  std::erase_if(entries_,
                [&](const Entry& entry) { return !own_series_.contains(entry.name.series); });
  return absl::OkStatus();
}

absl::Status Archive::AbortUploads(Fiber& fiber) {
  return target_.AbortUploads(fiber, [&](const std::string& file) {
    const auto name = BackupName::Parse(std::string(absl::StripSuffix(file, kVerifiedSuffix)));
    return name && name->schedule == schedule_ && own_series_.contains(name->series);
  });
}

absl::Status Archive::ReadBack(Fiber& fiber, const std::string& name, const Key& key) {
  ASSIGN_OR_RETURN(auto file, target_.Open(fiber, name));
  ASSIGN_OR_RETURN(replica::BackupReader backup, ReadBackup(fiber, std::move(file), name, key));
  return backup.Verify(fiber);
}

absl::Status Archive::Add(Fiber& fiber, WallTime now, const Key& key, runtime::Random& random,
                          const Producer& produce) {
  const BackupName name{
      schedule_, WallTime() + Seconds(std::max<int64_t>(0, (now - WallTime()) / Seconds(1))),
      ++last_sequence_, entries_.empty() ? owner_.self : entries_.back().name.series,
      static_cast<uint32_t>(random.Draw("backup.nonce"))};
  const std::string file = name.ToString();
  RETURN_IF_ERROR(Store(fiber, target_, file, key, random, produce));
  if (const absl::Status read = ReadBack(fiber, file, key); !read.ok()) {
    target_.Remove(fiber, file).IgnoreError();
    return {read.code(), absl::StrCat("the backup failed verification: ", read.message())};
  }
  std::string members;
  for (const uint64_t member : owner_.members) members += MarkerLine(member);
  // The backup stays if this fails: the marker may exist, and another leader may have counted it.
  RETURN_IF_ERROR(
      Store(fiber, target_, file + kVerifiedSuffix, std::nullopt, random,
            [&](Fiber& own, const replica::BackupOutput& output) { return output(own, members); }));
  entries_.push_back({name, true});
  return absl::OkStatus();
}

absl::Status Archive::Prune(Fiber& fiber, size_t keep) {
  CHECK_GT(keep, 0u);
  size_t expired = entries_.size();
  for (; expired > 0 && keep > 0; --expired) {
    if (entries_[expired - 1].is_verified) --keep;
  }
  for (; expired > 0; --expired) {
    const std::string file = entries_.front().name.ToString();
    RETURN_IF_ERROR(target_.Remove(fiber, file + kVerifiedSuffix));
    RETURN_IF_ERROR(target_.Remove(fiber, file));
    entries_.erase(entries_.begin());
  }
  return absl::OkStatus();
}

std::vector<BackupName> Archive::Verified() const {
  std::vector<BackupName> names;
  for (const Entry& entry : entries_) {
    if (entry.is_verified) names.push_back(entry.name);
  }
  return names;
}

}  // namespace lockstep::backups
