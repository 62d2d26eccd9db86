// The stamps of a hub's document: what decodes survives a round trip, and a walk along its branches
// ends.
#include <string>

#include "docs-memory/hub/field_stamps.h"
#include "framework/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace docs = lockstep::docs;
  const auto stamps = docs::DecodeFieldStamps({reinterpret_cast<const char*>(data), size});
  if (!stamps.ok()) return 0;
  const std::string encoded = docs::EncodeFieldStamps(*stamps);
  const auto again = docs::DecodeFieldStamps(encoded);
  CHECK(again.ok() && docs::EncodeFieldStamps(*again) == encoded);
  docs::Viewpoint viewpoint;
  for (const docs::StoreBranch& branch : stamps->branches)
    stamps->See(branch.last, branch.last.node, false, viewpoint);
  stamps->SightOf(viewpoint, {1, 1});
  return 0;
}
