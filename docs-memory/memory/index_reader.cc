#include "docs-memory/memory/index_reader.h"

#include <algorithm>
#include <iterator>

#include "docs-memory/memory/wording.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {

std::vector<std::string> IndexReader::IndexedTerms(std::string_view text, const WordForm& form) {
  std::vector<std::string> terms = WordsOf(text, form);
  std::ranges::move(SymbolWords(text), std::back_inserter(terms));
  return terms;
}

Slot IndexReader::SlotOf(std::string_view id) const {
  const Slot slot = is_stored() ? stored_->SlotOf(id) : ram_->index.SlotOf(id, ram_->sequence);
  return slot != kNoSlot && Has(slot) ? slot : kNoSlot;
}

Slot IndexReader::Neighbour(Slot slot, Slot ScopeIndex::Entry::*direction) const {
  do {
    slot = is_stored() ? stored_->Neighbour(slot, direction) : entry(slot).*direction;
  } while (slot != kNoSlot && !Has(slot));
  return slot;
}

void IndexReader::AppendChunk(size_t place, std::string_view chunk,
                              ScopeIndex::Postings& postings) const {
  const ScopeSlots& slots = *scope_[place];
  stored_->ForEachPosting(*stored_->segments()[place], chunk, [&](const StoredPosting& one) {
    if (slots.Contains(one.slot))
      postings.push_back({one.slot, static_cast<uint16_t>(one.count), one.is_author});
  });
}

IndexReader::LastPostings IndexReader::FindLast(std::string_view term, size_t count) const {
  if (!is_stored()) {
    const ScopeIndex::Postings* const all = ram_->index.Find(term);
    if (all == nullptr) return {};
    return {PostingSpan(*all).last(std::min(count, all->size())), all->size()};
  }
  ScopeIndex::Postings& postings = decoded_.emplace_back();
  size_t skipped = 0;  // in bytes, of which a common term's posting takes one
  for (size_t place = scope_.size(); place-- > 0;) {
    const auto chunks = stored_->ChunksOf(*stored_->segments()[place], term, scope_[place]->first,
                                          scope_[place]->end);
    for (size_t at = chunks.size(); at-- > 0;) {
      if (postings.size() >= count) {
        skipped += chunks[at].size();
        continue;
      }
      const ptrdiff_t start = std::ssize(postings);
      AppendChunk(place, chunks[at], postings);
      std::reverse(postings.begin() + start, postings.end());
    }
  }
  std::ranges::reverse(postings);
  return {PostingSpan(postings).last(std::min(count, postings.size())), postings.size() + skipped};
}

std::vector<IndexReader::PostingSpan> IndexReader::FindPrefix(std::string_view prefix) const {
  std::vector<PostingSpan> found;
  if (!is_stored()) {
    for (const ScopeIndex::Postings* const postings : ram_->index.FindPrefix(prefix))
      found.emplace_back(*postings);
  }
  for (size_t place = 0; place < scope_.size(); ++place) {
    const Segment& segment = *stored_->segments()[place];
    for (uint32_t at = stored_->LowerBound(segment, kTermTable, prefix);
         at < segment.items(kTermTable); ++at) {
      const auto [key, chunk] = stored_->At(segment, kTermTable, at);
      if (!TermOfChunk(key).starts_with(prefix) || key.starts_with(kScopeTermMark)) break;
      AppendChunk(place, chunk, decoded_.emplace_back());
      found.emplace_back(decoded_.back());
    }
  }
  return found;
}

void IndexReader::Subtract(std::string_view term, ScopeIndex::Postings& postings) const {
  // For a few memories, one chunk each is less than all chunks of a common term.
  constexpr size_t kMemoriesPerProbe = 2048;
  const bool probes = is_stored() && postings.size() <= 1 + memories() / kMemoriesPerProbe;
  const PostingSpan all = probes ? PostingSpan() : Find(term);
  std::erase_if(postings, [&](const ScopeIndex::Posting& one) {
    ScopeIndex::Postings near;
    if (probes) {
      const size_t place = stored_->PlaceOf(one.slot);
      for (const std::string_view chunk :
           stored_->ChunksOf(*stored_->segments()[place], term, one.slot, one.slot + 1))
        AppendChunk(place, chunk, near);
    }
    return std::ranges::binary_search(probes ? PostingSpan(near) : all, one.slot, {},
                                      &ScopeIndex::Posting::slot);
  });
}

}  // namespace lockstep::docs::memory
