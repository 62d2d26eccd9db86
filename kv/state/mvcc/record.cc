#include "kv/state/mvcc/record.h"

#include <optional>

#include "framework/base/check.h"
#include "framework/base/varint.h"

namespace lockstep::kv {
namespace {

constexpr uint8_t kTombstoneFlag = 1;
constexpr uint8_t kPreviousFlag = 2;
constexpr uint8_t kBlockFlag = 4;
constexpr uint8_t kLeaseFlag = 8;
constexpr uint8_t kSeparateFlag = 16;
constexpr uint8_t kTimeFlag = 32;
constexpr uint8_t kChangeFlags =
    kTombstoneFlag | kPreviousFlag | kBlockFlag | kLeaseFlag | kTimeFlag;
constexpr uint8_t kNewestFlags = kLeaseFlag | kSeparateFlag;

// More than any row has besides key, value and older revisions.
constexpr size_t kFixedBytes = 64;

void AppendVarint(int64_t value, std::string& out) {
  base::AppendVarint(static_cast<uint64_t>(value), out);
}

inline bool ConsumeVarint(std::string_view& bytes, int64_t& out) {
  if (!bytes.empty() && static_cast<unsigned char>(bytes.front()) < 0x80) {  // most are that small
    out = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    return true;
  }
  const std::optional<uint64_t> value = base::TakeVarint(bytes);
  if (value) out = static_cast<int64_t>(*value);
  return value.has_value();
}

bool ConsumeFlags(std::string_view& bytes, uint8_t allowed, uint8_t& flags) {
  if (bytes.empty()) return false;
  flags = static_cast<uint8_t>(bytes.front());
  bytes.remove_prefix(1);
  return (flags & ~allowed) == 0;
}

// Moves a counted string out of the front of `bytes`.
bool ConsumeBytes(std::string_view& bytes, std::string_view& out) {
  int64_t size = 0;
  if (!ConsumeVarint(bytes, size) || size < 0 || static_cast<uint64_t>(size) > bytes.size()) {
    return false;
  }
  out = bytes.substr(0, static_cast<size_t>(size));
  bytes.remove_prefix(static_cast<size_t>(size));
  return true;
}

void AppendDistance(Revision newer, Revision older, std::string& out) {
  CHECK(older < newer);
  AppendVarint(newer.main - older.main, out);
  AppendVarint(older.sub, out);
}

bool ConsumeDistance(std::string_view& bytes, Revision newer, Revision& older) {
  int64_t distance = 0;
  if (!ConsumeVarint(bytes, distance) || !ConsumeVarint(bytes, older.sub)) return false;
  older.main = newer.main - distance;
  return true;
}

// What both kinds of rows tell of a version besides its revision and value.
void AppendRest(const Record& record, std::string& out) {
  CHECK_GE(record.mod.main, record.create);
  AppendVarint(record.mod.main - record.create, out);
  AppendVarint(record.version, out);
  if (record.lease != 0) AppendVarint(record.lease, out);
}

bool ConsumeRest(std::string_view& bytes, uint8_t flags, Record& record) {
  int64_t age = 0;
  if (!ConsumeVarint(bytes, age) || !ConsumeVarint(bytes, record.version)) return false;
  record.create = record.mod.main - age;
  return (flags & kLeaseFlag) == 0 || ConsumeVarint(bytes, record.lease);
}

// The size ends the row.
bool ConsumeValueSize(std::string_view& bytes, Record& record) {
  int64_t size = 0;
  if (!ConsumeVarint(bytes, size) || size <= 0 || size > INT32_MAX) return false;
  record.unread_bytes = static_cast<size_t>(size);
  return bytes.empty();
}

// Appends the rest of the list to `out`.
bool ConsumeOlder(Revision newer, std::string_view list, Revisions& out) {
  while (!list.empty()) {
    Revision older;
    if (!ConsumeDistance(list, newer, older)) return false;
    out.push_back(older);
    newer = older;
  }
  return true;
}

}  // namespace

std::string PrependOlder(Revision newer, Revision older, std::string_view list) {
  std::string out;
  out.reserve(list.size() + 12);
  AppendDistance(newer, older, out);
  out.append(list);
  return out;
}

absl::StatusOr<Revisions> DecodeOlder(Revision newer, std::string_view list) {
  Revisions out;
  if (!ConsumeOlder(newer, list, out)) return absl::DataLossError("malformed list of revisions");
  return out;
}

std::string EncodeNewest(const Newest& newest) {
  const Record& record = newest.record;
  const bool is_separate = record.unread_bytes > 0;
  std::string out;
  out.reserve(kFixedBytes + newest.older.size() + record.value.size());
  out.push_back(
      static_cast<char>((record.lease != 0 ? kLeaseFlag : 0) | (is_separate ? kSeparateFlag : 0)));
  AppendVarint(record.mod.main, out);
  AppendVarint(record.mod.sub, out);
  AppendRest(record, out);
  AppendVarint(static_cast<int64_t>(newest.older_count), out);
  AppendVarint(static_cast<int64_t>(newest.older.size()), out);
  out.append(newest.older);
  if (is_separate) AppendVarint(static_cast<int64_t>(record.unread_bytes), out);
  out.append(record.value);
  return out;
}

// Flattened, so that `bytes` stays in registers: a range calls this for every key.
[[gnu::flatten]] absl::StatusOr<Newest> DecodeNewest(std::string_view bytes) {
  Newest newest;
  Record& record = newest.record;
  uint8_t flags = 0;
  int64_t count = 0;
  const bool ok = ConsumeFlags(bytes, kNewestFlags, flags) &&
                  ConsumeVarint(bytes, record.mod.main) && ConsumeVarint(bytes, record.mod.sub) &&
                  ConsumeRest(bytes, flags, record) && ConsumeVarint(bytes, count) &&
                  ConsumeBytes(bytes, newest.older) &&
                  ((flags & kSeparateFlag) == 0 || ConsumeValueSize(bytes, record));
  if (!ok) return absl::DataLossError("malformed newest version of a key");
  newest.older_count = static_cast<size_t>(count);
  record.value = bytes;
  return newest;
}

std::string EncodeBlock(Revision newest, std::string_view older) {
  CHECK(!older.empty());
  std::string out;
  out.reserve(older.size() + 20);
  AppendVarint(newest.main, out);
  AppendVarint(newest.sub, out);
  out.append(older);
  return out;
}

absl::StatusOr<Revisions> DecodeBlock(std::string_view bytes) {
  Revision newest;
  Revisions out;
  bool ok = ConsumeVarint(bytes, newest.main) && ConsumeVarint(bytes, newest.sub);
  out.push_back(newest);
  ok = ok && ConsumeOlder(newest, bytes, out);
  if (!ok) return absl::DataLossError("malformed block of revisions");
  return out;
}

std::string EncodeChange(const Change& change, Revision mod) {
  const bool has_lease = !change.is_tombstone && change.record.lease != 0;
  std::string out;
  out.reserve(kFixedBytes + change.key.size() + change.record.value.size());
  out.push_back(static_cast<char>((change.is_tombstone ? kTombstoneFlag : 0) |
                                  (change.previous.has_value() ? kPreviousFlag : 0) |
                                  (change.block.has_value() ? kBlockFlag : 0) |
                                  (has_lease ? kLeaseFlag : 0) |
                                  (change.time_ms != 0 ? kTimeFlag : 0)));
  if (change.previous.has_value()) AppendDistance(mod, *change.previous, out);
  if (change.block.has_value()) AppendDistance(mod, *change.block, out);
  if (change.time_ms != 0) AppendVarint(change.time_ms, out);
  if (!change.is_tombstone) {
    CHECK(change.record.mod == mod);
    AppendRest(change.record, out);
  }
  AppendVarint(static_cast<int64_t>(change.key.size()), out);
  out.append(change.key);
  if (!change.is_tombstone) out.append(change.record.value);
  return out;
}

[[gnu::flatten]] absl::StatusOr<Change> DecodeChange(std::string_view bytes, Revision mod) {
  Change change;
  uint8_t flags = 0;
  bool ok = ConsumeFlags(bytes, kChangeFlags, flags);
  change.is_tombstone = (flags & kTombstoneFlag) != 0;
  if (ok && (flags & kPreviousFlag) != 0) {
    ok = ConsumeDistance(bytes, mod, change.previous.emplace());
  }
  if (ok && (flags & kBlockFlag) != 0) ok = ConsumeDistance(bytes, mod, change.block.emplace());
  if (ok && (flags & kTimeFlag) != 0)
    ok = ConsumeVarint(bytes, change.time_ms) && change.time_ms > 0;
  if (ok && !change.is_tombstone) {
    change.record.mod = mod;
    ok = ConsumeRest(bytes, flags, change.record);
  }
  ok = ok && ConsumeBytes(bytes, change.key) && (!change.is_tombstone || bytes.empty());
  if (!ok) return absl::DataLossError("malformed line in the order of changes");
  change.record.value = bytes;
  return change;
}

}  // namespace lockstep::kv
