#include "framework/service/sample_values.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <iterator>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/varint.h"
#include "lockstep/codec.h"

namespace lockstep::service {
namespace {

constexpr char kLongSampleText[] =
    "a-long-name-that-a-function-may-cut-or-hash/with-more-than-one-hundred-and-twenty-eight-bytes/"
    "so-that-the-usual-limits-of-length-apply-to-it";

// The forms that ids have, and that a function may fold, trim, cut or split.
constexpr const char* kSampleTexts[] = {
    "ann",
    "Bob",
    "CAROL",
    "a",
    "",
    "0",
    "7",
    "42",
    "007",
    "-5",
    "1.5",
    "123456789",
    "18446744073709551615",
    "0x1F",
    "seat17",
    "A12",
    "user-123",
    "user_456",
    "eu/paris",
    "us/new-york/5",
    "/leading",
    "trailing/",
    "tenant:item",
    "tenant:item:9",
    "a.b.c",
    "left|right",
    "one,two",
    "key=value;x",
    "tag#3",
    "{tag}rest",
    " padded ",
    "two words",
    "tab\tand\nline",
    "ann@example.com",
    "Ann+news@Example.COM",
    "+44 20 7946 0958",
    "https://example.com/a?b=c%20d",
    "2030-01-31T12:00:00Z",
    "123e4567-e89b-12d3-a456-426614174000",
    "123E4567-E89B-12D3-A456-426614174000",
    "Zoë Müller",
    "日本語",
    "test",
    "admin",
    "vip-1",
    "_hidden",
    "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
    kLongSampleText,
};
static_assert(std::size(kSampleTexts) == kSampleCount);

// Without 0, by which a function may divide.
constexpr int64_t kSampleNumbers[] = {1,    2,      3,         7,         10,
                                      42,   99,     100,       255,       256,
                                      1000, 12'345, 65'536,    1'000'003, 2'147'483'647,
                                      -1,   -1000,  1LL << 32, 1LL << 53};

// Types may refer to themselves.
constexpr int kSampleDepthMax = 8;
constexpr int kSampleMessageDepthMax = 3;
constexpr size_t kSampleFieldsMax = 200;

enum class WireType : uint8_t { kVarint = 0, kFixed64 = 1, kSized = 2, kFixed32 = 5 };

void AppendLittleEndian(uint64_t value, size_t bytes, std::string& out) {
  for (; bytes > 0; --bytes, value >>= 8) out.push_back(static_cast<char>(value));
}

// Of "int64_t" or "uint8_t". 0: the kind is no C++ integer.
int BitsOfInteger(std::string_view kind) {
  if (kind.starts_with('u')) kind.remove_prefix(1);
  for (const int bits : {8, 16, 32, 64}) {
    if (kind == absl::StrCat("int", bits, "_t")) return bits;
  }
  return 0;
}

int64_t FirstNumberIn(std::string_view text) {
  constexpr char kDigits[] = "0123456789";
  text.remove_prefix(std::min(text.find_first_of(kDigits), text.size()));
  int64_t number = 0;
  const bool is_number =
      absl::SimpleAtoi(std::string(text.substr(0, text.find_first_not_of(kDigits))), &number);
  return is_number && number > 0 ? number : 1;
}

bool IsMapEntry(const TypeGraph::Node& node) {
  return node.name.ends_with("Entry") && node.fields.size() == 2 && node.fields[0].name == "key";
}

class SampleWriter final {
 public:
  SampleWriter(const TypeGraph& graph, size_t number, std::optional<std::string_view> text)
      : graph_(graph), number_(number), text_(text) {}

  Sample Write() {
    Sample sample;
    for (const TypeGraph::Field& part : graph_.nodes[0].fields)
      (part.number == 0 ? sample.key : sample.value) = Value(graph_.nodes[part.node], 0);
    return sample;
  }

 private:
  std::string NextText() {
    return std::string(text_.value_or(kSampleTexts[(number_ + leaves_++) % kSampleCount]));
  }

  int64_t NextNumber(int bits, bool is_signed) {
    int64_t number = text_ ? FirstNumberIn(*text_)
                           : kSampleNumbers[(number_ + leaves_++) % std::size(kSampleNumbers)];
    if (!is_signed && number < 0) number = -number;
    // It may be a bool.
    if (bits == 8 && !is_signed) return number % 2;
    if (bits == 64) return number;
    const int64_t end = int64_t{1} << (bits - 1);
    return number > -end && number < end ? number : 1 + number % (end - 1) * (number < 0 ? -1 : 1);
  }

  // lint: allow(float) halves of small numbers are exact
  double NextHalves() { return static_cast<double>(NextNumber(16, true)) / 2; }

  bool MayAddField() { return ++fields_ <= kSampleFieldsMax; }

  std::string Value(const TypeGraph::Node& node, int depth) {
    const std::string& kind = node.kind;
    if (const int bits = BitsOfInteger(kind)) {
      if (!kind.starts_with('u')) return Codec<int64_t>::Encode(NextNumber(bits, true));
      return Codec<uint64_t>::Encode(static_cast<uint64_t>(NextNumber(bits, false)));
    }
    // Its values are unknown, and a function may use it as an index.
    if (kind == "C++ enum") return Codec<int64_t>::Encode(NextNumber(8, false));
    if (kind == "float32_t" || kind == "float64_t") return internal::EncodeDouble(NextHalves());
    // Many a codec of a service stores a text.
    if (kind == "std::string" || kind == "custom") return NextText();
    if (kind == "message") return Message(node, 0);
    return depth < kSampleDepthMax ? Composite(node, depth + 1) : "";
  }

  std::string Composite(const TypeGraph::Node& node, int depth) {
    const bool is_tuple = node.kind.starts_with(TypeGraph::kTupleKind);
    const bool is_vector = node.kind == TypeGraph::kVectorKind;
    std::string bytes;
    if (!is_tuple && !is_vector && node.kind != TypeGraph::kStructKind &&
        node.kind != TypeGraph::kOptionalKind)
      return bytes;
    for (const TypeGraph::Field& field : node.fields) {
      const TypeGraph::Node& type = graph_.nodes[field.node];
      for (int copies = is_vector ? 2 : 1; copies > 0 && MayAddField(); --copies) {
        if (!is_tuple) {
          internal::AppendSized(Value(type, depth), bytes);
        } else if (BitsOfInteger(type.kind) > 0) {
          bytes += Value(type, depth);
        } else {
          internal::AppendEscaped(Value(type, depth), bytes);
        }
      }
    }
    return bytes;
  }

  // Each member of a oneof gets its turn.
  bool IsChosen(const TypeGraph::Node& message, const TypeGraph::Field& field) const {
    if (field.oneof.empty()) return true;
    size_t members = 0;
    size_t place = 0;
    for (const TypeGraph::Field& other : message.fields) {
      if (&other == &field) place = members;
      if (other.oneof == field.oneof) ++members;
    }
    return number_ % members == place;
  }

  std::string Message(const TypeGraph::Node& message, int depth) {
    std::string bytes;
    // Timestamp, Any and the like have rules of their own, and are valid when empty.
    const bool is_wrapper = message.fields.size() == 1 && message.fields[0].name == "value";
    if (message.name.starts_with("google.protobuf.") && !is_wrapper) return bytes;
    // An entry of a map may not parse without its value.
    const bool needs_all = IsMapEntry(message) && depth <= kSampleMessageDepthMax;
    // Scalars come first, so that a large nested message does not use up their share.
    for (const bool is_nested : {false, true}) {
      for (const TypeGraph::Field& field : message.fields) {
        const TypeGraph::Node& type = graph_.nodes[field.node];
        const bool is_too_deep = is_nested && depth >= kSampleMessageDepthMax && !needs_all;
        if (field.label == TypeGraph::Label::kReserved || (type.kind == "message") != is_nested ||
            is_too_deep || !IsChosen(message, field))
          continue;
        // The order of a map's entries differs between processes.
        const bool has_two = field.label == TypeGraph::Label::kRepeated && !IsMapEntry(type);
        for (int copies = has_two ? 2 : 1; copies > 0 && (needs_all || MayAddField()); --copies)
          AppendField(static_cast<uint64_t>(field.number), type, depth, bytes);
      }
    }
    return bytes;
  }

  void AppendField(uint64_t number, const TypeGraph::Node& type, int depth, std::string& out) {
    const std::string& kind = type.kind;
    const auto begin = [&](WireType wire) {
      base::AppendVarint(number << 3 | static_cast<uint64_t>(wire), out);
    };
    if (kind == "message" || kind == "string" || kind == "bytes") {
      begin(WireType::kSized);
      return internal::AppendSized(kind == "message" ? Message(type, depth + 1) : NextText(), out);
    }
    if (kind == "float") {
      begin(WireType::kFixed32);
      // lint: allow(float) see NextHalves
      return AppendLittleEndian(std::bit_cast<uint32_t>(static_cast<float>(NextHalves())), 4, out);
    }
    if (kind == "double") {
      begin(WireType::kFixed64);
      return AppendLittleEndian(std::bit_cast<uint64_t>(NextHalves()), 8, out);
    }
    if (kind == "bool" || (kind == "enum" && !type.fields.empty())) {
      const size_t turn = number_ + leaves_++;
      begin(WireType::kVarint);
      return base::AppendVarint(
          kind == "bool" ? turn % 2
                         : static_cast<uint64_t>(type.fields[turn % type.fields.size()].number),
          out);
    }
    if (!kind.ends_with("32") && !kind.ends_with("64")) return;
    const int bits = kind.ends_with("32") ? 32 : 64;
    const int64_t value = NextNumber(bits, kind.starts_with('i') || kind.starts_with('s'));
    if (kind.find("fixed") != std::string::npos) {
      begin(bits == 32 ? WireType::kFixed32 : WireType::kFixed64);
      return AppendLittleEndian(static_cast<uint64_t>(value), static_cast<size_t>(bits) / 8, out);
    }
    begin(WireType::kVarint);
    const auto zigzag = static_cast<uint64_t>(value) << 1 ^ static_cast<uint64_t>(value >> 63);
    base::AppendVarint(kind.starts_with("sint") ? zigzag : static_cast<uint64_t>(value), out);
  }

  const TypeGraph& graph_;
  const size_t number_;
  const std::optional<std::string_view> text_;
  size_t leaves_ = 0;
  size_t fields_ = 0;
};

}  // namespace

Sample SampleOf(const TypeGraph& graph, size_t number) {
  return SampleWriter(graph, number, std::nullopt).Write();
}

Sample SampleWith(const TypeGraph& graph, std::string_view text) {
  return SampleWriter(graph, 0, text).Write();
}

}  // namespace lockstep::service
