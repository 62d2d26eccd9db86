#include "docs-memory/memory/ranking.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/memory/statement.h"
#include "docs-memory/memory/wording.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr size_t kSuccessionsMax = 1000;

}  // namespace

absl::Status Ranking::Add(Fiber& fiber, std::vector<Memory> memories,
                          const std::vector<Signals>& matches) {
  RETURN_IF_ERROR(view_.Annotate(fiber, memories));
  std::vector<Node*> added;
  for (size_t i = 0; i < memories.size(); ++i) {
    Node& node = Insert(std::move(memories[i]));
    node.own = ScoreOfMatch(node.ranked.memory, matches[i], rules_.weights, rules_.now_ms);
    added.push_back(&node);
  }
  for (Node* const node : added) {
    ASSIGN_OR_RETURN(node->successor, FindSuccessor(fiber, *node));
  }
  return absl::OkStatus();
}

Ranking::Node& Ranking::Insert(Memory memory) {
  const auto [place, is_new] = nodes_.try_emplace(KeyOf(memory.id()));
  Node& node = place->second;
  if (!is_new) return node;
  bytes_ += memory.stored.document.bytes().size();
  node.moment = memory.moment();
  node.repeat_key = {RepeatSignature(memory.text()), std::string(memory.String("user")),
                     std::string(memory.String("key")), std::string(memory.String("author"))};
  node.is_wanted = rules_.filter.Matches(memory.stored.document.view()) &&
                   (rules_.tiers.empty() || rules_.tiers.contains(TierOf(memory, rules_.now_ms)));
  node.ranked.memory = std::move(memory);
  return node;
}

absl::StatusOr<Ranking::Node*> Ranking::Load(Fiber& fiber, ValueRef id) {
  if (const auto known = nodes_.find(KeyOf(id)); known != nodes_.end()) return &known->second;
  ASSIGN_OR_RETURN(auto memory, view_.Get(fiber, id));
  if (!memory) return nullptr;
  RETURN_IF_ERROR(view_.Annotate(fiber, {&*memory, 1}));
  return &Insert(*std::move(memory));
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
  if (memory.superseded_by) return Load(fiber, *memory.superseded_by);
  Node* next = nullptr;
  for (const Link& link : memory.links) {
    if (link.type != kContradicts) continue;
    ASSIGN_OR_RETURN(Node* const other, Load(fiber, link.other));
    if (other == nullptr || other->moment <= (next == nullptr ? node : *next).moment) continue;
    const Memory& newer = other->ranked.memory;
    if (!newer.superseded_by && newer.trust() >= memory.trust() && !IsSingledOut(memory, newer))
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
  Score score =
      ScoreOfMatch(successor.ranked.memory, outdated.own->signals, rules_.weights, rules_.now_ms);
  // The successor comes first even if it is less important.
  if (score.total < outdated.own->total) {
    score.parts = outdated.own->parts;
    score.total = outdated.own->total;
  }
  if (successor.is_listed && successor.ranked.score.total >= score.total) return;
  score.inherited_from = outdated.ranked.memory.id();
  successor.ranked.score = std::move(score);
  successor.is_listed = true;
}

bool Ranking::RanksBefore(const Node* a, const Node* b) {
  const Ranked& first = a->ranked;
  const Ranked& second = b->ranked;
  if (first.score.total != second.score.total) return first.score.total > second.score.total;
  if ((a->successor == nullptr) != (b->successor == nullptr)) return a->successor == nullptr;
  if (mutant::Enabled(mutant::kM391TiesByArrival))
    return first.memory.stored.meta.sequence > second.memory.stored.meta.sequence;
  if (a->moment.at_ms != b->moment.at_ms) return a->moment.at_ms > b->moment.at_ms;
  return Compare(first.memory.id(), second.memory.id()) < 0;
}

// Keeps the best of each group of repeats. Compares the texts and ignores detected links, which an
// edit in another store may have outdated.
std::vector<Ranked*> Ranking::FoldRepeats(const std::vector<Node*>& sorted) {
  std::vector<Ranked*> kept;
  std::map<std::array<std::string, 4>, size_t> place_by_text;
  std::map<std::string, size_t> place_by_id;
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
  }
  for (const auto& [id, node] : nodes_) {
    if (node.successor != nullptr) PassOnMatch(node);
  }
  std::vector<Node*> listed;
  for (auto& [id, node] : nodes_) {
    if (node.is_listed) listed.push_back(&node);
  }
  std::sort(listed.begin(), listed.end(), RanksBefore);
  return FoldRepeats(listed);
}

}  // namespace lockstep::docs::memory
