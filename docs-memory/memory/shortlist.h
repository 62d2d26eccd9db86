// The first stage of ranking: scores memories from the scope index, without reading a document.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SHORTLIST_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SHORTLIST_H_

#include <optional>
#include <string>
#include <vector>

#include "docs-memory/memory/asked_time.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/question.h"
#include "docs-memory/memory/score.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {

// Ids are keys (KeyOf).
struct ShortlistRequest final {
  const Question* question = nullptr;  // null: every memory is a candidate
  Signals weights = {};
  int64_t now_ms = 0;
  size_t count = 0;
  std::optional<std::vector<std::string>> only = {};  // no other ids are candidates
  std::vector<std::string> also = {};                 // listed whatever their score
  AskedTime asked = {};
  Calendar calendar = {};
};

struct Candidate final {
  std::string id;
  // As if it had no vector, links or uses.
  Signals signals = {};
  Fraction factor = kOne;
  bool is_fact = false;  // it has a key or an end
};

struct Shortlist final {
  std::vector<Candidate> candidates;  // best first, then those of `also`
  Signals weights = {};               // 0 for thread, author and time if no candidate has them
  bool has_more = false;
  // The largest share of the question's words, weighted by rarity, that one candidate has.
  Fraction coverage = 0;
  // How well the best candidate matches, its date included. Signals are relative to the best match,
  // so this is what makes scores comparable between queries.
  Fraction evidence = 0;
};

// The product, rounded up so that every match counts.
constexpr Fraction ScaleUp(Fraction value, Fraction factor) {
  return (value * factor + kOne - 1) / kOne;
}

// The signals of a fact that holds at a date in the question. Its time signal grows with its match,
// and stays below that of an event on that date: "What did Ann do in May?" is not about her name.
Signals IfHolding(Signals match);

Shortlist MakeShortlist(const IndexReader& index, const ShortlistRequest& request);

// The ids of the `count` best matches of the search's words and prefixes by BM25. The caller checks
// phrases and exclusions. Without a search, the ids of the newest memories. `zone` is
// MemoryView::zone.
std::vector<std::string> ListIds(const IndexReader& index, const TextSearch* search, size_t count,
                                 const TimeZone* zone = nullptr);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SHORTLIST_H_
