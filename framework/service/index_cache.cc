#include "framework/service/index_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"

namespace lockstep::service {
namespace {

uint32_t HashOfIndexEntry(std::string_view entry) {
  return static_cast<uint32_t>(base::Checksum64(entry));
}

bool IsEntryInRange(std::string_view entry, const internal::RowRange& range) {
  return entry.starts_with(range.prefix) && entry >= range.from && (!range.to || entry < *range.to);
}

}  // namespace

void IndexChunk::Add(std::string_view entry, std::string_view row_key) {
  const auto here = [this] { return static_cast<uint32_t>(text_.size()); };
  Span span{.begin = here()};
  text_ += entry;
  span.entry_end = here();
  if (!entry.ends_with(row_key)) text_ += row_key;
  span.end = here();
  span.row_begin = span.end - static_cast<uint32_t>(row_key.size());
  if (base::AreCostlyChecksOn()) CHECK_EQ(std::string_view(text_).substr(span.row_begin), row_key);
  spans_.push_back(span);
}

void IndexChunk::AddFailing(std::string row_key) {
  failing_bytes_ += sizeof(std::string) + row_key.size();
  failing_.push_back(std::move(row_key));
}

void IndexChunk::Seal(std::optional<std::string> end) {
  end_ = std::move(end);
  text_.shrink_to_fit();
  spans_.shrink_to_fit();
  std::ranges::stable_sort(spans_, {}, [this](const Span& span) { return EntryAt(span); });
}

std::string_view IndexChunk::EntryAt(const Span& span) const {
  return std::string_view(text_).substr(span.begin, span.entry_end - span.begin);
}

IndexChunk IndexChunk::ToFilter() const {
  CHECK(!is_filter_) << "the filter of a filter would deny every entry";
  IndexChunk filter;
  filter.is_filter_ = true;
  filter.end_ = end_;
  filter.hashes_.reserve(spans_.size());
  for (const Span& span : spans_) filter.hashes_.push_back(HashOfIndexEntry(EntryAt(span)));
  std::ranges::sort(filter.hashes_);
  if (base::AreCostlyChecksOn()) {
    for (const Span& span : spans_)
      CHECK(filter.MayHave(EntryAt(span))) << "a unique index would miss a duplicate";
  }
  return filter;
}

bool IndexChunk::MayHave(std::string_view entry) const {
  return std::ranges::binary_search(hashes_, HashOfIndexEntry(entry));
}

void IndexChunk::Visit(const internal::RowRange& range, Visitor visit) const {
  const std::string& lowest = std::max(range.from, range.prefix);
  auto first = std::partition_point(spans_.begin(), spans_.end(),
                                    [&](const Span& span) { return EntryAt(span) < lowest; });
  auto last = std::partition_point(first, spans_.end(), [&](const Span& span) {
    return EntryAt(span).starts_with(range.prefix) && (!range.to || EntryAt(span) < *range.to);
  });
  if (base::AreCostlyChecksOn()) {
    const auto is_wanted = [&](const Span& span) { return IsEntryInRange(EntryAt(span), range); };
    CHECK(first == last || (is_wanted(*first) && is_wanted(*std::prev(last))));
    CHECK(first == spans_.begin() || !is_wanted(*std::prev(first))) << "an entry is left out";
    CHECK(last == spans_.end() || !is_wanted(*last)) << "an entry is left out";
  }
  while (first != last) {
    const Span& span = range.reverse ? *--last : *first++;
    const auto row_key = std::string_view(text_).substr(span.row_begin, span.end - span.row_begin);
    if (!visit(EntryAt(span), row_key)) return;
  }
}

void IndexCache::Walk(Fiber& fiber, const Reader& reader, const std::string& from, Read read,
                      absl::FunctionRef<void(const IndexChunk&)> visit) {
  // The build has passed these.
  Chunks& chunks = indexes_[reader.index];
  while (!chunks.empty() && !chunks.begin()->second.chunk->EndsAfter(from))
    chunks.erase(chunks.begin());
  for (std::optional<std::string> next = from; next;) {
    std::shared_ptr<const IndexChunk> chunk = Find(reader, *next);
    marks::Sometimes(chunk != nullptr, {"service.index_chunk_reused"});
    const bool must_read = chunk == nullptr ||
                           (chunk->is_filter() && (!reader.entry || chunk->MayHave(*reader.entry)));
    if (must_read) chunk = Load(fiber, reader, *next, read);
    CHECK(chunk->EndsAfter(*next)) << "a chunk of an index covers no key";
    CHECK(!chunk->is_filter() || (reader.entry && !chunk->MayHave(*reader.entry)))
        << "a reader misses the entries of a chunk";
    if (!chunk->is_filter()) visit(*chunk);
    next = chunk->end();
  }
}

std::shared_ptr<const IndexChunk> IndexCache::Find(const Reader& reader, const std::string& from) {
  const Chunks& chunks = indexes_[reader.index];
  const auto later = chunks.upper_bound(from);
  if (later == chunks.begin()) return nullptr;
  const Kept& kept = std::prev(later)->second;
  return kept.position <= reader.position && kept.chunk->EndsAfter(from) ? kept.chunk : nullptr;
}

std::shared_ptr<const IndexChunk> IndexCache::Load(Fiber& fiber, const Reader& reader,
                                                   const std::string& from, Read read) {
  if (!reader.is_command) loading_.Acquire(fiber);
  const absl::Cleanup release = [&] {
    if (!reader.is_command) loading_.Release();
  };
  if (auto loaded = Find(reader, from); loaded != nullptr && !loaded->is_filter()) return loaded;
  std::optional<std::string> to;
  const Chunks& chunks = indexes_[reader.index];
  if (const auto later = chunks.upper_bound(from); later != chunks.end()) to = later->first;
  auto chunk = std::make_shared<const IndexChunk>(read(from, to));
  // `read` suspends, so the cache may have been cleared, or may have these rows by now.
  if (Find(reader, from) == nullptr) Keep(reader, from, chunk);
  return chunk;
}

void IndexCache::Keep(const Reader& reader, const std::string& from,
                      std::shared_ptr<const IndexChunk> chunk) {
  Chunks& chunks = indexes_[reader.index];
  size_t used = CountBytes();
  const auto fits = [&] { return used + chunk->bytes() <= reader.bytes_max; };
  if (!fits() && reader.entry) {
    // Each write to a unique index looks at all chunks, so their filters come before whole chunks.
    chunk = std::make_shared<const IndexChunk>(chunk->ToFilter());
    for (auto kept = chunks.rbegin(); kept != chunks.rend() && !fits(); ++kept) {
      std::shared_ptr<const IndexChunk>& other = kept->second.chunk;
      if (other->is_filter()) continue;
      used -= other->bytes();
      other = std::make_shared<const IndexChunk>(other->ToFilter());
      used += other->bytes();
    }
  }
  if (!fits()) return;
  chunks[from] = {reader.position, std::move(chunk)};
  if (base::AreCostlyChecksOn())
    CHECK_LE(CountBytes() - from.size(), reader.bytes_max) << "the cache exceeds its limit";
}

size_t IndexCache::CountBytes() const {
  size_t bytes = 0;
  for (const auto& [index, chunks] : indexes_) {
    for (const auto& [from, kept] : chunks) bytes += from.size() + kept.chunk->bytes();
  }
  return bytes;
}

}  // namespace lockstep::service
