// RequestGenerator: requests for a typed service, made from the types of its methods, for
// simulations.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_REQUEST_GENERATOR_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_REQUEST_GENERATOR_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

// Values are few and small, so that calls meet at the same keys. A field often gets a value that a
// field of the same name had in a recent response, so that an id which the service has made is
// used.
class RequestGenerator final {
 public:
  // Returns a random number below its argument.
  using Below = absl::FunctionRef<uint64_t(uint64_t)>;

  explicit RequestGenerator(Handlers handlers);

  // False if every method takes a Cap'n Proto message or a type with a codec of its own.
  bool has_methods() const { return !methods_.empty(); }
  // REQUIRES: has_methods().
  Request<std::string> Generate(Below below) const;
  void Learn(std::string_view request, std::string_view result);

 private:
  class Draw;

  const Handlers handlers_;
  std::vector<std::string> methods_;
  std::map<std::string, std::deque<uint64_t>, std::less<>> numbers_;  // by field name
  std::map<std::string, std::deque<std::string>, std::less<>> texts_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_REQUEST_GENERATOR_H_
