// CallRecord: what a message remembers of an outside call, to know it again (call_keys.h).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_CALL_RECORD_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_CALL_RECORD_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/edge/http/http_url.h"

namespace lockstep::service {

// Describes the first request that had a key. It is stored with the message (docs/formats.md), and
// its numbers are checksums.
struct CallRecord final {
  static constexpr size_t kFieldsMax = 32;

  uint32_t route = 0;    // of the method and the path
  uint64_t request = 0;  // of the whole URL and the body
  uint32_t host = 0;
  uint32_t shape = 0;        // of the names in the query and in a JSON or form body
  uint32_t later_shape = 0;  // of the last request with this key and another shape, or `shape`
  // The key's first use got a 2xx status, so the receiver drops whatever else has that key.
  bool was_accepted = false;
  // Two different calls have had the key, and only the receiver knows which one took effect.
  bool is_disputed = false;
  // The request was refused, so its key is still free.
  bool is_unsent = false;
  // Four bytes for each of the first fields of the query and a text body, also of `later_shape`.
  std::string fields{};
  // An attempt has sent the request again after a failure. That may have been another, equal call.
  bool was_repeated = false;
};

CallRecord RecordOfCall(std::string_view method, const edge::HttpUrl& url, std::string_view body);

// Adds the shape and the fields of a request that has the record's key and other field names.
void NoteLaterShape(CallRecord& record, const CallRecord& later);

// Whether `one` has each field of `target` that `other` has, and a further one. Counting them would
// not do, because two times that agree by chance would outweigh an amount.
bool IsCloserTo(const CallRecord& target, const CallRecord& one, const CallRecord& other);

// About as many as they take in a command.
size_t BytesOfCalls(const std::vector<CallRecord>& calls);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_CALL_RECORD_H_
