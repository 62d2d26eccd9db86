// A stored type: what is decoded encodes to the same bytes, and can be compared.
#include <cstdint>

#include "framework/calls/type_changes.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto graph = lockstep::service::TypeGraph::Decode(bytes);
  if (!graph) return 0;
  CHECK(graph->Encode() == bytes);
  lockstep::service::BreakingChange(*graph, *graph);
  return 0;
}
