// Undo: puts keys back as they were before a mistake, by new writes.
//
// It keeps no state of its own. A key that is as it was needs no write, so the same undo can be
// run again after an interruption. Each write is conditional on the version that the plan has seen.
#ifndef LOCKSTEP_KV_UNDO_UNDO_H_
#define LOCKSTEP_KV_UNDO_UNDO_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "kv/undo/history.h"

namespace lockstep::undo {

struct Moment final {
  enum class Kind : uint8_t { kRevision, kTime, kAgo };

  Kind kind = Kind::kRevision;
  int64_t value = 0;    // kTime: milliseconds since 1970; kAgo: before the cluster's present
  int64_t span_ms = 1;  // a time without seconds means a whole minute
};

struct Request final {
  Span span{};
  // The first and the last change to undo. Without `until` nothing tells a mistake from a later
  // edit, so a key comes back only if its deletion is its only change.
  Moment since{};
  std::optional<Moment> until{};
  // A key whose lease has ended comes back without one, and a key with a new lease is undone too.
  bool ignores_leases = false;
};

enum class Action : uint8_t {
  kRestore,  // a deleted key comes back
  kRevert,   // a key gets its old value and lease
  kDelete,   // a key that was created goes
  // The others write nothing.
  kUnchanged,   // it is as it was
  kGone,        // it was created and deleted
  kAmbiguous,   // there is no `until`, and it was put and then deleted
  kKeepLater,   // it was changed after `until`
  kKeepOpen,    // there is no `until`, and it exists
  kLeaseEnded,  // it would have expired by now
  kLeaseHeld,   // a client holds it by a new lease
  kLock,        // it stands for the owner of a lock, or for a candidate in an election
  kMarked,  // its old value is an object that Kubernetes was already deleting, and it is not named
            // alone
};
inline bool Writes(Action action) { return action <= Action::kDelete; }

struct Plan final {
  Window window;
  std::map<Action, uint64_t> counts;  // of keys
  uint64_t leased = 0;                // keys that get their old lease
  int64_t bytes = 0;                  // what the writes count against a quota
  bool exceeds_memory = false;        // a compaction can stop its writes
};

struct Outcome final {
  uint64_t written = 0;
  uint64_t changed_meanwhile = 0;  // so they are kept
  uint64_t leases_ended = 0;       // meanwhile
  uint64_t refused = 0;
};

// Borrows the history and the event. The methods with a Fiber suspend.
class Undo final {
 public:
  using OnPlanned = std::function<void(const ChangedKey& key, Action action)>;
  // For a key that the plan would write, and that was not written.
  using OnLeftOut = std::function<void(const std::string& key, const std::string& reason)>;

  // Once `stop` is set, the methods return CANCELLED.
  Undo(History& history, Request request, const fiber::Event& stop)
      : history_(history), request_(std::move(request)), stop_(stop) {}

  // Writes nothing. With `will_apply` it keeps up to 256 MiB of the writes in memory, where no
  // compaction can take them. Call it once. INVALID_ARGUMENT: the moments make no sense.
  absl::Status MakePlan(Fiber& fiber, bool will_apply, const OnPlanned& on_planned);
  // RESOURCE_EXHAUSTED: the writes might raise the quota's alarm, which stops all clients.
  absl::Status CheckRoom(Fiber& fiber);
  // Goes on after a key that the cluster refuses. REQUIRES: MakePlan has succeeded with
  // `will_apply`.
  absl::Status Apply(Fiber& fiber, const OnLeftOut& on_left_out);

  const Plan& plan() const { return plan_; }
  const Outcome& outcome() const { return outcome_; }

 private:
  absl::Status ResolveWindow(Fiber& fiber);
  Action Decide(const ChangedKey& key) const;
  absl::Status CheckNotStopped() const;
  absl::Status Add(Fiber& fiber, Write write, const OnLeftOut& on_left_out);
  absl::Status Flush(Fiber& fiber, const OnLeftOut& on_left_out);
  absl::Status Send(Fiber& fiber, std::span<Write> writes, const OnLeftOut& on_left_out);
  absl::Status ApplyUnkept(Fiber& fiber, const OnLeftOut& on_left_out);
  absl::StatusOr<std::span<Write>> DropSettled(Fiber& fiber, std::span<Write> writes,
                                               const OnLeftOut& on_left_out);
  absl::Status NoteRefusal(Fiber& fiber, Write& write, const absl::Status& refusal,
                           const OnLeftOut& on_left_out);

  History& history_;
  const Request request_;
  const fiber::Event& stop_;
  Plan plan_;
  Outcome outcome_;
  std::vector<Write> kept_;
  std::string unkept_from_;  // the first write that did not fit into memory
  std::vector<Write> batch_;
  int64_t batch_bytes_ = 0;
  int64_t sent_bytes_ = 0;
  int64_t next_room_check_ = 0;  // by sent_bytes_
};

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_UNDO_H_
