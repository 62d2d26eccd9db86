// HubWriter: a simulated client of the hub's JSON API, which checks every answer.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_WRITER_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_WRITER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "workloads/documents/hub_operator.h"
#include "workloads/documents/hub_watch.h"
#include "workloads/documents/sync_oracle.h"

namespace lockstep::docs {

inline constexpr marks::Mark kMarkApiWrite{"hub.api_write"};

// What the writers of a universe know together about the counters in the namespace "ledger".
struct HubLedger final {
  // Increments by document and field. A read must lie between the two.
  using Counts = std::map<std::pair<std::string, std::string>, int64_t>;
  Counts begun;
  Counts acknowledged;
  bool has_older_members = false;
  int openers = 0;                   // writers that have tried to insert the counters
  std::set<std::string> replaced;    // revisions that a write with expect_rev has replaced
  std::map<std::string, int> swaps;  // how many writes have expected each revision of the lock
};

// Writes the documents that the stores write, which SyncOracle judges. If `keeps_ledger`, it also
// increments counters, and checks that no increment is lost, doubled, torn or read late. It sends
// each request to random nodes until one answers.
class HubWriter final {
 public:
  HubWriter(sim::Stage& stage, std::string name, uint64_t seed, bool keeps_ledger,
            SyncOracle& oracle, const HubWatch& watch, HubLedger& ledger);

  // Returns after healing, once the last request is answered. `token` is filled in at some time.
  void Live(Fiber& fiber, runtime::Environment& environment, const std::string& token);
  bool is_done() const { return is_done_; }

 private:
  // Whether something may have replaced the revision that a write expects. Null if it expects none.
  using IsOutdated = std::function<bool()>;

  // The final answer. Nullopt: a refusal that has a cause, or a failure.
  std::optional<Document> Post(Fiber& fiber, const std::string& token, const std::string& path,
                               const std::string& fields, const IsOutdated& is_outdated = {});
  // The same with a request id, and sometimes twice, as if the answer had been lost.
  std::optional<Document> Write(Fiber& fiber, const std::string& token, const std::string& path,
                                const std::string& fields, const IsOutdated& is_outdated = {});
  bool HasCause(const std::string& code, const IsOutdated& is_outdated) const;
  // Of an attempt without an answer, or with status 503.
  void JudgeFailedAttempt(const absl::StatusOr<HubOperator::Answer>& answer, Duration calm);
  bool MayBeReplaced(const std::string& id, const Revision& rev) const;
  void ChangeFact(Fiber& fiber, const std::string& token);
  void OpenLedger(Fiber& fiber);
  void UseLedger(Fiber& fiber);
  void Increment(Fiber& fiber);
  void CompareAndSwap(Fiber& fiber);
  void ReadPages(Fiber& fiber);
  void ReadSnapshot(Fiber& fiber);
  void CheckCounts(const std::vector<Document>& counters, const HubLedger::Counts& before);
  void Fail(const std::string& text) { stage_.Fail(text, name_); }

  sim::Stage& stage_;
  const std::string name_;
  const bool keeps_ledger_;
  SyncOracle& oracle_;
  const HubWatch& watch_;
  HubLedger& ledger_;
  base::SequentialRandom random_;
  HubOperator http_;
  runtime::Environment* environment_ = nullptr;
  std::string ledger_token_;
  uint64_t requests_ = 0;
  std::optional<Document> fact_;  // while it is being put
  bool is_agreed_ = false;        // the members have accepted a write
  bool has_given_up_ = false;
  bool is_done_ = false;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_HUB_WRITER_H_
