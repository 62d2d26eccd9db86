#include "framework/access/quota.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::access {
namespace {

constexpr size_t kCountedPageBytes = size_t{128} * 1024;
constexpr Duration kCountLasts = Seconds(1);
// Counting a large store takes longer. A write then goes by the last count.
constexpr Duration kCountWait = Seconds(1);
// The doctor calls a member slow after twice this time.
constexpr Duration kFindingWait = Milliseconds(250);
constexpr int64_t kCountPauseFactor = 9;
// Other members admit writes too, and rows are larger than requests.
constexpr int64_t kAllowanceShare = 8;
constexpr int64_t kMarginShare = 4;
constexpr int64_t kMarginBytesMin = int64_t{64} * 1024;

}  // namespace

absl::StatusOr<int64_t> CountRowBytes(Fiber& fiber, const machine::StoreView& view,
                                      machine::Column column, std::string_view prefix) {
  int64_t bytes = 0;
  for (std::string from(prefix);;) {
    ASSIGN_OR_RETURN(const std::vector<machine::Row> rows,
                     view.ReadRows(fiber, column, from, kCountedPageBytes));
    if (rows.empty()) return bytes;
    for (const machine::Row& row : rows) {
      if (!row.key.starts_with(prefix)) return bytes;
      bytes += static_cast<int64_t>(row.key.size() + row.value.size());
    }
    from = rows.back().key + '\0';
  }
}

int64_t Quota::margin() const { return std::max(bytes_max_ / kMarginShare, kMarginBytesMin); }

absl::StatusOr<bool> Quota::Admit(Fiber& fiber, const std::string& owner, size_t bytes,
                                  absl::FunctionRef<absl::StatusOr<WriteEffect>()> examine) {
  if (!is_on()) return true;
  Account& account = accounts_[owner];
  if (account.allowance <= static_cast<int64_t>(bytes)) {
    ASSIGN_OR_RETURN(const WriteEffect effect, examine());
    const Growth growth = effect.growth;
    if (growth == Growth::kNone) return true;
    const uint64_t awaited = RequestCount(owner, account);
    const MonoTime deadline = fiber.now() + kCountWait;
    // Cleaning up must not be slow.
    const bool waits = growth == Growth::kData || account.used / 2 >= bytes_max_;
    while (waits && account.ended < awaited && counted_.Wait(fiber, deadline)) {
    }
    const int64_t factor = growth == Growth::kCleanup ? 2 : 1;
    if (account.used / factor >= bytes_max_) return false;
    if (effect.added_bytes > 0) {
      const int64_t after = account.used + account.added + effect.added_bytes;
      if ((after - margin()) / factor > bytes_max_) return false;
      account.added += effect.added_bytes;
      account.in_flight.push_back(effect);
    }
  } else if (fiber.now() >= account.fresh_until && account.ended == account.requested) {
    RequestCount(owner, account);
  }
  account.allowance -= static_cast<int64_t>(bytes);
  return true;
}

void Quota::Examine(Fiber& fiber, std::vector<Condition>& conditions) {
  if (!is_on()) return;
  Account& account = accounts_[""];
  const uint64_t awaited = RequestCount("", account);
  const MonoTime deadline = fiber.now() + kFindingWait;
  while (account.ended < awaited && counted_.Wait(fiber, deadline)) {
  }
  const auto used = static_cast<uint64_t>(account.used);
  const auto limit = static_cast<uint64_t>(bytes_max_);
  const base::Forecast forecast = trend_.Note(fiber.now(), used, limit);
  const bool is_near = base::IsNearLimit(used, limit);
  if (!is_near && !forecast.is_soon) return;
  const bool is_full = account.used >= bytes_max_;
  conditions.push_back({is_full ? Condition::Severity::kCritical : Condition::Severity::kWarning,
                        "quota",
                        absl::StrCat(is_full   ? "the quota blocks writes that add data: "
                                     : is_near ? "the quota is nearly used up: "
                                               : "the quota is filling up: ",
                                     account.used, " of ", bytes_max_, " bytes", forecast.clause),
                        {{"Delete data, or raise --quota-backend-bytes on all members."}},
                        /*is_of_cluster=*/true});
}

absl::StatusOr<int64_t> Quota::CountStore(
    const absl::StatusOr<uint64_t>& file_bytes,
    absl::FunctionRef<absl::StatusOr<int64_t>()> count_rows) const {
  const auto in_files = static_cast<int64_t>(file_bytes.value_or(INT64_MAX));
  if (in_files < bytes_max_) return in_files;
  ASSIGN_OR_RETURN(const int64_t in_rows, count_rows());
  return std::min(in_files, in_rows);
}

uint64_t Quota::RequestCount(const std::string& owner, Account& account) {
  if (account.requested > account.started) return account.requested;
  if (worker_.size() == 0) worker_.Spawn("access.quota", [this](Fiber& fiber) { Run(fiber); });
  queue_.push_back(owner);
  queued_.WakeOne();
  return ++account.requested;
}

void Quota::Run(Fiber& fiber) {
  for (;; queue_.pop_front()) {
    while (queue_.empty()) queued_.Wait(fiber);
    Account& account = accounts_.at(queue_.front());
    const MonoTime began = fiber.now();
    const int64_t allowance = account.allowance;
    std::erase_if(account.in_flight,
                  [](const WriteEffect& one) { return one.in_flight.expired(); });
    int64_t counted = account.added;
    for (const WriteEffect& one : account.in_flight) counted -= one.added_bytes;
    ++account.started;
    if (base::AreCostlyChecksOn())
      CHECK_EQ(account.started, account.requested) << "an owner is not queued once per count";
    const absl::StatusOr<int64_t> used = count_(fiber, queue_.front());
    ++account.ended;
    counted_.WakeAll();
    // A member that cannot read its state keeps the last result.
    if (!used.ok()) continue;
    account.used = *used;
    // The count lacks what was admitted meanwhile.
    account.allowance += (bytes_max_ - *used) / kAllowanceShare - allowance;
    account.added -= counted;
    account.fresh_until = fiber.now() + kCountLasts;
    fiber.SleepFor((fiber.now() - began) * kCountPauseFactor);
  }
}

}  // namespace lockstep::access
