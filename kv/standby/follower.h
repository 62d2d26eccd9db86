// EtcdFollower: what a standby's leader does for one epoch. It loads etcd's snapshot, follows its
// changes, compares the hashes, and switches when an operator asks for that.
#ifndef LOCKSTEP_KV_STANDBY_FOLLOWER_H_
#define LOCKSTEP_KV_STANDBY_FOLLOWER_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/environment.h"
#include "kv/standby/etcd_source.h"
#include "kv/standby/revision_reader.h"
#include "kv/standby/standby_group.h"

namespace lockstep::kv {

// What a member remembers from one epoch to the next, so that a recurring failure neither
// overloads etcd nor passes for health.
struct FollowerMemory final {
  RevisionLimit revision_limit;
  bool has_begun_load = false;  // in the last epoch
  MonoTime hashes_due;
  MonoTime users_due;            // for the next snapshot
  bool are_hashes_open = false;  // the last comparison has not succeeded
  bool are_users_open = false;   // likewise their last load
  // A fence that may be raised, and behind which no promotion was proposed. 0: none.
  uint64_t unused_fence = 0;
};

// The switch does not hash while etcd is fenced, because that reads all keys. The hashes are
// compared before, and a second watch confirms the revisions since.
//
// Borrows its arguments. Functions with a fiber suspend. Inside, DATA_LOSS and OUT_OF_RANGE mean
// that etcd does not continue the standby's history.
class EtcdFollower final {
 public:
  // REQUIRES: the group's claim has succeeded.
  EtcdFollower(EtcdSource& etcd, StandbyGroup& group, runtime::Environment& environment,
               FollowerMemory& memory)
      : etcd_(etcd), group_(group), environment_(environment), memory_(memory) {}

  // OK: the standby is promoted. After an error, the next claim cancels any switch.
  absl::Status Run(Fiber& fiber);

 private:
  const StandbyState& state() const { return group_.state(); }

  absl::Status Follow(Fiber& fiber);
  // Returns a reader at the revision after the standby's.
  absl::StatusOr<RevisionReader> ResumeWatch(Fiber& fiber);
  // Returns etcd's revision, having checked that it is the same cluster and has not gone back.
  absl::StatusOr<int64_t> ReadSourceRevision(Fiber& fiber);
  // Keeps --force from being accepted while etcd answers, however far behind the standby is.
  [[noreturn]] void NoteAnswers(Fiber& fiber);
  // OUT_OF_RANGE: etcd no longer has the changes of its compacted revision.
  absl::Status CheckIsWatchable(Fiber& fiber, int64_t compacted);
  Duration WatchPatience() const;
  // Waits for as long as the standby makes progress.
  absl::Status AwaitRevision(Fiber& fiber, int64_t revision);

  // Each of these three has a fiber, and runs until an error or the promotion.
  absl::Status CopyChanges(Fiber& fiber, RevisionReader& reader);
  absl::Status CompareForever(Fiber& fiber);
  absl::Status Supervise(Fiber& fiber);

  absl::StatusOr<RevisionReader> OpenReader(Fiber& fiber, int64_t first);
  // Whether the next revisions of the reader, from `first` to `last`, are the standby's.
  absl::StatusOr<bool> HasSameRevisions(Fiber& fiber, RevisionReader& reader, int64_t first,
                                        int64_t last);
  absl::Status CopyCompaction(Fiber& fiber, int64_t compacted);
  // Returns the revision at which they are equal. 0 asks for etcd's newest. NOT_FOUND: etcd has no
  // hash there that can be compared.
  absl::StatusOr<int64_t> VerifyHashes(Fiber& fiber, int64_t revision);
  // A hash leaves out the compacted versions that are replaced at its revision. Reads of earlier
  // revisions still see them.
  absl::StatusOr<int64_t> VerifyOldestRevision(Fiber& fiber);

  // Asks etcd only for those that `ttls_` lacks.
  absl::StatusOr<LeaseTtlMap> TtlsOf(Fiber& fiber, std::span<const int64_t> ids);
  absl::Status CopyLeases(Fiber& fiber);
  absl::Status CopyUsers(Fiber& fiber, bool is_final);
  // Lifts those of cancelled switches. ALREADY_EXISTS: etcd has one of somebody else.
  absl::Status CheckFences(Fiber& fiber);

  absl::Status Switch(Fiber& fiber);
  // Catches up with etcd, and confirms the revisions after `confirmed` by a second watch. Returns
  // the last of them.
  absl::StatusOr<int64_t> ConfirmAfter(Fiber& fiber, int64_t confirmed);

  EtcdSource& etcd_;
  StandbyGroup& group_;
  runtime::Environment& environment_;
  FollowerMemory& memory_;
  LeaseTtlMap ttls_;
  bool are_leases_changed_ = true;     // since the last step that had all
  Duration etcd_hash_time_{0};         // of the last
  std::optional<MonoTime> fenced_at_;  // set once the switch has recorded its fence
  int64_t verified_ = 0;               // the revision of the last equal hashes in this epoch
  fiber::Event wants_hashes_;          // the switch sets it
  fiber::Event has_new_hashes_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_FOLLOWER_H_
