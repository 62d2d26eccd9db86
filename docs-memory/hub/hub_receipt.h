// Receipts: the outcomes of writes that had a request id, so that a retry is not applied again.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_RECEIPT_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_RECEIPT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// A receipt is kept at least this long.
inline constexpr int64_t kHubReceiptLifeMs = int64_t{24} * 3600 * 1000;
// From this state machine version on, that time must also pass on the leaders' monotonic clocks.
inline constexpr uint32_t kHubReceiptClockVersion = 2;

// Holds ids and revisions but no content, so erasing a document need not touch it.
struct HubReceipt final {
  std::string fingerprint;  // of the request
  std::string code;         // of the refusal; empty if the write was applied
  Document answer;
};

// Of Column::kIndex, before the time at which a receipt is dropped and its key.
inline constexpr std::string_view kReceiptDuePrefix = "y";
std::string HubReceiptKey(std::string_view scope, std::string_view request_id);

absl::StatusOr<std::optional<HubReceipt>> ReadHubReceipt(Fiber& fiber,
                                                         const machine::StoreView& view,
                                                         const std::string& key);
// Returns the time at which it can be dropped.
int64_t WriteHubReceipt(machine::StoreTransaction& store, const std::string& key,
                        const HubReceipt& receipt, int64_t now_ms);
// Counts `elapsed_ms` of monotonic time, and returns what the hub's time was at least
// kHubReceiptLifeMs of such time ago, or 0. A jump of the wall clock cannot advance the result.
absl::StatusOr<int64_t> AdvanceHubReceiptClock(Fiber& fiber, machine::StoreTransaction& store,
                                               int64_t now_ms, uint64_t elapsed_ms);
// Drops a bounded number of receipts that are due and were written before `horizon_ms`. Returns
// when to call again, which may be in the past, or kNeverMs.
absl::StatusOr<int64_t> DropOldHubReceipts(Fiber& fiber, machine::StoreTransaction& store,
                                           int64_t now_ms, int64_t horizon_ms);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_RECEIPT_H_
