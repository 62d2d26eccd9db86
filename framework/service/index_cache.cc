#include "framework/service/index_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"

namespace lockstep::service {

void IndexChunk::Add(std::string_view entry, std::string_view row_key) {
  const auto here = [this] { return static_cast<uint32_t>(text_.size()); };
  Span span{.begin = here()};
  text_ += entry;
  span.entry_end = here();
  if (!entry.ends_with(row_key)) text_ += row_key;
  span.end = here();
  span.row_begin = span.end - static_cast<uint32_t>(row_key.size());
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

void IndexChunk::Visit(const internal::RowRange& range, Visitor visit) const {
  const std::string& lowest = std::max(range.from, range.prefix);
  auto first = std::partition_point(spans_.begin(), spans_.end(),
                                    [&](const Span& span) { return EntryAt(span) < lowest; });
  auto last = std::partition_point(first, spans_.end(), [&](const Span& span) {
    return EntryAt(span).starts_with(range.prefix) && (!range.to || EntryAt(span) < *range.to);
  });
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
    if (chunk == nullptr) chunk = Load(fiber, reader, *next, read);
    CHECK(chunk->EndsAfter(*next)) << "a chunk of an index covers no key";
    visit(*chunk);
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
  loading_.Acquire(fiber);
  const absl::Cleanup release = [this] { loading_.Release(); };
  if (auto loaded = Find(reader, from)) return loaded;
  std::optional<std::string> to;
  const Chunks& chunks = indexes_[reader.index];
  if (const auto later = chunks.upper_bound(from); later != chunks.end()) to = later->first;
  auto chunk = std::make_shared<const IndexChunk>(read(from, to));
  // `read` suspends, so the cache may have been cleared.
  if (CountBytes() + chunk->bytes() <= reader.bytes_max)
    indexes_[reader.index][from] = {reader.position, chunk};
  return chunk;
}

size_t IndexCache::CountBytes() const {
  size_t bytes = 0;
  for (const auto& [index, chunks] : indexes_) {
    for (const auto& [from, kept] : chunks) bytes += from.size() + kept.chunk->bytes();
  }
  return bytes;
}

}  // namespace lockstep::service
