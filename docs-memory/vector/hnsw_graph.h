// HnswGraph: hnswlib's graph of near vectors, behind an interface without its header.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_HNSW_GRAPH_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_HNSW_GRAPH_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/vector/number_reader.h"
#include "docs-memory/vector/vector_space.h"

namespace lockstep::docs {

// Nodes are numbered from 0. A dead node still guides searches, but is never a result. Vectors are
// encoded by the graph's VectorSpace. Const calls may run concurrently. Like a standard container,
// it raises a std::exception if memory runs out.
class HnswGraph final {
 public:
  using Node = uint32_t;

  explicit HnswGraph(const VectorSpace& space);
  ~HnswGraph();

  size_t size() const;
  size_t dead() const;

  Node Add(std::string_view vector);
  // REQUIRES: the node is alive.
  void Kill(Node node);
  // Gives a dead node back the vector that it was added with. Does nothing to a living one.
  void Revive(Node node, std::string_view vector);

  // Up to `count` living nodes, the nearest first. A greater count also finds nearer ones.
  std::vector<Node> Search(std::string_view vector, size_t count) const;

  // Appends the links, and no vectors.
  void SaveLinks(std::string& out) const;
  // Reads them into an empty graph; all nodes are dead then. False: the bytes are no graph, and the
  // object must be discarded.
  bool LoadLinks(NumberReader& reader);
  // After loading and reviving: gives each node that is still dead the vector of a neighbour.
  void PlaceDeadNodes();
  // After that: links anew the living nodes that depend on dead ones, whose places are guesses.
  void RelinkStrandedNodes();

 private:
  struct Library;
  const std::unique_ptr<Library> library_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_HNSW_GRAPH_H_
