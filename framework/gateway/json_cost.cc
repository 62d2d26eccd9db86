#include "framework/gateway/json_cost.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <boost/json.hpp>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/gateway/json_form.h"
#include "framework/gateway/json_values.h"

namespace lockstep::gateway {
namespace {

namespace pb = google::protobuf;

constexpr size_t kFieldMaskBytesMax = size_t{64} << 10;

size_t CountValues(const boost::json::value& json) {
  size_t count = 1;
  if (const auto* array = json.if_array()) {
    for (const auto& item : *array) count += CountValues(item);
  } else if (const auto* object = json.if_object()) {
    for (const auto& item : *object) count += CountValues(item.value());
  }
  return count;
}

const pb::FieldDescriptor* FieldOfKey(const pb::Descriptor& type, std::string_view key) {
  for (int i = 0; i < type.field_count(); ++i) {
    if (type.field(i)->json_name() == key) return type.field(i);
  }
  return type.FindFieldByName(std::string(key));
}

class CostCheck final {
 public:
  absl::Status Value(const pb::Descriptor* type, const boost::json::value& json, int anys) {
    if (type == nullptr) return absl::OkStatus();
    if (const auto* array = json.if_array()) {
      for (const auto& item : *array) RETURN_IF_ERROR(Value(type, item, anys));
    }
    if (json.is_string() && type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_FIELDMASK) {
      return FieldMask(json.get_string());
    }
    if (!json.is_object()) return absl::OkStatus();
    if (type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_ANY)
      return Any(*type, json, anys + 1);
    for (const auto& item : json.get_object()) {
      const pb::FieldDescriptor* const field =
          type->map_value() != nullptr ? type->map_value() : FieldOfKey(*type, item.key());
      if (field != nullptr) RETURN_IF_ERROR(Value(field->message_type(), item.value(), anys));
    }
    return absl::OkStatus();
  }

 private:
  // protobuf expands "a(b,c)" to "a.b,a.c", so any path may be as long as the whole text.
  absl::Status FieldMask(std::string_view text) {
    const auto copies = text.find('(') == text.npos
                            ? 0
                            : std::ranges::count(text, ',') + std::ranges::count(text, '(');
    mask_bytes_ += text.size() * static_cast<size_t>(1 + copies);
    if (mask_bytes_ <= kFieldMaskBytesMax) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("the request's field masks exceed ", kFieldMaskBytesMax, " bytes"));
  }

  absl::Status Any(const pb::Descriptor& any, const boost::json::value& json, int anys) {
    const boost::json::value* const url = json.get_object().if_contains("@type");
    if (url == nullptr) return absl::OkStatus();
    if (anys > kNestedAnyMax) {
      return absl::InvalidArgumentError(
          absl::StrCat("Any is nested too deeply: the limit is ", kNestedAnyMax, " levels"));
    }
    const pb::Descriptor* const inner =
        url->is_string() ? TypeInAny(any, url->get_string()) : nullptr;
    if (inner == nullptr)
      return absl::InvalidArgumentError(
          "the @type of an Any is not type.googleapis.com/ and a message that the service links");
    if (inner->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED)
      return Value(inner, json, anys);
    // protobuf objects to keys other than "value", but converts them all the same.
    for (const auto& item : json.get_object()) {
      if (item.key() != "@type") RETURN_IF_ERROR(Value(inner, item.value(), anys));
    }
    return absl::OkStatus();
  }

  size_t mask_bytes_ = 0;
};

}  // namespace

bool CanBeCostly(const pb::Descriptor& type) {
  std::vector<const pb::Descriptor*> reached{&type};
  for (size_t next = 0; next < reached.size(); ++next) {
    const pb::Descriptor& one = *reached[next];
    if (one.well_known_type() == pb::Descriptor::WELLKNOWNTYPE_ANY ||
        one.well_known_type() == pb::Descriptor::WELLKNOWNTYPE_FIELDMASK) {
      return true;
    }
    for (int i = 0; i < one.field_count(); ++i) {
      const pb::Descriptor* const inner = one.field(i)->message_type();
      if (inner != nullptr && std::ranges::count(reached, inner) == 0) reached.push_back(inner);
    }
  }
  return false;
}

absl::Status CheckJsonCost(const pb::Descriptor& type, std::string_view json) {
  JsonValues values(json);
  RETURN_IF_ERROR(values.Next().status());
  boost::json::parse_options options;
  options.max_depth = kJsonDepthMax + 1;
  options.allow_invalid_utf8 = true;
  boost::system::error_code error;
  const boost::json::value parsed =
      boost::json::parse({json.data(), json.size()}, error, {}, options);
  if (error) return absl::InvalidArgumentError(error.message());
  // Of two equal keys this check would see one, and protobuf would convert both.
  if (CountValues(parsed) != values.parts())
    return absl::InvalidArgumentError("a JSON object has the same key twice");
  return CostCheck().Value(&type, parsed, 0);
}

}  // namespace lockstep::gateway
