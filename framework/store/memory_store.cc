#include "framework/store/memory_store.h"

#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::store {
namespace {

using machine::Column;
using GroupState = MemoryStore::GroupState;

// The check of a commit walks the whole column.
constexpr uint64_t kCheckedColumnBytes = 1024;

size_t Slot(Column column) {
  const auto slot = static_cast<size_t>(column);
  CHECK_LT(slot, machine::kColumnCount);
  return slot;
}

std::optional<std::string> ValueIn(const PersistentMap& map, std::string_view key) {
  const RecordRef record = map.Find(key);
  if (!record) return std::nullopt;
  return std::string(record->value);
}

// Every move looks its place up anew, so a transaction's iterator sees its later changes.
class MemoryIterator final : public machine::Iterator {
 public:
  explicit MemoryIterator(const PersistentMap& map) : map_(map) {}

  void Seek(Fiber&, std::string_view key) override { at_ = map_.FirstAtOrAfter(key); }
  void SeekBefore(Fiber&, std::string_view key) override { at_ = map_.LastBefore(key); }
  void Next(Fiber&) override {
    CHECK(Valid());
    at_ = map_.FirstAfter(at_->key);
  }
  void Previous(Fiber&) override {
    CHECK(Valid());
    at_ = map_.LastBefore(at_->key);
  }
  bool Valid() const override { return static_cast<bool>(at_); }
  std::string_view key() const override {
    CHECK(Valid());
    return at_->key;
  }
  std::string_view value() const override {
    CHECK(Valid());
    return at_->value;
  }
  absl::Status status() const override { return absl::OkStatus(); }

 private:
  const PersistentMap& map_;
  RecordRef at_;
};

class MemoryView final : public machine::StoreView {
 public:
  explicit MemoryView(MemoryStore::Columns columns) : columns_(std::move(columns)) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber&, Column column,
                                                 std::string_view key) const override {
    return ValueIn(columns_[Slot(column)], key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
    return std::make_unique<MemoryIterator>(columns_[Slot(column)]);
  }

 private:
  const MemoryStore::Columns columns_;
};

// Column::kSystem of the group, and the other columns of `rows`.
MemoryStore::Columns ColumnsOf(const GroupState& group, const GroupState& rows) {
  MemoryStore::Columns columns = rows.committed;
  columns[Slot(Column::kSystem)] = group.committed[Slot(Column::kSystem)];
  return columns;
}

class MemoryTransaction final : public machine::StoreTransaction {
 public:
  MemoryTransaction(GroupState& group, const GroupState& rows)
      : group_(group), columns_(ColumnsOf(group, rows)) {
    CHECK(!group_.has_transaction);
    group_.has_transaction = true;
  }
  ~MemoryTransaction() override { group_.has_transaction = false; }

  absl::StatusOr<std::optional<std::string>> Get(Fiber&, Column column,
                                                 std::string_view key) const override {
    return ValueIn(columns_[Slot(column)], key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
    return std::make_unique<MemoryIterator>(columns_[Slot(column)]);
  }
  void Put(Column column, std::string_view key, std::string_view value) override {
    columns_[Slot(column)].Put(key, value);
  }
  void Delete(Column column, std::string_view key) override { columns_[Slot(column)].Erase(key); }
  void DeleteRange(Column column, std::string_view begin, std::string_view end) override {
    columns_[Slot(column)].EraseRange(begin, end);
  }

  const GroupState* group() const { return &group_; }
  MemoryStore::Columns TakeColumns() { return std::move(columns_); }

 private:
  GroupState& group_;
  MemoryStore::Columns columns_;
};

class MemoryGroup final : public machine::GroupStore {
 public:
  MemoryGroup(std::map<GroupId, GroupState>& all, GroupId id)
      : all_(all), group_(all[id]), rows_(&group_) {}

  std::unique_ptr<machine::StoreView> Snapshot() override {
    return std::make_unique<MemoryView>(ColumnsOf(group_, *rows_));
  }
  std::unique_ptr<machine::StoreTransaction> Begin() override {
    return std::make_unique<MemoryTransaction>(group_, *rows_);
  }
  absl::Status Commit(Fiber&, std::unique_ptr<machine::StoreTransaction>&& transaction) override {
    auto* const ours = dynamic_cast<MemoryTransaction*>(transaction.get());
    CHECK(ours != nullptr);
    CHECK_EQ(ours->group(), &group_);
    Set(ours->TakeColumns());
    transaction.reset();
    return absl::OkStatus();
  }
  absl::StatusOr<std::optional<std::string>> GetFlushed(Fiber&, std::string_view key) override {
    return ValueIn(group_.flushed, key);
  }
  absl::Status Clear(Fiber&) override {
    CHECK(!group_.has_transaction);
    Set({});
    return absl::OkStatus();
  }
  absl::Status SetRowPrefix(GroupId prefix) override {
    CHECK(!group_.has_transaction);
    rows_ = &all_[prefix];
    return absl::OkStatus();
  }
  std::optional<uint64_t> DiskBytes() const override {
    uint64_t bytes = 0;
    for (const PersistentMap& column : ColumnsOf(group_, *rows_)) bytes += column.bytes();
    return bytes;
  }

 private:
  void Set(MemoryStore::Columns columns) {
    for (size_t slot = 0; slot < columns.size(); ++slot) {
      GroupState& owner = slot == Slot(Column::kSystem) ? group_ : *rows_;
      if (base::AreCostlyChecksOn() && columns[slot].bytes() < kCheckedColumnBytes)
        columns[slot].CheckInvariants();
      owner.committed[slot] = std::move(columns[slot]);
    }
  }

  std::map<GroupId, GroupState>& all_;
  GroupState& group_;
  GroupState* rows_;
};

}  // namespace

std::unique_ptr<machine::GroupStore> MemoryStore::Group(GroupId group) {
  return std::make_unique<MemoryGroup>(groups_, group);
}

absl::Status MemoryStore::StartFlush() {
  for (auto& [id, group] : groups_) group.flushed = group.committed[Slot(Column::kSystem)];
  return absl::OkStatus();
}

absl::Status MemoryStore::Flush(Fiber&) { return StartFlush(); }

uint64_t MemoryStore::DiskBytes() const {
  uint64_t bytes = 0;
  for (const auto& [id, group] : groups_) {
    for (const PersistentMap& column : group.committed) bytes += column.bytes();
  }
  return bytes;
}

}  // namespace lockstep::store
