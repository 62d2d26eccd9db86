// PartitionModel: the reference model of one partition, on plain maps and without shortcuts.
//
// It predicts results byte for byte, because replicas of different releases must agree on them.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_PARTITION_MODEL_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_PARTITION_MODEL_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::system {

// A value. Nothing suspends.
class PartitionModel final {
 public:
  using Result = ranges::internal::Result;
  struct Version final {
    std::string id;
    std::optional<std::string> value;
  };
  struct Prepared final {
    ranges::Vote vote;
    ranges::Changes writes{};
    std::map<std::string, std::string> reads{};  // from begin to end
  };

  explicit PartitionModel(ranges::Descriptor descriptor) : descriptor_(std::move(descriptor)) {}

  Result Apply(const ranges::internal::Command& command, ranges::Stamp time);
  ranges::internal::Answer Query(const ranges::internal::Query& query) const;

  // In key order.
  std::vector<ranges::v1::Row> Rows(const ranges::Span& span, ranges::Stamp at) const;
  // The keys of the rows that a column must have (docs/formats.md).
  std::set<std::string> RowKeys(machine::Column column) const;
  // Whether a version or record remains that no read at `horizon` or later needs.
  bool HasGarbage(ranges::Stamp horizon) const;
  size_t locks() const;
  const ranges::Head& head() const { return head_; }
  const std::map<std::string, Prepared>& prepared() const { return prepared_; }

  // The values of the product's tunables.
  size_t keys_per_read = SIZE_MAX;
  size_t rows_per_sweep = SIZE_MAX;
  size_t keys_per_entry = SIZE_MAX;

 private:
  using Refusal = std::optional<Result>;
  using Part = ranges::internal::Part;
  // A part while it is evaluated.
  struct Draft final {
    std::vector<ranges::Span> reads;    // keys, then ranges
    std::vector<ranges::Span> guarded;  // the same, then the deleted ranges
    ranges::Changes writes;
    std::set<std::string> counters;
    std::vector<ranges::Span> tombstones;
    size_t visited = 0;
    bool allows_large_ranges = false;
  };
  struct OptimisticLock final {
    ranges::Stamp stamp = 0;
    std::vector<ranges::Span> spans;
  };

  Result ApplyPart(const Part& part);
  Refusal CheckForm(const Part& part, const Draft& draft) const;
  Refusal FindEarlierOutcome(const Part& part) const;
  Refusal CheckReads(const Part& part, Draft& draft) const;
  Refusal Evaluate(const ranges::v1::Write& write, Draft& draft) const;
  Result Execute(const Part& part, Draft& draft);
  void Prepare(const Part& part, const Draft& draft);
  Result Settle(const std::string& id, const std::string& key);
  void Conclude(const ranges::internal::Conclude& conclude);
  Result Sweep(const ranges::internal::Sweep& sweep);
  void Commit(const std::string& id, const ranges::Changes& writes, ranges::Stamp stamp);
  void Record(const std::string& key, const std::string& id, ranges::Stamp stamp);

  // Large ranges (large_ranges_model.cc). All values are taken to be small.
  bool HasOptimisticLock(const Part& part, ranges::Stamp since) const;
  void TakeOptimisticLock(const Part& part);
  void DeleteLargeRange(const ranges::Span& span, Draft& draft) const;
  Refusal ReaderOfTombstones(const Draft& draft) const;
  void AcceptLargeRanges(const Part& part, const Draft& draft);
  void ResolveTombstones(const std::string& id, ranges::Stamp commit);
  Result Expand();
  ranges::internal::Answer Validate(const ranges::internal::Query::Validate& validate) const;
  // With the tombstones. REQUIRES: the key has a version by then.
  std::pair<ranges::Stamp, Version> VersionAt(const std::string& key,
                                              ranges::Stamp at = ranges::kNewest) const;

  ranges::internal::Answer Read(const ranges::internal::Query::Read& read) const;
  void ReadPage(const ranges::internal::Query::Read& read, ranges::internal::Answer& answer) const;
  Refusal Writer(const ranges::Span& span, ranges::Stamp at = ranges::kNewest) const;
  Refusal Reader(const std::string& key) const;
  Refusal VoteOf(const std::string& id) const;
  Result Moved(const std::string& key) const;
  // Those that have any version.
  std::vector<std::string> Keys(const ranges::Span& span) const;
  std::optional<ranges::Stamp> RecordOf(const std::string& key, const std::string& id) const;
  std::optional<ranges::Stamp> WriteOf(const std::string& key, const std::string& id) const;

  ranges::Descriptor descriptor_;
  ranges::Head head_;
  std::map<std::string, std::map<ranges::Stamp, Version>> versions_;
  std::map<std::string, Prepared> prepared_;                              // by id, until finished
  std::map<std::pair<std::string, std::string>, ranges::Stamp> records_;  // by key and id
  std::vector<ranges::Tombstone> tombstones_;                             // by stamp, id and begin
  std::map<std::string, OptimisticLock> optimistic_;                      // by id
};

// These do not use the methods of Span, which are under test.
inline bool SpanHas(const ranges::Span& span, const std::string& key) {
  return span.begin <= key && (span.end.empty() || key < span.end);
}
inline bool SpansMeet(const ranges::Span& a, const ranges::Span& b) {
  const std::string& first = a.begin < b.begin ? b.begin : a.begin;
  return SpanHas(a, first) && SpanHas(b, first);
}
inline ranges::Span OnlyKey(const std::string& key) { return {key, key + '\0'}; }

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_PARTITION_MODEL_H_
