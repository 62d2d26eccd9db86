#include "kv/state/lease/lease_rows.h"

#include <memory>

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::kv {
namespace {

using machine::Column;

constexpr std::string_view kGracePrefix = "lg";
constexpr std::string_view kLeasePrefix = "li";
constexpr std::string_view kAttachedPrefix = "lk";
constexpr std::string_view kUntilPrefix = "ls";
constexpr size_t kNumberBytes = 8;
// Of a walk over all leases; others go on between two.
constexpr limits::Tunable<size_t> kWalkBytes{"lease.page_bytes", size_t{256} * 1024, 1, 256};

std::string NumberedKey(std::string_view prefix, int64_t number) {
  std::string key(prefix);
  base::AppendBigEndian(static_cast<uint64_t>(number), kNumberBytes, key);
  return key;
}

int64_t NumberAt(std::string_view bytes, size_t at) {
  return static_cast<int64_t>(base::ReadBigEndian(bytes.substr(at, kNumberBytes)));
}

absl::Status Malformed() { return absl::DataLossError("a malformed row of a lease"); }

// The rows whose keys are `prefix` and a number, and whose values are that long.
absl::Status VisitNumbered(Fiber& fiber, const machine::StoreView& view, std::string_view prefix,
                           size_t value_bytes,
                           absl::FunctionRef<void(int64_t number, std::string_view value)> visit) {
  std::string from(prefix);
  while (true) {
    ASSIGN_OR_RETURN(const std::vector<machine::Row> rows,
                     view.ReadRows(fiber, Column::kIndex, from, kWalkBytes()));
    if (rows.empty()) return absl::OkStatus();
    for (const machine::Row& row : rows) {
      if (!row.key.starts_with(prefix)) return absl::OkStatus();
      if (row.key.size() != prefix.size() + kNumberBytes || row.value.size() != value_bytes) {
        return Malformed();
      }
      visit(NumberAt(row.key, prefix.size()), row.value);
    }
    from = rows.back().key + '\0';
  }
}

}  // namespace

void PutLeaseRow(int64_t id, const LeaseRow& row, machine::StoreTransaction& store) {
  store.Put(Column::kIndex, NumberedKey(kLeasePrefix, id),
            base::BigEndian64(static_cast<uint64_t>(row.ttl)) +
                base::BigEndian64(static_cast<uint64_t>(row.since)));
}

void DeleteLeaseRow(int64_t id, machine::StoreTransaction& store) {
  store.Delete(Column::kIndex, NumberedKey(kLeasePrefix, id));
}

absl::StatusOr<bool> HasLeaseRow(Fiber& fiber, const machine::StoreView& view, int64_t id) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kIndex, NumberedKey(kLeasePrefix, id)));
  return row.has_value();
}

void PutLeaseUntil(int64_t since, int64_t until, machine::StoreTransaction& store) {
  store.Put(Column::kIndex, NumberedKey(kUntilPrefix, since),
            base::BigEndian64(static_cast<uint64_t>(until)));
}

void DeleteLeaseUntil(int64_t since, machine::StoreTransaction& store) {
  store.Delete(Column::kIndex, NumberedKey(kUntilPrefix, since));
}

void PutLeaseGrace(const LeaseGrace& grace, machine::StoreTransaction& store) {
  store.Put(Column::kIndex, NumberedKey(kGracePrefix, 0),
            base::BigEndian64(static_cast<uint64_t>(grace.resumed_at)) +
                base::BigEndian64(static_cast<uint64_t>(grace.margin)));
}

absl::StatusOr<LeaseGrace> ReadLeaseGrace(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kIndex, NumberedKey(kGracePrefix, 0)));
  if (!row.has_value()) return LeaseGrace();
  if (row->size() != 2 * kNumberBytes) return Malformed();
  return LeaseGrace{NumberAt(*row, 0), NumberAt(*row, kNumberBytes)};
}

absl::Status VisitLeaseRows(Fiber& fiber, const machine::StoreView& view,
                            absl::FunctionRef<void(int64_t id, const LeaseRow& row)> visit) {
  return VisitNumbered(fiber, view, kLeasePrefix, 2 * kNumberBytes,
                       [&](int64_t id, std::string_view value) {
                         visit(id, {NumberAt(value, 0), NumberAt(value, kNumberBytes)});
                       });
}

absl::Status VisitLeaseUntils(Fiber& fiber, const machine::StoreView& view,
                              absl::FunctionRef<void(int64_t since, int64_t until)> visit) {
  return VisitNumbered(
      fiber, view, kUntilPrefix, kNumberBytes,
      [&](int64_t since, std::string_view value) { visit(since, NumberAt(value, 0)); });
}

void AttachKey(int64_t id, std::string_view key, machine::StoreTransaction& store) {
  store.Put(Column::kIndex, NumberedKey(kAttachedPrefix, id).append(key), "");
}

void DetachKey(int64_t id, std::string_view key, machine::StoreTransaction& store) {
  store.Delete(Column::kIndex, NumberedKey(kAttachedPrefix, id).append(key));
}

absl::StatusOr<std::vector<std::string>> KeysOfLease(Fiber& fiber, const machine::StoreView& view,
                                                     int64_t id, std::string_view from,
                                                     size_t count_max) {
  const std::string prefix = NumberedKey(kAttachedPrefix, id);
  std::vector<std::string> keys;
  const std::unique_ptr<machine::Iterator> rows = view.NewIterator(Column::kIndex);
  for (rows->Seek(fiber, std::string(prefix).append(from));
       rows->Valid() && keys.size() < count_max && rows->key().starts_with(prefix);
       rows->Next(fiber)) {
    keys.emplace_back(rows->key().substr(prefix.size()));
  }
  RETURN_IF_ERROR(rows->status());
  return keys;
}

absl::StatusOr<std::optional<AttachedKeys::Place>> AttachedKeys::Find(Fiber& fiber, int64_t lease,
                                                                      std::string_view from) {
  if (rows_ == nullptr) rows_ = view_.NewIterator(Column::kIndex);
  rows_->Seek(fiber, NumberedKey(kAttachedPrefix, lease).append(from));
  RETURN_IF_ERROR(rows_->status());
  if (!rows_->Valid() || !rows_->key().starts_with(kAttachedPrefix)) return std::nullopt;
  const std::string_view place = rows_->key().substr(kAttachedPrefix.size());
  if (place.size() <= kNumberBytes) return Malformed();
  return Place{NumberAt(place, 0), std::string(place.substr(kNumberBytes))};
}

absl::StatusOr<std::vector<std::pair<int64_t, std::string>>> AllAttachedKeys(
    Fiber& fiber, const machine::StoreView& view) {
  std::vector<std::pair<int64_t, std::string>> all;
  const std::unique_ptr<machine::Iterator> rows = view.NewIterator(Column::kIndex);
  for (rows->Seek(fiber, kAttachedPrefix);
       rows->Valid() && rows->key().starts_with(kAttachedPrefix); rows->Next(fiber)) {
    const std::string_view place = rows->key().substr(kAttachedPrefix.size());
    if (place.size() <= kNumberBytes) return Malformed();
    all.emplace_back(NumberAt(place, 0), std::string(place.substr(kNumberBytes)));
  }
  RETURN_IF_ERROR(rows->status());
  return all;
}

}  // namespace lockstep::kv
