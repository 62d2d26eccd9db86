#include "docs-memory/memory/relations.h"

#include <algorithm>
#include <map>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/lookalikes.h"
#include "docs-memory/memory/statement.h"
#include "docs-memory/query/text.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

// Below the 70% that make texts similar, because the index only estimates the overlap.
constexpr Fraction kOverlapToCompare = Percent(60);
constexpr int kLinksPerType = 3;
constexpr Fraction kSimilarCosine = Percent(95);

bool HaveSameKey(const Memory& a, const Memory& b) {
  return !a.String("key").empty() && a.String("key") == b.String("key") &&
         a.String("agent") == b.String("agent");
}

bool HaveNearVectors(const Memory& a, const Memory& b) {
  const auto vector = a.stored.document.Find("vector");
  if (!vector || a.String("vectorModel") != b.String("vectorModel")) return false;
  const auto near = NearSearch::Parse(Document{{"vector", *vector}}.view(), Metric::kCosine);
  return near.ok() && CosineOf(*near, b) >= kSimilarCosine;
}

// Reads the index of the memories that belong to `user`, or to nobody if that is empty.
absl::Status ReadIndexOfUser(Fiber& fiber, MemoryView view, std::string_view user,
                             absl::FunctionRef<void(const IndexReader&)> read) {
  view.scope.user = user;
  if (!user.empty()) return ReadIndex(fiber, view, read);
  // In a collection without users, the index that recall uses serves here too.
  const MemoryView everybody{view.state, view.collection, {}, view.now_ms};
  ASSIGN_OR_RETURN(const auto owned,
                   everybody.Find(fiber, {{"user", Document{{"$gt", ""}}}}, "", {.limit = 1}));
  return ReadIndex(fiber, view, read, owned.empty() ? Owners::kOfScope : Owners::kWithoutUser);
}

absl::StatusOr<std::vector<Memory>> FindComparable(Fiber& fiber, const MemoryView& view,
                                                   const Memory& memory,
                                                   const Statement& statement) {
  // Vectors and keys relate memories that share few words.
  const Fraction overlap_min =
      memory.stored.document.Find("vector") || !memory.String("key").empty() ? 0
                                                                             : kOverlapToCompare;
  std::vector<std::string> ids;
  RETURN_IF_ERROR(
      ReadIndexOfUser(fiber, view, memory.String("user"), [&](const IndexReader& index) {
        ids = FindLookalikes(index, memory.text(), overlap_min, statement.Probes());
      }));
  std::erase(ids, KeyOf(memory.id()));
  std::vector<Memory> found;
  for (const std::string& id : ids) {
    ASSIGN_OR_RETURN(auto other, view.GetByIdKey(fiber, id));
    if (other) found.push_back(*std::move(other));
  }
  // Links are few, and those to the latest versions of a fact make a chain to the current one.
  std::ranges::stable_sort(found, std::greater(), &Memory::moment);
  ASSIGN_OR_RETURN(auto newest, view.NewestOfKey(fiber, memory));
  if (!newest) return found;
  const ValueRef newest_id = newest->id();
  std::erase_if(found, [&](const Memory& other) { return Equal(other.id(), newest_id); });
  found.insert(found.begin(), *std::move(newest));
  return found;
}

// Different keys name different facts, and "I" is another person for each author.
bool HaveOtherSubjects(const Memory& a, const Memory& b) {
  if (!a.String("key").empty() && !b.String("key").empty() && a.String("key") != b.String("key"))
    return true;
  if (a.String("author") == b.String("author")) return false;
  return std::ranges::any_of(
      WordsOf(std::string(a.text()).append(" ").append(b.text())),
      [](const std::string& word) { return IsListed("|i|me|my|our|we|you|your|", word); });
}

// `statement` is that of `a`.
std::optional<Relation> Relate(const Memory& a, const Statement& statement, const Memory& b) {
  if (RepeatSignature(a.text()) == RepeatSignature(b.text())) {
    if (a.at_ms() != b.at_ms() && EventDate(a) != EventDate(b))
      return Relation{kSimilar, "the same words for another time"};
    return Relation{a.String("author") == b.String("author") ? kRepeats : kSimilar,
                    "the same words"};
  }
  const bool overlap = !HasEndedBy(a, b.at_ms()) && !HasEndedBy(b, a.at_ms());
  if (overlap && HaveSameKey(a, b)) return Relation{kContradicts, kSameKey};
  const std::optional<Relation> wording = statement.Compare(Statement(b.text()));
  if (wording && (wording->type != kContradicts || (overlap && !HaveOtherSubjects(a, b))))
    return wording;
  if (HaveNearVectors(a, b)) return Relation{kSimilar, "the vectors are near"};
  return std::nullopt;
}

}  // namespace

std::optional<Relation> RelationOf(const Memory& a, const Memory& b) {
  return Relate(a, Statement(a.text()), b);
}

absl::Status PrepareToFindRelated(Fiber& fiber, const MemoryView& view) {
  return ReadIndexOfUser(fiber, view, view.scope.user, [](const IndexReader&) {});
}

absl::StatusOr<std::vector<Related>> FindRelated(Fiber& fiber, const MemoryView& view,
                                                 const Memory& memory) {
  const Statement statement(memory.text());
  ASSIGN_OR_RETURN(std::vector<Memory> others, FindComparable(fiber, view, memory, statement));
  std::vector<Related> related;
  std::map<std::string_view, int> counts;
  for (Memory& other : others) {
    const std::optional<Relation> relation = Relate(memory, statement, other);
    if (relation && ++counts[relation->type] <= kLinksPerType)
      related.push_back({std::move(other), *relation});
  }
  return related;
}

}  // namespace lockstep::docs::memory
