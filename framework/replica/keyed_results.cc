#include "framework/replica/keyed_results.h"

#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/postponed.h"
#include "framework/base/status_macros.h"
#include "framework/base/varint.h"
#include "framework/members/member_codec.h"
#include "framework/replica/postponement.h"

namespace lockstep::replica {
namespace {

// The last byte of a result.
enum class KeyedOutcome : char {
  kExecuted = 'x',
  kKnown = 'k',
  kFinal = 'f',
  kReused = 'r',
  kExpired = 'e',
  kPostponed = kPostponedOutcome
};

std::string WithOutcome(std::string result, KeyedOutcome outcome) {
  result.push_back(static_cast<char>(outcome));
  return result;
}

struct KeyedRecord {
  uint64_t slot = 0;
  uint64_t slot_bytes = 0;
  uint64_t sequence = 0;
  uint64_t command_hash = 0;
  std::string result{};
};

absl::Status MalformedKeyedRow() {
  return absl::DataLossError("a row of the idempotency keys is missing or malformed");
}

absl::StatusOr<std::optional<KeyedRecord>> ReadKeyedRecord(Fiber& fiber,
                                                           const machine::StoreView& view,
                                                           const std::string& key) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, key));
  if (!row) return std::nullopt;
  MemberReader in(*row);
  KeyedRecord record{in.U64(), in.U64(), in.U64(), in.U64(), in.String()};
  if (!in.done()) return MalformedKeyedRow();
  return record;
}

std::string RecordKeyOf(const KeyedCommand& keyed) {
  return (keyed.sequence ? "ks" : "kk") + std::string(keyed.key);
}

class KeyedRows final {
 public:
  KeyedRows(Fiber& fiber, machine::StoreTransaction& store, uint64_t bytes_max)
      : fiber_(fiber), store_(store), bytes_max_(bytes_max) {}

  absl::Status Write(const std::string& key, KeyedRecord record) {
    ASSIGN_OR_RETURN(const auto ends, store_.Get(fiber_, kColumn, kQueueKey));
    if (ends) {
      MemberReader in(*ends);
      tail_ = in.U64();
      head_ = in.U64();
      if (!in.done()) return MalformedKeyedRow();
    }
    // A session in use keeps its slot for a while, so most of its commands write one row.
    const uint64_t bytes = key.size() + record.result.size() + kKeyedSlotOverheadBytes;
    if (bytes > record.slot_bytes || head_ - record.slot > bytes_max_ / 2) {
      record.slot = head_;
      record.slot_bytes = bytes;
      RETURN_IF_ERROR(AddSlot(key, bytes));
    }
    MemberWriter out;
    for (const uint64_t n :
         {record.slot, record.slot_bytes, record.sequence, record.command_hash}) {
      out.U64(n);
    }
    out.String(record.result);
    store_.Put(kColumn, key, out.Take());
    return absl::OkStatus();
  }

 private:
  static constexpr machine::Column kColumn = machine::Column::kSystem;
  static constexpr char kQueueKey[] = "K";

  static std::string SlotKey(uint64_t slot) { return kQueueKey + base::BigEndian64(slot); }

  absl::Status AddSlot(const std::string& key, uint64_t bytes) {
    while (tail_ < head_ && head_ + bytes - tail_ > bytes_max_) RETURN_IF_ERROR(DropOldest());
    if (base::AreCostlyChecksOn()) {
      CHECK_LE(tail_, head_);
      CHECK(tail_ == head_ || head_ - tail_ + bytes <= bytes_max_) << "too many idempotency keys";
    }
    MemberWriter slot;
    slot.U64(bytes);
    slot.String(key);
    store_.Put(kColumn, SlotKey(head_), slot.Take());
    MemberWriter ends;
    ends.U64(tail_);
    ends.U64(head_ + bytes);
    store_.Put(kColumn, kQueueKey, ends.Take());
    return absl::OkStatus();
  }

  absl::Status DropOldest() {
    ASSIGN_OR_RETURN(const auto row, store_.Get(fiber_, kColumn, SlotKey(tail_)));
    if (!row) return MalformedKeyedRow();
    MemberReader in(*row);
    const uint64_t bytes = in.U64();
    const std::string key = in.String();
    if (!in.done()) return MalformedKeyedRow();
    ASSIGN_OR_RETURN(const auto record, ReadKeyedRecord(fiber_, store_, key));
    if (record && record->slot == tail_) {
      store_.Delete(kColumn, key);
      marks::Reach({"idempotency.key_evicted"});
    }
    store_.Delete(kColumn, SlotKey(tail_));
    tail_ += bytes;
    return absl::OkStatus();
  }

  Fiber& fiber_;
  machine::StoreTransaction& store_;
  const uint64_t bytes_max_;
  uint64_t tail_ = 0;
  uint64_t head_ = 0;
};

}  // namespace

std::string EncodeKeyedCommand(const KeyedCommand& keyed) {
  std::string out;
  base::AppendVarint(keyed.sequence ? *keyed.sequence + 1 : 0, out);
  for (const std::string_view text : {keyed.key, keyed.retry_prefix}) {
    base::AppendVarint(text.size(), out);
    out += text;
  }
  out += keyed.command;
  return out;
}

std::optional<KeyedCommand> DecodeKeyedCommand(std::string_view bytes) {
  KeyedCommand keyed;
  const std::optional<uint64_t> sequence = base::TakeVarint(bytes);
  if (!sequence) return std::nullopt;
  if (*sequence > 0) keyed.sequence = *sequence - 1;
  for (std::string_view* text : {&keyed.key, &keyed.retry_prefix}) {
    const std::optional<uint64_t> size = base::TakeVarint(bytes);
    if (!size || *size > bytes.size()) return std::nullopt;
    *text = bytes.substr(0, *size);
    bytes.remove_prefix(*size);
  }
  keyed.command = bytes;
  return keyed;
}

std::optional<std::string_view> MachineCommand(EnvelopeKind kind, std::string_view command) {
  if (kind == EnvelopeKind::kCommand) return command;
  if (kind != EnvelopeKind::kKeyed) return std::nullopt;
  const std::optional<KeyedCommand> keyed = DecodeKeyedCommand(command);
  CHECK(keyed.has_value()) << "a malformed command with an idempotency key";
  return keyed->opens_session() ? std::nullopt : std::optional(keyed->command);
}

absl::StatusOr<std::string> ApplyKeyed(Fiber& fiber, machine::StoreTransaction& store,
                                       const KeyedCommand& keyed,
                                       absl::FunctionRef<absl::StatusOr<std::string>()> apply,
                                       uint64_t bytes_max) {
  if (keyed.key.empty() && !keyed.sequence) {
    ASSIGN_OR_RETURN(std::string result, apply());
    return ExecutedKeyedResult(std::move(result));
  }
  KeyedRows rows(fiber, store, bytes_max);
  const std::string key = RecordKeyOf(keyed);
  ASSIGN_OR_RETURN(std::optional<KeyedRecord> record, ReadKeyedRecord(fiber, store, key));
  if (keyed.opens_session()) {
    if (!record) RETURN_IF_ERROR(rows.Write(key, {}));
    return WithOutcome("", KeyedOutcome::kKnown);
  }
  if (keyed.sequence && (!record || *keyed.sequence < record->sequence)) {
    marks::Sometimes(!record, {"idempotency.session_expired"});
    return WithOutcome("", KeyedOutcome::kExpired);
  }
  const auto may_retry = [&](std::string_view result) {
    return !keyed.retry_prefix.empty() && result.starts_with(keyed.retry_prefix);
  };
  const uint64_t hash = base::Checksum64(keyed.command);
  if (record && record->sequence == keyed.sequence.value_or(0)) {
    if (record->command_hash != hash) return WithOutcome("", KeyedOutcome::kReused);
    if (may_retry(record->result)) return WithOutcome("", KeyedOutcome::kFinal);
    marks::Reach({"idempotency.repeat_answered"});
    return WithOutcome(std::move(record->result), KeyedOutcome::kKnown);
  }
  ASSIGN_OR_RETURN(std::string result, apply());
  if (!may_retry(result)) {
    KeyedRecord next = std::move(record).value_or(KeyedRecord());
    next.sequence = keyed.sequence.value_or(0);
    next.command_hash = hash;
    next.result = result;
    RETURN_IF_ERROR(rows.Write(key, std::move(next)));
  }
  return ExecutedKeyedResult(std::move(result));
}

absl::StatusOr<bool> IsKeyedKnown(Fiber& fiber, const machine::StoreView& view,
                                  const KeyedCommand& keyed) {
  ASSIGN_OR_RETURN(const auto record, ReadKeyedRecord(fiber, view, RecordKeyOf(keyed)));
  return record ? keyed.sequence.value_or(0) <= record->sequence : keyed.sequence.has_value();
}

std::string ExecutedKeyedResult(std::string result) {
  return WithOutcome(std::move(result), KeyedOutcome::kExecuted);
}

std::optional<std::string_view> ResultIfExecuted(std::string_view encoded) {
  if (!encoded.ends_with(static_cast<char>(KeyedOutcome::kExecuted))) return std::nullopt;
  return encoded.substr(0, encoded.size() - 1);
}

absl::StatusOr<std::string> DecodeKeyedResult(std::string encoded) {
  switch (static_cast<KeyedOutcome>(encoded.empty() ? '\0' : encoded.back())) {
    case KeyedOutcome::kExecuted:
    case KeyedOutcome::kKnown:
      encoded.pop_back();
      return encoded;
    case KeyedOutcome::kFinal:
      return absl::AlreadyExistsError("the command has a final result");
    case KeyedOutcome::kReused:
      return absl::InvalidArgumentError(
          "the idempotency key was already used for a different request; use a new key for each "
          "request");
    case KeyedOutcome::kExpired:
      return absl::OutOfRangeError("the client's session has expired or is at a later sequence");
    case KeyedOutcome::kPostponed:
      return base::PostponedError();
  }
  return absl::InternalError("the result of a command with an idempotency key is malformed");
}

}  // namespace lockstep::replica
