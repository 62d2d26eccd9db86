#include "framework/service/value_check.h"

#include <google/protobuf/message.h>

namespace lockstep::service {

std::optional<gateway::Flaw> ValueFlaw(const internal::TypeInfo& type, std::string_view bytes,
                                       std::optional<gateway::JsonFormRules> json) {
  using Kind = internal::TypeInfo::Kind;
  if (type.kind == Kind::kProtobuf && json) {
    if (const auto* message = dynamic_cast<const google::protobuf::Message*>(&type.prototype())) {
      if (auto flaw = gateway::JsonFlaw(*message->GetDescriptor(), bytes, *json)) return flaw;
    }
  }
  if (type.decodes != nullptr && !type.decodes(bytes)) {
    return gateway::Flaw{
        "does not decode; look for invalid UTF-8, deep nesting or a missing required field"};
  }
  if (type.kind != Kind::kTuple) return std::nullopt;
  for (const internal::TypeInfo* element : type.elements) {
    if (element->kind == Kind::kSigned || element->kind == Kind::kUnsigned) {
      bytes.remove_prefix(sizeof(uint64_t));
    } else if (auto flaw = ValueFlaw(*element, internal::TakeEscaped(bytes).value(), json)) {
      return flaw;
    }
  }
  return std::nullopt;
}

}  // namespace lockstep::service
