#include "framework/store/deferred_rows.h"

#include <algorithm>

namespace lockstep::store {
namespace {

struct Filling final {
  size_t rows;
  size_t missing_bytes;
};

// Takes rows from the front until they have `bytes_max` together.
Filling Fill(const std::vector<machine::Row>& rows, size_t bytes_max) {
  size_t bytes = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    bytes += rows[i].key.size() + rows[i].value.size();
    if (bytes >= bytes_max) return {i + 1, 0};
  }
  return {rows.size(), bytes_max - bytes};
}

}  // namespace

void DeferredRows::Put(std::string_view key, std::string_view value) {
  const bool is_pinned = rows_.use_count() > 1;
  if (rows_ == nullptr || is_pinned) {
    rows_ = std::make_shared<std::vector<machine::Row>>(rows().begin(), rows().end());
  }
  auto row = std::ranges::find(*rows_, key, &machine::Row::key);
  if (row == rows_->end()) {
    row = rows_->insert(row, {std::string(key), {}});
    bytes_ += key.size();
  }
  bytes_ = bytes_ - row->value.size() + value.size();
  row->value = value;
}

const std::string* DeferredRows::Find(std::string_view key) const {
  const std::span<const machine::Row> all = rows();
  const auto row = std::ranges::find(all, key, &machine::Row::key);
  return row == all.end() ? nullptr : &row->value;
}

size_t DeferredRows::MergeInto(std::vector<machine::Row>& chunk, std::string_view from,
                               size_t bytes_max) const {
  // Rows that were not read may follow a full chunk.
  const bool is_last = chunk.empty() || Fill(chunk, bytes_max).missing_bytes > 0;
  for (const machine::Row& row : rows()) {
    if (row.key < from || (!is_last && row.key > chunk.back().key)) continue;
    const auto at = std::ranges::lower_bound(chunk, row.key, {}, &machine::Row::key);
    if (at != chunk.end() && at->key == row.key) {
      at->value = row.value;
    } else {
      chunk.insert(at, row);
    }
  }
  const Filling filling = Fill(chunk, bytes_max);
  chunk.resize(filling.rows);
  return is_last ? 0 : filling.missing_bytes;
}

}  // namespace lockstep::store
