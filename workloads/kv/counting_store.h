// CountingStore: counts the reads of another store, and lets a chosen one fail.
#ifndef LOCKSTEP_WORKLOADS_KV_COUNTING_STORE_H_
#define LOCKSTEP_WORKLOADS_KV_COUNTING_STORE_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "framework/machine/state_machine.h"

namespace lockstep::kv {

// A read is a Get or a move of an iterator. Borrows the store.
class CountingStore final : public machine::StoreTransaction {
 public:
  // Reads are numbered from 1; with 0 none fails.
  explicit CountingStore(machine::StoreTransaction& store, int failing = 0)
      : store_(store), failing_(failing) {}

  int reads() const { return reads_; }

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    if (absl::Status status = Read(); !status.ok()) return status;
    return store_.Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return std::make_unique<Rows>(*this, column);
  }
  void Put(machine::Column column, std::string_view key, std::string_view value) override {
    store_.Put(column, key, value);
  }
  void Delete(machine::Column column, std::string_view key) override { store_.Delete(column, key); }
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override {
    store_.DeleteRange(column, begin, end);
  }

 private:
  class Rows final : public machine::Iterator {
   public:
    Rows(const CountingStore& owner, machine::Column column)
        : owner_(owner), rows_(owner.store_.NewIterator(column)) {}
    void Seek(Fiber& fiber, std::string_view key) override { Counted().Seek(fiber, key); }
    void SeekBefore(Fiber& fiber, std::string_view key) override {
      Counted().SeekBefore(fiber, key);
    }
    void Next(Fiber& fiber) override { Counted().Next(fiber); }
    void Previous(Fiber& fiber) override { Counted().Previous(fiber); }
    bool Valid() const override { return status_.ok() && rows_->Valid(); }
    std::string_view key() const override { return rows_->key(); }
    std::string_view value() const override { return rows_->value(); }
    absl::Status status() const override { return status_; }

   private:
    machine::Iterator& Counted() {
      status_.Update(owner_.Read());
      return *rows_;
    }

    const CountingStore& owner_;
    std::unique_ptr<machine::Iterator> rows_;
    absl::Status status_;
  };

  absl::Status Read() const {
    return ++reads_ == failing_ ? absl::UnavailableError("the disk fails") : absl::OkStatus();
  }

  machine::StoreTransaction& store_;
  int failing_;
  mutable int reads_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_COUNTING_STORE_H_
