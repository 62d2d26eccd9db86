#include "docs-memory/vector/document_graph.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"

namespace lockstep::docs {

void DocumentGraph::Put(const std::string& id, const VectorComponents& vector) {
  const std::string encoded = space_.Encode(vector);
  const uint64_t hash = base::Checksum64(encoded);
  auto known = node_of_hash_.find(hash);
  if (known == node_of_hash_.end()) known = node_of_hash_.emplace(hash, graph_.Add(encoded)).first;
  Attach(id, known->second, encoded);
}

bool DocumentGraph::PutIfKnown(const std::string& id, const VectorComponents& vector) {
  const std::string encoded = space_.Encode(vector);
  const auto known = node_of_hash_.find(base::Checksum64(encoded));
  if (known == node_of_hash_.end()) return false;
  Attach(id, known->second, encoded);
  return true;
}

void DocumentGraph::Attach(const std::string& id, Node node, std::string_view encoded) {
  Remove(id);
  graph_.Revive(node, encoded);
  ids_by_node_.emplace(node, node_of_id_.emplace(id, node).first->first);
  CHECK_EQ(ids_by_node_.size(), node_of_id_.size());
  if (base::AreCostlyChecksOn()) CHECK_LE(nodes() - dead_nodes(), documents());
}

void DocumentGraph::Remove(const std::string& id) {
  const auto entry = node_of_id_.find(id);
  if (entry == node_of_id_.end()) return;
  const Node node = entry->second;
  ids_by_node_.erase({node, id});
  node_of_id_.erase(entry);
  if (!HasDocuments(node)) graph_.Kill(node);
}

bool DocumentGraph::HasDocuments(Node node) const {
  const auto first = ids_by_node_.lower_bound({node, ""});
  return first != ids_by_node_.end() && first->first == node;
}

std::vector<std::string> DocumentGraph::Search(const VectorComponents& vector, size_t count,
                                               size_t breadth) const {
  std::vector<std::string> ids;
  for (const Node node : graph_.Search(space_.Encode(vector), breadth)) {
    for (auto entry = ids_by_node_.lower_bound({node, ""});
         entry != ids_by_node_.end() && entry->first == node; ++entry) {
      if (ids.size() == count) return ids;
      ids.emplace_back(entry->second);
    }
  }
  return ids;
}

void DocumentGraph::Save(std::string& out) const {
  graph_.SaveLinks(out);
  std::vector<uint64_t> hashes(nodes());
  std::vector<bool> is_alive(nodes());
  for (const auto& [node, id] : ids_by_node_) is_alive[node] = true;
  for (const auto& [hash, node] : node_of_hash_) hashes[node] = is_alive[node] ? hash : 0;
  for (const uint64_t hash : hashes) base::AppendBigEndian(hash, sizeof(hash), out);
}

bool DocumentGraph::Load(NumberReader& reader) {
  if (!graph_.LoadLinks(reader)) return false;
  node_of_hash_.reserve(nodes());
  node_of_id_.reserve(nodes());
  for (Node node = 0; node < nodes(); ++node) {
    if (const uint64_t hash = reader.Read(sizeof(uint64_t)); hash != 0)
      node_of_hash_.emplace(hash, node);
  }
  return reader.ok();
}

void DocumentGraph::FinishLoad() {
  if (graph_.dead() == 0) return;
  graph_.PlaceDeadNodes();
  graph_.RelinkStrandedNodes();
}

}  // namespace lockstep::docs
