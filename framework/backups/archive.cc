#include "framework/backups/archive.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <tuple>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

constexpr char kNameTimeFormat[] = "%E4Y%m%dT%H%M%SZ";
constexpr uint64_t kMarkerBytesMax = 65'536;
constexpr int kUnverifiedInARowMax = 3;
constexpr size_t kReceiptBytes = 16;
// In the marker of a backup whose writer has stored a receipt.
constexpr char kReceiptLine[] = "receipt\n";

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

absl::StatusOr<std::string> Archive::ReadMarker(Fiber& fiber, const BackupName& backup) {
  ASSIGN_OR_RETURN(const auto marker, target_.Open(fiber, backup.ToString() + kVerifiedSuffix));
  std::string text(std::min(marker->size(), kMarkerBytesMax), '\0');
  RETURN_IF_ERROR(marker->Read(fiber, 0, absl::MakeSpan(text)));
  return text;
}

void Archive::DropForeignSeries(Fiber& fiber) {
  std::set<uint64_t> known = owner_.members;
  known.insert(owner_.removed.begin(), owner_.removed.end());
  own_series_ = known;
  std::map<uint64_t, BackupName> newest;
  for (const Entry& entry : entries_) {
    if (entry.kind != Kind::kUnverified) newest[entry.name.series] = entry.name;
    if (entry.kind == Kind::kOwn) own_series_.insert(entry.name.series);
  }
  // The member that began a series may have been forgotten since.
  for (const auto& [series, backup] : newest) {
    if (own_series_.contains(series)) continue;
    // An unreadable marker makes its series foreign, which deletes nothing.
    const std::string marker = ReadMarker(fiber, backup).value_or("");
    const auto is_named = [&](uint64_t one) { return absl::StrContains(marker, MarkerLine(one)); };
    if (std::ranges::any_of(known, is_named)) own_series_.insert(series);
  }
  std::erase_if(entries_,
                [&](const Entry& entry) { return !own_series_.contains(entry.name.series); });
}

// A member with another key finds no receipt. Neither does a restored cluster, which has the rows
// but another id.
std::string Archive::ReceiptOf(const BackupName& backup) const {
  const std::string text = absl::StrCat("receipt ", owner_.cluster.value(), " ", backup.ToString());
  const std::string digest =
      key_ ? std::string(crypto::HmacSha256(*key_, text).bytes()) : crypto::Sha256(text);
  return digest.substr(0, kReceiptBytes);
}

bool Archive::IsOwnWithoutReceipt(Fiber& fiber, const BackupName& backup) {
  const absl::StatusOr<std::string> marker = ReadMarker(fiber, backup);
  if (!marker.ok() || absl::StrContains(*marker, kReceiptLine)) return false;
  auto file = target_.Open(fiber, backup.ToString());
  return file.ok() && Decrypt(fiber, *std::move(file), backup.ToString(), key_).ok();
}

absl::Status Archive::Load(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<std::string> files, target_.List(fiber, schedule_ + "_"));
  entries_.clear();
  std::set<std::string> wanted;
  for (const std::string& file : files) {
    const std::optional<BackupName> name = BackupName::Parse(file);
    if (!name) continue;
    const bool is_verified = std::ranges::binary_search(files, file + kVerifiedSuffix);
    entries_.push_back({*name, is_verified ? Kind::kOther : Kind::kUnverified});
    if (is_verified) wanted.insert(ReceiptOf(*name));
    last_sequence_ = std::max(last_sequence_, name->sequence);
  }
  std::ranges::sort(entries_, {}, [](const Entry& entry) {
    return std::tuple(entry.name.sequence, entry.name.time, entry.name.nonce);
  });
  ASSIGN_OR_RETURN(const std::set<std::string> stored, receipts_.Find(fiber, wanted));
  for (Entry& entry : entries_) {
    if (stored.contains(ReceiptOf(entry.name))) entry.kind = Kind::kOwn;
  }
  DropForeignSeries(fiber);
  for (Entry& entry : entries_) {
    if (entry.kind == Kind::kOther && IsOwnWithoutReceipt(fiber, entry.name))
      entry.kind = Kind::kOwn;
  }
  return absl::OkStatus();
}

absl::Status Archive::AbortUploads(Fiber& fiber,
                                   const std::function<bool(WallTime)>& is_abandoned) {
  return target_.AbortUploads(fiber, [&](const std::string& file) {
    const auto name = BackupName::Parse(std::string(absl::StripSuffix(file, kVerifiedSuffix)));
    return name && name->schedule == schedule_ && own_series_.contains(name->series) &&
           is_abandoned(name->time);
  });
}

absl::Status Archive::ReadBack(Fiber& fiber, const std::string& name) {
  ASSIGN_OR_RETURN(auto file, target_.Open(fiber, name));
  ASSIGN_OR_RETURN(replica::BackupReader backup, ReadBackup(fiber, std::move(file), name, key_));
  RETURN_IF_ERROR(backup.Verify(fiber));
  added_groups_.clear();
  for (const auto& [group, summary] : std::views::zip(backup.manifest().groups, backup.summaries()))
    added_groups_[group.id] = summary;
  return absl::OkStatus();
}

absl::Status Archive::Add(Fiber& fiber, WallTime now, runtime::Random& random,
                          const Producer& produce) {
  // The number would wrap around, and retention would take new backups for the oldest.
  if (last_sequence_ == UINT64_MAX) {
    return absl::FailedPreconditionError(
        absl::StrCat("a file in the target has the highest sequence number, ", last_sequence_,
                     "; move it away"));
  }
  const BackupName name{
      schedule_, WallTime() + Seconds(std::max<int64_t>(0, (now - WallTime()) / Seconds(1))),
      ++last_sequence_, entries_.empty() ? owner_.self : entries_.back().name.series,
      static_cast<uint32_t>(random.Draw("backup.nonce"))};
  const std::string file = name.ToString();
  if (base::AreCostlyChecksOn()) {
    CHECK(BackupName::Parse(file).has_value()) << "Load would not recognize the backup " << file;
    CHECK(entries_.empty() || entries_.back().name.sequence < name.sequence)
        << "retention would take the new backup for an older one";
  }
  RETURN_IF_ERROR(Store(fiber, target_, file, key_, random, produce));
  if (const absl::Status read = ReadBack(fiber, file); !read.ok()) {
    // The backup is probably good, but a target that is never readable must not fill up.
    const auto verified = std::find_if(entries_.rbegin(), entries_.rend(), [](const Entry& entry) {
      return entry.kind != Kind::kUnverified;
    });
    if (absl::IsUnavailable(read) && verified - entries_.rbegin() < kUnverifiedInARowMax) {
      return absl::UnavailableError(
          absl::StrCat(file, " is stored, but could not be read back: ", read.message()));
    }
    target_.Remove(fiber, file).IgnoreError();
    return {read.code(), absl::StrCat("the backup failed verification: ", read.message())};
  }
  std::string marker;
  for (const uint64_t member : owner_.members) marker += MarkerLine(member);
  // A cluster that cannot write, for example on full disks, needs its backups all the more.
  if (receipts_.Set(fiber, ReceiptOf(name), true).ok()) marker += kReceiptLine;
  // The backup stays if this fails: the marker may exist, and another leader may have counted it.
  RETURN_IF_ERROR(
      Store(fiber, target_, file + kVerifiedSuffix, std::nullopt, random,
            [&](Fiber& own, const replica::BackupOutput& output) { return output(own, marker); }));
  entries_.push_back({name, Kind::kOwn});
  return absl::OkStatus();
}

std::vector<size_t> Archive::Expired(size_t keep) const {
  // Until a copy of the cluster has `keep` backups itself, it relies on those from before the fork.
  const auto fork = std::ranges::find(entries_, Kind::kOther, &Entry::kind);
  size_t shared = fork == entries_.end() ? 0 : keep - std::min(keep, CountOthers());
  size_t newer = 0;
  std::vector<size_t> expired;
  for (size_t at = entries_.size(); at-- > 0;) {
    const Entry& entry = entries_[at];
    // An unverified file stays for one more interval, because a copy may be reading it back.
    if (entry.kind == Kind::kUnverified && newer > keep) expired.push_back(at);
    if (entry.kind != Kind::kOwn) continue;
    const bool is_shared = shared > 0 && entry.name.sequence < fork->name.sequence;
    if (is_shared) --shared;
    if (++newer > keep && !is_shared) expired.push_back(at);
  }
  std::ranges::reverse(expired);
  return expired;
}

absl::Status Archive::Prune(Fiber& fiber, size_t keep) {
  CHECK_GT(keep, 0u);
  size_t removed = 0;
  absl::Status forgotten;
  absl::Status refused;
  for (const size_t position : Expired(keep)) {
    const auto entry = entries_.begin() + static_cast<ptrdiff_t>(position - removed);
    CHECK(entry->kind != Kind::kOther) << "retention deletes a backup of another cluster";
    if (base::AreCostlyChecksOn()) {
      const auto newer = std::ranges::count(entry + 1, entries_.end(), Kind::kOwn, &Entry::kind);
      CHECK_GE(static_cast<size_t>(newer), keep);
    }
    const std::string file = entry->name.ToString();
    absl::Status deleted = target_.Remove(fiber, file + kVerifiedSuffix);
    if (deleted.ok()) deleted = target_.Remove(fiber, file);
    if (absl::IsUnavailable(deleted)) return deleted;
    // A backup that the target refuses to delete, such as a locked one, must not keep the others.
    refused.Update(deleted);
    if (!deleted.ok()) continue;
    // A receipt without its file does no harm, so one timeout is enough.
    if (forgotten.ok()) forgotten = receipts_.Set(fiber, ReceiptOf(entry->name), false);
    entries_.erase(entry);
    ++removed;
  }
  if (base::AreCostlyChecksOn()) {
    CHECK(!refused.ok() || CountOthers() > 0 || Verified().size() <= keep)
        << "retention has left expired backups";
  }
  return refused;
}

size_t Archive::CountOthers() const {
  return static_cast<size_t>(std::ranges::count(entries_, Kind::kOther, &Entry::kind));
}

std::vector<BackupName> Archive::Verified() const {
  std::vector<BackupName> names;
  for (const Entry& entry : entries_) {
    if (entry.kind == Kind::kOwn) names.push_back(entry.name);
  }
  return names;
}

}  // namespace lockstep::backups
