// The pages of the stored recall index: what decodes survives a round trip, and names no slot
// outside its segment.
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/segment_format.h"
#include "framework/base/check.h"

namespace lockstep::docs::memory {
namespace {

template <typename Decode, typename Encode>
void CheckRoundTrip(std::string_view bytes, const Decode& decode, const Encode& encode) {
  const auto decoded = decode(bytes);
  if (!decoded) return;
  const std::string encoded = encode(*decoded);
  const auto again = decode(encoded);
  CHECK(again && encode(*again) == encoded);
}

void CheckPage(std::string_view bytes) {
  const auto encode = [](const auto& decoded) { return decoded.Encode(); };
  CheckRoundTrip(bytes, SortedItems::Decode, encode);
  CheckRoundTrip(bytes, SegmentHeader::Decode, encode);
  CheckRoundTrip(bytes, DecodeIndexManifest, EncodeIndexManifest);
  const SegmentHeader header{.first = 2, .end = 100};
  CheckRoundTrip(
      bytes, [&](std::string_view page) { return DecodeEntries(page, header.first, header.end); },
      [&](const std::vector<ScopeIndex::Entry>& entries) {
        for (const auto& entry : entries) CHECK(entry.next == kNoSlot || entry.next < header.end);
        return EncodeEntries(entries, header.first);
      });
  Slot least = header.first;
  DecodePostings(bytes, header, [&](const StoredPosting& one) {
    CHECK(one.slot >= least && one.slot < header.end);
    least = one.slot + 1;
  });
}

}  // namespace
}  // namespace lockstep::docs::memory

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::docs::memory::CheckPage({reinterpret_cast<const char*>(data), size});
  return 0;
}
