// The commands of agent memory (docs/agent-memory.md): their fields and handlers.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_MEMORY_COMMANDS_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_MEMORY_COMMANDS_H_

#include "docs-memory/command/command_table.h"

namespace lockstep::docs::memory_commands {

using enum FieldType;

inline constexpr FieldRule kUser{"user", kString};
inline constexpr FieldRule kAgent{"agent", kString};
inline constexpr FieldRule kActor{"actor", kString};
inline constexpr FieldRule kDurability{"durability", kString, false, "sync|async"};
inline constexpr FieldRule kTier{"tier", kString, false, "auto|working|long-term|archive"};

inline constexpr FieldRule kRemember[] = {
    {"remember", kString, true},
    {"text", kString, true},
    {"id", kString},
    {"importance"},
    {"trust"},
    {"at"},
    {"timedAt", kDate},
    {"localAt", kDate},
    {"validUntil"},
    {"timedUntil", kDate},
    {"localUntil", kDate},
    {"timeZone", kString},
    {"key", kString},
    {"tags", kStrings},
    {"source", kString},
    {"thread", kString},
    {"author", kString},
    {"vector"},
    {"vectorModel", kString},
    {"expiresAt", kDate},
    {"metadata", kDocument},
    {"detect", kBool},
    kTier,
    kUser,
    kAgent,
    kDurability,
    kActor,
};
inline constexpr FieldRule kRevise[] = {
    {"revise", kString, true},
    {"id", kAny, true},
    {"expectRev", kRevision},
    {"text", kString},
    {"importance"},
    {"trust"},
    {"at"},
    {"timedAt", kDate},
    {"localAt", kDate},
    {"validUntil"},
    {"timedUntil", kDate},
    {"localUntil", kDate},
    {"timeZone", kString},
    {"key", kString},
    {"tags", kStrings},
    {"source", kString},
    {"thread", kString},
    {"author", kString},
    {"vector"},
    {"vectorModel", kString},
    {"expiresAt", kDate},
    {"metadata", kDocument},
    {"detect", kBool},
    kTier,
    kUser,
    kAgent,
    kDurability,
    kActor,
};
inline constexpr FieldRule kWeights[] = {{"words"}, {"vector"}, {"importance"}, {"recency"},
                                         {"trust"}, {"thread"}, {"author"},     {"time"}};
inline constexpr FieldRule kRecall[] = {
    {"recall", kString, true},
    {"query", kString},
    {"vector"},
    {"vectorModel", kString},
    {"limit", kCount},
    {"maxChars", kCount},
    {"tags", kStrings},
    {"filter", kDocument},
    {"tiers", kStrings},
    {"weights", kDocument, false, {}, kWeights},
    {"minScore"},
    {"threshold"},
    {"now"},
    {"asOf"},
    {"timeZone", kString},
    {"utcDates", kBool},
    {"touch", kBool},
    kUser,
    kAgent,
};
inline constexpr FieldRule kSearch[] = {
    {"searchMemories", kString, true},
    {"query", kString},
    {"ids", kStrings},
    {"limit", kCount},
    {"maxChars", kCount},
    {"tags", kStrings},
    {"filter", kDocument},
    {"skip", kCount},
    {"timeZone", kString},
    kUser,
    kAgent,
};
inline constexpr FieldRule kForget[] = {
    {"forget", kString, true},
    {"id", kAny, true},
    {"purge", kBool},
    kUser,
    kAgent,
    kDurability,
    kActor,
};
inline constexpr FieldRule kLink[] = {
    {"link", kString, true},
    {"from", kAny, true},
    {"to", kAny, true},
    {"type", kString},
    {"remove", kBool},
    kUser,
    kAgent,
    kDurability,
    kActor,
};
inline constexpr FieldRule kHistory[] = {{"memoryHistory", kString, true},
                                         {"id", kAny, true},
                                         {"limit", kCount},
                                         {"timeZone", kString},
                                         kUser,
                                         kAgent};
inline constexpr FieldRule kSummary[] = {
    {"memorySummary", kString, true}, {"timeZone", kString}, kUser, kAgent};
inline constexpr FieldRule kTidy[] = {{"tidyMemories", kString, true},
                                      {"filter", kDocument},
                                      {"timeZone", kString},
                                      kUser,
                                      kAgent,
                                      kDurability,
                                      kActor};

absl::Status Remember(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Revise(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Recall(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Search(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Forget(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Link(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status History(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Summary(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status Tidy(CommandContext& context, const CommandCall& call, Writer& reply);

}  // namespace lockstep::docs::memory_commands

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_MEMORY_COMMANDS_H_
