// StoreLog: the log of a store. (The framework's, of a shard with one group and no peers.)
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_STORE_LOG_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_STORE_LOG_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/record.h"
#include "framework/log/log.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs {

// Each entry has the mutations of one transaction. A write is what the disk makes durable at once:
// an entry, or a note that entries are not needed any more. Both are numbered here.
//
// Belongs to the store's core. Functions with a Fiber& may suspend, no others.
class StoreLog final : public replica::LogClient {
 public:
  // `recovered`: what is there. `on_durable` hears, while Run runs, of the last write that is
  // durable; it must not suspend. Errors as replica::Log::Open.
  static absl::StatusOr<std::unique_ptr<StoreLog>> Open(
      Fiber& fiber, runtime::Environment& environment, const StoreOptions& options,
      std::function<void(raft::WriteId)> on_durable, replica::RecoveredGroup* recovered);
  // The data keys that sealed what is in the files. REQUIRES: nobody has the log open.
  static absl::StatusOr<std::set<uint32_t>> Keys(Fiber& fiber, runtime::Environment& environment,
                                                 const StoreOptions& options);
  StoreLog(const StoreLog&) = delete;
  StoreLog& operator=(const StoreLog&) = delete;
  // REQUIRES: the fiber of Run was unwound.
  ~StoreLog() override = default;

  // Writes what is appended, until the disk fails. The store must write nothing more then.
  absl::Status Run(Fiber& fiber) { return log_->Run(fiber); }

  // Returns the index of the new entry.
  uint64_t Append(const std::vector<Mutation>& mutations);
  // Of the last write, which need not be durable.
  raft::WriteId last_write() const { return last_write_; }
  // The rows have everything up to that entry, perhaps more than the log: then it goes on there.
  void GoOnBehind(uint64_t entry);

  // Entries up to this one are not needed any more. REQUIRES: their changes are in files of rows.
  // The next write records it, and the files of the log go after that.
  void Cut(uint64_t entry);
  // A write with nothing but that.
  raft::WriteId RecordCut();
  // Whether files are there that are not needed any more.
  bool HasOldFiles(Fiber& fiber) const;

  // Begins an empty log in a file that was never used, and returns its first write. REQUIRES: all
  // entries are in files of rows, and the fiber of Run was unwound. Until it has succeeded, only
  // the three accessors below may be called.
  absl::StatusOr<raft::WriteId> Restart(Fiber& fiber);
  // Removes older and recycled segments. REQUIRES: the write of Restart is durable, and is the
  // last.
  absl::Status RemoveOtherFiles(Fiber& fiber);

  uint64_t bytes() const { return log_ ? log_->BytesRetained(kStoreGroup) : 0; }
  uint64_t syncs() const { return earlier_syncs_ + (log_ ? log_->stats().syncs : 0); }
  bool out_of_space() const { return log_ && log_->out_of_space(); }

 private:
  StoreLog(runtime::Environment& environment, const StoreOptions& options,
           std::function<void(raft::WriteId)> on_durable, std::unique_ptr<replica::Log> log);
  void OnDurable(raft::WriteId id) override { on_durable_(id); }
  std::optional<raft::Persist> WholeLog() override;

  runtime::Environment& environment_;
  const replica::LogOptions options_;
  const std::function<void(raft::WriteId)> on_durable_;
  std::unique_ptr<replica::Log> log_;
  uint64_t earlier_syncs_ = 0;  // before the last Restart
  uint64_t last_entry_ = 0;
  raft::WriteId last_write_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_STORE_LOG_H_
