#include "docs-memory/memory/lookalikes.h"

#include <algorithm>
#include <set>
#include <span>
#include <tuple>

namespace lockstep::docs::memory {
namespace {

constexpr size_t kOverlapPostingsMax = 1024;
constexpr size_t kProbePostingsMax = 4096;
constexpr size_t kLookalikesPerSearch = 6;

struct TermSet final {
  TermSketch sketch;
  std::vector<IndexReader::LastPostings> postings;  // of each term, the rarest first
};

TermSet LookUpTerms(const IndexReader& index, std::string_view text, size_t postings_max) {
  std::vector<std::string> terms = index.TermsIn(text);
  std::ranges::sort(terms);
  terms.erase(std::unique(terms.begin(), terms.end()), terms.end());
  TermSet set;
  for (const std::string& term : terms) {
    set.sketch.Add(TermSketch::Of(term));
    set.postings.push_back(index.FindLast(term, postings_max));
  }
  std::ranges::stable_sort(set.postings, {}, &IndexReader::LastPostings::frequency);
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
      static_cast<size_t>(std::ssize(text.postings) * (kOne - overlap_min) / kOne + 1);
  ClosestMemories closest(index);
  size_t budget = kOverlapPostingsMax;
  for (const auto& [postings, frequency] :
       std::span(text.postings).first(std::min(decisive, text.postings.size()))) {
    for (auto at = postings.rbegin(); at != postings.rend() && budget > 0; ++at, --budget) {
      const Fraction overlap = text.sketch.Overlap(index.sketch(at->slot));
      if (overlap >= overlap_min) closest.Offer(at->slot, overlap);
    }
  }
  closest.AppendTo(ids);
}

void AppendContaining(const IndexReader& index, const TermSet& text, const TermSet& probe,
                      std::vector<std::string>& ids) {
  if (probe.postings.empty()) return;
  ClosestMemories closest(index);
  const auto rarest = probe.postings[0].postings;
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
  const TermSet terms = LookUpTerms(index, text, kOverlapPostingsMax);
  std::vector<std::string> ids;
  AppendOverlapping(index, terms, overlap_min, ids);
  for (const std::string& probe : probes)
    AppendContaining(index, terms, LookUpTerms(index, probe, kProbePostingsMax), ids);
  return ids;
}

}  // namespace lockstep::docs::memory
