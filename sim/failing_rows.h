// FailingRows: a store transaction in which one chosen read fails.
#ifndef LOCKSTEP_SIM_FAILING_ROWS_H_
#define LOCKSTEP_SIM_FAILING_ROWS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "framework/machine/ordered_store.h"

namespace lockstep::sim {

class FailingRows final : public machine::StoreTransaction {
 public:
  // `rows` is borrowed. Each Get and each move of an iterator counts as a read.
  FailingRows(machine::StoreTransaction& rows, int good_reads) : rows_(rows), left_(good_reads) {}

  bool has_failed() const { return left_ < 0; }

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    if (left_-- == 0) return absl::UnavailableError("injected");
    return rows_.Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return std::make_unique<Walk>(rows_.NewIterator(column), left_);
  }
  void Put(machine::Column column, std::string_view key, std::string_view value) override {
    rows_.Put(column, key, value);
  }
  void Delete(machine::Column column, std::string_view key) override { rows_.Delete(column, key); }
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override {
    rows_.DeleteRange(column, begin, end);
  }

 private:
  class Walk final : public machine::Iterator {
   public:
    Walk(std::unique_ptr<Iterator> at, int& left) : at_(std::move(at)), left_(left) {}

    void Seek(Fiber& fiber, std::string_view to) override { Move().Seek(fiber, to); }
    void SeekBefore(Fiber& fiber, std::string_view to) override { Move().SeekBefore(fiber, to); }
    void Next(Fiber& fiber) override { Move().Next(fiber); }
    void Previous(Fiber& fiber) override { Move().Previous(fiber); }
    bool Valid() const override { return status_.ok() && at_->Valid(); }
    std::string_view key() const override { return at_->key(); }
    std::string_view value() const override { return at_->value(); }
    absl::Status status() const override { return status_; }

   private:
    Iterator& Move() {
      if (left_-- == 0) status_ = absl::UnavailableError("injected");
      return *at_;
    }

    std::unique_ptr<Iterator> at_;
    int& left_;
    absl::Status status_;
  };

  machine::StoreTransaction& rows_;
  mutable int left_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_FAILING_ROWS_H_
