#include "kv/state/lease/leases.h"

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/scheduler.h"
#include "kv/state/lease/lease_rows.h"

namespace lockstep::kv {
namespace {

constexpr int64_t kMillisecondsPerSecond = 1000;
constexpr limits::Tunable<size_t> kResumedPerTurn{"lease.resumed_per_turn", 4096, 1, 4};

}  // namespace

absl::Status Leases::Load(Fiber& fiber, const machine::StoreView& view) {
  leases_.clear();
  untils_.clear();
  ends_.clear();
  fresh_.clear();
  grace_ = {};
  if (head_.lease_time == kNeverLeased) return absl::OkStatus();
  ASSIGN_OR_RETURN(grace_, ReadLeaseGrace(fiber, view));
  RETURN_IF_ERROR(VisitLeaseUntils(
      fiber, view, [&](int64_t since, int64_t until) { untils_[since].time = until; }));
  bool is_whole = true;
  RETURN_IF_ERROR(VisitLeaseRows(fiber, view, [&](int64_t id, const LeaseRow& row) {
    const Lease lease{row.ttl, row.since};
    leases_.emplace(id, lease);
    if (lease.since == time()) {
      fresh_.emplace(lease.ttl, id);
    } else if (const auto until = untils_.find(lease.since); until != untils_.end()) {
      ++until->second.leases;
      ends_.emplace(EndOf(lease), id);
    } else {
      is_whole = false;
    }
  }));
  return is_whole ? absl::OkStatus() : absl::DataLossError("a lease without an end");
}

int64_t Leases::Ttl(int64_t id) const {
  const auto found = leases_.find(id);
  return found == leases_.end() ? 0 : found->second.ttl;
}

int64_t Leases::EndOf(const Lease& lease) const {
  const int64_t ttl = lease.ttl * kMillisecondsPerSecond;
  return grace_.Extend(ttl, untils_.at(lease.since).time + ttl);
}

std::optional<int64_t> Leases::End(int64_t id) const {
  const auto found = leases_.find(id);
  if (found == leases_.end() || found->second.since == time()) return std::nullopt;
  return EndOf(found->second);
}

std::optional<int64_t> Leases::OriginalEnd(int64_t id) const {
  if (!End(id).has_value()) return std::nullopt;
  const Lease& lease = leases_.at(id);
  return untils_.at(lease.since).time + lease.ttl * kMillisecondsPerSecond;
}

std::optional<int64_t> Leases::FirstEnd() const {
  if (ends_.empty()) return std::nullopt;
  return ends_.begin()->first;
}

std::optional<int64_t> Leases::FirstEnded() const {
  if (ends_.empty() || ends_.begin()->first > time()) return std::nullopt;
  return ends_.begin()->second;
}

std::vector<int64_t> Leases::InOrder() const {
  std::vector<int64_t> ids;
  ids.reserve(size());
  auto fresh = fresh_.begin();
  for (const auto& [end, id] : ends_) {
    for (; fresh != fresh_.end() && time() + fresh->first * kMillisecondsPerSecond < end; ++fresh) {
      ids.push_back(fresh->second);
    }
    ids.push_back(id);
  }
  for (; fresh != fresh_.end(); ++fresh) ids.push_back(fresh->second);
  return ids;
}

void Leases::Grant(int64_t id, int64_t ttl, machine::StoreTransaction& store) {
  CHECK(ttl > 0 && ttl <= kLeaseTtlMax);
  if (head_.lease_time == kNeverLeased) SetTime(0, store);
  const bool is_new = leases_.emplace(id, Lease{ttl, time()}).second;
  CHECK(is_new);
  fresh_.emplace(ttl, id);
  PutLeaseRow(id, {ttl, time()}, store);
}

int64_t Leases::Renew(int64_t id, machine::StoreTransaction& store) {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return 0;
  Lease& lease = found->second;
  if (lease.since == time()) return lease.ttl;
  Unlink(id, lease, store);
  lease.since = time();
  fresh_.emplace(lease.ttl, id);
  PutLeaseRow(id, {lease.ttl, time()}, store);
  return lease.ttl;
}

void Leases::Remove(int64_t id, machine::StoreTransaction& store) {
  const auto found = leases_.find(id);
  CHECK(found != leases_.end());
  Unlink(id, found->second, store);
  leases_.erase(found);
  DeleteLeaseRow(id, store);
}

void Leases::Unlink(int64_t id, const Lease& lease, machine::StoreTransaction& store) {
  if (lease.since == time()) {
    CHECK_EQ(fresh_.erase({lease.ttl, id}), 1u);
    return;
  }
  CHECK_EQ(ends_.erase({EndOf(lease), id}), 1u);
  const auto until = untils_.find(lease.since);
  if (--until->second.leases > 0) return;
  untils_.erase(until);
  DeleteLeaseUntil(lease.since, store);
}

void Leases::Advance(int64_t to, int64_t until, machine::StoreTransaction& store) {
  CHECK(time() < to && to <= until);
  if (!fresh_.empty()) {
    untils_[time()] = {until, static_cast<int64_t>(fresh_.size())};
    PutLeaseUntil(time(), until, store);
    for (const auto& [ttl, id] : fresh_) ends_.emplace(EndOf({ttl, time()}), id);
    fresh_.clear();
  }
  SetTime(to, store);
}

void Leases::Resume(Fiber& fiber, int64_t margin, machine::StoreTransaction& store) {
  CHECK(fresh_.empty());
  grace_ = grace_.Next(time(), margin);
  PutLeaseGrace(grace_, store);
  // Queries that run meanwhile list the leases in their old order.
  Order extended;
  for (const auto& [old_end, id] : ends_) {
    const int64_t end = EndOf(leases_.at(id));
    CHECK(end >= old_end || old_end <= time()) << "an outage shortened a lease";
    extended.emplace(end, id);
    if (extended.size() % kResumedPerTurn() == 0) fiber.Yield();
  }
  ends_.swap(extended);
}

void Leases::SetTime(int64_t time, machine::StoreTransaction& store) {
  head_.lease_time = time;
  WriteHead(head_, store);
}

}  // namespace lockstep::kv
