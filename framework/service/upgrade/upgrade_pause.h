// The pause of an upgrade, which is the prepare record of a two-phase commit.
//
// A paused group applies no command that could change the outcome of its migration, so a trial on
// its state is a vote. The coordinator pauses the main group, then the slots, and tries all. It
// then writes the decision into the main group's record. The main group raises its version, and
// the slots follow it. A slot stays paused for as long as the main group has the same attempt.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_PAUSE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_PAUSE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "framework/machine/state_machine.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// The row kUpgradePauseKey.
struct UpgradePause final {
  static UpgradePause Read(const Rows& own);
  bool is_on() const { return attempt != 0; }

  uint64_t attempt = 0;  // a random number
  // Of the entry that began the pause. The migration sees them too, so it repeats its trial.
  uint64_t index = 0;
  int64_t time_ns = 0;
  // In the main group.
  int64_t limit_ns = 0;  // after which an undecided attempt is aborted
  uint32_t decided_version = 0;
};

// A kUpgradeCommand. Each verb but kPause needs the pause of its attempt, and does nothing without.
struct UpgradeStep final {
  enum class Verb : uint8_t {
    kPause,   // unless the group is paused
    kDecide,  // unless the attempt is decided
    kAbort,   // likewise
    kEnd,
  };

  Verb verb = Verb::kPause;
  uint64_t attempt = 0;
  int64_t limit_ns = 0;  // for kPause
  uint32_t version = 0;  // for kDecide
};

// Returns the pause after the step. It does not depend on the program's version or handlers.
UpgradePause ApplyUpgradeStep(Rows& own, const UpgradeStep& step,
                              const machine::ApplyContext& entry);

// The answer to a kUpgradeQuery.
struct UpgradeState final {
  uint32_t version = 0;
  UpgradePause pause{};
  std::string awaited{};     // a migration that the next version has to wait for
  bool has_stopped = false;  // a migration waits for the operator
};

// A command that meets a pause gets a waiting result, for a bucket that no event has. Idempotency
// keys do not store a result with this prefix, and Group::Propose turns it into an error.
inline constexpr std::string_view kPausedPrefix = "\xffwait\xff\xff";
std::string PausedResult();
inline bool IsPausedResult(std::string_view result) { return result.starts_with(kPausedPrefix); }
// For a caller whose time has run out. It travels between nodes, so its text must not change.
absl::Status PausedError();

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_PAUSE_H_
