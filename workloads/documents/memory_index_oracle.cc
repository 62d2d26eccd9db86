#include "workloads/documents/memory_index_oracle.h"

#include <algorithm>
#include <map>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/saved_indexes.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using memory::IndexReader;
using memory::ScopeIndex;
using memory::Slot;
// By id. Slots differ between indexes, so they do not appear.
using IndexDump = std::map<std::string, std::string>;

std::string DumpSlot(const IndexReader& index, Slot slot) {
  const ScopeIndex::Entry& entry = index.entry(slot);
  std::string text;
  for (const int64_t number : std::initializer_list<int64_t>{
           entry.expires_ms, entry.at_ms, entry.words, entry.importance, entry.trust,
           entry.pinned_tier ? static_cast<int>(*entry.pinned_tier) : -1, entry.has_key,
           entry.has_thread, entry.has_author, entry.is_question, entry.mentions_time,
           entry.first_person_words, entry.has_local_date, index.SlotOf(index.id(slot)) == slot})
    absl::StrAppend(&text, number, " ");
  absl::StrAppend(&text, index.sketch(slot).bits[0], " ", index.sketch(slot).bits[1]);
  for (const auto direction : {&ScopeIndex::Entry::previous, &ScopeIndex::Entry::next}) {
    const Slot other = index.Neighbour(slot, direction);
    text.append(" beside ").append(other == memory::kNoSlot ? "none" : index.id(other));
  }
  return text;
}

IndexDump DumpIndex(const IndexReader& index) {
  IndexDump dump{{"", absl::StrCat(index.memories(), " memories, words: ", index.words())}};
  index.ForEachSlot([&](Slot slot) { dump[std::string(index.id(slot))] += DumpSlot(index, slot); });
  const auto note = [&](IndexReader::PostingSpan postings, const std::string& label) {
    for (const auto& [slot, count, is_author] : postings) {
      if (index.Has(slot))
        absl::StrAppend(&dump[std::string(index.id(slot))], " ", label, is_author ? "@" : "*",
                        count);
    }
  };
  for (const std::string_view word : kIndexedWords) {
    for (const std::string& term : index.TermsIn(word)) {
      const IndexReader::PostingSpan all = index.Find(term);
      note(all, term);
      ScopeIndex::Postings rest(all.begin(), all.end());
      index.Subtract("tea", rest);
      note(rest, "without tea");
      const auto slot = &ScopeIndex::Posting::slot;
      CHECK(std::ranges::is_sorted(all, {}, slot));
      if (!std::ranges::equal(index.FindLast(term, 2), all.last(std::min<size_t>(2, all.size())),
                              {}, slot, slot))
        dump[""] += " wrong last postings";
      if (index.EstimateFrequency(term) < all.size()) dump[""] += " too low a frequency";
    }
  }
  for (const IndexReader::PostingSpan postings : index.FindPrefix("tea")) {
    for (const auto& one : postings) {
      if (index.Has(one.slot)) dump[std::string(index.id(one.slot))].append(one.count, '+');
    }
  }
  return dump;
}

absl::Status CompareDumps(const char* name, const IndexDump& found, const IndexDump& fresh) {
  if (found == fresh) return absl::OkStatus();
  const auto [a, b] = std::ranges::mismatch(found, fresh);
  return absl::InternalError(absl::CHexEscape(
      absl::StrCat("the ", name, " recall index has ",
                   a == found.end() ? "no more" : a->first + ": " + a->second, ", a fresh one has ",
                   b == fresh.end() ? "no more" : b->first + ": " + b->second)));
}

// Without the cache, which would take a small scope into RAM.
absl::Status CheckSegments(Fiber& fiber, const memory::MemoryView& view, memory::Owners owners,
                           const IndexDump& fresh) {
  const ReadState& state = *view.state;
  const CollectionInfo* const info = state.catalog->Find(view.collection);
  ASSIGN_OR_RETURN(const auto root, memory::SavedIndexes::ReadRoot(fiber, state));
  const memory::SavedIndexes all(root);
  const memory::SavedIndex* const saved = info == nullptr ? nullptr : all.Find(state, *info);
  if (saved == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto opened, all.Open(fiber, state, *saved));
  ASSIGN_OR_RETURN(const auto index, memory::ExtendIndex(fiber, state, *info, opened, /*fixed=*/1));
  marks::Sometimes(!index, {"memory.index_behind_oplog"});
  if (!index) return absl::OkStatus();
  memory::SegmentReader reader(fiber, *state.view, index->segments);
  const std::string scope = memory::ScopeTerm(view.scope, owners == memory::Owners::kWithoutUser);
  const IndexDump stored = DumpIndex(IndexReader(reader, scope, view.word_form(), view.now_ms));
  RETURN_IF_ERROR(reader.status());
  marks::Reach({"memory.stored_index_compared"});
  return CompareDumps("stored", stored, fresh);
}

}  // namespace

absl::Status CheckStoredIndex(Fiber& fiber, const memory::MemoryView& view, memory::Owners owners,
                              const IndexHistory& history) {
  IndexDump dump;
  bool is_stored = false;
  const auto read = [&](const IndexReader& index) {
    dump = DumpIndex(index);
    is_stored = index.is_stored();
  };
  RETURN_IF_ERROR(memory::ReadIndex(fiber, {view.state, view.collection, view.scope, view.now_ms},
                                    read, owners));
  const IndexDump fresh = std::exchange(dump, {});
  RETURN_IF_ERROR(memory::ReadIndex(fiber, view, read, owners));
  if (!is_stored && history.newest_read > view.state->state.sequence) {
    marks::Reach({"exemption.recall_cache_ahead"});
  } else {
    RETURN_IF_ERROR(CompareDumps("cached", dump, fresh));
  }
  absl::Status status = CheckSegments(fiber, view, owners, fresh);
  if (!history.has_corrupted || !absl::IsDataLoss(status)) return status;
  marks::Reach({"exemption.recall_index_corrupted"});
  return absl::OkStatus();
}

absl::StatusOr<memory::MemoryView> WithFreshIndex(Fiber& fiber, memory::MemoryView view) {
  view.cache = memory::NewIndexCache();
  RETURN_IF_ERROR(memory::ReadScopeIndex(fiber, view, [](const memory::IndexSnapshot&) {}));
  return view;
}

absl::StatusOr<std::vector<machine::Row>> ReadIndexRows(Fiber& fiber, const ReadState& state) {
  return state.view->ReadRows(fiber, machine::Column::kIndex, memory::SegmentRows::Prefix(),
                              size_t{16} << 20);
}

absl::StatusOr<bool> IsTermReadable(Fiber& fiber, const ReadState& state, std::string_view term) {
  ASSIGN_OR_RETURN(const auto root, memory::SavedIndexes::ReadRoot(fiber, state));
  const auto cipher = memory::SavedIndexes(root).cipher;
  ASSIGN_OR_RETURN(const auto rows, ReadIndexRows(fiber, state));
  for (auto [key, page] : rows) {
    const memory::SegmentRows segment{FromBigEndian(key.substr(4, 8)), cipher};
    if (cipher != nullptr)
      page = segment.Read(fiber, *state.view, static_cast<uint32_t>(FromBigEndian(key.substr(12))))
                 .value_or(page);
    const auto items = memory::SortedItems::Decode(page).value_or(memory::SortedItems());
    const uint32_t place = items.LowerBound(term);
    if (place < items.size() && memory::TermOfChunk(items.key(place)) == term) return true;
  }
  return false;
}

}  // namespace lockstep::docs
