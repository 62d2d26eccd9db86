#include "kv/partitions/partition_map.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"

namespace lockstep::ranges {

std::string Partition::Name() const { return absl::StrCat("partition ", group.value()); }

PartitionMap::PartitionMap(std::vector<Partition> partitions, const std::vector<Partition>& spares)
    : partitions_(std::move(partitions)) {
  CHECK(!partitions_.empty());
  for (size_t i = 1; i < partitions_.size(); ++i) {
    CHECK_EQ(partitions_[i - 1].range.end, partitions_[i].range.begin);
  }
  for (const Partition& one : partitions_) nodes_[one.group] = one.nodes;
  for (const Partition& one : spares) nodes_[one.group] = one.nodes;
}

const std::vector<NodeId>* PartitionMap::NodesOf(GroupId group) const {
  const auto found = nodes_.find(group);
  return found == nodes_.end() ? nullptr : &found->second;
}

std::vector<Partition>::const_iterator PartitionMap::FirstEndingAfter(std::string_view key) const {
  return std::partition_point(partitions_.begin(), partitions_.end(),
                              [key](const Partition& one) { return !one.range.EndsAfter(key); });
}

absl::StatusOr<const Partition*> PartitionMap::Find(std::string_view key) const {
  const auto found = FirstEndingAfter(key);
  if (found != partitions_.end() && found->range.Contains(key)) return &*found;
  const Span all{partitions_.front().range.begin, partitions_.back().range.end};
  return absl::InvalidArgumentError(absl::StrCat(
      "the key ", Shown(key), " is outside every partition: use keys from ", Shown(all)));
}

std::vector<std::pair<const Partition*, Span>> PartitionMap::Cut(const Span& span) const {
  std::vector<std::pair<const Partition*, Span>> pieces;
  for (auto one = FirstEndingAfter(span.begin); one != partitions_.end(); ++one) {
    Span piece = one->range.Intersection(span);
    if (piece.is_empty()) break;
    pieces.emplace_back(&*one, std::move(piece));
  }
  return pieces;
}

}  // namespace lockstep::ranges
