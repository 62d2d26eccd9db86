// A user of lockstep::KeyCache, and the oracle of the contract in its header.
#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/node/config/urls.h"
#include "lockstep/key_cache.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

KeyCache::Options DrawCacheOptions(Turn& turn) {
  KeyCache::Options options;
  std::vector<std::string>& endpoints = options.client.endpoints;
  endpoints = replica::ShiftPorts(turn.host.plan.endpoints, turn.keyspace.port_offset);
  std::swap(endpoints.front(), endpoints[turn.node]);
  options.client.timeout = turn.timeout;
  options.client.failover_after = Milliseconds(turn.Between(200, 600));
  const KeyCache::Range ranges[] = {
      {}, KeyCache::Prefix("k"), KeyCache::Prefix("k1"), {turn.Key(), ""}};
  options.range = turn.Pick(ranges);
  options.max_staleness = Milliseconds(turn.Between(50, 600));
  if (turn.Chance(10)) options.max_bytes = turn.Below(2000);
  if (turn.Chance(70)) {
    options.client.token = turn.login.token;
  } else {
    options.user = turn.login.user;
    options.password = turn.ledger.model().auth().PasswordOf(options.user);
  }
  return options;
}

class CacheUser final {
 public:
  explicit CacheUser(Turn& turn)
      : turn_(turn),
        ledger_(turn.ledger),
        referee_(turn.stage.referee),
        options_(DrawCacheOptions(turn)),
        range_(RangeOf(std::max(options_.range.begin, kZeroKey),
                       std::max(options_.range.end, kZeroKey))),
        cache_(turn.host.environment, options_) {
    // The cache may use any node, and open a stream before its previous one has ended.
    for (size_t i = 0; i < 2 * options_.client.endpoints.size(); ++i)
      streams_.emplace_back(turn.stage.streams, i / 2);
  }

  void Run() {
    const MonoTime end = turn_.fiber.now() + Milliseconds(turn_.Between(500, 3000));
    while (turn_.fiber.now() < end && turn_.host.plan.go_on()) {
      turn_.fiber.SleepFor(Milliseconds(turn_.Between(1, 100)));
      if (turn_.Chance(10)) Sync();
      if (const auto snapshot = cache_.List(); snapshot.ok()) {
        JudgeContents(*snapshot);
        JudgeAge(snapshot->revision);
      }
    }
  }

 private:
  void Sync() {
    const size_t called = ledger_.position();
    absl::Status status = cache_.Sync(turn_.fiber);
    // A short timeout proves nothing.
    for (Duration waited = turn_.timeout;
         waited < kCalmTimeout && absl::IsDeadlineExceeded(status) && referee_.IsUndisturbed();
         waited += turn_.timeout)
      status = cache_.Sync(turn_.fiber);
    if (status.ok()) oldest_ = std::max(oldest_, called);
    if (!absl::IsDeadlineExceeded(status) || referee_.IsExempt({"exemption.kv_cache_hung"})) return;
    const auto is_corrupt = [](const State& state) { return state.model.HasAlarm(pb::CORRUPT); };
    Require(ledger_.Any({called, ledger_.position()}, is_corrupt) ||
                (absl::StrContains(status.message(), "too many requests") && HasMetLimit()),
            "Sync hung in a run without faults: " + status.ToString());
  }

  bool HasMetLimit() const {
    for (size_t node = 0; node < options_.client.endpoints.size(); ++node) {
      if (turn_.HasMetStreamLimit(node, created_ns_)) return true;
    }
    return turn_.HasMetLimit({"exemption.kv_cache_was_refused"});
  }

  bool MayBeStale() const { return kv::IsExemptByDrift(referee_.world, referee_.clocks); }

  void JudgeContents(const KeyCache::Snapshot& snapshot) {
    const size_t position = ledger_.PositionOfRevision(snapshot.revision);
    if (position > ledger_.position()) return Require(false, "a read has a future revision");
    std::vector<KeyCache::Entry> expected;
    for (const mvccpb::KeyValue& row : ledger_.at(position).model.Rows(range_)) {
      expected.push_back({row.key(), row.value(), row.create_revision(), row.mod_revision(),
                          row.version(), row.lease()});
    }
    Require(snapshot.entries == expected,
            absl::StrCat("the keys are not those of revision ", snapshot.revision));
    const std::string key = turn_.Key();
    const auto got = cache_.Get(key);
    Require(absl::IsOutOfRange(got.status()) != InRange(key, range_.key(), range_.range_end()),
            "Get has other bounds than the range");
    if (!got.ok()) return;
    const auto found = std::ranges::find(expected, key, &KeyCache::Entry::key);
    Require(found == expected.end() ? !got->has_value() : *got == *found, "Get and List disagree");
  }

  void JudgeAge(int64_t revision) {
    if (!kv::IsExemptByFrozenClock(referee_.world)) {
      const int64_t bound_ns = options_.max_staleness.count();
      const int64_t drift_ns = bound_ns / 1'000'000 * 2 * referee_.clocks.drift_ppm;
      const int64_t since_ns = referee_.now_ns() - bound_ns - drift_ns;
      while (oldest_ < ledger_.position() && ledger_.at(oldest_ + 1).applied_ns < since_ns)
        ++oldest_;
    }
    const int64_t due = std::max(last_revision_, ledger_.at(oldest_).model.keys().revision());
    Require(revision >= due || MayBeStale(),
            absl::StrCat("a read is stale: revision ", revision, " instead of ", due));
    last_revision_ = revision;
    const auto may_read = [&](const State& state) {
      const AuthModel& auth = state.model.auth();
      const Login login =
          options_.user.empty() ? turn_.login : Login{options_.user, auth.revision()};
      return auth.CheckRead(login, range_.key(), range_.range_end()).code == 0;
    };
    Require(ledger_.Any({oldest_, ledger_.position()}, may_read) || MayBeStale(),
            "a read outlasted its permission");
  }

  void Require(bool holds, const std::string& problem) const {
    if (holds) return;
    ledger_.Fail("model: cache",
                 absl::StrCat(problem, "; client c", turn_.host.plan.index + 1, " as '",
                              turn_.login.user, "' caches ", Show(Ok(range_)), " within ",
                              options_.max_staleness / Milliseconds(1), " ms"));
  }

  Turn& turn_;
  const Ledger& ledger_;
  const Referee& referee_;
  const KeyCache::Options options_;
  const pb::RangeRequest range_;
  const int64_t created_ns_ = referee_.now_ns();
  std::deque<StreamCensus::Entry> streams_;
  KeyCache cache_;
  size_t oldest_ = 0;  // the oldest position that a read may reflect
  int64_t last_revision_ = 0;
};

}  // namespace

std::vector<Operation> CacheOperations() {
  return {{Feature::kWatches, 4, [](Turn& turn) { CacheUser(turn).Run(); }}};
}

}  // namespace lockstep::mixed
