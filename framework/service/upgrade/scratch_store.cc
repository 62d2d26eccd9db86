#include "framework/service/upgrade/scratch_store.h"

#include <iterator>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::service {

// Each move is a seek, which keeps the two sides in step in both directions.
class ScratchStore::MergingIterator final : public machine::Iterator {
 public:
  MergingIterator(std::unique_ptr<machine::Iterator> stored, const Changes& changes)
      : stored_(std::move(stored)), changes_(changes) {}

  void SetBounds(std::string_view from, std::string_view to) override {
    stored_->SetBounds(from, to);
    from_ = from;
    to_ = to;
  }

  void Seek(Fiber& fiber, std::string_view key) override {
    stored_->Seek(fiber, key);
    Merge(changes_.lower_bound(key), changes_.end(), std::less<>(), [&] { stored_->Next(fiber); });
    if (base::AreCostlyChecksOn()) CheckRowIsCurrent();
  }

  void SeekBefore(Fiber& fiber, std::string_view key) override {
    stored_->SeekBefore(fiber, key);
    Merge(std::make_reverse_iterator(changes_.lower_bound(key)), changes_.rend(), std::greater<>(),
          [&] { stored_->Previous(fiber); });
    if (base::AreCostlyChecksOn()) CheckRowIsCurrent();
  }

  void Next(Fiber& fiber) override { Seek(fiber, std::string(key()) + '\0'); }
  void Previous(Fiber& fiber) override { SeekBefore(fiber, std::string(key())); }

  bool Valid() const override { return status().ok() && (changed_ != nullptr || stored_->Valid()); }
  std::string_view key() const override {
    return changed_ != nullptr ? changed_->first : stored_->key();
  }
  std::string_view value() const override {
    return changed_ != nullptr ? changed_->second.value() : stored_->value();
  }
  absl::Status status() const override { return stored_->status(); }

 private:
  void CheckRowIsCurrent() const {
    if (!Valid() || key() < from_ || (to_ && key() >= *to_)) return;
    CHECK(changed_ != nullptr || !changes_.contains(key()))
        << "a trial sees a row that it has replaced or deleted";
  }

  // Goes to the first row that was not deleted.
  template <typename Change, typename Order, typename Advance>
  void Merge(Change change, Change end, Order comes_before, const Advance& advance_stored) {
    for (changed_ = nullptr; change != end; ++change) {
      const std::string_view changed_key = change->first;
      if (changed_key < from_ || (to_ && changed_key >= *to_)) return;
      if (stored_->Valid() && comes_before(stored_->key(), changed_key)) return;
      if (change->second) {
        changed_ = &*change;
        return;
      }
      if (stored_->Valid() && stored_->key() == changed_key) advance_stored();
    }
  }

  const std::unique_ptr<machine::Iterator> stored_;
  const Changes& changes_;
  const Changes::value_type* changed_ = nullptr;  // null: the row is that of stored_
  std::string from_;
  std::optional<std::string> to_;
};

absl::StatusOr<std::optional<std::string>> ScratchStore::Get(Fiber& fiber, machine::Column column,
                                                             std::string_view key) const {
  const Changes& changes = changes_[static_cast<size_t>(column)];
  if (const auto changed = changes.find(key); changed != changes.end()) return changed->second;
  return view_.Get(fiber, column, key);
}

std::unique_ptr<machine::Iterator> ScratchStore::NewIterator(machine::Column column) const {
  const Changes& changes = changes_[static_cast<size_t>(column)];
  if (changes.empty()) return view_.NewIterator(column);
  return std::make_unique<MergingIterator>(view_.NewIterator(column), changes);
}

void ScratchStore::Put(machine::Column column, std::string_view key, std::string_view value) {
  changes_[static_cast<size_t>(column)][std::string(key)] = std::string(value);
}

void ScratchStore::Delete(machine::Column column, std::string_view key) {
  changes_[static_cast<size_t>(column)][std::string(key)].reset();
}

void ScratchStore::DeleteRange(machine::Column /*column*/, std::string_view /*begin*/,
                               std::string_view /*end*/) {
  CHECK(false) << "a typed service deletes no ranges";
}

}  // namespace lockstep::service
