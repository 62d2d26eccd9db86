#include "framework/service/rows.h"

#include <algorithm>
#include <iterator>

#include "framework/base/tunable.h"

namespace lockstep::service {
namespace {

// A long scan lets the loop serve its sockets after this many rows.
constexpr limits::Tunable<size_t> kRowsPerPause{"service.rows_per_pause", 4096, 1, 8};

void ThrowIfFailed(const absl::Status& status) {
  if (!status.ok()) throw StoreFailed{status};  // lint: allow(throw) see StoreFailed
}

// The lowest key after all keys with the prefix. REQUIRES: it has a byte below 0xff.
std::string PrefixEnd(std::string prefix) {
  prefix.resize(prefix.find_last_not_of('\xff') + 1);
  ++prefix.back();
  return prefix;
}

// Merges stored rows and changes, which both run in the direction of the range.
template <typename Change>
std::vector<machine::Row> MergeRows(Fiber& fiber, machine::Iterator& stored, Change change,
                                    Change changes_end, const internal::RowRange& range) {
  std::vector<machine::Row> rows;
  for (size_t steps = 1;; ++steps) {
    ThrowIfFailed(stored.status());
    const bool has_stored = stored.Valid() && stored.key() >= range.from && stored.key() < range.to;
    if (!has_stored && change == changes_end) return rows;
    bool passes_stored = true;
    if (has_stored && (change == changes_end || (range.reverse ? stored.key() > change->first
                                                               : stored.key() < change->first))) {
      rows.push_back({std::string(stored.key()), std::string(stored.value())});
    } else {
      passes_stored = has_stored && stored.key() == change->first;
      if (change->second) rows.push_back({change->first, *change->second});
      ++change;
    }
    if (rows.size() == range.limit) return rows;
    if (steps % kRowsPerPause() == 0) fiber.SleepFor(Duration(1));
    if (passes_stored) range.reverse ? stored.Previous(fiber) : stored.Next(fiber);
  }
}

}  // namespace

std::optional<std::string> Rows::Get(std::string_view key) const {
  if (const auto changed = changes_.find(key); changed != changes_.end()) return changed->second;
  if (cache_ != nullptr) {
    if (const auto cached = cache_->Find(key)) return std::string(*cached);
  }
  auto value = view_.Get(fiber_, column_, key);
  ThrowIfFailed(value.status());
  return *std::move(value);
}

uint64_t Rows::GetNumber(std::string_view key) const {
  return base::ReadBigEndian(Get(key).value_or(""));
}

std::vector<machine::Row> Rows::Scan(const internal::RowRange& range) const {
  internal::RowRange bounds = range;
  const std::string end = PrefixEnd(range.prefix);
  bounds.from = std::max(range.from, range.prefix);
  bounds.to = std::min(range.to.value_or(end), end);
  if (bounds.from >= bounds.to || range.limit == 0) return {};
  const auto first = changes_.lower_bound(bounds.from);
  const auto last = changes_.lower_bound(*bounds.to);
  const std::unique_ptr<machine::Iterator> stored = view_.NewIterator(column_);
  if (!range.reverse) {
    stored->Seek(fiber_, bounds.from);
    return MergeRows(fiber_, *stored, first, last, bounds);
  }
  stored->SeekBefore(fiber_, *bounds.to);
  return MergeRows(fiber_, *stored, std::make_reverse_iterator(last),
                   std::make_reverse_iterator(first), bounds);
}

bool Rows::Any(const std::string& prefix, absl::FunctionRef<bool(const machine::Row&)> test) const {
  constexpr size_t kRowsPerPage = 64;
  for (internal::RowRange page{.prefix = prefix, .limit = 1};; page.limit = kRowsPerPage) {
    const std::vector<machine::Row> rows = Scan(page);
    if (std::ranges::any_of(rows, test)) return true;
    if (rows.size() < page.limit) return false;
    page.from = rows.back().key + '\0';
    if (page.limit == kRowsPerPage) fiber_.SleepFor(Duration(1));
  }
}

void Rows::Set(std::string key, std::optional<std::string> value) {
  changes_.insert_or_assign(std::move(key), std::move(value));
}

machine::History Rows::History() const {
  const auto history = machine::ReadHistory(fiber_, view_);
  if (!history.ok()) throw StoreFailed{history.status()};  // lint: allow(throw) see StoreFailed
  return *history;
}

Rows::Difference Rows::Compare() const {
  Difference difference;
  for (const auto& [key, value] : changes_) {
    const auto stored = view_.Get(fiber_, column_, key);
    ThrowIfFailed(stored.status());
    difference.rows += (value ? 1 : 0) - (*stored ? 1 : 0);
    if (value) difference.bytes += std::ssize(key) + std::ssize(*value);
    if (*stored) difference.bytes -= std::ssize(key) + std::ssize(**stored);
  }
  return difference;
}

void Rows::WriteTo(machine::StoreTransaction& store) {
  for (const auto& [key, value] : changes_) {
    value ? store.Put(column_, key, *value) : store.Delete(column_, key);
    if (cache_ != nullptr) cache_->Set(key, value);
  }
  changes_.clear();
}

}  // namespace lockstep::service
