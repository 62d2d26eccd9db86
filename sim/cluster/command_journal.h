// CommandJournal: what each command wrote and returned, to compare replicas and processes.
#ifndef LOCKSTEP_SIM_CLUSTER_COMMAND_JOURNAL_H_
#define LOCKSTEP_SIM_CLUSTER_COMMAND_JOURNAL_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "checkers/violation.h"
#include "framework/base/ids.h"
#include "framework/replica/entry_digest.h"

namespace lockstep::sim {

class CommandJournal final {
 public:
  // A replica has applied the entry. Returns a violation if an earlier one wrote other rows.
  std::optional<checkers::Violation> Add(NodeId node, GroupId group, uint64_t index,
                                         const replica::EntryDigest& digest,
                                         absl::FunctionRef<std::string()> describe);

  // Empty if the entry is not a command.
  std::string CommandAt(GroupId group, uint64_t index) const;
  // Programs of different versions word the refusal of a command that is too new differently, and
  // a retry of it gets the stored words. After a refusal, only the digests of results must match.
  bool MayDifferInResult(GroupId group, uint64_t index) const;
  bool has_refusals() const { return has_refusals_; }

  // Covers writes and results, which the hash of the events sees only when they leave a node.
  uint64_t hash() const { return hash_; }
  // One line for each entry, in the order of first application.
  std::vector<std::string> Lines() const;
  // Names the first entry whose effect differs between the Lines of two runs. Empty if there is
  // none, or if the runs had different logs by then.
  static std::string FirstDifference(const std::vector<std::string>& one,
                                     const std::vector<std::string>& other);

 private:
  using Place = std::pair<GroupId, uint64_t>;
  struct Record final {
    NodeId node;
    replica::EntryDigest digest;
    std::string command;
    bool do_all_match = true;
  };

  std::map<Place, Record> records_;
  std::vector<Place> order_;
  uint64_t hash_ = 0;
  bool has_refusals_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_COMMAND_JOURNAL_H_
