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
  // The deploy check passes stored rows, which another type may have written.
  constexpr char kMissingElement[] = "of the tuple is missing or cut short";
  for (const internal::TypeInfo* element : type.elements) {
    if (element->kind == Kind::kSigned || element->kind == Kind::kUnsigned) {
      if (bytes.size() < sizeof(uint64_t)) return gateway::Flaw{kMissingElement};
      bytes.remove_prefix(sizeof(uint64_t));
      continue;
    }
    const std::optional<std::string> own = internal::TakeEscaped(bytes);
    if (!own) return gateway::Flaw{kMissingElement};
    if (auto flaw = ValueFlaw(*element, *own, json)) return flaw;
  }
  return std::nullopt;
}

}  // namespace lockstep::service
