#include "kv/state/proto_fields.h"

#include <utility>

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

// Up to four tags with their numbers. Gathering them saves appends, each of which checks the
// capacity and ends the string.
class TaggedNumbers final {
 public:
  void Add(char tag, int64_t number) {
    if (number == 0) return;
    bytes_[size_++] = tag;
    auto rest = static_cast<uint64_t>(number);
    for (; rest >= 0x80; rest >>= 7) bytes_[size_++] = static_cast<char>(rest | 0x80);
    bytes_[size_++] = static_cast<char>(rest);
  }
  void MoveTo(std::string& out) { out.append(bytes_, std::exchange(size_, 0)); }

 private:
  static constexpr size_t kFieldBytesMax = 11;

  char bytes_[4 * kFieldBytesMax];
  size_t size_ = 0;
};

}  // namespace

void AppendField(char tag, int64_t number, std::string& out) {
  if (number == 0) return;
  TaggedNumbers numbers;
  numbers.Add(tag, number);
  numbers.MoveTo(out);
}

void AppendField(char tag, std::string_view bytes, std::string& out) {
  AppendField(tag, static_cast<int64_t>(bytes.size()), out);
  out.append(bytes);
}

void AppendKeyValue(std::string_view key, const Record& record, std::string& out) {
  AppendField(kKeyTag, key, out);
  TaggedNumbers numbers;
  numbers.Add(kCreateRevisionTag, record.create);
  numbers.Add(kModRevisionTag, record.mod.main);
  numbers.Add(kVersionTag, record.version);
  numbers.Add(kValueTag, static_cast<int64_t>(record.value.size()));
  numbers.MoveTo(out);
  out.append(record.value);
  AppendField(kLeaseTag, record.lease, out);
}

size_t KeyValueBytes(std::string_view key, const Record& record) {
  return FieldBytes(key) + FieldBytes(record.create) + FieldBytes(record.mod.main) +
         FieldBytes(record.version) + FieldBytes(record.value) + FieldBytes(record.lease);
}

}  // namespace lockstep::kv
