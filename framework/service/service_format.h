// The framework's own rows, commands and queries in a typed service (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_FORMAT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_FORMAT_H_

#include <cstdint>
#include <string_view>

namespace lockstep::service {

// Keys in Column::kIndex. A single row follows each range that is scanned, so that a scan does not
// run on through the tombstones of the next range.
inline constexpr char kDueTimers[] = "d";
inline constexpr char kClockKey[] = "e";
inline constexpr char kMessageHistoriesKey[] = "h";
inline constexpr char kQueuedMessages[] = "m";
inline constexpr char kLastMessageKey[] = "n";
inline constexpr char kPendingTimers[] = "p";
inline constexpr char kLastTimerKey[] = "q";
inline constexpr char kPausedMessages[] = "r";
inline constexpr char kTimers[] = "t";
inline constexpr char kEventBuckets[] = "v";

inline constexpr uint16_t kEventBucketCount = 1024;

// The agreed protocol version from which a command fails for a wrong type or an unreadable value.
// Older programs apply such a command.
inline constexpr uint32_t kCheckedValuesVersion = 8;

// Method names that no handler can have, so no client can call them.
inline constexpr std::string_view kTickCommand{"\0tick", 5};
inline constexpr std::string_view kDeliveredCommand{"\0delivered", 10};
inline constexpr std::string_view kEventsQuery{"\0events", 7};
inline constexpr std::string_view kMismatchQuery{"\0mismatch", 9};
inline constexpr std::string_view kDryRunQuery{"\0dry-run", 8};
// Like a dry run, but answers with one byte, an access::Growth.
inline constexpr std::string_view kGrowthQuery{"\0growth", 7};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_FORMAT_H_
