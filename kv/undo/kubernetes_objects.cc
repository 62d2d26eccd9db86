#include "kv/undo/kubernetes_objects.h"

#include <google/protobuf/unknown_field_set.h>

#include <boost/json.hpp>
#include <span>

namespace lockstep::undo {
namespace {

// Whether the message has the first field, that has the second, and so on.
bool HasNestedField(std::string_view message, std::span<const int> path) {
  using google::protobuf::UnknownField;
  if (path.empty()) return true;
  google::protobuf::UnknownFieldSet fields;
  if (!fields.ParseFromArray(message.data(), static_cast<int>(message.size()))) return false;
  for (int i = 0; i < fields.field_count(); ++i) {
    const UnknownField& field = fields.field(i);
    if (field.number() == path.front() && field.type() == UnknownField::TYPE_LENGTH_DELIMITED)
      return HasNestedField(field.length_delimited(), path.subspan(1));
  }
  return false;
}

}  // namespace

bool IsMarkedForDeletion(std::string_view value) {
  constexpr std::string_view kProtobufMagic{"k8s\0", 4};
  // Unknown.raw, the object's metadata, and ObjectMeta.deletionTimestamp.
  constexpr int kPath[] = {2, 1, 9};
  if (value.starts_with(kProtobufMagic))
    return HasNestedField(value.substr(kProtobufMagic.size()), kPath);
  if (!value.starts_with('{') || value.find("\"deletionTimestamp\"") == std::string_view::npos)
    return false;
  boost::system::error_code error;
  constexpr size_t kDepthMax = 200;
  const boost::json::value object =
      boost::json::parse({value.data(), value.size()}, error, {}, {.max_depth = kDepthMax});
  const boost::json::value* const mark = object.find_pointer("/metadata/deletionTimestamp", error);
  return mark != nullptr && mark->is_string() &&
         object.find_pointer("/apiVersion", error) != nullptr;
}

}  // namespace lockstep::undo
