// What goes wrong in RocksDB: which errors mean that there is no space, and what its background
// jobs meet.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_ERRORS_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_ERRORS_H_

#include <memory>
#include <string>

#include "absl/status/status.h"

namespace rocksdb {
class EventListener;
class Status;
}  // namespace rocksdb

namespace lockstep::store {

// Whether the disk had no room: no space left (ENOSPC), a quota (EDQUOT), a limit on the size of a
// file (EFBIG). RocksDB has a code for the first alone; the others are I/O errors with the system's
// words for them.
bool IsOutOfSpace(const rocksdb::Status& status);

// What the flushes and compactions of a database have met, as its listener hears it from RocksDB's
// threads. RocksDB 7.8 (db/error_handler.cc) keeps the first error of any of these jobs and fails
// every later flush with it, even if a compaction only lacked space. Here an error for want of
// space is taken back: the database goes on, RocksDB itself tries the compaction again, and the
// store the flush. Not so when the manifest was written: RocksDB does not know what it holds then,
// and the database has to be reopened.
class BackgroundErrors {
 public:
  virtual ~BackgroundErrors() = default;
  // Why nothing is written any more; OK: writing goes on.
  virtual absl::Status failure() const = 0;
  // A flush found no room, and none has succeeded since. What it was to write is still in memory.
  virtual bool flush_lacks_space() const = 0;
  // The same of a compaction, whose files are as they were. (One that is not needed any more never
  // succeeds.)
  virtual bool compaction_lacks_space() const = 0;
  // The call that failed last for want of space; empty if none has.
  virtual std::string space_error() const { return ""; }
  // The last flush that was asked for has failed for want of space.
  virtual bool flush_failed() const = 0;
  // Before another one is asked for; or back, if that could not be asked for.
  virtual void SetFlushFailed(bool failed) = 0;
};

struct ErrorWatch final {
  std::shared_ptr<BackgroundErrors> errors;
  std::shared_ptr<rocksdb::EventListener> listener;  // the same object
};
ErrorWatch WatchErrors();

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_ERRORS_H_
