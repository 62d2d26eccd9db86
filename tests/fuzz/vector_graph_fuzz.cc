// The saved links of a graph: what loads is saved as the same bytes, and is safe to search and
// grow.
#include <string>
#include <string_view>

#include "docs-memory/vector/hnsw_graph.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

void CheckGraph(std::string_view bytes) {
  const VectorSpace space(Metric::kEuclidean, 1);
  HnswGraph graph(space);
  NumberReader reader(bytes);
  if (!graph.LoadLinks(reader)) return;
  std::string saved;
  graph.SaveLinks(saved);
  CHECK(saved + std::string(reader.rest()) == bytes);
  for (HnswGraph::Node node = 1; node < graph.size(); node += 2)
    graph.Revive(node, space.Encode({1.0 * node}));
  graph.PlaceDeadNodes();
  graph.RelinkStrandedNodes();
  const HnswGraph::Node added = graph.Add(space.Encode({0.5}));
  for (const HnswGraph::Node node : graph.Search(space.Encode({2.0}), 10))
    CHECK(node == added || node % 2 == 1);
}

}  // namespace
}  // namespace lockstep::docs

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockstep::docs::CheckGraph({reinterpret_cast<const char*>(data), size});
  return 0;
}
