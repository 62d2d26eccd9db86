#include "docs-memory/mcp/tool_table.h"

#include "docs-memory/bson/json.h"
#include "framework/base/check.h"

namespace lockstep::docs::mcp {
namespace {

constexpr Tool kTools[] = {
    {"remember", "remember", Effect::kAdds, "text",
     "importance trust key tags source thread author tier at validUntil expiresInSeconds vector",
     "Store one fact, preference or event for later conversations. The result lists stored "
     "memories that it may repeat or contradict. They are kept: use link or forget if one is "
     "outdated."},
    {"recall", "recall", Effect::kReads, "",
     "query asOf limit threshold maxChars tags tiers vector",
     "Get the memories that best fit a question, ranked by words, importance, recency and trust, "
     "each with the reason. Matching is by words, so include names and likely synonyms. Without a "
     "query, returns the most important and recent memories. If a result has conflicts, two "
     "devices disagree: ask the user, then update its text."},
    {"search", "searchMemories", Effect::kReads, "", "query ids tags limit skip maxChars",
     "List memories by words, tags or ids, page by page, including repeats. The query may have "
     "\"exact phrases\" and -excluded words. Without a query, the newest come first."},
    {"update", "revise", Effect::kChanges, "id",
     "text importance trust key tags source thread author tier at validUntil expiresInSeconds "
     "vector expectRev",
     "Change the given fields of a memory. The old version stays in its history."},
    {"forget", "forget", Effect::kChanges, "id", "purge",
     "Delete a memory and its links. n is 0 if there was no such memory."},
    {"history", "memoryHistory", Effect::kReads, "id", "limit maxChars",
     "Show the versions of a memory, newest first, also after it was forgotten."},
    {"link", "link", Effect::kChanges, "from to", "type remove",
     "Link two memories, or remove a link."},
    {"summary", "memorySummary", Effect::kReads, "", "",
     "Get an overview: the number of memories, their tiers, tags, dates and contradictions."},
};

constexpr std::string_view kArgumentSchemas = R"({
  "text": {"type": "string", "description": "A statement that makes sense by itself"},
  "query": {"type": "string", "description": "What to look for"},
  "id": {"type": "string", "description": "The id of a memory"},
  "ids": {"type": "array", "items": {"type": "string"}, "description": "Only these memories"},
  "importance": {"type": "number", "minimum": 0, "maximum": 1,
    "description": "Default 0.5; from 0.7 the memory is long-term"},
  "trust": {"type": "number", "minimum": 0, "maximum": 1,
    "description": "How reliable the source is; default 0.5"},
  "key": {"type": "string", "description":
    "For a fact that can change, such as user.city: supersedes older memories with this key"},
  "tags": {"type": "array", "items": {"type": "string"},
    "description": "Labels; a lookup returns only memories that have all of them"},
  "source": {"type": "string", "description": "Where the fact comes from"},
  "thread": {"type": "string", "description": "The conversation that it is part of"},
  "author": {"type": "string", "description": "Who said or wrote it"},
  "tier": {"type": "string", "enum": ["auto", "working", "long-term", "archive"],
    "description": "Pins the tier; by default it follows importance and use"},
  "tiers": {"type": "array", "description": "Only these tiers",
    "items": {"type": "string", "enum": ["working", "long-term", "archive"]}},
  "at": {"type": "string",
    "description": "When it happened or begins to hold: 2026-03-01T08:00:00Z; default now"},
  "validUntil": {"type": "string", "description": "When the fact stops holding, if that is known"},
  "asOf": {"type": "string",
    "description": "Only what held at this time, such as 2022-06-01; omit for the present"},
  "expiresInSeconds": {"type": "integer", "minimum": 1,
    "description": "The memory is deleted after this time"},
  "vector": {"type": "array", "items": {"type": "number"},
    "description": "Only if an embedding model computed one; never invent it"},
  "expectRev": {"type": "string", "description": "Fail unless the memory still has this rev"},
  "limit": {"type": "integer", "minimum": 1, "maximum": 100,
    "description": "The most results to return; default 10"},
  "threshold": {"type": "number", "minimum": 0, "maximum": 1,
    "description": "Drops weaker results; 0.3 drops most unrelated memories, but also paraphrases"},
  "skip": {"type": "integer", "minimum": 0, "description": "Results to skip, for the next page"},
  "maxChars": {"type": "integer", "minimum": 1,
    "description": "The most characters in the whole answer; 8000 by default in recall and search"},
  "purge": {"type": "boolean", "description": "Also erase its history; cannot be undone"},
  "from": {"type": "string", "description": "The id of the first memory"},
  "to": {"type": "string", "description": "The id of the second memory"},
  "type": {"type": "string", "description":
    "supersedes (from replaces to), contradicts, repeats, or any word; default related"},
  "remove": {"type": "boolean", "description": "Remove the link of this type"},
  "user": {"type": "string", "description": "Whose memory; omit unless you serve several users"},
  "agent": {"type": "string", "description": "Which agent's memory; usually omitted"}
})";

}  // namespace

std::span<const Tool> AllTools() { return kTools; }

Document ArgumentSchemas() {
  const auto schemas = FromJson(kArgumentSchemas);
  CHECK_OK(schemas.status());
  return *schemas;
}

}  // namespace lockstep::docs::mcp
