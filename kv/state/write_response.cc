#include "kv/state/write_response.h"

#include <algorithm>

#include "framework/base/check.h"
#include "kv/state/capped_write.h"

namespace lockstep::kv {

WriteResponse::WriteResponse(machine::ApplyContext& context, const ResponseLimits& limits)
    : context_(context),
      kept_bytes_max_(std::min(context.result_bytes_max(), limits.result_bytes_max)),
      is_awaited_(context.is_awaited()),
      built_bytes_max_(std::max(kept_bytes_max_, is_awaited_ ? limits.bytes_max : 0)),
      meter_(built_bytes_max_) {}

ResponseBound* WriteResponse::BoundOf(std::string_view request, const Head& head) {
  const size_t cap = TakeWriteCap(request);
  if (cap == kNoWriteCap || context_.protocol_version() < kCappedWritesVersion) return nullptr;
  return &bound_.emplace(context_.store(), head, cap, is_awaited_ ? built_bytes_max_ : 0);
}

std::string WriteResponse::AskForRoom() {
  CHECK(bound_.has_value() && bound_->is_over_cap());
  std::string result = EncodeRefusal(kWriteNeedsRoom);
  if (!is_awaited_) return result;
  // The keys may grow until the next attempt. No response exceeds the meter's limit.
  const size_t bytes = bound_->bytes() + bound_->bytes() / 8;
  const NeededRoom needed = bytes < built_bytes_max_ ? NeededRoom{bytes, bytes}
                                                     : NeededRoom{built_bytes_max_, kNoWriteCap};
  context_.Answer(result + needed.Encode());
  return result;
}

std::string WriteResponse::Finish(const google::protobuf::MessageLite& response) {
  return FinishWith([&] { return EncodeResponse(response); });
}

std::string WriteResponse::FinishWith(absl::FunctionRef<std::string()> encode) {
  if (meter_.peak_bytes() <= kept_bytes_max_) return encode();
  if (is_awaited_) {
    context_.Answer(meter_.is_exceeded() ? EncodeRefusal(meter_.refusal()) : encode());
  }
  return EncodeRefusal(kResponseNotKept);
}

}  // namespace lockstep::kv
