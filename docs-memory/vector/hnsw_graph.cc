#include "docs-memory/vector/hnsw_graph.h"

#include <cstdint>
// VectorSpace has the distances. hnswlib's own define global functions such as `cpuid`, and its
// prefetching reads past the end of a list of links.
#define NO_MANUAL_VECTORIZATION
// Keeps the linker from merging this copy with one that the embedding program has.
#define hnswlib lockstep_hnswlib
#include <hnswlib/hnswlib.h>

#include <cstdlib>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lockstep::docs {
namespace {

constexpr size_t kLinksPerNode = 16;   // M; twice as many on the lowest level
constexpr size_t kBuildBreadth = 100;  // efConstruction
constexpr size_t kInitialCapacity = 16;
constexpr size_t kLevelLimit = 16;

using Hnsw = hnswlib::HierarchicalNSW<float>;

std::span<HnswGraph::Node> LinksOf(const Hnsw& hnsw, HnswGraph::Node node, int level) {
  hnswlib::linklistsizeint* const list = hnsw.get_linklist_at_level(node, level);
  return {list + 1, hnsw.getListCount(list)};
}

// Appends a dead node without links, laid out as addPoint does it.
bool AppendEmptyNode(Hnsw& hnsw, size_t level) {
  const auto node = static_cast<HnswGraph::Node>(hnsw.cur_element_count);
  if (level > 0) {
    hnsw.linkLists_[node] = static_cast<char*>(std::calloc(level, hnsw.size_links_per_element_));
    if (hnsw.linkLists_[node] == nullptr) return false;
  }
  std::memset(hnsw.get_linklist0(node), 0, hnsw.size_data_per_element_);
  hnsw.setExternalLabel(node, node);
  hnsw.element_levels_[node] = static_cast<int>(level);
  ++hnsw.cur_element_count;
  hnsw.markDeletedInternal(node);
  if (hnsw.element_levels_[node] > hnsw.maxlevel_) {
    hnsw.maxlevel_ = hnsw.element_levels_[node];
    hnsw.enterpoint_node_ = node;
  }
  return true;
}

bool ReadLinks(NumberReader& reader, Hnsw& hnsw, HnswGraph::Node node, int level) {
  const uint64_t count = reader.Read(1, (level == 0 ? hnsw.maxM0_ : hnsw.maxM_) + 1);
  hnsw.setListCount(hnsw.get_linklist_at_level(node, level), static_cast<uint16_t>(count));
  for (HnswGraph::Node& link : LinksOf(hnsw, node, level)) {
    link = static_cast<HnswGraph::Node>(reader.Read(sizeof(link), hnsw.cur_element_count));
    if (hnsw.element_levels_[link] < level) return false;
  }
  return reader.ok();
}

}  // namespace

struct HnswGraph::Library final : hnswlib::SpaceInterface<float> {
  explicit Library(const VectorSpace& given) : space(given) {}
  size_t get_data_size() override { return space.vector_bytes(); }
  hnswlib::DISTFUNC<float> get_dist_func() override { return space.distance(); }
  void* get_dist_func_param() override { return &space; }

  VectorSpace space;
  Hnsw hnsw{this, kInitialCapacity, kLinksPerNode, kBuildBreadth};
};

HnswGraph::HnswGraph(const VectorSpace& space) : library_(std::make_unique<Library>(space)) {}
HnswGraph::~HnswGraph() = default;

size_t HnswGraph::size() const { return library_->hnsw.cur_element_count; }
size_t HnswGraph::dead() const { return library_->hnsw.num_deleted_; }

HnswGraph::Node HnswGraph::Add(std::string_view vector) {
  Hnsw& hnsw = library_->hnsw;
  const auto node = static_cast<Node>(size());
  if (node == hnsw.max_elements_) hnsw.resizeIndex(size() + size() / 2);
  // If the search for neighbours ends among dead nodes, hnswlib 0.6.2 takes the last element of an
  // empty vector. It adds the entry point to the neighbours only if that is dead, so we say it is.
  const Node entry = hnsw.enterpoint_node_;
  const bool hides_entry = dead() > 0 && !hnsw.isMarkedDeleted(entry);
  if (hides_entry) hnsw.markDeletedInternal(entry);
  hnsw.addPoint(vector.data(), node);
  if (hides_entry) hnsw.unmarkDeletedInternal(entry);
  // A node's label is its number, so the library's map of labels would only cost memory.
  hnsw.label_lookup_.clear();
  return node;
}

void HnswGraph::Kill(Node node) { library_->hnsw.markDeletedInternal(node); }

void HnswGraph::Revive(Node node, std::string_view vector) {
  Hnsw& hnsw = library_->hnsw;
  if (!hnsw.isMarkedDeleted(node)) return;
  vector.copy(hnsw.getDataByInternalId(node), hnsw.data_size_);
  hnsw.unmarkDeletedInternal(node);
}

std::vector<HnswGraph::Node> HnswGraph::Search(std::string_view vector, size_t count) const {
  auto found = library_->hnsw.searchKnn(vector.data(), count);
  std::vector<Node> nodes(found.size());
  for (; !found.empty(); found.pop())
    nodes[found.size() - 1] = static_cast<Node>(found.top().second);
  return nodes;
}

void HnswGraph::SaveLinks(std::string& out) const {
  const Hnsw& hnsw = library_->hnsw;
  base::AppendBigEndian(size(), sizeof(Node), out);
  for (Node node = 0; node < size(); ++node)
    out.push_back(static_cast<char>(hnsw.element_levels_[node]));
  for (Node node = 0; node < size(); ++node) {
    for (int level = 0; level <= hnsw.element_levels_[node]; ++level) {
      const std::span<Node> links = LinksOf(hnsw, node, level);
      out.push_back(static_cast<char>(links.size()));
      for (const Node link : links) base::AppendBigEndian(link, sizeof(link), out);
    }
  }
}

bool HnswGraph::LoadLinks(NumberReader& reader) {
  Hnsw& hnsw = library_->hnsw;
  const uint64_t count = reader.Read(sizeof(Node), reader.rest().size() / 2);
  hnsw.resizeIndex(count + count / 8 + kInitialCapacity);
  // Otherwise every process would draw the same few levels for the nodes that it adds.
  hnsw.level_generator_.discard(2 * count);
  while (size() < count) {
    if (!AppendEmptyNode(hnsw, reader.Read(1, kLevelLimit)) || !reader.ok()) return false;
  }
  for (Node node = 0; node < count; ++node) {
    for (int level = 0; level <= hnsw.element_levels_[node]; ++level) {
      if (!ReadLinks(reader, hnsw, node, level)) return false;
    }
  }
  return reader.ok();
}

void HnswGraph::PlaceDeadNodes() {
  const Hnsw& hnsw = library_->hnsw;
  std::vector<bool> is_placed(size());
  std::vector<Node> waiting;
  for (Node node = 0; node < size(); ++node) {
    is_placed[node] = !hnsw.isMarkedDeleted(node);
    if (!is_placed[node]) waiting.push_back(node);
  }
  const auto place = [&](Node node) {
    for (const Node link : LinksOf(hnsw, node, 0)) {
      if (!is_placed[link]) continue;
      std::memcpy(hnsw.getDataByInternalId(node), hnsw.getDataByInternalId(link), hnsw.data_size_);
      is_placed[node] = true;
      return true;
    }
    return false;
  };
  // Each round reaches one link further into regions that are wholly dead.
  constexpr int kRounds = 8;
  for (int round = 0; round < kRounds; ++round) std::erase_if(waiting, place);
}

void HnswGraph::RelinkStrandedNodes() {
  constexpr int64_t kLivingLinksMin = 4;
  Hnsw& hnsw = library_->hnsw;
  std::vector<bool> is_alive(size());
  for (Node node = 0; node < size(); ++node) is_alive[node] = !hnsw.isMarkedDeleted(node);
  for (Node node = 0; node < size(); ++node) {
    const std::span<Node> links = LinksOf(hnsw, node, 0);
    const int64_t living =
        std::count_if(links.begin(), links.end(), [&](Node link) { return is_alive[link]; });
    if (!is_alive[node] || living >= std::min(kLivingLinksMin, std::ssize(links))) continue;
    hnsw.repairConnectionsForUpdate(hnsw.getDataByInternalId(node), hnsw.enterpoint_node_, node,
                                    /*dataPointLevel=*/0, hnsw.maxlevel_);
  }
}

}  // namespace lockstep::docs
