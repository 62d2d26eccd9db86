#include "framework/service/rows.h"

#include <algorithm>
#include <iterator>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/tunable.h"
#include "framework/service/manifest.h"

namespace lockstep::service {
namespace {

// A long scan lets the loop serve its sockets after this many rows.
constexpr limits::Tunable<size_t> kRowsPerPause{"service.rows_per_pause", 4096, 1, 8};

void ThrowIfFailed(const absl::Status& status) {
  if (!status.ok()) throw StoreFailed{status};  // lint: allow(throw) see StoreFailed
}

// The lowest key after all keys with the prefix. REQUIRES: it is empty or has a byte below 0xff.
std::string PrefixEnd(std::string prefix) {
  // Only the name of a table can begin with such bytes, and it is not UTF-8 then.
  if (prefix.empty()) return "\xff\xff\xff\xff";
  prefix.resize(prefix.find_last_not_of('\xff') + 1);
  ++prefix.back();
  return prefix;
}

}  // namespace

void ThrowMalformed() {
  const absl::Status status = absl::DataLossError(kMalformedOwnData);
  throw StoreFailed{status};  // lint: allow(throw) see StoreFailed
}

void Rows::PauseIfDue() const {
  if (++steps_ % kRowsPerPause() == 0) fiber_.SleepFor(Duration(1));
}

template <typename Change>
std::vector<machine::Row> Rows::Merge(machine::Iterator& stored, Change change, Change changes_end,
                                      const internal::RowRange& range) const {
  std::vector<machine::Row> rows;
  size_t bytes = 0;
  const auto add = [&](std::string_view key, std::string_view value) {
    if (base::AreCostlyChecksOn() && !rows.empty())
      CHECK(range.reverse ? key < rows.back().key : key > rows.back().key)
          << "a scan is out of order";
    rows.push_back({std::string(key), std::string(value)});
    bytes += key.size() + value.size();
  };
  for (;;) {
    ThrowIfFailed(stored.status());
    const bool has_stored = stored.Valid() && stored.key() >= range.from && stored.key() < range.to;
    if (!has_stored && change == changes_end) return rows;
    bool passes_stored = true;
    if (has_stored && (change == changes_end || (range.reverse ? stored.key() > change->first
                                                               : stored.key() < change->first))) {
      add(stored.key(), stored.value());
    } else {
      passes_stored = has_stored && stored.key() == change->first;
      if (change->second) add(change->first, *change->second);
      ++change;
    }
    if (rows.size() == range.limit || bytes >= range.bytes_max) return rows;
    PauseIfDue();
    if (passes_stored) range.reverse ? stored.Previous(fiber_) : stored.Next(fiber_);
  }
}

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
  const std::optional<std::string> row = Get(key);
  return row ? Decoded<uint64_t>(*row) : 0;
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
  stored->SetBounds(bounds.from, *bounds.to);
  if (!range.reverse) {
    stored->Seek(fiber_, bounds.from);
    return Merge(*stored, first, last, bounds);
  }
  stored->SeekBefore(fiber_, *bounds.to);
  return Merge(*stored, std::make_reverse_iterator(last), std::make_reverse_iterator(first),
               bounds);
}

bool Rows::Any(const std::string& prefix, absl::FunctionRef<bool(const machine::Row&)> test) const {
  // The first row often decides.
  const std::vector<machine::Row> first = Scan({.prefix = prefix, .limit = 1});
  if (first.empty() || test(first.front())) return !first.empty();
  internal::RowCursor rest = Walk({.prefix = prefix, .from = first.front().key + '\0'});
  while (const machine::Row* const row = rest.Next()) {
    if (test(*row)) return true;
  }
  return false;
}

void Rows::Set(std::string key, std::optional<std::string> value) {
  if (base::AreCostlyChecksOn() && value && column_ == machine::Column::kIndex)
    CHECK(IsInManifest(key)) << "add the row " << Quoted(key) << " to kOwnRows in manifest.cc";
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
    if (changes_.size() > kRowsPerPause.usual()) PauseIfDue();
  }
  changes_.clear();
}

}  // namespace lockstep::service
