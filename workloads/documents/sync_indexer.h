// SyncIndexer: creates and drops indexes in a simulated store, and reports which ones it has.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_INDEXER_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_INDEXER_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "docs-memory/store/store.h"
#include "framework/base/random.h"

namespace lockstep::docs {

class SyncIndexer final {
 public:
  explicit SyncIndexer(uint64_t seed) : random_(seed) {}

  // Runs until the store's process ends.
  void Live(Fiber& fiber, Store& store);
  // No more random changes.
  void Calm() { is_calm_ = true; }
  // Creates the index on this field, or drops it if it is there.
  void Toggle(const std::string& field) { pending_ = field; }

  const std::set<std::string>& indexes() const { return indexes_; }

 private:
  base::SequentialRandom random_;
  bool is_calm_ = false;
  std::optional<std::string> pending_;
  std::set<std::string> indexes_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_INDEXER_H_
