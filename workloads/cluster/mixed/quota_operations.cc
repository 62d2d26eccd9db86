// A user who fills a storage quota, and the oracle for --user-space-limit.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

constexpr char kTenant[] = "tenant";
// No other operation writes these keys.
constexpr char kTenantPrefix[] = "f/";
constexpr uint64_t kTenantKeys = 40;
constexpr int64_t kTenantRowBytesMax = 1200;
// A member admits this fraction of the quota without measuring again.
constexpr int64_t kUnmeasuredShare = 8;

template <typename Row>
int64_t BytesOfRow(const Row& row) {
  return static_cast<int64_t>(row.key().size() + row.value().size());
}

// The node reads permissions and keys at different moments of the call.
void JudgeQuotaRefusal(const Turn& turn, const Reply& reply, const pb::PutRequest& put) {
  const auto counts = [&](const std::string& key) {
    return turn.ledger.Any(reply.fresh, [&](const State& state) {
      const AuthModel& auth = state.model.auth();
      return auth.CheckUser(turn.login).code == 0 &&
             auth.May(turn.login, authpb::Permission::WRITE, key);
    });
  };
  const auto is_full = [&](const State& state) {
    int64_t bytes = BytesOfRow(put);
    for (const mvccpb::KeyValue& row : state.model.Rows(RangeOf(kZeroKey, kZeroKey))) {
      if (row.key() != put.key() && counts(row.key())) bytes += BytesOfRow(row);
    }
    return bytes > turn.stage.quota.bytes_max;
  };
  if (turn.ledger.Any(reply.fresh, is_full)) return;
  turn.ledger.Fail("user space",
                   absl::StrCat("a put of ", put.key(), " was refused within a quota of ",
                                turn.stage.quota.bytes_max, " bytes"));
}

// Puts may exceed the quota if they were admitted concurrently. That may be true of any put that
// took effect without an acknowledgement.
void JudgeQuotaUse(const Turn& turn) {
  const Stage::Quota& quota = turn.stage.quota;
  const int64_t members = std::ssize(turn.host.plan.endpoints);
  int64_t allowed = quota.bytes_max + members * quota.bytes_max / kUnmeasuredShare +
                    quota.puts_peak * kTenantRowBytesMax - quota.acknowledged_bytes;
  for (const auto& [revision, event] : turn.ledger.events()) {
    if (event.type() == mvccpb::Event::PUT && event.kv().key().starts_with(kTenantPrefix))
      allowed += BytesOfRow(event.kv());
  }
  int64_t held = 0;
  for (const auto& row : turn.ledger.model().Rows(PrefixRange(kTenantPrefix)))
    held += BytesOfRow(row);
  if (held <= allowed) return;
  turn.ledger.Fail("user space",
                   absl::StrCat("a user holds ", held, " bytes with a quota of ", quota.bytes_max,
                                "; concurrent puts explain only ", allowed));
}

void PutAsTenant(Turn& turn, const std::string& key) {
  pb::PutRequest put;
  put.set_key(key);
  put.set_value(turn.Value());
  put.mutable_value()->resize(turn.Below(kTenantRowBytesMax - key.size()), 'v');
  pb::TxnRequest txn;
  txn.add_compare()->set_key(key);
  *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_put() = put;
  *txn.mutable_failure() = txn.success();
  Stage::Quota& quota = turn.stage.quota;
  quota.puts_peak = std::max(quota.puts_peak, ++quota.puts);
  const Reply reply = turn.Chance(60) ? turn.Write("/etcdserverpb.KV/Put", CommandKind::kPut, put)
                                      : turn.Write("/etcdserverpb.KV/Txn", CommandKind::kTxn, txn);
  --quota.puts;
  if (reply.ok()) {
    quota.acknowledged_bytes += BytesOfRow(put);
    JudgeQuotaUse(turn);
  } else if (absl::StrContains(reply.answer.body, "--user-space-limit")) {
    JudgeQuotaRefusal(turn, reply, put);
  }
}

void FillQuota(Turn& turn) {
  const AuthModel& auth = turn.ledger.model().auth();
  if (!auth.is_enabled()) return SetUpAuth(turn);
  const std::string key = absl::StrCat(kTenantPrefix, turn.Below(kTenantKeys));
  if (auth.CheckRead({kTenant, auth.revision()}, key, "").code != 0 || turn.Chance(2))
    return SetUpOwner(turn, kTenant, kTenantPrefix);
  LogIn(turn, kTenant);
  if (turn.Chance(15)) {
    pb::DeleteRangeRequest deletion;
    deletion.set_key(key);
    turn.Write("/etcdserverpb.KV/DeleteRange", CommandKind::kDeleteRange, deletion);
  } else if (turn.stage.quota.puts < 2) {  // more concurrent puts would explain any excess
    PutAsTenant(turn, key);
  }
}

}  // namespace

std::vector<Operation> QuotaOperations() {
  return {{Feature::kUserSpace, 200, FillQuota, Operation::kPrefersRoot}};
}

}  // namespace lockstep::mixed
