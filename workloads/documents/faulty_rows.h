// Rows whose reads, commits and flushes fail when a test says so.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_FAULTY_ROWS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_FAULTY_ROWS_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

class FaultyRows final : public machine::OrderedStore {
 public:
  using Column = machine::Column;

  explicit FaultyRows(machine::OrderedStore& inner) : inner_(inner) {}
  static absl::Status Fault() { return absl::FailedPreconditionError("a file is damaged"); }

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override {
    return std::make_unique<Rows>(inner_.Group(group), *this);
  }
  absl::Status StartFlush() override {
    ++flushes;
    return flushes_fail ? Fault() : inner_.StartFlush();
  }
  absl::Status Flush(Fiber& fiber) override { return flushes_fail ? Fault() : inner_.Flush(fiber); }
  absl::Status StartCompaction() override {
    ++compactions;
    return inner_.StartCompaction();
  }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    return inner_.VerifyNextFile(fiber, after);
  }
  absl::Status ReadAgain(Fiber& fiber) override { return inner_.ReadAgain(fiber); }
  uint64_t DiskBytes() const override { return inner_.DiskBytes(); }
  absl::Status health() const override { return inner_.health(); }

  bool commits_fail = false;
  bool flushes_fail = false;
  int failing_read = 0;  // counts from 1, as `reads` does
  int short_read = 0;    // that read gets only the beginning of its value
  int reads = 0;         // each Get, and each move of an iterator
  int commits = 0;
  int flushes = 0;
  int compactions = 0;

 private:
  using Row = absl::StatusOr<std::optional<std::string>>;

  absl::Status CountRead() { return ++reads == failing_read ? Fault() : absl::OkStatus(); }

  // The length depends on the value, so that a run needs no draw for it.
  static std::string_view Shortened(std::string_view value) {
    return value.substr(0, value.empty() ? 0 : base::Checksum64(value) % value.size());
  }

  class Iterator final : public machine::Iterator {
   public:
    Iterator(std::unique_ptr<machine::Iterator> inner, FaultyRows& owner)
        : inner_(std::move(inner)), owner_(owner) {}
    void Seek(Fiber& fiber, std::string_view key) override {
      if (Moves()) inner_->Seek(fiber, key);
    }
    void SeekBefore(Fiber& fiber, std::string_view key) override {
      if (Moves()) inner_->SeekBefore(fiber, key);
    }
    void Next(Fiber& fiber) override {
      if (Moves()) inner_->Next(fiber);
    }
    void Previous(Fiber& fiber) override {
      if (Moves()) inner_->Previous(fiber);
    }
    bool Valid() const override { return status_.ok() && inner_->Valid(); }
    std::string_view key() const override { return inner_->key(); }
    std::string_view value() const override {
      return is_short_ ? Shortened(inner_->value()) : inner_->value();
    }
    absl::Status status() const override { return status_.ok() ? inner_->status() : status_; }

   private:
    bool Moves() {
      status_.Update(owner_.CountRead());
      is_short_ = owner_.reads == owner_.short_read;
      return status_.ok();
    }
    const std::unique_ptr<machine::Iterator> inner_;
    FaultyRows& owner_;
    absl::Status status_;
    bool is_short_ = false;
  };

  template <typename Base>
  struct View : Base {
    View(std::unique_ptr<Base> view, FaultyRows& rows) : inner(std::move(view)), owner(rows) {}
    Row Get(Fiber& fiber, Column column, std::string_view key) const override {
      RETURN_IF_ERROR(owner.CountRead());
      const bool is_short = owner.reads == owner.short_read;
      Row row = inner->Get(fiber, column, key);
      if (is_short && row.ok() && *row) (*row)->resize(Shortened(**row).size());
      return row;
    }
    std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
      return std::make_unique<Iterator>(inner->NewIterator(column), owner);
    }
    std::unique_ptr<Base> inner;
    FaultyRows& owner;
  };

  struct Transaction final : View<machine::StoreTransaction> {
    using View::View;
    void Put(Column column, std::string_view key, std::string_view value) override {
      inner->Put(column, key, value);
    }
    void Delete(Column column, std::string_view key) override { inner->Delete(column, key); }
    void DeleteRange(Column column, std::string_view begin, std::string_view end) override {
      inner->DeleteRange(column, begin, end);
    }
  };

  class Rows final : public machine::GroupStore {
   public:
    Rows(std::unique_ptr<machine::GroupStore> inner, FaultyRows& owner)
        : inner_(std::move(inner)), owner_(owner) {}
    std::unique_ptr<machine::StoreView> Snapshot() override {
      return std::make_unique<View<machine::StoreView>>(inner_->Snapshot(), owner_);
    }
    std::unique_ptr<machine::StoreTransaction> Begin() override {
      return std::make_unique<Transaction>(inner_->Begin(), owner_);
    }
    absl::Status Commit(Fiber& fiber,
                        std::unique_ptr<machine::StoreTransaction>&& transaction) override {
      ++owner_.commits;
      if (owner_.commits_fail) return Fault();
      return inner_->Commit(fiber, std::move(static_cast<Transaction&>(*transaction).inner));
    }
    Row GetFlushed(Fiber& fiber, std::string_view key) override {
      RETURN_IF_ERROR(owner_.CountRead());
      return inner_->GetFlushed(fiber, key);
    }
    absl::Status Clear(Fiber& fiber) override { return inner_->Clear(fiber); }

   private:
    const std::unique_ptr<machine::GroupStore> inner_;
    FaultyRows& owner_;
  };

  machine::OrderedStore& inner_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_FAULTY_ROWS_H_
