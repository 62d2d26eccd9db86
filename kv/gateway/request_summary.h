// RequestSummary: a request as JSON of bounded size, without its values and passwords.
#ifndef LOCKSTEP_KV_GATEWAY_REQUEST_SUMMARY_H_
#define LOCKSTEP_KV_GATEWAY_REQUEST_SUMMARY_H_

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace lockstep::kv {

// Knows etcd's methods and those of the services Admin and Ranges. Not shared by threads.
class RequestSummary final {
 public:
  RequestSummary();
  RequestSummary(const RequestSummary&) = delete;
  RequestSummary& operator=(const RequestSummary&) = delete;
  ~RequestSummary();

  // A JSON object in UTF-8, spelled as by MessageJson. To stay within `bytes_max` and a few KiB for
  // closing brackets, long keys are shortened first, then the last fields left out; it has
  // "truncated":true then. "": the method is unknown, or the message malformed.
  std::string Of(std::string_view method, std::string_view message, size_t bytes_max);

 private:
  struct Types;
  std::unique_ptr<Types> types_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_GATEWAY_REQUEST_SUMMARY_H_
