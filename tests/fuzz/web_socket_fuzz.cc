// WebSockets as a server reads them: the same messages come out wherever the bytes are split, none
// is larger than allowed, and the reader ends where there is a fault.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/check.h"
#include "framework/edge/http/web_socket.h"

namespace {

using lockstep::edge::WebSocketReader;

constexpr size_t kStreamBytesMax = 300;

std::vector<std::string> MessagesIn(std::string_view bytes, size_t piece) {
  WebSocketReader reader(kStreamBytesMax);
  std::vector<std::string> all;
  while (!bytes.empty()) {
    reader.Feed(bytes.substr(0, piece));
    bytes.remove_prefix(std::min(piece, bytes.size()));
    while (const auto message = reader.Next()) {
      CHECK_LE(message->payload.size(), kStreamBytesMax);
      CHECK(!reader.fault());
      all.push_back(std::to_string(static_cast<int>(message->kind)) + message->payload);
    }
  }
  if (reader.fault()) all.push_back("fault " + std::to_string(static_cast<int>(*reader.fault())));
  return all;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const std::vector<std::string> whole = MessagesIn(bytes, SIZE_MAX);
  CHECK(MessagesIn(bytes, 1) == whole);
  CHECK(MessagesIn(bytes, 1 + size % 17) == whole);
  return 0;
}
