#include "kv/partitions/proto/limit_checks.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {

absl::Status TooMuch(const char* what, size_t size, const char* unit, size_t limit,
                     const char* advice) {
  if (size <= limit) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(what, " has ", size, " ", unit, ", and the limit is ", limit, ": ", advice));
}

absl::Status CheckKey(const std::string& key) {
  if (key.empty()) return absl::InvalidArgumentError("a key is empty: it needs one byte at least");
  return TooMuch("a key", key.size(), "bytes", kKeyBytesMax, "use shorter keys");
}

// A range may end right behind the longest key, and go on from there.
absl::Status CheckSpan(const Span& span) {
  RETURN_IF_ERROR(TooMuch("a bound of a range", std::max(span.begin.size(), span.end.size()),
                          "bytes", kKeyBytesMax + 1, "use shorter keys"));
  if (span.end.empty() || span.end >= span.begin) return absl::OkStatus();
  return absl::InvalidArgumentError("the range from " + Shown(span) + " ends before it begins");
}

absl::Status CheckWrite(int op, const std::string& key, const std::string& value) {
  if (!v1::Write::Op_IsValid(op)) {
    return absl::InvalidArgumentError(absl::StrCat("a write has the unknown op ", op));
  }
  if (op == v1::Write::DELETE_RANGE) {
    const Span span{key, value};
    RETURN_IF_ERROR(TooMuch("a key", span.begin.size(), "bytes", kKeyBytesMax, "use shorter keys"));
    if (!span.is_empty()) return CheckSpan(span);
    return absl::InvalidArgumentError("the range to delete, from " + Shown(span) + ", has no keys");
  }
  RETURN_IF_ERROR(CheckKey(key));
  const bool counts = op == v1::Write::ADD || op == v1::Write::MAX;
  if (counts && !ParseNumber(value)) {
    return absl::InvalidArgumentError(Shown(value) +
                                      " is no decimal number of 64 bits, which ADD and MAX need");
  }
  return TooMuch("a value", value.size(), "bytes", kValueBytesMax, "split it over several keys");
}

absl::Status CheckTransactionBytes(size_t bytes) {
  return TooMuch("the transaction", bytes, "bytes", kTransactionBytesMax, "split it");
}

std::string WithoutAssurance(const absl::Status& status) {
  std::string text(status.message());
  if (text.ends_with(kNothingHappened)) text.resize(text.size() - kNothingHappened.size());
  return text;
}

constexpr char kLockAdvice[] = ": try again";

absl::Status LockConflict(const std::string& holder, std::string_view key) {
  return absl::AbortedError(absl::StrCat("conflict: transaction ", absl::BytesToHexString(holder),
                                         " has locked the key ", Shown(key), kLockAdvice));
}

// By the end of the text, because the key inside it may say anything.
bool IsLockConflict(const absl::Status& status) {
  return absl::IsAborted(status) && absl::EndsWith(status.message(), kLockAdvice);
}

}  // namespace lockstep::ranges
