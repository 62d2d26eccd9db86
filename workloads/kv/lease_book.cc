#include "workloads/kv/lease_book.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace lockstep::kv {

void LeaseBook::Report(std::optional<checkers::Violation> violation) {
  if (!violation_) violation_ = std::move(violation);
}

void LeaseBook::CheckAlive(int64_t id, int64_t called, const char* what) {
  const Lease& lease = leases_.at(id);
  if (!lease.gone || *lease.gone >= called) return;
  Report(checkers::Violation{
      "lease: dead",
      absl::StrCat("it was gone at ", *lease.gone, " and ", what, " by a call at ", called),
      absl::StrCat("lease ", id)});
}

// ---- Leases

void LeaseBook::Granted(int64_t id, int64_t ttl_ns, int64_t called, int64_t returned) {
  Lease& lease = leases_.try_emplace(id, bounds_).first->second;
  Report(lease.monitor.OnGranted(id, ttl_ns, called, returned));
  lease.ttl_ns = ttl_ns;
  lease.extended = called;
  lease.latest = returned;
}

void LeaseBook::RenewalSent(int64_t id, int64_t now) {
  Lease& lease = leases_.at(id);
  lease.monitor.OnKeepAliveSent(id, now);
  lease.latest = std::max(lease.latest, now);
}

void LeaseBook::Renewed(int64_t id, int64_t called, int64_t returned) {
  CheckAlive(id, called, "renewed");
  Lease& lease = leases_.at(id);
  Report(lease.monitor.OnKeptAlive(id, called, returned));
  lease.extended = std::max(lease.extended, called);
  lease.latest = std::max(lease.latest, returned);
}

void LeaseBook::ToldGone(int64_t id, int64_t now) {
  Lease& lease = leases_.at(id);
  if (lease.gone) return;
  lease.gone = now;
  dead_.push_back(id);
  // Which of its keys went with it, and when, a read will show.
  checkers::LeaseMonitor judge = lease.monitor;
  Report(judge.OnEnded(id, {lease.keys.begin(), lease.keys.end()}, now));
}

void LeaseBook::ToldTimeLeft(int64_t id, int64_t left_ns, int64_t now) {
  const Lease& lease = leases_.at(id);
  // Two clocks may differ: the one by which it ends, and the one of who was asked.
  const int64_t drift = lease.ttl_ns / 100 * 2 * bounds_.drift_percent;
  const int64_t least = lease.extended + lease.ttl_ns - drift - now;
  if (left_ns >= least) return;
  Report(checkers::Violation{
      "lease: time left",
      absl::StrCat("at ", now, " it was said to have ", left_ns, " ns left, and has ", least,
                   ": it was extended by a call at ", lease.extended, " for ", lease.ttl_ns),
      absl::StrCat("lease ", id)});
}

void LeaseBook::ForgetLease(int64_t id) {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return;
  for (const std::string& key : found->second.keys) keys_.erase(key);
  leases_.erase(found);
}

// ---- Keys

void LeaseBook::Detach(const std::string& key, int64_t lease) {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return;
  found->second.keys.erase(key);
  found->second.monitor.OnDetached(lease, key);
}

void LeaseBook::Put(const std::string& key, int64_t id, int64_t revision, int64_t called) {
  ForgetKey(key);
  keys_[key] = id;
  if (id == 0) return;
  CheckAlive(id, called, "took a key");
  Lease& lease = leases_.at(id);
  lease.keys.insert(key);
  lease.monitor.OnAttached(id, key);
  // It took the key, so it was there, and so were its other keys.
  lease.whole_at = revision;
}

void LeaseBook::ForgetKey(const std::string& key) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  Detach(key, found->second);
  keys_.erase(found);
}

// ---- Reads

bool LeaseBook::IsWhole(int64_t id, const SeenKeys& seen) const {
  const std::set<std::string>& keys = leases_.at(id).keys;
  return std::all_of(keys.begin(), keys.end(),
                     [&](const std::string& key) { return seen.contains(key); });
}

std::vector<int64_t> LeaseBook::Ended(const SeenKeys& seen) const {
  std::vector<int64_t> ended;
  for (const auto& [id, lease] : leases_) {
    if (!lease.is_over && !IsWhole(id, seen)) ended.push_back(id);
  }
  return ended;
}

void LeaseBook::SawEnd(int64_t id, const SeenKeys& seen, int64_t now) {
  Lease& lease = leases_.at(id);
  std::vector<std::string> gone;
  for (const std::string& key : lease.keys) {
    if (!seen.contains(key)) gone.push_back(key);
  }
  Report(lease.monitor.OnEnded(id, gone, std::min(now, lease.gone.value_or(now))));
  if (!lease.gone) dead_.push_back(id);
  lease.gone = std::min(now, lease.gone.value_or(now));
  lease.is_over = true;
  for (const std::string& key : lease.keys) keys_.erase(key);
  lease.keys.clear();
}

void LeaseBook::Saw(const SeenKeys& seen, int64_t revision, int64_t called,
                    const LostBetween& lost_ns) {
  for (const auto& [key, lease] : keys_) {
    const auto found = seen.find(key);
    if (found != seen.end() && found->second == lease) continue;
    const std::string what =
        found == seen.end() ? "is gone" : absl::StrCat("has the lease ", found->second);
    Report(checkers::Violation{
        "lease: keys",
        absl::StrCat(key, " was put with the lease ", lease, " and ", what, " at ", revision),
        absl::StrCat("lease ", lease)});
  }
  for (auto& [id, lease] : leases_) {
    if (lease.keys.empty()) continue;
    CheckAlive(id, called, "still has keys");
    lease.whole_at = revision;
    if (!lost_ns || lease.is_vague) continue;
    Report(lease.monitor.OnTime(called - lost_ns(lease.latest, called)));
  }
}

std::vector<int64_t> LeaseBook::living() const {
  std::vector<int64_t> ids;
  for (const auto& [id, lease] : leases_) {
    if (!lease.gone) ids.push_back(id);
  }
  return ids;
}

std::vector<std::string> LeaseBook::keys() const {
  std::vector<std::string> names;
  names.reserve(keys_.size());
  for (const auto& [key, lease] : keys_) names.push_back(key);
  return names;
}

std::optional<int64_t> LeaseBook::LeaseOf(const std::string& key) const {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return std::nullopt;
  return found->second;
}

}  // namespace lockstep::kv
