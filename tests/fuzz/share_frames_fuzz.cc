// Bytes on a store's socket: frames are taken or refused, and a message that was accepted survives
// being written and read again.
#include <string>
#include <string_view>

#include "docs-memory/share/channel.h"
#include "docs-memory/share/messages.h"
#include "framework/base/check.h"

namespace lockstep::docs::share {
namespace {

template <typename Decode, typename Encode>
void CheckRoundTrip(std::string_view payload, Decode decode, Encode encode) {
  const auto message = decode(payload);
  if (!message.ok()) return;
  const std::string written = encode(*message);
  const auto again = decode(written);
  CHECK_OK(again.status());
  CHECK(encode(*again) == written);
}

void CheckPayload(std::string_view payload) {
  CheckRoundTrip(payload, DecodeRequest, EncodeRequest);
  CheckRoundTrip(payload, DecodeReply, EncodeReply);
}

void CheckFrames(std::string_view input) {
  std::string_view rest = input;
  std::string written;
  while (const auto frame = TakeFrame(rest, kPayloadBytesMax).value_or(std::nullopt)) {
    CheckPayload(frame->payload);
    AppendFrame(frame->number, frame->payload, written);
  }
  CHECK(written.append(rest) == input);
  CheckPayload(input);
}

}  // namespace
}  // namespace lockstep::docs::share

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::docs::share::CheckFrames({reinterpret_cast<const char*>(data), size});
  return 0;
}
