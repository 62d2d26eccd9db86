#include "kv/partitions/state/rows.h"

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"

namespace lockstep::ranges {
namespace {

constexpr char kPutKind = 1;
constexpr char kDeletionKind = 2;
constexpr Stamp Head::*kHeadStamps[] = {&Head::time, &Head::horizon, &Head::changed, &Head::swept,
                                        &Head::refused};

}  // namespace

absl::Status MalformedRow(std::string_view what) {
  return absl::DataLossError("a partition has a malformed " + std::string(what));
}

std::string RowsOf(std::string_view key) {
  std::string out;
  out.reserve(key.size() + 3 + kIdBytes);
  for (size_t zero = key.find('\0'); zero != key.npos; zero = key.find('\0')) {
    out.append(key.substr(0, zero + 1)).push_back('\xff');
    key.remove_prefix(zero + 1);
  }
  out.append(key).append({'\0', '\1'});
  return out;
}

std::string RowsBehind(std::string_view key) {
  std::string out = RowsOf(key);
  ++out.back();
  return out;
}

Span RowsOfSpan(const Span& span) {
  return {RowsOf(span.begin), span.end.empty() ? "" : RowsOf(span.end)};
}

std::string VersionKey(std::string_view key, Stamp stamp) {
  std::string out = RowsOf(key);
  base::AppendBigEndian(~static_cast<uint64_t>(stamp), sizeof(stamp), out);
  return out;
}

std::string TaggedKey(std::string_view key, char tag, std::string_view id) {
  std::string out = RowsOf(key);
  out.push_back(tag);
  out.append(id);
  return out;
}

absl::StatusOr<RowPlace> SplitRowKey(std::string_view row_key) {
  RowPlace place;
  for (;;) {
    const size_t zero = row_key.find('\0');
    if (zero == std::string_view::npos || zero + 1 == row_key.size()) break;
    place.key.append(row_key.substr(0, zero));
    const char next = row_key[zero + 1];
    row_key.remove_prefix(zero + 2);
    if (next == '\1') {
      place.suffix = row_key;
      return place;
    }
    if (next != '\xff') break;
    place.key.push_back('\0');
  }
  return MalformedRow("key");
}

std::string EncodeVersion(const Version& version) {
  std::string out;
  out.reserve(1 + version.id.size() + version.value.size());
  out.push_back(version.is_deletion ? kDeletionKind : kPutKind);
  return std::move(out.append(version.id).append(version.value));
}

absl::StatusOr<Version> DecodeVersion(std::string_view suffix, std::string_view row) {
  if (suffix.size() != sizeof(Stamp) || row.size() <= kIdBytes ||
      (row[0] != kPutKind && row[0] != kDeletionKind)) {
    return MalformedRow("version");
  }
  return Version{static_cast<Stamp>(~base::ReadBigEndian(suffix)), row[0] == kDeletionKind,
                 row.substr(1, kIdBytes), row.substr(1 + kIdBytes)};
}

std::string EncodeHead(const Head& head) {
  std::string out;
  out.reserve(sizeof(Head));
  base::AppendBigEndian(head.index, sizeof(head.index), out);
  for (const auto stamp : kHeadStamps) {
    base::AppendBigEndian(static_cast<uint64_t>(head.*stamp), sizeof(Stamp), out);
  }
  return out;
}

absl::StatusOr<Head> ReadHead(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kHeadKey));
  Head head;
  if (!row) return head;
  if (row->size() != sizeof(uint64_t) * (1 + std::size(kHeadStamps))) return MalformedRow("head");
  std::string_view left = *row;
  const auto next = [&left] {
    const uint64_t number = base::ReadBigEndian(left.substr(0, sizeof(uint64_t)));
    left.remove_prefix(sizeof(uint64_t));
    return number;
  };
  head.index = next();
  for (const auto stamp : kHeadStamps) head.*stamp = static_cast<Stamp>(next());
  return head;
}

}  // namespace lockstep::ranges
