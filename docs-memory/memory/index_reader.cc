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

IndexReader::PostingSpan IndexReader::FindLast(std::string_view term, size_t count) const {
  const auto last = [count](PostingSpan all) { return all.last(std::min(count, all.size())); };
  if (!is_stored()) {
    const ScopeIndex::Postings* const all = ram_->index.Find(term);
    return all == nullptr ? PostingSpan() : last(*all);
  }
  ScopeIndex::Postings& postings = decoded_.emplace_back();
  for (size_t place = scope_.size(); postings.size() < count && place-- > 0;) {
    const auto chunks = stored_->ChunksOf(*stored_->segments()[place], term, scope_[place]->first,
                                          scope_[place]->end);
    for (size_t at = chunks.size(); postings.size() < count && at-- > 0;) {
      const ptrdiff_t start = std::ssize(postings);
      AppendChunk(place, chunks[at], postings);
      std::reverse(postings.begin() + start, postings.end());
    }
  }
  std::ranges::reverse(postings);
  return last(postings);
}

size_t IndexReader::EstimateFrequency(std::string_view term) const {
  if (!is_stored()) return Find(term).size();
  size_t bytes = 0;  // a posting takes one to three
  ScopeIndex::Postings counted;
  for (size_t place = 0; place < scope_.size(); ++place) {
    const Segment& segment = *stored_->segments()[place];
    const ScopeSlots& slots = *scope_[place];
    // Its first and last chunk may then belong mostly to other scopes.
    const bool is_narrow = slots.end - slots.first < segment.items(kTurnTable) / 2;
    const auto chunks = stored_->ChunksOf(segment, term, slots.first, slots.end);
    for (size_t at = 0; at < chunks.size(); ++at) {
      if (is_narrow && (at == 0 || at + 1 == chunks.size())) {
        AppendChunk(place, chunks[at], counted);
      } else {
        bytes += chunks[at].size();
      }
    }
  }
  return bytes + counted.size();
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
