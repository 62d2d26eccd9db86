// KvMachine: the replicated key-value store with etcd's semantics, as a state machine.
//
// Commands, queries and outcomes are described in command.h, the layout in key_codec.h. Each file
// beside this one has one concern: range, write, txn, compaction, hash_kv, request_checks.
#ifndef LOCKSTEP_KV_STATE_KV_MACHINE_H_
#define LOCKSTEP_KV_STATE_KV_MACHINE_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/machine/state_machine.h"
#include "kv/state/alarms.h"
#include "kv/state/auth/auth_book.h"
#include "kv/state/command.h"
#include "kv/state/hash_checks.h"
#include "kv/state/kv_counts.h"
#include "kv/state/lease/lessor.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_counts.h"
#include "kv/state/mvcc/key_sizes.h"
#include "kv/state/mvcc/recent_keys.h"
#include "kv/state/mvcc/value_layout.h"
#include "kv/state/standby/standby_phases.h"
#include "kv/state/watch/recent_changes.h"
#include "kv/state/write_response.h"

namespace lockstep::kv {

// Invariant: head_, alarms_, auth_, hash_checks_, recent_, lessor_ and standby_ are what the store
// holds after everything that was applied. Owned by a replica. Apply and Query suspend inside store
// calls, and to let others run: when much is deleted, or a large range is read.
class KvMachine final : public machine::StateMachine {
 public:
  KvMachine() = default;
  explicit KvMachine(const ResponseLimits& limits,
                     size_t recent_keys_bytes = RecentKeys::kDefaultBytes,
                     Duration election_timeout = Seconds(1), bool awaits_etcd = false)
      : limits_(limits),
        recent_(recent_keys_bytes),
        lessor_(head_, recent_, counts_, election_timeout),
        standby_({head_, recent_, layout_, lessor_, auth_}, alarms_, awaits_etcd) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override;
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override;
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override;
  // Proposes sweeps while a compaction or the value migration has work left, and what leases need.
  void LeaderDuty(Fiber& fiber, machine::Proposer& proposer) override;
  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override;
  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override;
  void NoteTime(std::string_view request, std::string_view result, Duration took) override;
  std::string DescribeCommand(std::string_view command) const override;
  uint32_t HighestMachineVersion() const override { return kSeparateValuesVersion; }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override;

  // Predicts lease renewals (lease/renewal_prediction.h).
  std::optional<std::string> PredictResult(std::string_view command,
                                           const machine::Backlog& backlog) override;

  const KvCounts& counts() const { return counts_; }
  const Head& head() const { return head_; }
  const ValueLayout& layout() const { return layout_; }

  AuthBook& auth() { return auth_; }
  const HashChecks& hash_checks() const { return hash_checks_; }

 private:
  absl::StatusOr<std::string> ApplyPermitted(Fiber& fiber, std::string_view command,
                                             machine::StoreTransaction& store,
                                             const machine::ApplyContext& context,
                                             WriteResponse& answer);
  absl::StatusOr<std::string> ApplyPut(Fiber& fiber, std::string_view body,
                                       machine::StoreTransaction& store, int64_t time_ms,
                                       WriteResponse& answer);
  absl::StatusOr<std::string> ApplyDeleteRange(Fiber& fiber, std::string_view body,
                                               machine::StoreTransaction& store, int64_t time_ms,
                                               WriteResponse& answer);
  absl::StatusOr<std::string> ApplyTxn(Fiber& fiber, std::string_view body,
                                       machine::StoreTransaction& store, int64_t time_ms,
                                       WriteResponse& answer);
  absl::StatusOr<std::string> ApplyCompact(Fiber& fiber, std::string_view body,
                                           machine::StoreTransaction& store);
  absl::StatusOr<std::string> ApplySweep(Fiber& fiber, machine::StoreTransaction& store);
  absl::StatusOr<std::string> ApplyAdvance(Fiber& fiber, std::string_view body,
                                           machine::StoreTransaction& store);
  absl::StatusOr<std::string> ApplyAlarm(std::string_view body, machine::StoreTransaction& store);
  // Raises the alarm CORRUPT for a member whose keys differ.
  absl::StatusOr<std::string> ApplyHashReport(std::string_view body,
                                              machine::StoreTransaction& store);
  absl::StatusOr<std::string> QueryAlarms(std::string_view body) const;
  absl::StatusOr<std::string> ApplyLease(Fiber& fiber, CommandKind kind, std::string_view body,
                                         machine::StoreTransaction& store,
                                         const machine::ApplyContext& context);
  absl::StatusOr<std::string> ApplyStandbyStep(Fiber& fiber, std::string_view body,
                                               machine::ApplyContext& context);
  void SetUnswept(bool unswept);

  const ResponseLimits limits_{};
  ResponseBudget reads_;
  Head head_;
  ValueLayout layout_;
  Alarms alarms_;
  AuthBook auth_;
  HashChecks hash_checks_;
  RecentKeys recent_;
  KeyCounts key_counts_;
  KeySizes key_sizes_;
  size_t range_bytes_ = 0;  // what large ranges take, for RangeWriter
  KvCounts counts_;
  RecentChanges changes_;
  Lessor lessor_{head_, recent_, counts_, Seconds(1)};
  StandbyPhases standby_{{head_, recent_, layout_, lessor_, auth_}, alarms_, /*awaits_etcd=*/false};
  bool unswept_ = false;   // a sweep has something to do
  fiber::WaitQueue work_;  // for the leader's duty: there is some
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_KV_MACHINE_H_
