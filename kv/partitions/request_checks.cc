#include "kv/partitions/request_checks.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {

absl::Status CheckId(const std::string& id) {
  if (id.size() == kIdBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a transaction id has ", kIdBytes, " bytes, not ",
                                                 id.size(), ": take it from Begin"));
}

absl::Status CheckRead(const v1::ReadRequest& request) {
  RETURN_IF_ERROR(TooMuch("the read", request.keys().size() + request.ranges().size(),
                          "keys and ranges", kTransactionKeysMax,
                          "read in several calls at one read stamp"));
  for (const std::string& key : request.keys()) RETURN_IF_ERROR(CheckKey(key));
  for (const v1::RangeRead& one : request.ranges())
    RETURN_IF_ERROR(CheckSpan(Span::Of(one.range())));
  return absl::OkStatus();
}

absl::Status CheckCommit(const v1::CommitRequest& request) {
  if (!request.transaction_id().empty()) RETURN_IF_ERROR(CheckId(request.transaction_id()));
  const size_t reads = request.read_keys().size() + request.read_ranges().size();
  RETURN_IF_ERROR(TooMuch("the transaction", reads + request.writes().size(), "reads and writes",
                          kTransactionKeysMax, "split it"));
  for (const std::string& key : request.read_keys()) RETURN_IF_ERROR(CheckKey(key));
  for (const v1::KeyRange& range : request.read_ranges())
    RETURN_IF_ERROR(CheckSpan(Span::Of(range)));
  for (const v1::Write& write : request.writes())
    RETURN_IF_ERROR(CheckWrite(write.op(), write.key(), write.value()));
  if (reads > 0 && request.read_stamp() == 0) {
    return absl::InvalidArgumentError(
        "the transaction has reads and no read stamp: take it from Begin");
  }
  return CheckTransactionBytes(request.ByteSizeLong());
}

bool AddsValue(const v1::Write& write) {
  return write.op() != v1::Write::DELETE && write.op() != v1::Write::DELETE_RANGE;
}

absl::Status Misrouted(const Partition& partition) {
  return absl::InternalError(partition.Name() +
                             " does not have the keys that the system group says");
}

absl::Status RefusalOf(const Partition& partition, const internal::Result& result) {
  using internal::Result;
  const std::string key = Shown(result.key());
  const std::string other = absl::BytesToHexString(result.other());
  switch (result.code()) {
    case Result::LOCKED:
      return LockConflict(result.other(), result.key());
    case Result::CONFLICT:
      return absl::AbortedError(absl::StrCat("conflict: transaction ", other,
                                             " has written the key ", key,
                                             " since it was read: read again and try again"));
    case Result::ABORTED:
      return absl::AbortedError(
          "the transaction was given up before it could commit: try again with a new id");
    case Result::MOVED:
    case Result::RESIZED:
      return absl::AbortedError(
          "conflict: " + partition.Name() +
          " was split or merged during the transaction: try again with a new id");
    case Result::EXISTS:
      return absl::AlreadyExistsError("the key " + key + " exists");
    case Result::NOT_A_NUMBER:
      return absl::FailedPreconditionError("the value of " + key +
                                           " is no decimal number of 64 bits, or the sum is none");
    case Result::TOO_LARGE:
      return absl::InvalidArgumentError(absl::StrCat(
          "the transaction's ranges are too large: in ", partition.Name(), " it may delete ",
          kTransactionKeysMax, " keys and read ", kCheckedKeysMax, ", which ends before ", key,
          ": split it there. A single range has no limit after lockstep upgrade finish"));
    case Result::TOO_MANY_TOMBSTONES:
      return absl::ResourceExhaustedError(
          partition.Name() + " has too many large deletions in progress: try again later" +
          std::string(kNothingHappened));
    case Result::TOO_MANY_LOCKS:
      return absl::ResourceExhaustedError(partition.Name() +
                                          " has too many locks: try again later" +
                                          std::string(kNothingHappened));
    case Result::TOO_OLD:
      return absl::OutOfRangeError(
          absl::StrCat("the transaction began too long ago: it has to commit within ",
                       kTransactionLifetime / Seconds(1),
                       " s, and its reads must be in the history; begin anew"));
    default:
      return Misrouted(partition);
  }
}

}  // namespace lockstep::ranges
