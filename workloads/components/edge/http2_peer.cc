#include "workloads/components/edge/http2_peer.h"

#include <nghttp2/nghttp2.h>

#include <memory>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "workloads/components/trial.h"

namespace lockstep::components {

Http2Peer::Http2Peer(std::unique_ptr<runtime::Stream> stream) : stream_(std::move(stream)) {
  nghttp2_hd_inflater* inflater = nullptr;
  CHECK_EQ(nghttp2_hd_inflate_new(&inflater), 0);
  inflater_.reset(inflater, nghttp2_hd_inflate_del);
}

void Http2Peer::Collect(Fiber& fiber, Duration time) {
  const Received received = Receive(fiber, *stream_, time);
  is_closed = received.has_ended;
  unread_ += received.bytes;
  if (unread_.starts_with(frames::kMagic)) unread_.erase(0, sizeof(frames::kMagic) - 1);
  for (const frames::ParsedFrame& frame : frames::ParseFrames(unread_)) {
    unread_.erase(0, 9 + frame.payload.size());
    Seen& seen = streams[frame.stream];
    if (frame.type == frames::kData) seen.data += frame.payload;
    if (frame.type == frames::kHeaders) Decode(frame.payload, seen);
    if (frame.type <= frames::kHeaders && (frame.flags & frames::kEndStream) != 0)
      seen.has_ended = true;
    if (frame.type == frames::kReset) seen.reset = static_cast<uint8_t>(frame.payload.at(3));
    if (frame.type == frames::kGoAway) go_away = static_cast<uint8_t>(frame.payload.at(7));
    if (frame.type == frames::kPing && frame.flags == 0) ++pings;
  }
}

void Http2Peer::Decode(std::string_view block, Seen& seen) {
  auto* const inflater = static_cast<nghttp2_hd_inflater*>(inflater_.get());
  for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
    nghttp2_nv field;
    const ssize_t taken = nghttp2_hd_inflate_hd2(
        inflater, &field, &flags, reinterpret_cast<const uint8_t*>(block.data()), block.size(), 1);
    CHECK_GE(taken, 0) << "malformed HTTP/2 headers";
    block.remove_prefix(static_cast<size_t>(taken));
    if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0)
      seen.headers[std::string(field.name, field.name + field.namelen)].assign(
          field.value, field.value + field.valuelen);
  }
  nghttp2_hd_inflate_end_headers(inflater);
}

std::string AsGzip(const std::string& bytes) {
  const auto little_endian = [](uint32_t number) {
    const std::string big = frames::Be32(number);
    return std::string(big.rbegin(), big.rend());
  };
  uint32_t crc = ~0U;
  for (const unsigned char byte : bytes) {
    crc ^= byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) * 0xEDB88320);
  }
  const auto size = static_cast<uint32_t>(bytes.size());
  return std::string("\x1f\x8b\x08\0\0\0\0\0\0\x03\x01", 11) + little_endian(size | ~size << 16) +
         bytes + little_endian(~crc) + little_endian(size);
}

}  // namespace lockstep::components
