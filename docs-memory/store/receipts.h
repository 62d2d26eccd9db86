// Receipts: the answers to writes that other processes have forwarded.
//
// A receipt is in the same log entry as its write. A process that got no answer sends the write
// again; if there is a receipt, the store returns it instead of applying the write twice.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_RECEIPTS_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_RECEIPTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/record.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Identifies a forwarded write. It is the same in every attempt.
struct WriteId final {
  uint64_t sender = 0;  // random, for each open handle
  uint32_t slot = 0;    // has one write in flight at a time, and keeps the last receipt
  uint64_t number = 0;  // rises with each write of the sender
  int64_t sent_ms = 0;  // wall time of the first attempt
};

struct ForwardedWrite final {
  WriteId id;
  bool is_retry = false;
  std::vector<Operation> operations;
  std::optional<BatchMode> batch;  // nothing: one operation
  // The sender's StoreOptions, which apply to this write.
  bool audit = false;
  DocumentRules rules;
  uint32_t versions_max = 0;
};

// Reads and writes receipts in one transaction, which outlives it. Calls with a Fiber& may suspend.
class Receipts final {
 public:
  explicit Receipts(machine::StoreTransaction& transaction) : transaction_(transaction) {}

  // The answer to an earlier attempt; nothing if the write has not been applied.
  // E_OUTCOME_UNKNOWN: its receipt may have been removed.
  absl::StatusOr<std::optional<std::string>> Find(Fiber& fiber, const ForwardedWrite& write) const;
  void Add(const WriteId& id, const std::string& answer);
  // After Add: the answer contains a document.
  void MarkDocument(const WriteId& id);
  // Removes all answers that contain a document. A retry of their writes gets E_OUTCOME_UNKNOWN.
  absl::Status DropDocuments(Fiber& fiber);
  // Removes the receipts of writes that were first sent before that time.
  absl::Status Expire(Fiber& fiber, int64_t before_ms);
  // Moves the changes made so far to the end of a log entry.
  void MoveTo(std::vector<Mutation>& entry);

 private:
  absl::StatusOr<int64_t> ExpiredUpToMs(Fiber& fiber) const;
  void Set(const std::string& key, std::string row);

  machine::StoreTransaction& transaction_;
  std::vector<Mutation> mutations_;
};

// Applies a MutationOp::kReceipt: `id` is the key of a system row, `document` its value. An empty
// value deletes the row.
void ApplyReceipt(const Mutation& mutation, machine::StoreTransaction& transaction);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_RECEIPTS_H_
