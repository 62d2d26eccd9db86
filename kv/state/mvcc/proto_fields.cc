#include "kv/state/mvcc/proto_fields.h"

#include <algorithm>

#include "framework/base/check.h"
#include "framework/base/varint.h"

namespace lockstep::kv {
namespace {

// [kv.proto]
constexpr char kKeyTag = BytesTag(1);
constexpr char kCreateRevisionTag = NumberTag(2);
constexpr char kModRevisionTag = NumberTag(3);
constexpr char kVersionTag = NumberTag(4);
constexpr char kValueTag = BytesTag(5);
constexpr char kLeaseTag = NumberTag(6);

size_t FieldBytes(int64_t number) {
  return number == 0 ? 0 : 1 + base::VarintBytes(static_cast<uint64_t>(number));
}
size_t FieldBytes(std::string_view bytes) {
  return FieldBytes(static_cast<int64_t>(bytes.size())) + bytes.size();
}

// These write FieldBytes() bytes and return their end.
char* WriteField(char tag, int64_t number, char* to) {
  if (number == 0) return to;
  *to++ = tag;
  auto rest = static_cast<uint64_t>(number);
  for (; rest >= 0x80; rest >>= 7) *to++ = static_cast<char>(rest | 0x80);
  *to++ = static_cast<char>(rest);
  return to;
}
char* WriteField(char tag, std::string_view bytes, char* to) {
  return std::copy(bytes.begin(), bytes.end(),
                   WriteField(tag, static_cast<int64_t>(bytes.size()), to));
}

}  // namespace

void AppendField(char tag, int64_t number, std::string& out) {
  if (number == 0) return;
  out.push_back(tag);
  base::AppendVarint(static_cast<uint64_t>(number), out);
}

void AppendField(char tag, std::string_view bytes, std::string& out) {
  AppendField(tag, static_cast<int64_t>(bytes.size()), out);
  out.append(bytes);
}

// All fields before the bytes of the value are written in place: each append would check the
// capacity and end the string.
[[gnu::flatten]] void AppendKeyValue(std::string_view key, const Record& record, std::string& out) {
  const auto value_bytes = static_cast<int64_t>(record.value.size());
  const size_t at = out.size();
  out.resize(at + KeyValueBytes(key, record) - record.value.size() - FieldBytes(record.lease));
  char* to = WriteField(kKeyTag, key, out.data() + at);
  to = WriteField(kCreateRevisionTag, record.create, to);
  to = WriteField(kModRevisionTag, record.mod.main, to);
  to = WriteField(kVersionTag, record.version, to);
  to = WriteField(kValueTag, value_bytes, to);
  CHECK(to == out.data() + out.size());
  out.append(record.value);
  AppendField(kLeaseTag, record.lease, out);
}

size_t KeyValueBytes(std::string_view key, const Record& record) {
  return FieldBytes(key) + FieldBytes(record.create) + FieldBytes(record.mod.main) +
         FieldBytes(record.version) + FieldBytes(record.value) + FieldBytes(record.lease);
}

}  // namespace lockstep::kv
