#include "framework/gateway/json_form.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <array>
#include <cstdint>

#include "framework/edge/grpc/grpc_method.h"
#include "framework/gateway/wire_field.h"

namespace lockstep::gateway {
namespace {

namespace pb = google::protobuf;
using Wire = pb::internal::WireFormatLite;

// protobuf's parser reads this many levels. It counts a map's entry as one.
constexpr int kParsedLevelsMax = 100;
// Its converter writes this many at once. MessageJson cuts deeper messages into slices, but cannot
// cut a map or a well-known type.
constexpr int kUncutLevelsMax = 64;
// The ranges that timestamp.proto and duration.proto give.
constexpr int64_t kFirstSecond = -62'135'596'800;
constexpr int64_t kLastSecond = 253'402'300'799;
constexpr int64_t kDurationSecondsMax = 315'576'000'000;
constexpr int32_t kNanosMax = 999'999'999;
// All set in NaN and the infinities.
constexpr uint64_t kExponentBits = uint64_t{0x7ff} << 52;

bool IsPackedList(Wire::WireType element, std::string_view bytes) {
  if (element == Wire::WIRETYPE_FIXED32) return bytes.size() % sizeof(uint32_t) == 0;
  if (element == Wire::WIRETYPE_FIXED64) return bytes.size() % sizeof(uint64_t) == 0;
  pb::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                              static_cast<int>(bytes.size()));
  for (uint64_t ignored = 0; in.CurrentPosition() < std::ssize(bytes);) {
    if (!in.ReadVarint64(&ignored)) return false;
  }
  return true;
}

// Each function returns false once it has set flaw().
class FormCheck final {
 public:
  struct Place {
    const pb::FieldDescriptor* field = nullptr;  // the innermost that is not of a well-known type
    int levels = 0;
    int uncut_levels = 0;
    int anys = 0;
    bool is_uncut = false;
  };

  explicit FormCheck(JsonFormRules rules) : rules_(rules) {}

  bool Message(const pb::Descriptor& type, std::string_view bytes, Place place) {
    if (place.levels + rules_.spare_levels > kParsedLevelsMax ||
        place.uncut_levels + rules_.spare_levels > kUncutLevelsMax) {
      return Fail(place, "is nested too deeply");
    }
    const bool is_well_known = type.well_known_type() != pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED;
    place.is_uncut = place.is_uncut || type.file()->package() == "google.protobuf";
    std::array<WireField, 2> first_two;
    for (std::string_view rest = bytes; !rest.empty();) {
      const std::optional<WireField> field = FirstField(rest);
      if (!field || field->number == 0) return Fail(place, "is malformed");
      rest.remove_prefix(field->bytes.size());
      const pb::FieldDescriptor* const known = type.FindFieldByNumber(field->number);
      if (known == nullptr && is_well_known) return Fail(place, "is malformed");
      if (known != nullptr && !Field(*known, *field, place)) return false;
      if (field->number <= 2) first_two[static_cast<size_t>(field->number) - 1] = *field;
    }
    if (bytes.empty() && type.well_known_type() == pb::Descriptor::WELLKNOWNTYPE_VALUE) {
      return Fail(place, "has a Value without a kind");
    }
    return WellKnown(type, first_two[0], first_two[1], place);
  }

  const std::optional<Flaw>& flaw() const { return flaw_; }

 private:
  bool Fail(const Place& place, const char* what) {
    flaw_ = Flaw{what, place.field == nullptr ? "" : std::string(place.field->full_name())};
    return false;
  }

  bool Field(const pb::FieldDescriptor& known, const WireField& field, Place place) {
    if (!place.is_uncut || known.file()->package() != "google.protobuf") place.field = &known;
    const Wire::WireType expected =
        Wire::WireTypeForFieldType(static_cast<Wire::FieldType>(known.type()));
    if (field.wire_type != expected) {
      const bool is_packed =
          known.is_packable() && field.wire_type == Wire::WIRETYPE_LENGTH_DELIMITED;
      return (is_packed && IsPackedList(expected, field.payload)) || Fail(place, "is malformed");
    }
    if (known.type() == pb::FieldDescriptor::TYPE_STRING) {
      return edge::IsValidUtf8({field.payload.data(), field.payload.size()}) ||
             Fail(place, "is not valid UTF-8");
    }
    if (known.type() != pb::FieldDescriptor::TYPE_MESSAGE) return true;
    ++place.levels;
    if (place.is_uncut && !known.is_map()) ++place.uncut_levels;
    place.is_uncut = place.is_uncut || known.is_map();
    return Message(*known.message_type(), field.payload, place);
  }

  bool WellKnown(const pb::Descriptor& type, const WireField& first, const WireField& second,
                 const Place& place) {
    const auto seconds = static_cast<int64_t>(first.value);
    const auto nanos = static_cast<int32_t>(second.value);
    switch (type.well_known_type()) {
      case pb::Descriptor::WELLKNOWNTYPE_TIMESTAMP:
        return (seconds >= kFirstSecond && seconds <= kLastSecond && nanos >= 0 &&
                nanos <= kNanosMax) ||
               Fail(place, "is not a valid Timestamp of the years 1 to 9999");
      case pb::Descriptor::WELLKNOWNTYPE_DURATION:
        return (seconds >= -kDurationSecondsMax && seconds <= kDurationSecondsMax &&
                nanos >= (seconds > 0 ? 0 : -kNanosMax) &&
                nanos <= (seconds < 0 ? 0 : kNanosMax)) ||
               Fail(place, "is not a valid Duration");
      case pb::Descriptor::WELLKNOWNTYPE_VALUE:
        return (second.value & kExponentBits) != kExponentBits ||
               Fail(place, "has a Value that is NaN or infinite");
      case pb::Descriptor::WELLKNOWNTYPE_ANY:
        return Any(type, first.payload, second.payload, place);
      default:
        return true;
    }
  }

  bool Any(const pb::Descriptor& any, std::string_view url, std::string_view bytes, Place place) {
    if (url.empty()) return bytes.empty() || Fail(place, "has an Any without a type");
    // Each wrapper may be an Any itself.
    if (++place.anys + rules_.spare_levels > kNestedAnyMax + kRequestSpareLevels)
      return Fail(place, "has Any nested too deeply");
    ++place.levels;
    ++place.uncut_levels;
    if (const pb::Descriptor* inner = TypeInAny(any, url)) return Message(*inner, bytes, place);
    return rules_.allows_unknown_any ||
           Fail(place, "has an Any of a type that the service does not link");
  }

  const JsonFormRules rules_;
  std::optional<Flaw> flaw_;
};

}  // namespace

std::optional<Flaw> JsonFlaw(const pb::Descriptor& type, std::string_view bytes,
                             JsonFormRules rules) {
  FormCheck check(rules);
  check.Message(type, bytes, {});
  return check.flaw();
}

const pb::Descriptor* TypeInAny(const pb::Descriptor& any, std::string_view url) {
  constexpr std::string_view kPrefix = "type.googleapis.com/";
  // A pool looks up each prefix of an unknown name.
  constexpr size_t kUrlBytesMax = 512;
  if (!url.starts_with(kPrefix) || url.size() > kUrlBytesMax) return nullptr;
  return any.file()->pool()->FindMessageTypeByName(std::string(url.substr(kPrefix.size())));
}

}  // namespace lockstep::gateway
