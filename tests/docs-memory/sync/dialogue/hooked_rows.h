// HookedRows: asks a hook before every read, so that a test can fail or delay it.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_HOOKED_ROWS_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_HOOKED_ROWS_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs::dialogue {

class HookedRows final : public machine::StoreTransaction {
 public:
  using Hook = std::function<absl::Status(Fiber&)>;

  // Writes require that `rows` is a transaction.
  HookedRows(const machine::StoreView& rows, Hook hook) : rows_(rows), hook_(std::move(hook)) {}
  HookedRows(machine::StoreTransaction& rows, Hook hook)
      : rows_(rows), writable_(&rows), hook_(std::move(hook)) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    RETURN_IF_ERROR(hook_(fiber));
    return rows_.Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return std::make_unique<Walk>(rows_.NewIterator(column), hook_);
  }
  void Put(machine::Column column, std::string_view key, std::string_view value) override {
    writable_->Put(column, key, value);
  }
  void Delete(machine::Column column, std::string_view key) override {
    writable_->Delete(column, key);
  }
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override {
    writable_->DeleteRange(column, begin, end);
  }

 private:
  class Walk final : public machine::Iterator {
   public:
    Walk(std::unique_ptr<Iterator> inner, const Hook& hook)
        : inner_(std::move(inner)), hook_(hook) {}
    void Seek(Fiber& fiber, std::string_view key) override {
      if (MayMove(fiber)) inner_->Seek(fiber, key);
    }
    void SeekBefore(Fiber& fiber, std::string_view key) override {
      if (MayMove(fiber)) inner_->SeekBefore(fiber, key);
    }
    void Next(Fiber& fiber) override {
      if (MayMove(fiber)) inner_->Next(fiber);
    }
    void Previous(Fiber& fiber) override {
      if (MayMove(fiber)) inner_->Previous(fiber);
    }
    bool Valid() const override { return status_.ok() && inner_->Valid(); }
    std::string_view key() const override { return inner_->key(); }
    std::string_view value() const override { return inner_->value(); }
    absl::Status status() const override { return status_; }

   private:
    bool MayMove(Fiber& fiber) {
      status_.Update(hook_(fiber));
      return status_.ok();
    }

    const std::unique_ptr<Iterator> inner_;
    const Hook& hook_;
    absl::Status status_;
  };

  const machine::StoreView& rows_;
  machine::StoreTransaction* const writable_ = nullptr;
  const Hook hook_;
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_HOOKED_ROWS_H_
