// KeyHistory: all that was ever committed to a partitioned keyspace, whichever partition has it.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_KEY_HISTORY_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_KEY_HISTORY_H_

#include <map>
#include <string>
#include <vector>

#include "kv/partitions/client/client.h"
#include "workloads/cluster/partition/partition_model.h"

namespace lockstep::mixed {

class KeyHistory final {
 public:
  // For puts and deletions.
  void Commit(const google::protobuf::RepeatedPtrField<ranges::v1::Write>& writes,
              ranges::Stamp stamp) {
    using ranges::v1::Write;
    for (const Write& write : writes) {
      if (write.op() == Write::PUT) {
        keys_[write.key()][stamp] = write.value();
        continue;
      }
      for (const ranges::Change& row : Rows(SpanOf(write), stamp)) {
        keys_[row.key].erase(stamp);
        if (!Rows(system::OnlyKey(row.key), stamp).empty()) keys_[row.key][stamp].reset();
      }
    }
  }

  // By key, and then by stamp.
  std::vector<ranges::Change> Changes(const ranges::Span& span, ranges::Stamp after,
                                      ranges::Stamp until) const {
    std::vector<ranges::Change> changes;
    for (const auto& [key, versions] : keys_) {
      if (!system::SpanHas(span, key)) continue;
      for (const auto& [stamp, value] : versions) {
        if (after < stamp && stamp <= until) changes.push_back({key, value, stamp});
      }
    }
    return changes;
  }

  std::vector<ranges::Change> Rows(const ranges::Span& span, ranges::Stamp at) const {
    std::vector<ranges::Change> rows;
    for (const auto& [key, versions] : keys_) {
      if (!system::SpanHas(span, key) || versions.upper_bound(at) == versions.begin()) continue;
      const auto& [stamp, value] = *std::prev(versions.upper_bound(at));
      if (value) rows.push_back({key, value, stamp});
    }
    return rows;
  }

  static ranges::Span SpanOf(const ranges::v1::Write& write) {
    return write.op() == ranges::v1::Write::DELETE_RANGE ? ranges::Span{write.key(), write.value()}
                                                         : system::OnlyKey(write.key());
  }

 private:
  std::map<std::string, std::map<ranges::Stamp, std::optional<std::string>>> keys_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_KEY_HISTORY_H_
