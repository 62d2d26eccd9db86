#include "docs-memory/memory/ranking.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/links.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/memory/shortlist.h"
#include "docs-memory/memory/statement.h"
#include "docs-memory/memory/wording.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr size_t kSuccessionsMax = 1000;
constexpr Fraction kEndedFactor = Percent(50);  // as for a superseded fact
constexpr Fraction kFutureFactor = Percent(70);

using Phase = Standing::Phase;

}  // namespace

absl::Status Ranking::Add(Fiber& fiber, std::vector<Memory> memories,
                          const std::vector<Signals>& matches) {
  RETURN_IF_ERROR(ReadLinksAndUses(fiber, view_, memories));
  std::vector<Node*> added;
  for (size_t i = 0; i < memories.size(); ++i) {
    ASSIGN_OR_RETURN(Node* const node, Insert(fiber, std::move(memories[i])));
    node->match = matches[i];
    node->own = ScoreOfNode(*node, matches[i]);
    added.push_back(node);
  }
  for (Node* const node : added) {
    ASSIGN_OR_RETURN(node->successor, FindSuccessor(fiber, *node));
  }
  return absl::OkStatus();
}

absl::StatusOr<Ranking::Node*> Ranking::Insert(Fiber& fiber, Memory memory) {
  const auto [place, is_new] = nodes_.try_emplace(KeyOf(memory.id()));
  Node& node = place->second;
  if (!is_new) return &node;
  Standing& standing = node.ranked.standing;
  ASSIGN_OR_RETURN(standing, timeline_.Place(fiber, memory));
  if (!standing.is_valid() && SpellsAskedDate(memory)) {
    // Only a correction that has the date too replaces it.
    std::optional<Memory> newer;
    if (memory.superseded_by) {
      ASSIGN_OR_RETURN(newer, view_.Get(fiber, *memory.superseded_by));
    }
    if (!newer || !SpellsAskedDate(*newer))
      standing = {Phase::kHolds, {}, std::exchange(memory.superseded_by, std::nullopt)};
  }
  bytes_ += memory.stored.document.bytes().size();
  node.moment = memory.moment();
  // Each agent has its own keys. For LangGraph's items, the agent is the namespace.
  std::string key(memory.String("key"));
  if (!key.empty()) key.append(1, '\0').append(memory.String("agent"));
  node.repeat_key = {RepeatSignature(memory.text()), std::string(memory.String("user")),
                     std::move(key), std::string(memory.String("author")), OccasionOf(memory)};
  node.is_wanted = rules_.filter.Matches(memory) &&
                   (rules_.tiers.empty() || rules_.tiers.contains(TierOf(memory, rules_.now_ms))) &&
                   (rules_.asked.source != AskedTime::Source::kAsOf || standing.is_valid());
  node.ranked.memory = std::move(memory);
  return &node;
}

// Equal texts are repeats only if this is equal too. A text without a date of its own may be a fact
// that was said again or an event that recurred, so the question decides.
std::string Ranking::OccasionOf(const Memory& memory) const {
  if (const auto at_ms = EventDate(memory)) return std::to_string(*at_ms);
  const bool asks_for_events = rules_.asked.is_past_tense || !rules_.question.dates.periods.empty();
  if (!asks_for_events || !memory.String("key").empty()) return "";
  return "day " + std::to_string(rules_.calendar.DayOf(memory.at_ms()));
}

// "Ann lived in Oslo in 2022" is about 2022, even if it was said later.
bool Ranking::SpellsAskedDate(const Memory& memory) const {
  const std::vector<std::string>& date = rules_.question.dates.words;
  if (rules_.asked.source != AskedTime::Source::kDate || date.empty() ||
      memory.at_ms() <= rules_.asked.last.ms)
    return false;
  const std::vector<std::string> found = rules_.keywords.FindIn(memory.text());
  return std::ranges::all_of(date, [&](const std::string& word) {
    return IsStopWord(word) || std::ranges::count(found, word) > 0;
  });
}

Score Ranking::ScoreOfNode(const Node& node, const Signals& match) const {
  const Phase phase = node.ranked.standing.phase;
  const bool fits_date = phase == Phase::kHolds && rules_.asked.is_in_question();
  Score score = ScoreOfMatch(node.ranked.memory, fits_date ? IfHolding(match) : match,
                             rules_.weights, rules_.now_ms);
  if (phase != Phase::kEnded && phase != Phase::kFuture) return score;
  return WeighSignals(score.signals, rules_.weights,
                      phase == Phase::kEnded ? kEndedFactor : kFutureFactor);
}

absl::StatusOr<Ranking::Node*> Ranking::Load(Fiber& fiber, ValueRef id) {
  if (const auto known = nodes_.find(KeyOf(id)); known != nodes_.end()) return &known->second;
  ASSIGN_OR_RETURN(auto memory, view_.Get(fiber, id));
  if (!memory) return nullptr;
  RETURN_IF_ERROR(ReadLinksAndUses(fiber, view_, {&*memory, 1}));
  return Insert(fiber, *std::move(memory));
}

// A contradiction may be a wrong guess, so it must not get in the way of a question for the older
// memory: one with a date, or with a word that only the older memory has.
bool Ranking::IsSingledOut(const Memory& older, const Memory& newer) const {
  if (!rules_.question.dates.periods.empty()) return true;
  const std::vector<std::string> in_older = rules_.keywords.FindIn(older.text());
  const std::vector<std::string> in_newer = rules_.keywords.FindIn(newer.text());
  return in_older.empty() || std::ranges::any_of(in_older, [&](const std::string& word) {
           return !IsPropertyWord(word) && std::ranges::count(in_newer, word) == 0;
         });
}

absl::StatusOr<Ranking::Node*> Ranking::FindNext(Fiber& fiber, const Node& node) {
  const Memory& memory = node.ranked.memory;
  if (const auto& answer = node.ranked.standing.answer) return Load(fiber, *answer);
  Node* next = nullptr;
  for (const Link& link : memory.links) {
    if (link.type != kContradicts) continue;
    ASSIGN_OR_RETURN(Node* const other, Load(fiber, link.other));
    if (other == nullptr || other->moment <= (next == nullptr ? node : *next).moment) continue;
    const Memory& newer = other->ranked.memory;
    // Both may be true, unless the caller or the newer text says otherwise.
    const bool is_stated =
        link.reason.empty() || link.reason == kNegates || StatesChange(newer.text());
    ASSIGN_OR_RETURN(const bool has_begun, HasBegun(fiber, view_, newer, rules_.asked.last));
    if (is_stated && has_begun && other->ranked.standing.is_valid() &&
        newer.trust() >= memory.trust() && !IsSingledOut(memory, newer))
      next = other;
  }
  return next;
}

// The last wanted memory of the chain. Links that form a circle name no current fact.
absl::StatusOr<Ranking::Node*> Ranking::FindSuccessor(Fiber& fiber, const Node& node) {
  Node* successor = nullptr;
  for (std::vector<const Node*> chain{&node}; chain.size() <= kSuccessionsMax;) {
    ASSIGN_OR_RETURN(Node* const next, FindNext(fiber, *chain.back()));
    if (next == nullptr) break;
    if (next->successor != nullptr) return next->successor;
    if (std::ranges::count(chain, next) > 0) return nullptr;
    if (next->is_wanted) successor = next;
    chain.push_back(next);
  }
  return successor;
}

void Ranking::PassOnMatch(const Node& outdated) const {
  Node& successor = *outdated.successor;
  Score score = ScoreOfNode(successor, outdated.match);
  // The successor comes first even if it is less important.
  if (score.total < outdated.own->total) {
    score.parts = outdated.own->parts;
    score.total = outdated.own->total;
  }
  if (successor.is_listed && successor.ranked.score.total >= score.total) return;
  score.inherited_from = outdated.ranked.memory.id();
  successor.ranked.score = std::move(score);
  successor.ranked.inherits_from_future = outdated.ranked.standing.phase == Phase::kFuture;
  successor.is_listed = true;
}

bool Ranking::RanksBefore(const Node* a, const Node* b) const {
  const Ranked& first = a->ranked;
  const Ranked& second = b->ranked;
  if (first.score.total != second.score.total) return first.score.total > second.score.total;
  if ((a->successor == nullptr) != (b->successor == nullptr)) return a->successor == nullptr;
  if (mutant::Enabled(mutant::kM391TiesByArrival))
    return first.memory.stored.meta.sequence > second.memory.stored.meta.sequence;
  if (a->moment.at_ms != b->moment.at_ms)
    return (a->moment.at_ms < b->moment.at_ms) == rules_.asked.wants_earliest;
  return Compare(first.memory.id(), second.memory.id()) < 0;
}

// Keeps the best of each group of repeats. Compares the texts and ignores detected links, which an
// edit in another store may have outdated.
std::vector<Ranked*> Ranking::FoldRepeats(const std::vector<Node*>& sorted) {
  std::vector<Ranked*> kept;
  std::map<std::array<std::string, 5>, size_t> place_by_text;
  std::map<std::string, size_t> place_by_id;
  std::set<std::array<std::string_view, 4>> texts;
  for (Node* const node : sorted) {
    const Memory& memory = node->ranked.memory;
    size_t place = kept.size();
    for (const Link& link : memory.links) {
      if (link.type != kRepeats || !link.reason.empty()) continue;
      const auto other = place_by_id.find(KeyOf(link.other));
      if (other != place_by_id.end()) place = other->second;
    }
    place = place_by_text.emplace(node->repeat_key, place).first->second;
    if (!memory.links.empty()) place_by_id[KeyOf(memory.id())] = place;
    if (place == kept.size()) {
      const auto& [text, user, key, author, occasion] = node->repeat_key;
      node->ranked.recurs = !texts.insert({text, user, key, author}).second;
      kept.push_back(&node->ranked);
    } else {
      ++kept[place]->repeats;
    }
  }
  return kept;
}

std::vector<Ranked*> Ranking::Order() {
  for (auto& [id, node] : nodes_) {
    node.is_listed = node.is_wanted && node.own;
    node.ranked.score = node.own.value_or(Score());
    node.ranked.repeats = 0;
    node.ranked.inherits_from_future = false;
  }
  for (const auto& [id, node] : nodes_) {
    if (node.successor != nullptr) PassOnMatch(node);
  }
  std::vector<Node*> listed;
  for (auto& [id, node] : nodes_) {
    if (node.is_listed) listed.push_back(&node);
  }
  std::sort(listed.begin(), listed.end(),
            [this](const Node* a, const Node* b) { return RanksBefore(a, b); });
  std::vector<Ranked*> kept = FoldRepeats(listed);
  if (base::AreCostlyChecksOn()) {
    CHECK(std::ranges::is_sorted(kept, [](const Ranked* a, const Ranked* b) {
      return a->score.total > b->score.total;
    })) << "the ranking is not sorted by score";
    int64_t represented = 0;
    for (const Ranked* const one : kept) represented += 1 + one->repeats;
    CHECK_EQ(represented, std::ssize(listed)) << "folding lost a memory or counted one twice";
    CHECK(std::ranges::all_of(listed, [](const Node* node) {
      const Node* const next = node->successor;
      return next == nullptr || (next->is_listed && next->ranked.score.total >= node->own->total);
    })) << "an outdated memory's own score exceeds that of its successor";
  }
  return kept;
}

}  // namespace lockstep::docs::memory
