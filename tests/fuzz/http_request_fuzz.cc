// HTTP/1.1 as a server reads it: the same requests come out wherever the bytes are split, and each
// of them is read again as it was when it is written out.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/access/credentials.h"
#include "framework/access/web_policy.h"
#include "framework/base/check.h"
#include "framework/edge/host_names.h"
#include "framework/edge/http/http_message.h"
#include "framework/edge/http/retry_policy.h"

namespace {

using lockstep::edge::HttpReader;
using lockstep::edge::HttpRequest;

struct Taken final {
  HttpRequest request;
  bool keep_alive = false;
};

std::vector<Taken> RequestsIn(std::string_view bytes, size_t piece) {
  HttpReader reader(HttpReader::Side::kServer, {});
  std::vector<Taken> all;
  while (!bytes.empty()) {
    const size_t count = std::min(piece, bytes.size());
    reader.Feed(bytes.substr(0, count));
    bytes.remove_prefix(count);
    while (reader.is_done()) {
      Taken& taken = all.emplace_back();
      taken.request = reader.TakeRequest(&taken.keep_alive);
    }
    if (reader.refusal()) {
      CHECK_GE(reader.refusal()->status, 400);
      break;
    }
    if (reader.has_header()) (void)reader.body_bytes_announced();
  }
  return all;
}

void CheckSame(const Taken& a, const Taken& b) {
  CHECK(a.request.method == b.request.method);
  CHECK(a.request.target == b.request.target);
  CHECK(a.request.headers.all() == b.request.headers.all());
  CHECK(a.request.body == b.request.body);
  CHECK_EQ(a.request.minor_version, b.request.minor_version);
  CHECK_EQ(a.keep_alive, b.keep_alive);
}

void CheckWrittenOut(const HttpRequest& request) {
  const HttpRequest plain{request.method, request.target, {}, request.body};
  const std::vector<Taken> again = RequestsIn(EncodeRequest(plain, "host"), SIZE_MAX);
  CHECK_EQ(again.size(), 1u);
  CHECK(again[0].request.method == request.method);
  CHECK(again[0].request.target == request.target);
  CHECK(again[0].request.body == request.body);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const std::vector<Taken> whole = RequestsIn(bytes, SIZE_MAX);
  for (const size_t piece : {size_t{1}, 1 + size % 17}) {
    const std::vector<Taken> pieces = RequestsIn(bytes, piece);
    CHECK_EQ(pieces.size(), whole.size());
    for (size_t i = 0; i < whole.size(); ++i) CheckSame(whole[i], pieces[i]);
  }
  for (const Taken& one : whole) {
    (void)one.request.path();
    (void)one.request.Parameter("a").status();
    CheckWrittenOut(one.request);
    const std::string_view token = lockstep::access::BearerToken(one.request);
    CHECK(one.request.headers.Find("Authorization").value_or("").ends_with(token));
  }
  CHECK(bytes.find(lockstep::edge::WithoutPort(bytes)) != bytes.npos);
  CHECK(!lockstep::edge::IsLoopback(std::string(bytes) + ".example"));
  lockstep::access::ParseOrigins(bytes).IgnoreError();
  lockstep::edge::HttpHeaders headers;
  headers.Add("Retry-After", bytes);
  const lockstep::Duration pause = lockstep::edge::RetryAfter(headers, lockstep::WallTime());
  CHECK(pause.count() >= 0 && pause <= lockstep::edge::kRetryAfterMax);
  return 0;
}
