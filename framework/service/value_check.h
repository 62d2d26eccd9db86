// Whether an encoded value can be read back, and rendered as JSON.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_VALUE_CHECK_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_VALUE_CHECK_H_

#include <optional>
#include <string_view>

#include "framework/gateway/json_form.h"
#include "lockstep/type_info.h"

namespace lockstep::service {

// Without `json`, the value only has to decode.
std::optional<gateway::Flaw> ValueFlaw(const internal::TypeInfo& type, std::string_view bytes,
                                       std::optional<gateway::JsonFormRules> json);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_VALUE_CHECK_H_
