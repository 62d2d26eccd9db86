// The framework's own rows, commands and queries in a typed service (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_FORMAT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_FORMAT_H_

#include <cstdint>
#include <string_view>

namespace lockstep::service {

// Keys in Column::kIndex. Each needs a line in kOwnRows of manifest.cc.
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
inline constexpr char kDatedTimers[] = "w";
inline constexpr char kDatedClockKey[] = "W";
inline constexpr char kFailingTimers[] = "f";
inline constexpr char kOrderKeys[] = "l";
inline constexpr char kOrderedMessages[] = "o";
inline constexpr char kDeadLetters[] = "x";
inline constexpr char kLetters[] = "s";
inline constexpr char kSentCounts[] = "c";
inline constexpr char kSentTotalKey[] = "C";
inline constexpr char kReceivedCounts[] = "a";
inline constexpr char kBackfills[] = "j";
inline constexpr char kStartedKey[] = "I";
inline constexpr char kScanLimitKey[] = "L";
inline constexpr char kSlotMapKey[] = "M";
inline constexpr char kSlotCountKey[] = "N";
inline constexpr char kUpgradePauseKey[] = "U";

inline constexpr uint16_t kEventBucketCount = 1024;

// The agreed protocol version from which a command fails for a wrong type or an unreadable value.
// Older programs apply such a command.
inline constexpr uint32_t kCheckedValuesVersion = 8;
// Likewise, from which a command can use an index that is being built. Older programs refuse a
// read, and allow a duplicate of a row that the build has not reached.
inline constexpr uint32_t kUnbuiltIndexesVersion = 9;
// Likewise, from which an upgrade pauses the groups (upgrade/upgrade_pause.h).
inline constexpr uint32_t kUpgradePauseVersion = 9;
// Likewise, from which the types of tables, timers and outboxes get full entries (manifest.h).
// Those decide whether a command fails, so all members must add them at the same index.
inline constexpr uint32_t kFullEntriesVersion = 9;
// Likewise, from which all members know the kTypesCommand (leader_types.h).
inline constexpr uint32_t kLeaderTypesVersion = 9;

// Method names that no handler can have, so no client can call them.
inline constexpr std::string_view kTickCommand{"\0tick", 5};
inline constexpr std::string_view kDeliveredCommand{"\0delivered", 10};
inline constexpr std::string_view kOutcomesCommand{"\0outcomes", 9};
inline constexpr std::string_view kCallsCommand{"\0calls", 6};
inline constexpr std::string_view kResolveCommand{"\0resolve", 8};
inline constexpr std::string_view kReceiveCommand{"\0receive", 8};
inline constexpr std::string_view kAcknowledgeCommand{"\0acknowledge", 12};
inline constexpr std::string_view kBackfillCommand{"\0backfill", 9};
inline constexpr std::string_view kResumeCommand{"\0resume", 7};
inline constexpr std::string_view kStartCommand{"\0start", 6};
inline constexpr std::string_view kScanLimitCommand{"\0scan-limit", 11};
inline constexpr std::string_view kTypesCommand{"\0types", 6};
inline constexpr std::string_view kSlotMapCommand{"\0set-slots", 10};
inline constexpr std::string_view kUpgradeCommand{"\0upgrade-step", 13};
inline constexpr std::string_view kUpgradeQuery{"\0upgrade", 8};
inline constexpr std::string_view kTrialQuery{"\0trial", 6};
inline constexpr std::string_view kSlotMapQuery{"\0slots", 6};
inline constexpr std::string_view kRoutingQuery{"\0routing", 8};
inline constexpr std::string_view kHistoryMarkQuery{"\0history-mark", 13};
inline constexpr std::string_view kStartedQuery{"\0is-started", 11};
inline constexpr std::string_view kAuthenticateQuery{"\0authenticate", 13};
inline constexpr std::string_view kChannelsQuery{"\0channels", 9};
inline constexpr std::string_view kLettersQuery{"\0letters", 8};
inline constexpr std::string_view kBacklogQuery{"\0backlog", 8};
inline constexpr std::string_view kMetricsQuery{"\0metrics", 8};
inline constexpr std::string_view kInspectQuery{"\0inspect", 8};
inline constexpr std::string_view kEventsQuery{"\0events", 7};
inline constexpr std::string_view kMismatchQuery{"\0mismatch", 9};
// Not empty if the replica will delete records of the manifest with its next command.
inline constexpr std::string_view kDeletionsQuery{"\0deletions", 10};
// Not empty if that command will add an entry to them.
inline constexpr std::string_view kMissingEntriesQuery{"\0missing-entries", 16};
// The latest mistake of a handler in a command, with its details.
inline constexpr std::string_view kFailureQuery{"\0failure", 8};
inline constexpr std::string_view kDryRunQuery{"\0dry-run", 8};
// Like a dry run, but answers with one byte, an access::Growth.
inline constexpr std::string_view kGrowthQuery{"\0growth", 7};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_FORMAT_H_
