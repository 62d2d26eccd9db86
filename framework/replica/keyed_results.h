// Keyed results: the replicated state that makes a command which a client resends apply once.
// ClientSessions does that between a node and its leader; this works across nodes.
//
// All of it is in the store (docs/formats.md), so it takes no memory. Each record takes a slot at
// the head of a queue, and slots that are too far behind the head are dropped. No clock is used.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_KEYED_RESULTS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_KEYED_RESULTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/members/envelope.h"

namespace lockstep::replica {

// Replicas must agree on both.
inline constexpr uint64_t kKeyedResultBytes = uint64_t{128} << 20;
inline constexpr uint64_t kKeyedSlotOverheadBytes = 64;

// What an envelope of kind kKeyed holds. Borrows its strings.
struct KeyedCommand final {
  // With a sequence, `key` names a session, which stores only its last result. Sequence 0 opens it.
  std::string_view key;
  std::optional<uint64_t> sequence{};
  // A result with this prefix says that nothing changed. It is not stored, so the command can run
  // again. Empty: every result is stored.
  std::string_view retry_prefix{};
  std::string_view command{};

  bool opens_session() const { return sequence == 0u; }
};

std::string EncodeKeyedCommand(const KeyedCommand& keyed);
std::optional<KeyedCommand> DecodeKeyedCommand(std::string_view bytes);
// What the state machine gets of an envelope's command. Nothing: it is for the framework.
std::optional<std::string_view> MachineCommand(EnvelopeKind kind, std::string_view command);

// Calls `apply` unless the key is known. Returns a result for DecodeKeyedResult; an error is the
// store's or that of `apply`.
absl::StatusOr<std::string> ApplyKeyed(Fiber& fiber, machine::StoreTransaction& store,
                                       const KeyedCommand& keyed,
                                       absl::FunctionRef<absl::StatusOr<std::string>()> apply,
                                       uint64_t bytes_max = kKeyedResultBytes);

// Whether ApplyKeyed would answer without running the command.
absl::StatusOr<bool> IsKeyedKnown(Fiber& fiber, const machine::StoreView& view,
                                  const KeyedCommand& keyed);

// Marks `result` as that of a command which this entry executed.
std::string ExecutedKeyedResult(std::string result);
// The reverse. Nothing if the entry did not execute its command.
std::optional<std::string_view> ResultIfExecuted(std::string_view encoded);
// The command's result. INVALID_ARGUMENT: the key was used for another command. OUT_OF_RANGE: the
// session has expired, or is at a later sequence. ALREADY_EXISTS: the stored result has the retry
// prefix, but is final; propose without a prefix to get it.
absl::StatusOr<std::string> DecodeKeyedResult(std::string encoded);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_KEYED_RESULTS_H_
