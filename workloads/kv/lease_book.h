// LeaseBook: what one client may expect of its leases and of the keys that have them, and what
// contradicts it.
#ifndef LOCKSTEP_WORKLOADS_KV_LEASE_BOOK_H_
#define LOCKSTEP_WORKLOADS_KV_LEASE_BOOK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "checkers/monitors/lease_monitor.h"
#include "checkers/violation.h"

namespace lockstep::kv {

// Keys that exist, by name, each with its lease or 0.
using SeenKeys = std::map<std::string, int64_t>;

// The client writes its keys alone and does one thing after the other, so it knows which keys there
// are at any revision since its last write, until a lease ends. What it does not know, because
// nobody answered, it forgets and never touches again. Times are of one observer, in nanoseconds.
// A value; nothing here suspends.
class LeaseBook final {
 public:
  explicit LeaseBook(const checkers::LeaseBounds& bounds) : bounds_(bounds) {}

  // The first contradiction.
  const std::optional<checkers::Violation>& violation() const { return violation_; }

  // ---- Leases.

  void Granted(int64_t id, int64_t ttl_ns, int64_t called, int64_t returned);
  void RenewalSent(int64_t id, int64_t now);
  void Renewed(int64_t id, int64_t called, int64_t returned);
  // It may be renewed at any time from now on: nobody knows when it ends at the latest.
  void RenewalLost(int64_t id) { leases_.at(id).is_vague = true; }
  void RevokeSent(int64_t id) { leases_.at(id).monitor.OnRevokeSent(id); }
  // Somebody was told that it does not exist (any more).
  void ToldGone(int64_t id, int64_t now);
  // What a member said about how long it has left, at least.
  void ToldTimeLeft(int64_t id, int64_t left_ns, int64_t now);
  // Nobody knows what becomes of it, nor of its keys.
  void ForgetLease(int64_t id);

  // ---- Keys.

  // A call at `called` put the key, with a lease or 0.
  void Put(const std::string& key, int64_t id, int64_t revision, int64_t called);
  // It is deleted, or nobody knows.
  void ForgetKey(const std::string& key);

  // ---- What a read of all keys has shown.

  // The leases that have lost keys. The caller finds out when, by reads of the past, and tells
  // SawEnd; only then is there something to say about the others.
  std::vector<int64_t> Ended(const SeenKeys& seen) const;
  bool IsWhole(int64_t id, const SeenKeys& seen) const;
  // The newest revision at which all keys of the lease were there for sure.
  int64_t WholeAt(int64_t id) const { return leases_.at(id).whole_at; }
  // `seen` is of the first revision at which a key of the lease was missing, and was read by now.
  void SawEnd(int64_t id, const SeenKeys& seen, int64_t now);
  // All is as of `revision`, and was so after `called`. `lost_ns` says how much of the time between
  // two instants may not have counted; without it, nothing is too late. REQUIRES: Ended(seen) is
  // empty.
  using LostBetween = std::function<int64_t(int64_t from, int64_t until)>;
  void Saw(const SeenKeys& seen, int64_t revision, int64_t called, const LostBetween& lost_ns);

  // Leases that are there, as far as the client knows, and those that are not.
  std::vector<int64_t> living() const;
  const std::vector<int64_t>& dead() const { return dead_; }
  std::vector<std::string> keys() const;
  // Nothing if it is forgotten.
  std::optional<int64_t> LeaseOf(const std::string& key) const;

 private:
  struct Lease final {
    explicit Lease(const checkers::LeaseBounds& bounds) : monitor(bounds) {}

    checkers::LeaseMonitor monitor;
    int64_t ttl_ns = 0;
    int64_t extended = 0;  // the call of the last grant or renewal that was answered
    int64_t latest = 0;    // when it was renewed last, at the latest
    int64_t whole_at = 0;
    std::optional<int64_t> gone;  // known to be, since then
    bool is_vague = false;
    bool is_over = false;  // its keys are judged, too
    std::set<std::string> keys;
  };

  void Report(std::optional<checkers::Violation> violation);
  // The client was told something that only a lease that is there can do.
  void CheckAlive(int64_t id, int64_t called, const char* what);
  void Detach(const std::string& key, int64_t lease);

  checkers::LeaseBounds bounds_;
  std::map<int64_t, Lease> leases_;
  std::map<std::string, int64_t> keys_;  // with their leases
  std::vector<int64_t> dead_;
  std::optional<checkers::Violation> violation_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_LEASE_BOOK_H_
