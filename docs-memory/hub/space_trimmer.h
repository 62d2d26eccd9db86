// Bounds what the writes of a namespace leave behind: replaced versions, tombstones, long lists
// of ancestors, marks of refused changes, and audit records (decision 135).
//
// Each kind has a queue per namespace, in the order of writing. When a queue exceeds its share of
// the quota, its oldest rows go. So the work is in proportion to the command, not to the namespace.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_SPACE_TRIMMER_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_SPACE_TRIMMER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/base/tunable.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// The state machine version that trims, and that takes purges from stores.
inline constexpr uint32_t kHubTrimVersion = 5;

// The least share of audit records, however small the quota is.
inline constexpr limits::Tunable<uint64_t> kAuditShareMin{"hub.audit_share", 1 << 20, 1, 8000};

// Of Column::kIndex.
std::string TrimQueuePrefix(std::string_view scope);
// For a token that has ended. Its audit records stay. Suspends in the store.
absl::Status DropAuditQueue(Fiber& fiber, machine::StoreTransaction& store, std::string_view tenant,
                            std::string_view token_hash);

// The transaction of one command. It notes the rows that can be trimmed, whatever writes them.
class SpaceTrimmer final : public machine::StoreTransaction {
 public:
  SpaceTrimmer(machine::StoreTransaction& store, uint64_t term) : store_(store), term_(term) {}

  // Call it after the command. `limit`: the quota of a namespace; 0: none; nothing: as in the last
  // call. Deterministic. Suspends in the store.
  absl::Status Trim(Fiber& fiber, std::optional<uint64_t> limit);

  void Put(machine::Column column, std::string_view key, std::string_view value) override;
  void Delete(machine::Column column, std::string_view key) override { store_.Delete(column, key); }
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override {
    store_.DeleteRange(column, begin, end);
  }
  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    return store_.Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return store_.NewIterator(column);
  }

 private:
  absl::Status TrimKindOfRows(Fiber& fiber, size_t index, uint64_t quota);

  machine::StoreTransaction& store_;
  const uint64_t term_;
  std::vector<std::pair<size_t, std::string>> written_;  // the kind and the key
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_SPACE_TRIMMER_H_
