#include "docs-memory/store/receipts.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/store/derived_rows.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr char kReceiptPrefix[] = "docs.receipt.";
constexpr char kReceiptsExpiredKey[] = "docs.receipts_expired";
constexpr size_t kReceiptHeaderBytes = 16;  // number, sent_ms
// A mark has the key of its receipt and this suffix, and the same header, so they expire together.
constexpr char kDocumentMark = 'd';

std::string ReceiptKey(const WriteId& id) {
  return kReceiptPrefix + BigEndian64(id.sender) + BigEndian32(id.slot);
}

absl::Status CheckReceipt(std::string_view row) {
  if (row.size() >= kReceiptHeaderBytes) return absl::OkStatus();
  return absl::DataLossError("documents: a damaged receipt");
}

absl::Status ReceiptGone() {
  return Error(
      ErrorCode::kOutcomeUnknown, "", "",
      "the write was sent so long ago that the store no longer knows whether it was applied");
}

}  // namespace

absl::StatusOr<std::optional<std::string>> Receipts::Find(Fiber& fiber,
                                                          const ForwardedWrite& write) const {
  ASSIGN_OR_RETURN(const auto row,
                   transaction_.Get(fiber, machine::Column::kSystem, ReceiptKey(write.id)));
  if (row) {
    RETURN_IF_ERROR(CheckReceipt(*row));
    const uint64_t number = FromBigEndian(row->substr(0, 8));
    if (number == write.id.number && row->size() == kReceiptHeaderBytes) {
      ASSIGN_OR_RETURN(const auto mark, transaction_.Get(fiber, machine::Column::kSystem,
                                                         ReceiptKey(write.id) + kDocumentMark));
      if (mark == row)
        return Error(ErrorCode::kOutcomeUnknown, "", "",
                     "the write was applied, but a purge has removed its result");
    }
    if (number == write.id.number) return std::optional(row->substr(kReceiptHeaderBytes));
    if (number > write.id.number) return ReceiptGone();
  }
  if (!write.is_retry) return std::nullopt;
  ASSIGN_OR_RETURN(const int64_t expired_ms, ExpiredUpToMs(fiber));
  if (write.id.sent_ms <= expired_ms) return ReceiptGone();
  return std::nullopt;
}

void Receipts::Add(const WriteId& id, const std::string& answer) {
  Set(ReceiptKey(id),
      BigEndian64(id.number) + BigEndian64(static_cast<uint64_t>(id.sent_ms)) + answer);
}

void Receipts::MarkDocument(const WriteId& id) {
  Set(ReceiptKey(id) + kDocumentMark,
      BigEndian64(id.number) + BigEndian64(static_cast<uint64_t>(id.sent_ms)));
}

absl::Status Receipts::DropDocuments(Fiber& fiber) {
  const size_t key_size = ReceiptKey({}).size();
  std::vector<machine::Row> marks;
  const auto row = transaction_.NewIterator(machine::Column::kSystem);
  for (row->Seek(fiber, kReceiptPrefix); row->Valid() && row->key().starts_with(kReceiptPrefix);
       row->Next(fiber)) {
    if (row->key().size() > key_size)
      marks.push_back({std::string(row->key()), std::string(row->value())});
  }
  RETURN_IF_ERROR(row->status());
  for (const auto& [mark, header] : marks) {
    const std::string key = mark.substr(0, key_size);
    ASSIGN_OR_RETURN(const auto receipt, transaction_.Get(fiber, machine::Column::kSystem, key));
    if (receipt && receipt->starts_with(header) && *receipt != header) Set(key, header);
  }
  return absl::OkStatus();
}

absl::Status Receipts::Expire(Fiber& fiber, int64_t before_ms) {
  ASSIGN_OR_RETURN(int64_t expired_ms, ExpiredUpToMs(fiber));
  std::vector<std::string> keys;
  const auto row = transaction_.NewIterator(machine::Column::kSystem);
  for (row->Seek(fiber, kReceiptPrefix); row->Valid() && row->key().starts_with(kReceiptPrefix);
       row->Next(fiber)) {
    RETURN_IF_ERROR(CheckReceipt(row->value()));
    const auto sent_ms = static_cast<int64_t>(FromBigEndian(row->value().substr(8, 8)));
    if (sent_ms >= before_ms) continue;
    expired_ms = std::max(expired_ms, sent_ms);
    keys.emplace_back(row->key());
  }
  RETURN_IF_ERROR(row->status());
  for (const std::string& key : keys) Set(key, "");
  if (!keys.empty()) Set(kReceiptsExpiredKey, BigEndian64(static_cast<uint64_t>(expired_ms)));
  return absl::OkStatus();
}

// The greatest `sent_ms` of a removed receipt. A comparison with it is safe even if clocks jump.
absl::StatusOr<int64_t> Receipts::ExpiredUpToMs(Fiber& fiber) const {
  ASSIGN_OR_RETURN(const auto row,
                   transaction_.Get(fiber, machine::Column::kSystem, kReceiptsExpiredKey));
  return row ? static_cast<int64_t>(FromBigEndian(*row)) : -1;
}

void Receipts::Set(const std::string& key, std::string row) {
  Mutation& mutation = mutations_.emplace_back();
  mutation.op = MutationOp::kReceipt;
  mutation.id = Value(key);
  mutation.document = std::move(row);
  ApplyReceipt(mutation, transaction_);
}

void Receipts::MoveTo(std::vector<Mutation>& entry) {
  for (Mutation& mutation : std::exchange(mutations_, {})) entry.push_back(std::move(mutation));
}

std::string DerivedSecretKey() { return ReceiptKey({.slot = UINT32_MAX}); }

std::string DerivedSecretIn(const std::optional<std::string>& row) {
  return row ? row->substr(std::min(row->size(), kReceiptHeaderBytes)) : "";
}

std::vector<Change::Write> RowsOfDerivedSecret(std::string_view secret) {
  const std::string header = BigEndian64(0) + BigEndian64(INT64_MAX);  // it never expires
  return {{machine::Column::kSystem, DerivedSecretKey(), header + std::string(secret)},
          {machine::Column::kSystem, DerivedSecretKey() + kDocumentMark, header}};
}

void ApplyReceipt(const Mutation& mutation, machine::StoreTransaction& transaction) {
  const std::string_view key = mutation.id.ref().string();
  if (mutation.document.empty()) {
    transaction.Delete(machine::Column::kSystem, key);
  } else {
    transaction.Put(machine::Column::kSystem, key, mutation.document);
  }
}

}  // namespace lockstep::docs
