#include "framework/store/rocks_errors.h"

#include <rocksdb/listener.h>
#include <rocksdb/status.h>

#include <cerrno>
#include <cstring>
#include <mutex>  // lint: allow(mutex) RocksDB's threads tell what they meet

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/store/mutants.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {
namespace {

using rocksdb::BackgroundErrorReason;
using Guard = std::lock_guard<std::mutex>;  // lint: allow(mutex) see above

bool IsOfTheManifest(BackgroundErrorReason reason) {
  return reason == BackgroundErrorReason::kManifestWrite ||
         reason == BackgroundErrorReason::kManifestWriteNoWAL;
}

class Listener final : public BackgroundErrors, public rocksdb::EventListener {
 public:
  absl::Status failure() const override {
    const Guard guard(mutex_);
    return failure_;
  }
  bool flush_lacks_space() const override {
    const Guard guard(mutex_);
    return flush_lacks_space_;
  }
  bool compaction_lacks_space() const override {
    const Guard guard(mutex_);
    return compaction_lacks_space_;
  }
  std::string space_error() const override {
    const Guard guard(mutex_);
    return flush_lacks_space_ || compaction_lacks_space_ ? space_error_ : "";
  }
  bool flush_failed() const override {
    const Guard guard(mutex_);
    return flush_failed_;
  }
  void SetFlushFailed(bool failed) override {
    const Guard guard(mutex_);
    flush_failed_ = failed;
  }

 private:
  void OnBackgroundError(BackgroundErrorReason reason, rocksdb::Status* error) override {
    const Guard guard(mutex_);
    if (!IsOutOfSpace(*error) || IsOfTheManifest(reason)) {
      if (failure_.ok()) failure_ = FromRocks(*error);
      return;
    }
    space_error_ = std::string(FromRocks(*error).message());
    const bool is_of_compaction = reason == BackgroundErrorReason::kCompaction;
    (is_of_compaction ? compaction_lacks_space_ : flush_lacks_space_) = true;
    if (!is_of_compaction) flush_failed_ = true;
    // Planted bug M290: it stays, and every later flush fails with it.
    if (is_of_compaction && mutant::Enabled(mutant::kM290SpaceErrorStays)) return;
    *error = rocksdb::Status::OK();
  }

  // RocksDB would start a thread that waits for space.
  void OnErrorRecoveryBegin(BackgroundErrorReason, rocksdb::Status,
                            bool* recovers_by_itself) override {
    *recovers_by_itself = false;
  }

  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    const Guard guard(mutex_);
    flush_lacks_space_ = false;
  }

  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo& job) override {
    if (!job.status.ok()) return;
    const Guard guard(mutex_);
    compaction_lacks_space_ = false;
  }

  mutable std::mutex mutex_;  // lint: allow(mutex) see above
  absl::Status failure_;
  std::string space_error_;
  bool flush_failed_ = false;
  bool flush_lacks_space_ = false;
  bool compaction_lacks_space_ = false;
};

}  // namespace

bool IsOutOfSpace(const rocksdb::Status& status) {
  if (status.IsNoSpace() || status.subcode() == rocksdb::Status::kSpaceLimit) return true;
  if (!status.IsIOError()) return false;
  // [RocksDB 7.8, env/io_posix.cc: IOError]
  const std::string text = status.ToString();
  // Only the text is left of a failed fsync of the directory after an OPTIONS file.
  return absl::StrContains(text, absl::StrCat(": ", std::strerror(ENOSPC))) ||
         absl::StrContains(text, absl::StrCat(": ", std::strerror(EDQUOT))) ||
         absl::StrContains(text, absl::StrCat(": ", std::strerror(EFBIG)));
}

ErrorWatch WatchErrors() {
  auto listener = std::make_shared<Listener>();
  return {listener, listener};
}

}  // namespace lockstep::store
