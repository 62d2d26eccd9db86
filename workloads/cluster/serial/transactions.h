// Transactions: uses the partitions one call at a time, and predicts every answer.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_TRANSACTIONS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_TRANSACTIONS_H_

#include <map>
#include <string>
#include <vector>

#include "kv/partitions/client/client.h"
#include "workloads/cluster/partition/partition_model.h"
#include "workloads/cluster/serial/rig.h"

namespace lockstep::serial {

namespace v1 = ranges::v1;

// The methods suspend.
class Transactions final {
 public:
  // `bounds`: of at least two partitions, as in CreatePartitions.
  Transactions(Rig& rig, const std::vector<std::string>& bounds);

  // Random operations.
  void Commit();
  void Read();
  void Scan();
  // The same through ranges::Client, with one unreliable node (client_steps.cc).
  void RunWithClient();
  void ScanWithClient();

  v1::BeginResponse Begin();
  // Puts a key in the first partition, and counts in the last.
  v1::CommitRequest WriteInTwo();
  // Sends the request, and judges the answer.
  edge::GrpcResult Send(const v1::CommitRequest& request);
  // Tells the model of a commit that was sent in another way. Returns the right response.
  v1::CommitResponse NoteCommit(const v1::CommitRequest& request, ranges::Stamp stamp);
  // Returns the commit timestamp, or 0.
  ranges::Stamp ExpectOutcome(const v1::CommitRequest& request,
                              v1::OutcomeResponse::Outcome outcome);
  std::vector<ranges::Row> Rows(const ranges::Span& span, ranges::Stamp at) const {
    return RowsOf(models_, span, at);
  }
  // Tells the model of a split or merge at this key. After a merge it keeps the bound, and so
  // allows either side's refusal of a commit.
  void NoteBound(const std::string& key);

  ranges::Stamp PastStamp();
  // The history before now may be swept.
  void ForgetPast() { stamps_ = {Begin().read_stamp()}; }
  ranges::Endpoints Endpoints();
  const ranges::Span& keys() const { return keys_; }

 private:
  using Models = std::vector<system::PartitionModel>;
  struct Prediction final {
    v1::CommitResponse response;
    std::multimap<Code, std::string> refusals;  // with their keys; any participant may be first
  };

  std::vector<ranges::Row> RowsOf(const Models& models, const ranges::Span& span,
                                  ranges::Stamp at) const;
  Prediction Apply(Models& models, const v1::CommitRequest& request, ranges::Stamp stamp) const;
  void CheckPage(const v1::RangeRead& range, const v1::RangeRows& page, ranges::Stamp at);
  ranges::Stamp CheckReadStamp(ranges::Stamp asked, ranges::Stamp told);
  ranges::Client UnreliableClient();
  absl::Status RunBody(ranges::Client& client, ranges::Transaction& transaction);
  void ReadOwnWrites(ranges::Client& client, ranges::Transaction& transaction, const Models& own);

  Rig& rig_;
  const ranges::Span keys_;
  std::vector<ranges::Span> partitions_;
  std::set<std::string> merged_bounds_;  // those of partitions_ that the cluster no longer has
  Models models_;
  std::vector<ranges::Stamp> stamps_;  // ascending
};

inline ranges::Write WriteOf(const v1::Write& write) {
  return {static_cast<ranges::Write::Op>(write.op()), write.key(), write.value()};
}
template <typename Messages>
std::vector<ranges::Row> PlainRows(const Messages& messages) {
  std::vector<ranges::Row> rows;
  rows.reserve(static_cast<size_t>(messages.size()));
  for (const v1::Row& row : messages) rows.push_back({row.key(), row.value(), row.stamp()});
  return rows;
}

}  // namespace lockstep::serial

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_TRANSACTIONS_H_
