// DocumentGraph: which documents have which node of a graph of vectors of one length.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_DOCUMENT_GRAPH_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_DOCUMENT_GRAPH_H_

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "docs-memory/vector/hnsw_graph.h"

namespace lockstep::docs {

// Equal vectors share a node: many copies of one vector would link only to each other and trap
// searches. A node is recognised by a 64-bit hash of its vector. Ids are keys (bson/compare.h).
// Const calls may run concurrently.
class DocumentGraph final {
 public:
  explicit DocumentGraph(const VectorSpace& space) : space_(space), graph_(space) {}

  size_t documents() const { return node_of_id_.size(); }
  size_t nodes() const { return graph_.size(); }
  size_t dead_nodes() const { return graph_.dead(); }

  // Replaces the document's vector, if it had one.
  void Put(const std::string& id, const VectorComponents& vector);
  void Remove(const std::string& id);
  // Up to `count` ids, the nearest first.
  std::vector<std::string> Search(const VectorComponents& vector, size_t count,
                                  size_t breadth) const;

  // Appends links and hashes; neither ids nor vectors.
  void Save(std::string& out) const;
  // To load: Load, PutIfKnown for every document, FinishLoad. If Load returns false, the bytes are
  // no graph and the object must be discarded.
  bool Load(NumberReader& reader);
  // False: no node has this vector, and nothing is done.
  bool PutIfKnown(const std::string& id, const VectorComponents& vector);
  void FinishLoad();

 private:
  using Node = HnswGraph::Node;

  void Attach(const std::string& id, Node node, std::string_view encoded);
  bool HasDocuments(Node node) const;

  const VectorSpace space_;
  HnswGraph graph_;
  std::unordered_map<uint64_t, Node> node_of_hash_;
  std::unordered_map<std::string, Node> node_of_id_;
  std::set<std::pair<Node, std::string_view>> ids_by_node_;  // views of the keys of node_of_id_
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_DOCUMENT_GRAPH_H_
