// The name of a C++ type, for messages and for the stored schema.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_TYPE_NAME_H_
#define LOCKSTEP_FRAMEWORK_CALLS_TYPE_NAME_H_

#include <cxxabi.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <typeinfo>

#include "absl/strings/str_replace.h"

namespace lockstep::service {

inline std::string TypeName(const std::type_info& type) {
  const std::unique_ptr<char, void (*)(void*)> name(
      abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), std::free);
  // Demanglers differ in this space.
  return absl::StrReplaceAll(name != nullptr ? name.get() : type.name(), {{" >", ">"}});
}

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_TYPE_NAME_H_
