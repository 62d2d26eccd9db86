// History: what an undo needs of an etcd keyspace, or of the partitions.
//
// A revision of the partitions is a stamp. Times are milliseconds since 1970; 0 means unknown.
#ifndef LOCKSTEP_KV_UNDO_HISTORY_H_
#define LOCKSTEP_KV_UNDO_HISTORY_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::undo {

using ranges::Span;

// The changes in after < revision <= until.
struct Window final {
  int64_t after = 0;
  int64_t until = 0;
};

struct Present final {
  int64_t revision = 0;
  int64_t time_ms = 0;  // by the cluster's clock
};

// A ChangedKey lists at most so many earlier changes.
inline constexpr size_t kEarlierChangesListed = 8;

struct Change final {
  int64_t revision = 0;
  int64_t time_ms = 0;
  bool is_deletion = false;
};

// A key with a change in the window.
struct ChangedKey final {
  // What it was before the window.
  struct Old final {
    std::string value{};
    int64_t revision = 0;
    int64_t lease = 0;
    bool lease_has_ended = false;
    int64_t create_revision = 0;  // 0: the keyspace has none
  };

  std::string key{};
  std::optional<Old> old{};  // nothing: it did not exist
  Change changed{};          // the last change in the window
  Change newest{};
  int64_t lease = 0;           // of the newest version
  bool has_old_value = false;  // the newest version
  // Some or all of the changes in the window before `changed`, newest first.
  std::vector<Change> earlier{};
};

struct Write final {
  std::string key{};
  std::optional<std::string> value{};  // nothing: a deletion
  int64_t lease = 0;
  int64_t expected_revision = 0;  // of the key's last put; 0: the key must not exist
  int64_t create_revision = 0;    // as in ChangedKey::Old
  // If the key must not exist: the revision of its last deletion. It must not have existed since.
  int64_t deleted_at = 0;
};

enum class WriteState : uint8_t {
  kPending,  // the key is at its expected revision
  kDone,     // otherwise: it is as the write would leave it
  kOvertaken,
};

// All methods with a Fiber suspend. Errors name the cause and the way out.
class History {
 public:
  using Visitor = absl::FunctionRef<absl::Status(ChangedKey)>;

  virtual ~History() = default;

  virtual absl::StatusOr<Present> ReadPresent(Fiber& fiber) = 0;
  // The revision that was the newest just before that time. OUT_OF_RANGE: that is not known.
  virtual absl::StatusOr<int64_t> RevisionBefore(Fiber& fiber, int64_t time_ms) = 0;
  // Visits in key order, and ends at the visitor's first error. The visitor may suspend.
  // OUT_OF_RANGE: the history does not reach back to the window's beginning.
  virtual absl::Status Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) = 0;

  // Writes all or none. False: a key is not at its expected revision, possibly because of an
  // unanswered attempt of this call. NOT_FOUND: a lease has ended. PERMISSION_DENIED and
  // INVALID_ARGUMENT: a smaller batch may pass. After other errors the outcome is unknown.
  virtual absl::StatusOr<bool> Apply(Fiber& fiber, std::span<const Write> writes) = 0;
  // One for each write. Errors as Apply.
  virtual absl::StatusOr<std::vector<WriteState>> Check(Fiber& fiber,
                                                        std::span<const Write> writes) = 0;
  // The bytes that are left of a quota whose alarm would stop all writes. Nothing without one.
  virtual absl::StatusOr<std::optional<int64_t>> ReadRoom(Fiber& fiber) = 0;

  // For the operator: "revision 12 (2027-01-05T14:03:07.412Z)".
  virtual std::string Describe(const Change& change) const = 0;
};

// For a key that is not at its expected revision, and has `value` and `lease`. Null: it does not
// exist.
WriteState StateAfterChange(const Write& write, const std::string* value, int64_t lease);

// RFC 3339, in UTC.
std::string FormatMillis(int64_t time_ms);

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_HISTORY_H_
