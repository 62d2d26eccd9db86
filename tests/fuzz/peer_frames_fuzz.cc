// What peers say to each other, as bytes. The first line of an input says what the rest is:
//   frame KIND SEED OFFSET BITS...   a frame drawn from the seed, with damage and a good checksum
//   body                             a frame with this body and a good checksum
// and anything else goes to the decoder as it is, in pieces. Whatever comes is a frame or an error;
// a frame that was decoded comes back from its own bytes as it is.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/limits.h"
#include "framework/replica/hash_comparison.h"
#include "framework/wire/codec.h"
#include "framework/wire/frame_format.h"
#include "workloads/replication/arbitrary.h"
#include "workloads/replication/frame_text.h"

namespace {

using namespace lockstep;  // NOLINT(google-build-using-namespace)

constexpr size_t kInputBytesMax = size_t{64} * 1024;

std::string Framed(std::string body) {
  body.resize(std::max<size_t>(1, (body.size() + wire::kAlignment - 1) / wire::kAlignment) *
              wire::kAlignment);
  wire::FrameHeader header{static_cast<uint32_t>(body.size()), wire::kFrameMagic,
                           wire::kFrameVersion, 0};
  header.checksum = wire::FrameChecksum(header, body);
  return std::string(reinterpret_cast<const char*>(&header), sizeof(header)) + body;
}

std::string Drawn(const std::string& line) {
  std::vector<uint64_t> numbers;
  for (const absl::string_view word : absl::StrSplit(line, ' ')) {
    uint64_t number = 0;
    if (absl::SimpleAtoi(word, &number)) numbers.push_back(number);
  }
  numbers.resize(std::max<size_t>(numbers.size(), 2));
  std::string bytes;
  wire::EncodeFrame(
      wire::Arbitrary(numbers[1]).AnyFrame(numbers[0] % std::variant_size_v<wire::Frame>), &bytes);
  std::string body = bytes.substr(sizeof(wire::FrameHeader));
  for (size_t i = 2; i + 1 < numbers.size(); i += 2) {
    char& one = body[numbers[i] % body.size()];
    one = static_cast<char>(one ^ static_cast<char>(numbers[i + 1]));
  }
  return Framed(std::move(body));
}

std::string BytesOf(const std::string& text) {
  const size_t end = std::min(text.find('\n'), text.size());
  const std::string first = text.substr(0, end);
  if (absl::StartsWith(first, "frame ")) return Drawn(first);
  if (first == "body") return Framed(text.substr(std::min(end + 1, text.size())));
  return text;
}

// A replica also parses the keys of a report, and looks up its indexes.
void Compare(const wire::StateReport& report) {
  replica::DifferingKey(report.keys, std::string_view(report.keys).substr(report.keys.size() / 2));
  if (report.hashes.empty()) return;
  replica::HashHistory history;
  for (int i = 0; i < 8; ++i) history.Add({});
  replica::HashComparison comparison(history);
  comparison.Take(report);
  CHECK(!comparison.differs() || comparison.equal_at() < comparison.differs_at());
  CHECK(!comparison.MakeReport().hashes.empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > kInputBytesMax) return 0;
  const std::string bytes = BytesOf(std::string(reinterpret_cast<const char*>(data), size));
  wire::FrameDecoder decoder;
  const size_t piece = 1 + size % 97;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    decoder.Feed(std::string_view(bytes).substr(at, piece));
    for (;;) {
      const auto frame = decoder.Next();
      CHECK(frame.ok() || absl::IsInvalidArgument(frame.status()) ||
            absl::IsFailedPrecondition(frame.status()))
          << frame.status().ToString();
      if (!frame.ok()) return 0;
      if (!*frame) break;
      if (const auto* report = std::get_if<wire::StateReport>(&**frame)) Compare(*report);
      std::string again;
      wire::EncodeFrame(**frame, &again);
      wire::FrameDecoder second;
      second.Feed(again);
      const auto back = second.Next();
      CHECK(back.ok() && back->has_value());
      CHECK(wire::FrameText::Of(**back) == wire::FrameText::Of(**frame));
    }
  }
  return 0;
}
