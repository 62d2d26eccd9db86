// PartitionMap: which partition has which keys. It is a hint: only a partition's Apply decides.
#ifndef LOCKSTEP_KV_PARTITIONS_PARTITION_MAP_H_
#define LOCKSTEP_KV_PARTITIONS_PARTITION_MAP_H_

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

struct Partition final {
  GroupId group;
  Span range;  // empty for a spare, which a merge has emptied or a split will fill
  uint64_t epoch = 1;
  std::vector<NodeId> nodes{};  // that serve it, the preferred leader first; empty: all members

  // For messages: "partition 7". It omits the bounds, because those are stored keys of any tenant.
  std::string Name() const;
};

// A value.
class PartitionMap final {
 public:
  // REQUIRES: each begins where the one before it ends.
  explicit PartitionMap(std::vector<Partition> partitions,
                        const std::vector<Partition>& spares = {});

  // INVALID_ARGUMENT: the key is outside every partition. The pointer is good as long as the map.
  absl::StatusOr<const Partition*> Find(std::string_view key) const;
  // The pieces of the span that lie in partitions, in key order.
  std::vector<std::pair<const Partition*, Span>> Cut(const Span& span) const;

  // Also of a spare. Null: the group is unknown.
  const std::vector<NodeId>* NodesOf(GroupId group) const;
  const std::vector<Partition>& partitions() const { return partitions_; }

 private:
  std::vector<Partition>::const_iterator FirstEndingAfter(std::string_view key) const;

  std::vector<Partition> partitions_;
  std::map<GroupId, std::vector<NodeId>> nodes_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_PARTITION_MAP_H_
