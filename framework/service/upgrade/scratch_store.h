// ScratchStore: a transaction over a view, whose changes stay in memory and are dropped with it.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_SCRATCH_STORE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_SCRATCH_STORE_H_

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "framework/machine/ordered_store.h"

namespace lockstep::service {

// Borrows the view. It offers what Rows needs: no iterator may be open during a change, and no
// range is deleted.
class ScratchStore final : public machine::StoreTransaction {
 public:
  explicit ScratchStore(const machine::StoreView& view) : view_(view) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override;
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override;
  void Put(machine::Column column, std::string_view key, std::string_view value) override;
  void Delete(machine::Column column, std::string_view key) override;
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override;

 private:
  class MergingIterator;
  // A deleted row has no value.
  using Changes = std::map<std::string, std::optional<std::string>, std::less<>>;

  const machine::StoreView& view_;
  std::array<Changes, machine::kColumnCount> changes_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_SCRATCH_STORE_H_
