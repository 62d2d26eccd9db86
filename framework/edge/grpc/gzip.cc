#include "framework/edge/grpc/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/tunable.h"

namespace lockstep::edge {
namespace {

// Adding 16 selects the gzip wrapper (zlib.h, inflateInit2).
constexpr int kGzipWindowBits = MAX_WBITS + 16;
constexpr limits::Tunable<size_t> kFirstInflatedBytes{"grpc.first_inflated_bytes", 1024, 1, 64};

}  // namespace

absl::Status Gunzip(absl::string_view compressed, size_t bytes_max, std::string* out) {
  z_stream stream = {};
  CHECK_EQ(inflateInit2(&stream, kGzipWindowBits), Z_OK);
  size_t size = 0;
  out->clear();
  const absl::Cleanup end = [&] {
    inflateEnd(&stream);
    out->resize(size);
  };
  stream.next_in = reinterpret_cast<const Bytef*>(compressed.data());
  stream.avail_in = static_cast<uInt>(compressed.size());
  for (;;) {
    if (size == out->size()) out->resize(std::min(2 * size + kFirstInflatedBytes(), bytes_max + 1));
    stream.next_out = reinterpret_cast<Bytef*>(out->data() + size);
    stream.avail_out = static_cast<uInt>(out->size() - size);
    const int result = inflate(&stream, Z_NO_FLUSH);
    size = out->size() - stream.avail_out;
    if (size > bytes_max) return absl::ResourceExhaustedError("the content is too large");
    if (result == Z_OK) continue;
    if (result != Z_STREAM_END)
      return absl::InvalidArgumentError(stream.msg != nullptr ? stream.msg : "unexpected EOF");
    if (stream.avail_in == 0) return absl::OkStatus();
    inflateReset(&stream);
  }
}

}  // namespace lockstep::edge
