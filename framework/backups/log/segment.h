// Segment: one upload of the log archive, with the new entries of all groups.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SEGMENT_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SEGMENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/backups/log/file_names.h"
#include "framework/backups/transfer.h"
#include "framework/node/backup/archive_part.h"
#include "framework/node/backup/clock_reading.h"

namespace lockstep::backups {

struct Segment final {
  struct Group final {
    replica::ArchivePart part;  // empty for an idle group
    std::optional<replica::HostedGroup> hosted;
    bool is_stamped = false;  // a partition
  };

  // FAILED_PRECONDITION: it has a newer format. DATA_LOSS: it is malformed.
  static absl::StatusOr<Segment> Decode(std::string_view bytes);
  std::string Encode() const;
  // Null if the group did not exist yet.
  const Group* Find(GroupId group) const;

  uint64_t history = 0;
  uint32_t branch = 0;
  uint64_t sequence = 0;
  // With its predecessors, it has every write that was acknowledged before this time of the
  // cluster. It may have later ones too.
  WallTime until{};
  std::vector<Group> groups{};
  uint64_t build = 0;  // see ClusterLogs::ReadBuild
  // With its predecessors, it has every entry of the partitions up to this timestamp. 0 if there
  // were none at `until`.
  int64_t stamp = 0;
  // They translate a time into a timestamp: the last one of the earlier segments, and the new ones.
  std::vector<replica::ClockReading> clock{};
  GroupId catalog{};  // the group that lists the partitions, or 0
};

// Holds one segment at a time. Errors name the file. NOT_FOUND: it is gone. DATA_LOSS: it is
// damaged, or has other segments than its name says. Methods with a Fiber suspend.
class SegmentFileReader final {
 public:
  // Borrows the target. FAILED_PRECONDITION: the key is missing or wrong.
  static absl::StatusOr<SegmentFileReader> Open(Fiber& fiber, Target& target, const Key& key,
                                                const SegmentFileName& name);

  // REQUIRES: name().Has(next_sequence()).
  absl::StatusOr<Segment> Next(Fiber& fiber);

  const SegmentFileName& name() const { return name_; }
  uint64_t next_sequence() const { return next_sequence_; }

 private:
  SegmentFileReader(SegmentFileName name, std::shared_ptr<runtime::ByteSource> content)
      : name_(std::move(name)), content_(std::move(content)), next_sequence_(name_.first) {}

  absl::StatusOr<std::string> Take(Fiber& fiber, uint64_t bytes);
  absl::StatusOr<Segment> ReadSegment(Fiber& fiber);

  SegmentFileName name_;
  std::shared_ptr<runtime::ByteSource> content_;
  uint64_t offset_ = 0;
  uint64_t next_sequence_;
};

// Whether an error of SegmentFileReader is due to the file, so that it would come again. A damaged
// beginning looks like another key.
inline bool IsUnreadable(const absl::Status& read) {
  return absl::IsDataLoss(read) || absl::IsFailedPrecondition(read);
}

// Reads the whole file. Errors as SegmentFileReader. Suspends.
absl::Status VerifySegmentFile(Fiber& fiber, Target& target, const Key& key,
                               const SegmentFileName& name);

// Stores the file and reads it back; a damaged one is removed. `encoded` is called for each
// sequence number in turn, and returns Segment::Encode. After an error the file may exist.
// Suspends.
absl::Status StoreSegmentFile(
    Fiber& fiber, Target& target, const Key& key, runtime::Random& random,
    const SegmentFileName& name,
    absl::FunctionRef<absl::StatusOr<std::string>(uint64_t sequence)> encoded);

// Stores a file of which only the name matters. Suspends.
absl::Status StoreMarker(Fiber& fiber, Target& target, runtime::Random& random,
                         const std::string& name);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SEGMENT_H_
