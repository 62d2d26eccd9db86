// JournalEnd: tells the next process whether the outcome journal has all that this one recorded
// (docs/formats.md, "Outcomes").
//
// The journal is not synced, so a power loss can take its end, but a crash or a kill cannot. This
// file names the system's boot and the journal's length. It is not synced either: after a power
// loss, the boot differs.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_JOURNAL_END_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_JOURNAL_END_H_

#include <cstdint>
#include <memory>
#include <string>

#include "framework/runtime/disk.h"

namespace lockstep::replica {

// Borrows the disk. Methods with a Fiber suspend. After a failure, the journal counts as cut.
class JournalEnd final {
 public:
  struct Position final {
    uint64_t sequence = 0;  // of the newest file; 0: the journal lacks a record
    uint64_t bytes = 0;
  };

  JournalEnd(runtime::Disk& disk, const std::string& shard_directory);

  // Whether a journal that ends at `found` has lost nothing. Changes no file.
  bool Load(Fiber& fiber, Position found);
  // Unless Load has found the file, Set does nothing before this call. Returns whether it is new.
  bool Create(Fiber& fiber);
  void Set(Position end);

 private:
  runtime::Disk& disk_;
  const std::string path_;
  const uint64_t boot_;
  std::unique_ptr<runtime::File> file_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_JOURNAL_END_H_
