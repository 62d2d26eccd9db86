// RememberedKeys: real slot keys, on which a later program's key functions are tried. They find a
// function that has changed only for keys of a form that no synthetic sample has.
//
// A key is remembered only if it is part of a row's key, and only until that row is deleted. The
// samples are synthetic requests that are filled with it. A real request is never kept, because it
// would outlive its user's other rows. So a method that cannot read a synthetic request is left
// out. The samples are program notes, so each replica keeps its own.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_REMEMBERED_KEYS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_REMEMBERED_KEYS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "framework/service/handlers.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// For one run in a slot. Nothing reaches the store before WriteTo. Functions throw StoreFailed.
class RememberedKeys final {
 public:
  // What a machine keeps between runs.
  struct Cache final {
    uint64_t commands = 0;
    std::optional<std::set<uint64_t>> rows{};  // the hashes of the row keys that have a record
  };

  RememberedKeys(Fiber& fiber, const machine::StoreView& view, Cache& cache)
      : cache_(cache), records_(fiber, view, machine::Column::kSystem) {}

  // For a command with a key. Picks the first few of a process, and then one in a thousand.
  void BeginCommand();
  void NotePut(std::string_view row_key) {
    if (is_picked_ && written_.size() < kWrittenRowsMax) written_.emplace_back(row_key);
  }
  // In any table, because a conversion may have moved the row.
  void NoteDeletion(std::string_view row_key);
  // The command has succeeded. Returns false if it was picked, and this program would have routed
  // it to another slot.
  bool EndCommand(Handlers handlers, uint32_t version, uint32_t slot,
                  const Handlers::Handler& handler, std::string_view request);
  void WriteTo(machine::StoreTransaction& store);

 private:
  static constexpr size_t kWrittenRowsMax = 8;

  Cache& cache_;
  Rows records_;
  bool is_picked_ = false;
  std::vector<std::string> written_;
};

// These take a record. They throw StoreFailed if it is malformed.
std::optional<std::string> MethodWithOtherKey(Handlers handlers, std::string_view record);
bool NamesIgnoredMethod(Handlers handlers, std::string_view record);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_REMEMBERED_KEYS_H_
