// StoreRows: the rows of a store, from the transaction that changes them to the files on disk.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_STORE_ROWS_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_STORE_ROWS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/store/applier.h"
#include "docs-memory/store/flushing.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/reader.h"
#include "framework/log/log.h"
#include "framework/machine/rewritable_store.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs {

// A committed transaction is in memory. It becomes part of a file with the next flush; what a crash
// takes before that comes back from the log.
//
// Belongs to the store's core. Functions with a Fiber& may suspend, no others.
class StoreRows final {
 public:
  // All of these outlive it.
  StoreRows(runtime::Environment& environment, const StoreOptions& options,
            machine::OrderedStore& rows)
      : environment_(environment),
        options_(options),
        rows_(rows),
        rewritable_(dynamic_cast<machine::RewritableStore*>(&rows)),
        group_(rows.Group(kStoreGroup)),
        flushing_(options.log_bytes_retained) {}

  // Reads state and catalog. The first call of all.
  absl::Status Load(Fiber& fiber);
  // Carries out the entries that the rows do not have. Returns how many there were.
  absl::StatusOr<uint64_t> Replay(Fiber& fiber, const std::vector<raft::Entry>& entries);

  // What mutations change, and what they have made of the store.
  Applier& applier() { return applier_; }
  const Applier& applier() const { return applier_; }

  // One transaction at a time. `entry`: the index of the log entry that has its mutations. Waits
  // for as long as the rows have no room.
  std::unique_ptr<machine::StoreTransaction> Begin() { return group_->Begin(); }
  absl::Status Commit(Fiber& fiber, uint64_t entry,
                      std::unique_ptr<machine::StoreTransaction> transaction);
  // The same without a log entry, for rows that can be derived again after a crash.
  absl::Status Commit(Fiber& fiber, std::unique_ptr<machine::StoreTransaction> transaction);
  // What is committed, for readers.
  ReadStateRef Snapshot();

  // The last log entry whose changes are in files; nothing: there are no files yet.
  absl::StatusOr<std::optional<uint64_t>> FlushedEntry(Fiber& fiber);
  // Writes everything into files, and waits until it is there.
  absl::Status Flush(Fiber& fiber) { return rows_.Flush(fiber); }
  // Starts to write files if it is time to, and waits for nothing. `log_bytes`: how much log is
  // kept for what is in memory alone.
  absl::Status StartFileWork(uint64_t log_bytes);
  // After each commit: if documents were erased, the next StartFileWork clears the files of them.
  // (Before the commit, it would find them still there.)
  void NoteErased() { has_erased_ = applier_.TakeErased() || has_erased_; }
  // Whether files may hold erased documents that Rewrite can remove. Survives a crash.
  bool needs_rewrite() const { return needs_rewrite_; }
  // REQUIRES: needs_rewrite(), and no other call but bytes() meanwhile. Earlier snapshots stay
  // valid.
  absl::Status Rewrite(Fiber& fiber);
  absl::Status health() const { return rows_.health(); }
  uint64_t bytes() const { return rows_.DiskBytes(); }

  // Planted bug M81: rows of the oplog in a transaction of their own.
  absl::Status CommitOplogLate(Fiber& fiber, const std::vector<Mutation>& mutations);

 private:
  runtime::Environment& environment_;
  const StoreOptions& options_;
  machine::OrderedStore& rows_;
  machine::RewritableStore* const rewritable_;  // null: erased rows go with a later compaction
  std::unique_ptr<machine::GroupStore> group_;
  Applier applier_;
  Flushing flushing_;
  bool has_erased_ = false;
  bool needs_rewrite_ = false;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_STORE_ROWS_H_
