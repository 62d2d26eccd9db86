#include "kv/partitions/client/transaction.h"

#include <algorithm>

#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {

static_assert(static_cast<int>(Write::Op::kDeleteRange) == v1::Write::DELETE_RANGE &&
              static_cast<int>(Write::Op::kAdd) == v1::Write::ADD);

bool Transaction::Overwrites(const std::string& key) const {
  return std::ranges::any_of(writes_, [&](const Write& write) {
    if (write.op == Write::Op::kDeleteRange) return Span{write.key, write.value}.Contains(key);
    return write.key == key && (write.op == Write::Op::kPut || write.op == Write::Op::kDelete);
  });
}

absl::Status Transaction::Overlay(const Span& span, std::map<std::string, Row>& rows) const {
  for (const Write& write : writes_) {
    if (write.op == Write::Op::kDeleteRange) {
      const Span deleted{write.key, write.value};
      std::erase_if(rows, [&](const auto& row) { return deleted.Contains(row.first); });
      continue;
    }
    if (!span.Contains(write.key)) continue;
    std::optional<std::string> value;
    if (auto old = rows.extract(write.key)) value = std::move(old.mapped().value);
    if (write.op == Write::Op::kDelete) continue;
    if (write.op == Write::Op::kPutIfAbsent && value) {
      return absl::AlreadyExistsError("the key " + Shown(write.key) + " exists");
    }
    const bool counts = write.op == Write::Op::kAdd || write.op == Write::Op::kMax;
    value = counts ? Combine(write.op == Write::Op::kAdd, value, write.value) : write.value;
    if (!value) {
      return absl::FailedPreconditionError("the value of " + Shown(write.key) +
                                           " is no decimal number of 64 bits, or the sum is none");
    }
    rows[write.key] = {write.key, *std::move(value), 0};
  }
  return absl::OkStatus();
}

std::string Transaction::Serialize(bool sent_once) const {
  v1::CommitRequest request;
  request.set_transaction_id(id_);
  request.set_read_stamp(read_stamp_);
  request.set_sent_once(sent_once);
  request.mutable_read_keys()->Add(read_keys_.begin(), read_keys_.end());
  for (const Span& span : read_ranges_) span.CopyTo(*request.add_read_ranges());
  for (const Write& write : writes_) {
    v1::Write& one = *request.add_writes();
    one.set_op(static_cast<v1::Write::Op>(write.op));
    one.set_key(write.key);
    one.set_value(write.value);
  }
  return request.SerializeAsString();
}

absl::StatusOr<Transaction> Transaction::Parse(std::string_view bytes) {
  v1::CommitRequest request;
  const auto is_known = [](const v1::Write& write) { return v1::Write::Op_IsValid(write.op()); };
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      request.transaction_id().size() != kIdBytes ||
      !std::ranges::all_of(request.writes(), is_known)) {
    return absl::InvalidArgumentError("the bytes are no transaction");
  }
  Transaction transaction(request.transaction_id(), request.read_stamp());
  for (const std::string& key : request.read_keys()) transaction.NoteRead(key);
  for (const v1::KeyRange& range : request.read_ranges()) transaction.NoteRead(Span::Of(range));
  for (const v1::Write& write : request.writes()) {
    transaction.Append({static_cast<Write::Op>(write.op()), write.key(), write.value()});
  }
  return transaction;
}

}  // namespace lockstep::ranges
