// Archive: the backups of one schedule of one cluster in a target (docs/formats.md, "Scheduled
// backups"). The target says which exist, so any leader can continue.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_ARCHIVE_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_ARCHIVE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "framework/backups/receipts.h"
#include "framework/backups/transfer.h"

namespace lockstep::backups {

// A backup counts once a file with its name and this suffix exists.
inline constexpr char kVerifiedSuffix[] = ".verified";

using BackupGroups = std::map<GroupId, replica::BackupGroupSummary>;

struct BackupName final {
  std::string schedule;
  WallTime time;          // in whole seconds
  uint64_t sequence = 0;  // orders the backups, because clocks can jump
  uint64_t series = 0;    // the fingerprint of the member that wrote the cluster's first one
  uint32_t nonce = 0;     // keeps apart the files of an old and a new leader

  // Accepts only what ToString returns.
  static std::optional<BackupName> Parse(const std::string& name);
  std::string ToString() const;
};

// A fingerprint stands for a member's data directory. The cluster's id would not do: a cluster that
// lost all disks comes back empty under the same id, and must not rotate out the good backups.
struct Fingerprints final {
  uint64_t self = 0;
  std::set<uint64_t> members;  // including `self`
  std::set<uint64_t> removed{};
  ClusterId cluster{};
};

// A backup is the archive's own if it comes from this history and opens with this key. Only own
// backups count and are deleted.
//
// Several leaders may use one target at once: a backup is deleted only after `keep` later ones were
// seen verified, so the newest verified ones always remain. Methods with a Fiber suspend.
class Archive final {
 public:
  // Borrows the target and the receipts. Call Load first.
  Archive(Target& target, Receipts& receipts, std::string schedule, Fingerprints owner, Key key)
      : target_(target),
        receipts_(receipts),
        schedule_(std::move(schedule)),
        owner_(std::move(owner)),
        key_(std::move(key)) {}

  absl::Status Load(Fiber& fiber);
  // Frees the space that crashed writers took. `is_abandoned` gets the time at which an upload
  // began.
  absl::Status AbortUploads(Fiber& fiber, const std::function<bool(WallTime)>& is_abandoned);
  // Writes a backup, reads it back, and marks it as verified.
  absl::Status Add(Fiber& fiber, WallTime now, runtime::Random& random, const Producer& produce);
  // Deletes what is older than the newest `keep` own backups. REQUIRES: keep > 0.
  absl::Status Prune(Fiber& fiber, size_t keep);

  // The own backups. The oldest comes first.
  std::vector<BackupName> Verified() const;
  // The number of verified backups that a copy of this cluster wrote, or that need another key.
  size_t CountOthers() const;
  // Of the backup that Add has written.
  const BackupGroups& added_groups() const { return added_groups_; }

 private:
  enum class Kind { kUnverified, kOwn, kOther };
  struct Entry final {
    BackupName name;
    Kind kind = Kind::kUnverified;
  };

  absl::StatusOr<std::string> ReadMarker(Fiber& fiber, const BackupName& backup);
  void DropForeignSeries(Fiber& fiber);
  std::string ReceiptOf(const BackupName& backup) const;
  bool IsOwnWithoutReceipt(Fiber& fiber, const BackupName& backup);
  absl::Status ReadBack(Fiber& fiber, const std::string& name);
  // Positions in entries_, in rising order.
  std::vector<size_t> Expired(size_t keep) const;

  Target& target_;
  Receipts& receipts_;
  const std::string schedule_;
  const Fingerprints owner_;
  const Key key_;
  std::set<uint64_t> own_series_;
  std::vector<Entry> entries_;  // of own_series_, the oldest first
  uint64_t last_sequence_ = 0;  // of any series
  BackupGroups added_groups_;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_ARCHIVE_H_
