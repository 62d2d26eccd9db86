#include "docs-memory/memory/explanation.h"

#include <string>

#include "docs-memory/bson/document_builder.h"

namespace lockstep::docs::memory {
namespace {

// How ExplainMatch begins for an inherited score.
constexpr std::string_view kInheritedMatch = "newer than the match ";

// Its links to a later fact must not read as "supersedes".
Memory WithoutSuccessions(Memory memory) {
  std::erase_if(memory.links, [](const Link& link) {
    return link.type == kSupersedes || link.reason == kSameKey;
  });
  return memory;
}

}  // namespace

Document ExplainResult(const Ranked& ranked, const KeywordMatcher& keywords, int64_t now_ms) {
  const Standing& standing = ranked.standing;
  const bool is_future = standing.phase == Standing::Phase::kFuture;
  const bool has_ended = standing.phase == Standing::Phase::kEnded;
  if (!is_future && !has_ended && !standing.later && !ranked.inherits_from_future)
    return ExplainMatch(ranked.memory, ranked.score, keywords, ranked.repeats, now_ms);
  const Document match = ExplainMatch(WithoutSuccessions(ranked.memory), ranked.score, keywords,
                                      ranked.repeats, now_ms);
  std::string why(StringField(match, "why"));
  if (ranked.inherits_from_future)
    why.replace(0, kInheritedMatch.size(), "holds before the match ");
  if (is_future) why += "; had not begun at the time asked";
  if (has_ended) why += "; had ended at the time asked";
  if (standing.later && !ranked.memory.superseded_by)
    why += "; followed later by " + IdText(*standing.later);
  DocumentBuilder fields;
  fields.Copy(match, "score");
  fields.Add("why", why);
  fields.Copy(match, "parts");
  if (is_future || has_ended) fields.Add("validity", is_future ? "future" : "ended");
  return fields.Build();
}

}  // namespace lockstep::docs::memory
