// Entries that a state machine does not apply: how they are reported, skipped and answered.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_APPLY_FAILURE_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_APPLY_FAILURE_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/ids.h"
#include "framework/machine/state_machine.h"
#include "framework/raft/entry.h"
#include "framework/replica/entry_decision.h"

namespace lockstep::replica {

// Returns the type and message of the exception that is being handled. Rethrows fiber::Cancelled.
std::string DescribeCurrentException();

// Runs a user's code, and describes the exception if it throws one. The code may suspend.
template <typename Code>
std::optional<std::string> ExceptionOf(const Code& code) {
  try {
    code();
    return std::nullopt;
  } catch (...) {  // lint: allow(catch_all) a state machine may throw any type
    return DescribeCurrentException();
  }
}

// Names the entry's command for a message: by StateMachine::DescribeCommand, or by its first bytes.
std::string DescribeEntry(const machine::StateMachine& machine, const raft::Entry& entry);

// Returns GROUP:INDEX:CHECKSUM with a terminating zero. Because of the checksum, a mistyped token
// or that of another cluster skips nothing. Allocates no memory. REQUIRES: the entry has a payload.
std::array<char, 64> SkipToken(GroupId group, const raft::Entry& entry);
// INVALID_ARGUMENT: one of them does not have that form.
absl::Status CheckSkipTokens(const std::vector<std::string>& tokens);
// Precedes the token in messages.
inline constexpr char kSkipAdvice[] =
    "restart the member, which then holds the group at this entry, and run `lockstep doctor`. For "
    "a restore or --force-new-cluster, use a corrected program, or add --skip-entry ";

// FAILED_PRECONDITION: the machine is too old for a group at that version.
absl::Status CheckMachineSupports(const machine::StateMachine& machine, GroupId group,
                                  uint32_t agreed);

// Why a committed command did not reach the state machine.
enum class NotApplied : char { kNeedsVersion = 'v', kSkipped = 's', kCrashed = 'c' };
// Returns what the session stores in place of a result. It contains the session's random id, which
// a state machine does not know and so cannot return.
std::string NotAppliedResult(NotApplied why, SessionId session);
// The reverse. Bytes that follow such a result are ignored.
std::optional<NotApplied> WhyNotApplied(std::string_view result, SessionId session);
// A result for NotApplied::kCrashed continues with this.
std::string CrashNote(const EntryToken& skipped);
// The note of such a result, or "" for other kinds. REQUIRES: WhyNotApplied knows `result`.
std::string_view CrashNoteIn(std::string_view result);
// Why a command or a step is refused. Replicas store it, so it must stay the same.
std::string CrashRefusal(std::string_view skipped_entry);
bool IsCrashRefusal(std::string_view message);
// FAILED_PRECONDITION if `result` is one of those; INTERNAL for NotApplied::kCrashed.
absl::Status CheckWasApplied(std::string_view result, SessionId session);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_APPLY_FAILURE_H_
