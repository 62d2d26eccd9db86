#include "docs-memory/hub/hub_receipt.h"

#include <algorithm>

#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// Receipts fall due together, so that dropping them takes few entries of the log.
constexpr int64_t kReceiptRoundingMs = 60'000;
constexpr limits::Tunable<int> kReceiptsPerStep{"hub.dropped_receipts_step", 4000, 1, 4};

constexpr uint64_t kReceiptSampleMs = 3'600'000;
// One hour more than a day, because the reports of an old and a new leader may overlap.
constexpr size_t kReceiptSamples = kHubReceiptLifeMs / kReceiptSampleMs + 2;

}  // namespace

std::string HubReceiptKey(std::string_view scope, std::string_view request_id) {
  return std::string("q").append(scope).append(request_id);
}

absl::StatusOr<std::optional<HubReceipt>> ReadHubReceipt(Fiber& fiber,
                                                         const machine::StoreView& view,
                                                         const std::string& key) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, key));
  if (!row) return std::nullopt;
  const Document document = ParseDocument(*row).value_or(Document());
  Fields fields(document.view());
  HubReceipt receipt{fields.String("fingerprint"), fields.String("code"),
                     fields.DocumentOr("answer", {})};
  if (!fields.status().ok()) return absl::DataLossError("hub: a damaged receipt");
  return receipt;
}

int64_t WriteHubReceipt(machine::StoreTransaction& store, const std::string& key,
                        const HubReceipt& receipt, int64_t now_ms) {
  const Document row{
      {"fingerprint", receipt.fingerprint}, {"code", receipt.code}, {"answer", receipt.answer}};
  store.Put(machine::Column::kPrimary, key, row.bytes());
  const int64_t end_ms = std::max<int64_t>(now_ms, 0) + kHubReceiptLifeMs;
  const int64_t due_ms = (end_ms / kReceiptRoundingMs + 1) * kReceiptRoundingMs;
  store.Put(machine::Column::kIndex,
            std::string(kReceiptDuePrefix) + BigEndian64(static_cast<uint64_t>(due_ms)) + key, "");
  return due_ms;
}

absl::StatusOr<int64_t> AdvanceHubReceiptClock(Fiber& fiber, machine::StoreTransaction& store,
                                               int64_t now_ms, uint64_t elapsed_ms) {
  constexpr size_t kRowBytes = 8 * (1 + kReceiptSamples);
  ASSIGN_OR_RETURN(const auto stored,
                   store.Get(fiber, machine::Column::kPrimary, kReceiptClockKey));
  const std::string row = stored.value_or(std::string(kRowBytes, '\0'));
  if (row.size() != kRowBytes) return absl::DataLossError("hub: the receipt clock is corrupt");
  uint64_t since_ms = FromBigEndian(row.substr(0, 8)) + std::min(elapsed_ms, kReceiptSampleMs);
  std::string samples = row.substr(8);
  if (since_ms >= kReceiptSampleMs) {
    since_ms = 0;
    samples = samples.substr(8) + BigEndian64(static_cast<uint64_t>(now_ms));
  }
  store.Put(machine::Column::kPrimary, kReceiptClockKey, BigEndian64(since_ms) + samples);
  return static_cast<int64_t>(FromBigEndian(samples.substr(0, 8)));
}

absl::StatusOr<int64_t> DropOldHubReceipts(Fiber& fiber, machine::StoreTransaction& store,
                                           int64_t now_ms, int64_t horizon_ms) {
  int dropped = 0;
  const auto due = store.NewIterator(machine::Column::kIndex);
  for (due->Seek(fiber, kReceiptDuePrefix);
       due->Valid() && due->key().starts_with(kReceiptDuePrefix); due->Next(fiber)) {
    const std::string entry(due->key());
    const auto due_ms = static_cast<int64_t>(FromBigEndian(entry.substr(1, 8)));
    if (due_ms > now_ms || dropped++ == kReceiptsPerStep()) return due_ms;
    // Frequent reports keep the receipt clock going even if no leader lasts an hour.
    if (due_ms - kHubReceiptLifeMs > horizon_ms) return now_ms + kReceiptRoundingMs;
    store.Delete(machine::Column::kPrimary, entry.substr(9));
    store.Delete(machine::Column::kIndex, entry);
  }
  RETURN_IF_ERROR(due->status());
  return kNeverMs;
}

}  // namespace lockstep::docs
