#include "framework/service/request_generator.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/calls/call_format.h"

namespace lockstep::service {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using TypeKind = internal::TypeInfo::Kind;

constexpr int kGeneratedDepthMax = 3;
constexpr size_t kRememberedValues = 4;

const Message* FullMessageOf(const internal::TypeInfo& type) {
  return type.kind == TypeKind::kProtobuf ? dynamic_cast<const Message*>(&type.prototype())
                                          : nullptr;
}

bool CanGenerate(const internal::TypeInfo& type) {
  return type.kind != TypeKind::kCapnp && type.kind != TypeKind::kCustom &&
         std::ranges::all_of(type.elements,
                             [](const auto* element) { return CanGenerate(*element); });
}

// protobuf would log an error. REQUIRES: the map has at most two entries.
void DropRepeatedKey(Message& message, const FieldDescriptor& map) {
  const auto& fields = *message.GetReflection();
  const auto key_at = [&](int at) {
    std::string key;
    google::protobuf::TextFormat::PrintFieldValueToString(
        fields.GetRepeatedMessage(message, &map, at), map.message_type()->map_key(), -1, &key);
    return key;
  };
  if (fields.FieldSize(message, &map) == 2 && key_at(0) == key_at(1))
    fields.RemoveLast(&message, &map);
}

template <typename T>
void Remember(T value, std::deque<T>& values) {
  values.push_back(std::move(value));
  if (values.size() > kRememberedValues) values.pop_front();
}

}  // namespace

class RequestGenerator::Draw final {
 public:
  Draw(const RequestGenerator& memory, Below below) : memory_(memory), below_(below) {}

  std::string Value(const internal::TypeInfo& type) {
    switch (type.kind) {
      case TypeKind::kSigned:
        return Codec<int64_t>::Encode(Signed("") % (type.bits == 8 ? 100 : 10'000));
      case TypeKind::kUnsigned:
        // It may be a bool.
        return Codec<uint64_t>::Encode(type.bits == 8 ? below_(2) : Number("") % 10'000);
      case TypeKind::kEnum:
        return Codec<int64_t>::Encode(static_cast<int64_t>(below_(2)));
      case TypeKind::kFloat:
        return internal::EncodeDouble(static_cast<double>(Signed("")) / 2);
      case TypeKind::kString:
        return Text("");
      case TypeKind::kProtobuf:
        return Serialized(type);
      case TypeKind::kTuple:
      case TypeKind::kStruct:
      case TypeKind::kVector:
      case TypeKind::kOptional:
      case TypeKind::kCapnp:
      case TypeKind::kCustom:
        break;
    }
    return Composite(type);
  }

 private:
  uint64_t Number(std::string_view name) {
    const auto known = memory_.numbers_.find(name);
    if (known != memory_.numbers_.end() && below_(2) == 0)
      return known->second[below_(known->second.size())];
    constexpr uint64_t kBounds[] = {3, 3, 3, 3, 100, 100, 1000};
    return below_(kBounds[below_(std::size(kBounds))]);
  }
  int64_t Signed(std::string_view name) {
    const auto size = static_cast<int64_t>(Number(name));
    return below_(12) == 0 ? -size : size;
  }
  std::string Text(std::string_view name) {
    const auto known = memory_.texts_.find(name);
    if (known != memory_.texts_.end() && below_(2) == 0)
      return known->second[below_(known->second.size())];
    // The long ones have characters of several bytes at odd and at even offsets.
    constexpr const char* kTexts[] = {
        "a", "a", "a", "a", "b", "b", "", "7", "äöüäöüäöüäöüäöüäöü 日本語", "xäöüäöüäöüäöüäöüäöü"};
    return kTexts[below_(std::size(kTexts))];
  }

  std::string Composite(const internal::TypeInfo& type) {
    const bool is_list = type.kind == TypeKind::kVector || type.kind == TypeKind::kOptional;
    const size_t count =
        is_list ? below_(type.kind == TypeKind::kVector ? 4 : 2) : type.elements.size();
    std::string bytes;
    for (size_t i = 0; i < count; ++i) {
      const internal::TypeInfo& element = *type.elements[is_list ? 0 : i];
      if (type.kind != TypeKind::kTuple) {
        internal::AppendSized(Value(element), bytes);
      } else if (element.kind == TypeKind::kSigned || element.kind == TypeKind::kUnsigned) {
        bytes += Value(element);
      } else {
        internal::AppendEscaped(Value(element), bytes);
      }
    }
    return bytes;
  }

  std::string Serialized(const internal::TypeInfo& type) {
    const Message* const prototype = FullMessageOf(type);
    if (prototype == nullptr) return {};
    const std::unique_ptr<Message> message(prototype->New());
    Fill(*message, 0);
    return internal::SerializeDeterministically(*message);
  }

  void Fill(Message& message, int depth) {
    const auto& type = *message.GetDescriptor();
    // Timestamp, Any and the like have rules of their own, and are valid when empty.
    if (type.file()->package() == "google.protobuf") return;
    for (int i = 0; i < type.field_count(); ++i) {
      const FieldDescriptor& field = *type.field(i);
      // An entry of a map may not parse without its value.
      if (field.message_type() != nullptr && depth >= kGeneratedDepthMax &&
          &field != type.map_value())
        continue;
      uint64_t count = field.is_repeated() ? below_(3) : 1;
      if (field.containing_oneof() != nullptr) count = below_(2);
      for (; count > 0; --count) Add(message, field, depth);
      if (field.is_map()) DropRepeatedKey(message, field);
    }
  }

  void Add(Message& message, const FieldDescriptor& field, int depth) {
    using google::protobuf::Reflection;
    const Reflection& fields = *message.GetReflection();
    const std::string_view name = field.name();
    const auto put = [&](auto set, auto add, auto value) {
      (fields.*(field.is_repeated() ? add : set))(&message, &field, value);
    };
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_INT32:
        return put(&Reflection::SetInt32, &Reflection::AddInt32,
                   static_cast<int32_t>(Signed(name)));
      case FieldDescriptor::CPPTYPE_INT64:
        return put(&Reflection::SetInt64, &Reflection::AddInt64, Signed(name));
      case FieldDescriptor::CPPTYPE_UINT32:
        return put(&Reflection::SetUInt32, &Reflection::AddUInt32,
                   static_cast<uint32_t>(Number(name)));
      case FieldDescriptor::CPPTYPE_UINT64:
        return put(&Reflection::SetUInt64, &Reflection::AddUInt64, Number(name));
      case FieldDescriptor::CPPTYPE_DOUBLE:
        return put(&Reflection::SetDouble, &Reflection::AddDouble,
                   static_cast<double>(Signed(name)) / 2);
      case FieldDescriptor::CPPTYPE_FLOAT:
        return put(&Reflection::SetFloat, &Reflection::AddFloat,
                   static_cast<float>(Signed(name)) / 2);
      case FieldDescriptor::CPPTYPE_BOOL:
        return put(&Reflection::SetBool, &Reflection::AddBool, below_(2) == 0);
      case FieldDescriptor::CPPTYPE_ENUM: {
        const auto count = static_cast<uint64_t>(field.enum_type()->value_count());
        return put(&Reflection::SetEnum, &Reflection::AddEnum,
                   field.enum_type()->value(static_cast<int>(below_(count))));
      }
      case FieldDescriptor::CPPTYPE_STRING:
        return field.is_repeated() ? fields.AddString(&message, &field, Text(name))
                                   : fields.SetString(&message, &field, Text(name));
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return Fill(*(field.is_repeated() ? fields.AddMessage(&message, &field)
                                          : fields.MutableMessage(&message, &field)),
                    depth + 1);
    }
  }

  const RequestGenerator& memory_;
  const Below below_;
};

RequestGenerator::RequestGenerator(Handlers handlers) : handlers_(handlers) {
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    if (CanGenerate(*versions.rbegin()->second.type.key)) methods_.push_back(name);
  }
}

Request<std::string> RequestGenerator::Generate(Below below) const {
  const std::string& name = methods_[below(methods_.size())];
  const Handlers::Handler& handler = *handlers_.Find(Handlers::Kind::kMethod, name);
  const std::string message = Draw(*this, below).Value(*handler.type.key);
  return {handler.is_query, internal::EncodeRequest(name, message),
          handler.key_of ? handler.key_of(message) : std::nullopt};
}

void RequestGenerator::Learn(std::string_view request, std::string_view result) {
  const internal::TypeInfo& type =
      *handlers_.Find(Handlers::Kind::kMethod, SplitRequest(request).method)->type.value;
  const absl::StatusOr<std::string_view> bytes = internal::DecodeResult(result);
  if (!bytes.ok()) return;
  if (type.kind == TypeKind::kUnsigned)
    Remember(Codec<uint64_t>::Decode(*bytes).value_or(0), numbers_[""]);
  const Message* const prototype = FullMessageOf(type);
  if (prototype == nullptr) return;
  const std::unique_ptr<Message> response(prototype->New());
  if (!response->ParseFromArray(bytes->data(), static_cast<int>(bytes->size()))) return;
  const auto& fields = *response->GetReflection();
  std::vector<const FieldDescriptor*> set;
  fields.ListFields(*response, &set);
  for (const FieldDescriptor* const field : set) {
    const std::string name(field->name());
    if (field->is_repeated()) continue;
    // Sums would grow without bound if they came back as amounts.
    const bool is_id = name == "id" || name.ends_with("_id") || name == "cursor";
    if (field->type() == FieldDescriptor::TYPE_STRING)
      Remember(fields.GetString(*response, field), texts_[name]);
    if (is_id && field->cpp_type() == FieldDescriptor::CPPTYPE_UINT64)
      Remember(fields.GetUInt64(*response, field), numbers_[name]);
    if (is_id && field->cpp_type() == FieldDescriptor::CPPTYPE_INT64)
      Remember(static_cast<uint64_t>(std::max<int64_t>(0, fields.GetInt64(*response, field))),
               numbers_[name]);
  }
}

}  // namespace lockstep::service
