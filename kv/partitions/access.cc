#include "kv/partitions/access.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {
namespace {

absl::Status Denied(const char* verb, const Span& span) {
  return absl::PermissionDeniedError(absl::StrCat(
      "etcdserver: permission denied: no role of this user may ", verb, " ",
      span == Span::OfKey(span.begin) ? Shown(span.begin) : Shown(span), " in the partitions"));
}

absl::Status NeedRead(const Grants& grants, const Span& span) {
  return grants.MayRead(span) ? absl::OkStatus() : Denied("read", span);
}

absl::Status NeedWrite(const Grants& grants, const Span& span) {
  return grants.MayWrite(span) ? absl::OkStatus() : Denied("write", span);
}

}  // namespace

absl::Status CheckAccess(const Grants* grants, const v1::ReadRequest& request) {
  if (grants == nullptr) return absl::OkStatus();
  for (const std::string& key : request.keys())
    RETURN_IF_ERROR(NeedRead(*grants, Span::OfKey(key)));
  for (const v1::RangeRead& one : request.ranges())
    RETURN_IF_ERROR(NeedRead(*grants, Span::Of(one.range())));
  return absl::OkStatus();
}

absl::Status CheckAccess(const Grants* grants, const v1::CommitRequest& request) {
  if (grants == nullptr) return absl::OkStatus();
  for (const std::string& key : request.read_keys())
    RETURN_IF_ERROR(NeedRead(*grants, Span::OfKey(key)));
  for (const v1::KeyRange& range : request.read_ranges())
    RETURN_IF_ERROR(NeedRead(*grants, Span::Of(range)));
  for (const v1::Write& write : request.writes()) {
    const bool is_range = write.op() == v1::Write::DELETE_RANGE;
    const Span span = is_range ? Span{write.key(), write.value()} : Span::OfKey(write.key());
    RETURN_IF_ERROR(NeedWrite(*grants, span));
    // The other operations reveal the value, or that there is one.
    const bool is_blind =
        is_range || write.op() == v1::Write::PUT || write.op() == v1::Write::DELETE;
    if (!is_blind) RETURN_IF_ERROR(NeedRead(*grants, span));
  }
  return absl::OkStatus();
}

absl::Status CheckAccess(const Grants* grants, const v1::OutcomeRequest& request) {
  return grants == nullptr ? absl::OkStatus() : NeedWrite(*grants, Span::OfKey(request.key()));
}

absl::Status CheckAccess(const Grants* grants, const v1::ChangesRequest& request) {
  return grants == nullptr ? absl::OkStatus() : NeedRead(*grants, Span::Of(request.range()));
}

absl::Status WithoutForeignId(const absl::Status& status) {
  absl::string_view text = status.message();
  if (!absl::ConsumePrefix(&text, "conflict: transaction ")) return status;
  return {status.code(),
          absl::StrCat("conflict: another transaction", absl::ClippedSubstr(text, 2 * kIdBytes))};
}

absl::Status WithBounds(const Grants* grants, const PartitionMap* map, absl::Status status) {
  absl::string_view text = status.message();
  if (map == nullptr || !absl::StartsWith(text, "partition ")) return status;
  if (grants != nullptr && !grants->MayRead(Span())) return status;
  for (const Partition& one : map->partitions()) {
    if (absl::ConsumePrefix(&text, one.Name() + " "))
      return {status.code(), absl::StrCat(one.Name(), " (", Shown(one.range), ") ", text)};
  }
  return status;
}

bool DeletesUnreadableKeys(const Grants* grants, const v1::CommitRequest& request) {
  return grants != nullptr && std::ranges::any_of(request.writes(), [&](const v1::Write& write) {
           return write.op() == v1::Write::DELETE_RANGE &&
                  !grants->MayRead({write.key(), write.value()});
         });
}

absl::Status WithoutKeys(const absl::Status& status) {
  const absl::string_view text = status.message();
  const size_t first = text.find('"');
  if (first == text.npos) return status;
  return {status.code(),
          absl::StrCat(text.substr(0, first), "(hidden)", text.substr(text.rfind('"') + 1))};
}

}  // namespace lockstep::ranges
