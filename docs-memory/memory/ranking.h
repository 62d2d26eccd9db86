// The second stage of ranking: orders memories with their links and uses, puts the fact that
// holds before the others, and folds repeats.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_RANKING_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_RANKING_H_

#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "docs-memory/memory/caller_filter.h"
#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/question.h"
#include "docs-memory/memory/score.h"
#include "docs-memory/memory/timeline.h"

namespace lockstep::docs::memory {

struct Ranked final {
  Memory memory;
  Score score = {};
  int64_t repeats = 0;  // how many other memories it stands for
  Standing standing = {};
  bool inherits_from_future = false;  // the match that counts for it is a later fact
  bool recurs = false;                // a better one has the same text for another time
};

// Borrows its arguments for one recall.
class Ranking final {
 public:
  struct Rules final {
    const Question& question;
    const KeywordMatcher& keywords;
    const CallerFilter& filter;
    const std::set<Tier>& tiers;  // empty: all
    Signals weights;
    int64_t now_ms = 0;
    AskedTime asked;
    Calendar calendar;
  };
  Ranking(const MemoryView& view, const Rules& rules)
      : view_(view), rules_(rules), timeline_(view, rules.asked) {}

  // Adds memories that are not annotated yet, each with its match, and their successors.
  absl::Status Add(Fiber& fiber, std::vector<Memory> memories, const std::vector<Signals>& matches);
  // Best first. The pointers last as long as the ranking.
  std::vector<Ranked*> Order();
  size_t bytes() const { return bytes_; }

 private:
  struct Node final {
    Ranked ranked;
    Moment moment;
    std::array<std::string, 5> repeat_key;
    bool is_wanted = false;         // by the filter, the tiers and `asOf`
    std::optional<Score> own = {};  // nothing: it is here only as a successor
    Signals match = {};
    Node* successor = nullptr;
    bool is_listed = false;
  };

  // REQUIRES: its links are read.
  absl::StatusOr<Node*> Insert(Fiber& fiber, Memory memory);
  std::string OccasionOf(const Memory& memory) const;
  bool SpellsAskedDate(const Memory& memory) const;
  Score ScoreOfNode(const Node& node, const Signals& match) const;
  // These three return null if there is none.
  absl::StatusOr<Node*> Load(Fiber& fiber, ValueRef id);
  absl::StatusOr<Node*> FindNext(Fiber& fiber, const Node& node);
  absl::StatusOr<Node*> FindSuccessor(Fiber& fiber, const Node& node);
  bool IsSingledOut(const Memory& older, const Memory& newer) const;
  void PassOnMatch(const Node& outdated) const;
  bool RanksBefore(const Node* a, const Node* b) const;
  static std::vector<Ranked*> FoldRepeats(const std::vector<Node*>& sorted);

  const MemoryView& view_;
  const Rules rules_;
  Timeline timeline_;
  std::map<std::string, Node> nodes_;  // by the key of the id
  size_t bytes_ = 0;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_RANKING_H_
