#include "docs-memory/memory/relations.h"

#include <map>
#include <utility>

#include "absl/strings/str_join.h"
#include "docs-memory/bson/compare.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr size_t kKeywordsCompared = 16;
constexpr int64_t kMemoriesCompared = 16;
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

absl::StatusOr<std::vector<Memory>> FindComparable(Fiber& fiber, const MemoryView& view,
                                                   const Memory& memory) {
  std::vector<Memory> found;
  const std::string search = absl::StrJoin(Keywords(memory.text(), kKeywordsCompared), " ");
  if (!search.empty()) {
    const Document others{{"user", NameOrNull(memory, "user")},
                          {"_id", Document{{"$ne", memory.id()}}}};
    ASSIGN_OR_RETURN(found, view.Find(fiber, others, search, {.limit = kMemoriesCompared}));
  }
  ASSIGN_OR_RETURN(auto newest, view.NewestOfKey(fiber, memory));
  if (!newest) return found;
  const ValueRef newest_id = newest->id();
  std::erase_if(found, [&](const Memory& other) { return Equal(other.id(), newest_id); });
  found.insert(found.begin(), *std::move(newest));
  return found;
}

}  // namespace

std::optional<Relation> RelationOf(const Memory& a, const Memory& b) {
  const std::optional<Relation> wording = CompareWording(a.text(), b.text());
  if (wording && wording->type == kRepeats) return wording;
  if (HaveSameKey(a, b)) return Relation{kContradicts, kSameKey};
  if (!wording && HaveNearVectors(a, b)) return Relation{kSimilar, "the vectors are near"};
  return wording;
}

absl::StatusOr<std::vector<Related>> FindRelated(Fiber& fiber, const MemoryView& view,
                                                 const Memory& memory) {
  ASSIGN_OR_RETURN(std::vector<Memory> others, FindComparable(fiber, view, memory));
  std::vector<Related> related;
  std::map<std::string_view, int> counts;
  for (Memory& other : others) {
    const std::optional<Relation> relation = RelationOf(memory, other);
    if (relation && ++counts[relation->type] <= kLinksPerType)
      related.push_back({std::move(other), *relation});
  }
  return related;
}

}  // namespace lockstep::docs::memory
