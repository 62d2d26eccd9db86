// The files through which an operator, a cluster and its standby agree on a switch
// (docs/formats.md, "Switch to a standby"). They lie beside the log archive.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_SWITCH_FILES_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_SWITCH_FILES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/backups/log/file_names.h"
#include "framework/backups/transfer.h"

namespace lockstep::backups {

inline constexpr char kSwitchFilePrefix[] = "standby.";

// One attempt to hand a history over to a standby.
struct SwitchId final {
  uint64_t history = 0;
  uint64_t standby = 0;  // NodeOptions::cluster of its members
  uint64_t nonce = 0;

  bool operator==(const SwitchId&) const = default;
};

struct SwitchFileName final {
  // In the order in which they are written.
  enum class Kind : uint8_t {
    kRequest,    // the operator asks the members to stop serving
    kFenced,     // a member has stopped; `detail` is its id
    kEnd,        // the leader names the segment that completes all writes; `detail` is random
    kDecision,   // the operator is about to promote, so no member may resume any more
    kPromotion,  // the standby takes over at the named segment
    kCancel,     // without a decision: the members serve again
  };

  // Accepts only what ToString returns.
  static std::optional<SwitchFileName> Parse(const std::string& name);
  std::string ToString() const;
  bool operator==(const SwitchFileName&) const = default;

  SwitchId id;
  Kind kind = Kind::kRequest;
  uint64_t detail = 0;
};

// The content of a kEnd or kPromotion.
struct Cut final {
  SegmentId last;
  bool is_lossless = false;
};

// Exists from the first request until a cancellation. Opening it costs less than a listing.
std::string SwitchBellName(uint64_t history);
// Suspends.
absl::StatusOr<bool> HasSwitchBell(Fiber& fiber, Target& target, uint64_t history);

// What the names say about the switches of one history.
class SwitchListing final {
 public:
  // Suspends.
  static absl::StatusOr<SwitchListing> Read(Fiber& fiber, Target& target, uint64_t history);
  // Ignores the names of other files.
  SwitchListing(const std::vector<std::string>& names, uint64_t history);

  std::vector<SwitchFileName> Of(SwitchFileName::Kind kind) const;
  std::optional<SwitchFileName> Find(const SwitchId& id, SwitchFileName::Kind kind) const;
  bool Has(const SwitchFileName& name) const;
  // The requests that are decided, or not cancelled.
  std::vector<SwitchId> OpenRequests() const;

 private:
  std::vector<SwitchFileName> files_;
};

// For the plain content of a file. DATA_LOSS: it is damaged, or has another name.
absl::StatusOr<Cut> DecodeSwitchFile(const SwitchFileName& name, const std::string& text);
// Stores the file unless it is there and whole, and reads it back. With a key, nobody else can
// forge it. Suspends.
absl::Status StoreSwitchFile(Fiber& fiber, Target& target, const Key& key, runtime::Random& random,
                             const SwitchFileName& name, const Cut& cut = {});
// DATA_LOSS: it is damaged, or was written under another name. FAILED_PRECONDITION: the key is
// missing or wrong. Suspends.
absl::StatusOr<Cut> ReadSwitchFile(Fiber& fiber, Target& target, const Key& key,
                                   const SwitchFileName& name);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_SWITCH_FILES_H_
