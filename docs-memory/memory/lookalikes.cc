#include "docs-memory/memory/lookalikes.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <span>
#include <tuple>
#include <utility>

namespace lockstep::docs::memory {
namespace {

constexpr size_t kOverlapPostingsMax = 1024;
constexpr size_t kProbePostingsMax = 4096;
constexpr size_t kLookalikesPerSearch = 6;

struct TermSet final {
  TermSketch sketch;
  std::vector<std::pair<size_t, std::string>> terms;  // with their frequencies, the rarest first
};

TermSet LookUpTerms(const IndexReader& index, std::string_view text) {
  std::vector<std::string> terms = index.TermsIn(text);
  std::ranges::sort(terms);
  terms.erase(std::unique(terms.begin(), terms.end()), terms.end());
  TermSet set;
  for (const std::string& term : terms) {
    set.sketch.Add(TermSketch::Of(term));
    set.terms.emplace_back(index.EstimateFrequency(term), term);
  }
  std::ranges::sort(set.terms);
  return set;
}

// Keeps the memories with the greatest overlap, and of those the newest.
class ClosestMemories final {
 public:
  explicit ClosestMemories(const IndexReader& index) : index_(index) {}

  void Offer(Slot slot, Fraction overlap) {
    // The entry may not be loaded.
    if (kept_.size() == kLookalikesPerSearch && overlap < std::get<0>(*kept_.rbegin())) return;
    const std::tuple offered(overlap, index_.entry(slot).at_ms, slot);
    if (kept_.size() == kLookalikesPerSearch && offered < *kept_.rbegin()) return;
    if (index_.Has(slot)) kept_.insert(offered);
    if (kept_.size() > kLookalikesPerSearch) kept_.erase(std::prev(kept_.end()));
  }
  void AppendTo(std::vector<std::string>& ids) const {
    for (const auto& [overlap, at_ms, slot] : kept_) {
      const std::string_view id = index_.id(slot);
      if (std::ranges::count(ids, id) == 0) ids.emplace_back(id);
    }
  }

 private:
  const IndexReader& index_;
  std::set<std::tuple<Fraction, int64_t, Slot>, std::greater<>> kept_;
};

void AppendOverlapping(const IndexReader& index, const TermSet& text, Fraction overlap_min,
                       std::vector<std::string>& ids) {
  // A memory that lacks all of these rarest terms cannot reach the overlap.
  const auto decisive =
      static_cast<size_t>(std::ssize(text.terms) * (kOne - overlap_min) / kOne + 1);
  ClosestMemories closest(index);
  size_t budget = kOverlapPostingsMax;
  for (const auto& [frequency, term] :
       std::span(text.terms).first(std::min(decisive, text.terms.size()))) {
    const IndexReader::PostingSpan postings = index.FindLast(term, budget);
    budget -= postings.size();
    for (const auto& posting : std::views::reverse(postings)) {
      const Fraction overlap = text.sketch.Overlap(index.sketch(posting.slot));
      if (overlap >= overlap_min) closest.Offer(posting.slot, overlap);
    }
  }
  closest.AppendTo(ids);
}

void AppendContaining(const IndexReader& index, const TermSet& text, const TermSet& probe,
                      std::vector<std::string>& ids) {
  if (probe.terms.empty()) return;
  ClosestMemories closest(index);
  const auto rarest = index.FindLast(probe.terms[0].second, kProbePostingsMax);
  // From the end, where the newest are, so that few offers displace another.
  for (size_t i = rarest.size(); i-- > 0;) {
    const Slot slot = rarest[i].slot;
    const TermSketch sketch = index.sketch(slot);
    if (sketch.Contains(probe.sketch)) closest.Offer(slot, text.sketch.Overlap(sketch));
  }
  closest.AppendTo(ids);
}

}  // namespace

std::vector<std::string> FindLookalikes(const IndexReader& index, std::string_view text,
                                        Fraction overlap_min,
                                        const std::vector<std::string>& probes) {
  const TermSet terms = LookUpTerms(index, text);
  std::vector<std::string> ids;
  AppendOverlapping(index, terms, overlap_min, ids);
  for (const std::string& probe : probes)
    AppendContaining(index, terms, LookUpTerms(index, probe), ids);
  return ids;
}

}  // namespace lockstep::docs::memory
