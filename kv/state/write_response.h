// WriteResponse: decides how much of a write's response a replica builds, and where it goes.
#ifndef LOCKSTEP_KV_STATE_WRITE_RESPONSE_H_
#define LOCKSTEP_KV_STATE_WRITE_RESPONSE_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/machine/state_machine.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/response_bound.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {

// Every replica builds a response up to the size that a session keeps. Only the replica whose
// client waits builds more. Lives for one Apply, and does not suspend.
class WriteResponse final {
 public:
  WriteResponse(machine::ApplyContext& context, const ResponseLimits& limits);

  // Null unless the serialized request is capped (capped_write.h).
  ResponseBound* BoundOf(std::string_view request, const Head& head);
  // The result of a write that is over its cap. Tells the waiting client what it needs.
  std::string AskForRoom();

  ResponseMeter* meter() { return &meter_; }
  // Returns the result of Apply, which is the same on all replicas, and answers the waiting client.
  std::string Finish(const google::protobuf::MessageLite& response);
  // The same with a function that encodes the outcome. It is called at most once, and may suspend.
  std::string FinishWith(absl::FunctionRef<std::string()> encode);

 private:
  machine::ApplyContext& context_;
  const size_t kept_bytes_max_;
  const bool is_awaited_;
  const size_t built_bytes_max_;
  ResponseMeter meter_;
  std::optional<ResponseBound> bound_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_WRITE_RESPONSE_H_
