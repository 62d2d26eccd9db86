// The part of Tables that answers from an index which lacks the entries of some rows.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "framework/members/keys.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/handler_failure.h"
#include "framework/service/tables.h"
#include "framework/wire/codec.h"

namespace lockstep::service {
namespace {

// A chunk is sorted without a pause.
constexpr limits::Tunable<size_t> kIndexChunkRows{"service.index_chunk_rows", 16'384, 1, 4};
constexpr size_t kIndexChunkBytes = size_t{1} << 20;
constexpr limits::TunableCap kIndexCacheCap{"service.index_cache_bytes", 0, 1000};

// Calls a conversion or the function of an index.
std::optional<HandlerFailure> FailureOfFunction(absl::FunctionRef<void()> call) {
  try {
    call();
    return std::nullopt;
  } catch (...) {  // lint: allow(catch_all) CurrentFailure rethrows a cancellation
    return CurrentFailure();
  }
}

// Nothing if the view is not a replica's.
std::optional<uint64_t> AppliedIndexOf(const Rows& system) {
  const std::optional<std::string> row = system.Get(replica::kAppliedKey);
  if (!row) return std::nullopt;
  const auto applied = wire::DecodeSnapshotMeta(*row);
  return applied.ok() ? std::optional(applied->index.value()) : std::nullopt;
}

[[noreturn]] void AwaitIndexRepair(std::string_view index, const std::string& cause) {
  marks::Reach({"service.index_awaits_repair"});
  PostponeHandler(absl::StrCat("the index ", Quoted(index), " cannot be built: ", cause,
                               "; see `lockstep doctor`, and try again after the repair"));
}

}  // namespace

std::optional<std::string> Tables::FirstUnindexed(std::string_view name,
                                                  const Handlers::Handler& index) const {
  const auto build = parts_.own.GetAs<BackfillState>(IndexBackfillId(name));
  std::optional<std::string> first;
  if (build.phase != BackfillState::Phase::kDone) first = build.next_key;
  // A build stores the entries of unconverted rows too, but only by the conversion of its time.
  const uint32_t since =
      parts_.handlers.all(Handlers::Kind::kIndex).find(name)->second.begin()->first;
  const std::optional<Source> source = SourceOf(index.table);
  if (!source || source->since <= since) return first;
  const auto conversion = parts_.own.GetAs<BackfillState>(source->id);
  return std::min(first.value_or(conversion.next_key), conversion.next_key);
}

IndexChunk Tables::ReadChunk(const Rows& rows, std::string_view name,
                             const Handlers::Handler& index,
                             const internal::RowRange& range) const {
  const std::optional<Source> source = SourceOf(index.table);
  internal::RowCursor new_rows = WalkTable(rows, index.table, range);
  internal::RowCursor old_rows = WalkTable(rows, source ? source->table : index.table, range);
  const machine::Row* next_new = new_rows.Next();
  const machine::Row* next_old = source ? old_rows.Next() : nullptr;
  const size_t head_bytes = TableKey(name, "").size();
  IndexChunk chunk;
  // Both tables may have a key. A chunk that ended between its two rows could cover no key.
  bool has_twin = false;
  for (size_t count = 0;; ++count) {
    const bool is_old =
        next_old != nullptr && (next_new == nullptr || next_old->key < next_new->key);
    const machine::Row* const row = is_old ? next_old : next_new;
    if (base::AreCostlyChecksOn() && row != nullptr) {
      CHECK_GE(row->key, range.from) << "a chunk overlaps the one before";
      CHECK(!range.to || row->key < *range.to) << "a chunk overlaps the next";
    }
    const bool is_full = count >= kIndexChunkRows() || chunk.bytes() >= kIndexChunkBytes;
    if (row == nullptr || (is_full && !has_twin)) {
      chunk.Seal(row == nullptr ? range.to : row->key);
      return chunk;
    }
    std::optional<std::string> entry;
    const auto failure = FailureOfFunction([&] {
      entry = EntryOf(
          name, index, row->key,
          is_old ? source->conversion.derive(parts_.view, row->key, row->value) : row->value);
    });
    if (failure) chunk.AddFailing(row->key);
    if (entry) chunk.Add(std::string_view(*entry).substr(head_bytes), row->key);
    has_twin = !is_old && next_old != nullptr && next_old->key == row->key;
    if (is_old) {
      next_old = old_rows.Next();
    } else {
      next_new = new_rows.Next();
    }
  }
}

void Tables::WalkUnindexed(std::string_view name, const Handlers::Handler& index,
                           const std::string& from, std::optional<std::string_view> entry,
                           absl::FunctionRef<void(const IndexChunk&)> visit) const {
  const std::optional<Source> source = SourceOf(index.table);
  // Each read would meet the row at which a batch has crashed.
  const auto build = parts_.own.GetAs<BackfillState>(IndexBackfillId(name));
  if (replica::IsCrashRefusal(build.error) || (source && source->has_crashed))
    AwaitIndexRepair(name, "its function or its table's conversion has crashed");
  const UnbuiltIndexes& unbuilt = parts_.unbuilt;
  std::optional<uint64_t> position = unbuilt.command_index;
  if (unbuilt.cache != nullptr && !position)
    position = AppliedIndexOf(Rows(fiber_, store_, machine::Column::kSystem));
  const bool is_shared = unbuilt.cache != nullptr && position;
  if (!is_shared && own_chunks_ == nullptr) own_chunks_ = std::make_unique<IndexCache>();
  // Other runs must not see this one's changes, which may be dropped.
  const Rows stored(fiber_, store_, machine::Column::kPrimary);
  const auto read = [&](const std::string& first, const std::optional<std::string>& to) {
    return ReadChunk(is_shared ? stored : rows_, name, index, {.from = first, .to = to});
  };
  const IndexCache::Reader reader{Pack(std::string(name), parts_.version, source ? source->id : ""),
                                  position.value_or(0), kIndexCacheCap(unbuilt.cache_bytes_max),
                                  /*is_command=*/unbuilt.command_index.has_value(), entry};
  (is_shared ? *unbuilt.cache : *own_chunks_).Walk(fiber_, reader, from, read, visit);
}

bool Tables::HasUnindexedDuplicate(std::string_view name, const Handlers::Handler& index,
                                   const std::string& entry, std::string_view key) const {
  if (!index.is_unique || !parts_.unbuilt.are_usable || is_converting_) return false;
  const std::optional<std::string> from = FirstUnindexed(name, index);
  if (!from) return false;
  const std::string own = entry.substr(TableKey(name, "").size());
  bool is_found = false;
  WalkUnindexed(name, index, *from, own, [&](const IndexChunk& chunk) {
    chunk.Visit({.from = own, .to = own + '\0'}, [&](std::string_view, std::string_view other) {
      is_found |= other != key && other >= *from && RowOf(name, index, {entry, std::string(other)});
      return !is_found;
    });
  });
  marks::Sometimes(is_found, {"service.unindexed_duplicate_refused"});
  return is_found;
}

void Tables::CheckFailingRows(std::string_view name, const Handlers::Handler& index,
                              const IndexChunk& chunk) const {
  for (const std::string& key : chunk.failing()) {
    // A command may have replaced the row since.
    if (FailureOfFunction([&] { EntryOf(name, index, key, Get(index.table, key)); }))
      AwaitIndexRepair(name, "its function or its table's conversion fails for a row");
  }
}

std::vector<machine::Row> Tables::ScanUnbuiltIndex(std::string_view name,
                                                   const Handlers::Handler& index,
                                                   const std::string& from,
                                                   const internal::RowRange& range) const {
  // The first entries of the range so far, with the keys of their rows.
  std::map<std::string, std::set<std::string>, std::less<>> found;
  const auto last = [&] { return range.reverse ? found.begin() : std::prev(found.end()); };
  const auto offer = [&](std::string_view entry, std::string_view row_key) {
    if (!found.empty() && found.size() == range.limit &&
        (range.reverse ? entry < last()->first : entry > last()->first))
      return false;
    if (!RowOf(name, index, {TableKey(name, entry), std::string(row_key)})) return true;
    found[std::string(entry)].emplace(row_key);
    if (found.size() > range.limit) found.erase(last());
    return true;
  };
  WalkUnindexed(name, index, from, std::nullopt, [&](const IndexChunk& chunk) {
    CheckFailingRows(name, index, chunk);
    chunk.Visit(range, offer);
  });
  internal::RowRange all = range;
  all.limit = SIZE_MAX;
  internal::RowCursor stored = WalkTable(entries_, name, all);
  while (const machine::Row* const entry = stored.Next()) {
    if (!offer(entry->key, entry->value)) break;
  }
  marks::Sometimes(!found.empty(), {"service.unbuilt_index_read"});
  return internal::RowCursor::Collect(range, [&]() -> std::optional<machine::Row> {
    if (found.empty()) return std::nullopt;
    const auto next = found.extract(range.reverse ? std::prev(found.end()) : found.begin());
    // The caller may not be allowed to know the rows.
    if (next.mapped().size() > 1) AwaitIndexRepair(name, "two rows have the same key in it");
    const std::string& row_key = *next.mapped().begin();
    std::string value;
    internal::AppendSized(row_key, value);
    return machine::Row{next.key(), value + Get(index.table, row_key).value()};
  });
}

}  // namespace lockstep::service
