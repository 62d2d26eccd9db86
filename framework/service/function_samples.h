// Tells whether a key function or the function of an index has changed, by its results for the
// values of sample_values.h.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_FUNCTION_SAMPLES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_FUNCTION_SAMPLES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "framework/service/handlers.h"
#include "framework/service/sample_values.h"

namespace lockstep::service {

// It is stored.
struct FunctionRecord final {
  uint32_t version = 0;  // of the service when it was made
  // The encoded TypeGraph of the function's argument. Empty: a method has no key function.
  std::string argument{};
  std::vector<uint16_t> results{};  // by sample
};

// A hash of what the handler's function returns, or 0 if it throws or cannot read the sample.
uint16_t ResultOfFunction(Handlers handlers, const Handlers::Handler& handler,
                          const Sample& sample);
// The type of the function's argument.
TypeGraph ArgumentOf(const Handlers::Handler& handler);

FunctionRecord SampleFunction(Handlers handlers, const Handlers::Handler& handler,
                              uint32_t version);
// Describes a difference. A sample that either function rejects does not count, because no call
// with it has reached a wrong place. Throws StoreFailed if the record is malformed.
std::optional<std::string> ChangeOfFunction(const FunctionRecord& record, Handlers handlers,
                                            const Handlers::Handler& handler);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_FUNCTION_SAMPLES_H_
