// CrashFile: where a shard's process notes what it was running when it crashed, for the next
// process (docs/formats.md, "Crashes").
//
// The file has free slots ready, so a signal handler can write a record, also on a full disk. It
// holds numbers, checksums and the names of handlers, and is not encrypted. A record that is lost,
// by a power loss for example, costs one more crash. So no failure of this file stops the node.
//
// No handler runs for `_exit`, or when the kernel kills a process for its memory. So for a while
// after an unclean stop, the first slot names the call that has the thread (watched_call.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_CRASH_FILE_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_CRASH_FILE_H_

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/base/ids.h"
#include "framework/runtime/disk.h"

namespace lockstep::replica {

enum class CrashCause : uint8_t {
  kNone = 0,  // the slot is free
  kSegmentationFault = 1,
  kBusError = 2,
  kArithmeticError = 3,
  kIllegalInstruction = 4,
  kAbort = 5,
  kStackOverflow = 6,
  kException = 7,
  kOutOfMemory = 8,
  kEndlessLoop = 9,  // recorded while the call runs, and erased if it returns
  kTrap = 10,
  kExit = 11,
  kSilentEnd = 12,  // processes have ended inside the call; see kSilentEndsMax
};

// Until so many, a call is only a suspect, which nobody is told of. A kill from outside can meet an
// innocent call, but hardly twice without a return in between.
inline constexpr uint8_t kSilentEndsMax = 2;

// As messages name it: "SIGFPE".
const char* NameOfCause(CrashCause cause);

// What was running, as checksums.
struct Culprit final {
  uint64_t call = 0;            // of the machine::Step; without one, of the command or query
  uint64_t handler = 0;         // of the step's kind and name; 0: there was no step
  std::array<char, 72> name{};  // of that handler, filled up with zeros

  std::string_view NameText() const;
};

struct CrashRecord final {
  uint64_t program = 0;  // differs where another run might not crash
  uint64_t group = 0;
  uint64_t index = 0;     // of the entry; 0: it was not in Apply
  uint32_t checksum = 0;  // as in EntryToken
  CrashCause cause = CrashCause::kNone;
  uint8_t count = 0;         // of the crashes in this call
  uint8_t is_described = 0;  // StateMachine::DescribeCommand has returned for the entry
  uint8_t reserved = 0;
  Culprit culprit{};
};

// One record for each whole slot. A corrupt slot reads as free.
std::vector<CrashRecord> ReadCrashRecords(std::string_view bytes);

// Borrows the disk. Methods with a Fiber suspend.
class CrashFile final {
 public:
  CrashFile(runtime::Disk& disk, const std::string& shard_directory);

  // Reads what earlier processes have recorded. Changes no file.
  void Load(Fiber& fiber);
  // Creates the file and its free slots. Call it after Load, and then regularly.
  void Maintain(Fiber& fiber);

  std::vector<CrashRecord> Of(GroupId group) const;
  // In how many calls outside Apply that handler has crashed earlier processes, in all groups of
  // the shard.
  size_t CountCallsOf(uint64_t program, uint64_t handler) const;
  // Replaces the program's record of the same entry or query. Sets the count. A suspected loop
  // replaces no crash. Unless the write fails, it allocates no memory and takes no lock.
  void Add(CrashRecord record);
  // Sets CrashRecord::is_described of the record that was added last.
  void NoteDescribed();
  // Returns whether there were any.
  bool Erase(GroupId group, absl::FunctionRef<bool(const CrashRecord&)> is_obsolete);
  void Sync(Fiber& fiber);

  // Until then, callers should watch their calls. Each turn of a call costs two writes.
  void WatchCalls(MonoTime until) { watched_until_ = until; }
  bool IsWatching(MonoTime now) const { return now < watched_until_; }
  // A call that a process has ended in stays watched, so that its return or its next end counts.
  bool has_silent_ends() const { return has_silent_ends_; }
  bool HasSilentEnd(const CrashRecord& call) const;
  // `call` is free if none runs. An end inside it counts as so many as its `count`, or as one.
  void NoteRunning(const CrashRecord& call);
  // The call is no suspect any more.
  void NoteReturned(const CrashRecord& call);

 private:
  // Slot 0 is never free: it has the running call.
  std::vector<CrashRecord>::iterator FindFreeSlot();
  void WriteSlot(size_t slot);
  void AddFreeSlots();
  bool EraseIf(absl::FunctionRef<bool(const CrashRecord&)> is_obsolete);
  void CountSilentEnd(const CrashRecord& call);

  runtime::Disk& disk_;
  const std::string path_;
  std::unique_ptr<runtime::File> file_;
  std::vector<CrashRecord> slots_;
  std::vector<CrashRecord> loaded_;  // without the suspected loops of this process
  size_t last_added_ = SIZE_MAX;
  bool has_erased_loop_ = false;
  bool has_silent_ends_ = false;  // as of the last Maintain
  const uint64_t boot_;
  MonoTime watched_until_;
  std::optional<CrashRecord> ended_in_;  // the previous process, until that is counted
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_CRASH_FILE_H_
