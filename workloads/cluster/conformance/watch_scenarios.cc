// What a watch stream must send and release. The workload `mixed` judges it under faults.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/mvcc/head.h"
#include "sim/cluster/exemptions.h"
#include "workloads/cluster/conformance/api_script.h"
#include "workloads/kv/forwarding_machine.h"

namespace lockstep::mixed {
namespace {

pb::WatchRequest CancelOf(int64_t id) {
  pb::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(id);
  return request;
}

pb::WatchRequest ProgressRequest() {
  pb::WatchRequest request;
  request.mutable_progress_request();
  return request;
}

void ExpectWatchRefused(ApiScript& api, const ApiScript::Stream& stream,
                        const pb::WatchRequest& request, const std::string& reason) {
  api.Send(stream, request);
  const pb::WatchResponse response = api.Next(stream);
  api.Require(response.created() && response.canceled() && response.watch_id() == -1 &&
                  absl::StrContains(response.cancel_reason(), reason),
              reason);
}

void WatchMemory(ApiScript& api) {
  constexpr size_t kWatchBytes = 642;  // with a key of one byte
  const int64_t most = api.Between(3, 12);
  api.adjust = [&](replica::NodeOptions&, kv::KvNodeOptions& kv) {
    kv::WatchLimits& limits = kv.service.watch_limits;
    (api.Chance(50) ? limits.bytes_max : limits.client_bytes_max) =
        static_cast<size_t>(most) * kWatchBytes;
  };
  api.Start();
  for (int round = 0; round < 2; ++round) {
    auto stream = api.Open("Watch/Watch", pb::WatchRequest());
    api.Send(stream, CancelOf(99));
    ExpectWatchRefused(api, stream, WatchOf("k", "", -1), "compacted");
    ExpectWatchRefused(api, stream, WatchOf("k", "k"), "range is empty");
    pb::WatchRequest filtered = WatchOf("k");
    filtered.mutable_create_request()->add_filters(
        static_cast<pb::WatchCreateRequest::FilterType>(2));
    ExpectWatchRefused(api, stream, filtered, "unknown watch filter 2");
    for (int64_t i = 0; i < most; ++i) api.Send(stream, WatchOf("k"));
    for (int64_t i = 0; i < most; ++i) api.Expect(api.Next(stream).watch_id(), i);
    ExpectWatchRefused(api, stream, WatchOf("k"), "too many requests");
    api.Send(stream, CancelOf(1));
    api.Expect(api.Next(stream).canceled(), true);
    api.Send(stream, WatchOf(""));
    api.Expect(api.Next(stream).watch_id(), most);
    api.Put(kZeroKey);
    api.Expect(api.Next(stream).events_size(), 1);
    api.ExpectMetrics({{"debugging_mvcc_watcher_total", most},
                       {"debugging_mvcc_watch_stream_total", 1},
                       {"debugging_mvcc_slow_watcher_total", 0}});
    stream.reset();
    api.Sleep(Milliseconds(50));
    api.ExpectMetrics({{"debugging_mvcc_watcher_total", 0},
                       {"debugging_mvcc_watch_stream_total", 0},
                       {"debugging_mvcc_slow_watcher_total", 0}});
  }
}

void WatchProgressRules(ApiScript& api) {
  const Duration interval = Milliseconds(api.Between(200, 900));
  api.settings.watch_progress_notify_interval =
      absl::StrCat(interval.count(), api.OneOf({"", "ns"}));
  api.Start();
  const int64_t revision = api.Put("k");
  pb::WatchRequest future = WatchOf("k", "", revision + 2);
  future.mutable_create_request()->set_progress_notify(true);
  const auto stream = api.Open("Watch/Watch", future);
  api.Expect(api.Next(stream).header().revision(), revision);
  api.Send(stream, ProgressRequest());
  api.ExpectSilence(stream, interval * 3 / 2);
  api.Put("k");
  for (const int64_t id : {-1, 0, 0}) {
    const pb::WatchResponse progress = api.Next(stream);
    api.Require(progress.watch_id() == id && progress.events().empty() &&
                    progress.header().revision() == revision + 1,
                "progress once the watch has begun");
  }
  api.Put("k");
  api.Expect(api.Next(stream).events_size(), 1);
  api.ExpectSilence(stream, interval * 3 / 2);
  api.Require(api.Poll(stream, interval).has_value(), "a notification after an idle interval");
  api.Send(stream, WatchOf("k", "", revision + 99));
  api.Send(stream, ProgressRequest());
  api.Expect(api.Next(stream).created(), true);
  api.ExpectSilence(stream, Milliseconds(20));
  api.Send(stream, CancelOf(1));
  api.Expect(api.Next(stream).canceled(), true);
  api.Expect(api.Next(stream).watch_id(), -1);
}

// Delays the queries of watches, so that writes and other watches overtake them, and fails some.
class UnsteadyQueries final : public kv::ForwardingMachine {
 public:
  // How many more may fail.
  struct Failures final {
    int changes = 0;
    int permissions = 0;
  };

  UnsteadyQueries(std::unique_ptr<machine::StateMachine> machine, Script& script,
                  std::shared_ptr<Failures> failures)
      : ForwardingMachine(std::move(machine)), script_(script), failures_(std::move(failures)) {}

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    auto answer = ForwardingMachine::Query(fiber, request, view);
    kv::Actor actor;
    CHECK(kv::TakeActor(request, actor));
    const bool is_of_changes = request.starts_with(static_cast<char>(CommandKind::kChanges));
    if (!is_of_changes &&
        !request.starts_with(kv::EncodeCommand(CommandKind::kAuthFacts,
                                               kv::EncodeAuthRequest(AuthOp::kMayRead, ""))))
      return answer;
    if (script_.Chance(40)) fiber.SleepFor(Microseconds(script_.Between(1, 1500)));
    int& left = is_of_changes ? failures_->changes : failures_->permissions;
    if (script_.Chance(15) && left-- > 0) return absl::UnavailableError("injected");
    return answer;
  }

 private:
  Script& script_;
  const std::shared_ptr<Failures> failures_;
};

// Many overlapping watches of one stream, which are created and cancelled between writes.
class WatchCrowd final {
 public:
  WatchCrowd(ApiScript& api, size_t fragment_bytes)
      : api_(api), fragment_bytes_(fragment_bytes), stream_(api.Open("Watch/Watch")) {}

  void Change() {
    const int64_t id = api_.Between(1, ids_);
    if (watches_.erase(id) > 0) return api_.Send(stream_, CancelOf(id));
    pb::WatchRequest request = WatchOf(Key());
    pb::WatchCreateRequest& create = *request.mutable_create_request();
    const std::string end = api_.Chance(10) ? kZeroKey : Key();
    if (InRange(create.key(), create.key(), end)) create.set_range_end(end);
    create.set_start_revision(std::max<int64_t>(2, model_.revision() + api_.Between(-4, 1)));
    create.set_watch_id(id);
    create.set_prev_kv(api_.Chance(20));
    create.set_fragment(api_.Chance(50));
    watches_[id] = create;
    api_.Send(stream_, request);
  }

  void Write() {
    pb::TxnRequest txn = PutsOf(api_.Chance(20) ? api_.Between(2, 9) : 0);
    const std::string value(api_.Below(100), 'v');
    *txn.add_success()->mutable_request_put() = PutOf(Key() + "a", value);
    api_.Expect(api_.Call("KV/Txn", txn), model_.Txn(txn));
    for (const auto& event : model_.EventsAfter(model_.revision() - 1)) events_.push_back(event);
  }

  // The answer to a progress request comes after all events up to its revision.
  void Drain() {
    if (watches_.empty()) Change();
    api_.Send(stream_, ProgressRequest());
    std::map<int64_t, pb::WatchResponse> received;
    bool has_asked_again = false;
    for (auto response = api_.Next(stream_);
         response.watch_id() != -1 || response.header().revision() < model_.revision();
         response = api_.Next(stream_)) {
      if (sim::Exempts(response.watch_id() == -1, {"exemption.kv_progress_of_earlier_read"})) {
        // The node may answer from a read that it began for an earlier request of the stream.
        api_.Require(!std::exchange(has_asked_again, true), "progress up to the newest revision");
        api_.Send(stream_, ProgressRequest());
        continue;
      }
      pb::WatchResponse& all = received[response.watch_id()];
      if (response.created()) all.Clear();
      all.mutable_events()->MergeFrom(response.events());
      all.set_fragment(response.fragment());
      api_.Require(!response.fragment() || !response.events().empty(), "a fragment has events");
      if (response.events_size() > 1 && response.ByteSizeLong() > fragment_bytes_)
        oversized_.insert(response.watch_id());
      if (response.created()) oversized_.erase(response.watch_id());
    }
    for (auto& [id, watch] : watches_) {
      api_.Require(!watch.fragment() || !oversized_.contains(id),
                   "a long response comes in fragments");
      api_.Expect(Ok(received[id]), Ok(Due(watch)));
      watch.set_start_revision(model_.revision() + 1);
    }
  }

 private:
  std::string Key() { return absl::StrCat("k", api_.Below(10)); }

  pb::WatchResponse Due(const pb::WatchCreateRequest& watch) const {
    pb::WatchResponse due;
    for (const mvccpb::Event& event : events_) {
      if (event.kv().mod_revision() < watch.start_revision() ||
          !InRange(event.kv().key(), watch.key(), watch.range_end()))
        continue;
      *due.add_events() = event;
      if (!watch.prev_kv()) due.mutable_events()->rbegin()->clear_prev_kv();
    }
    return due;
  }

  ApiScript& api_;
  const size_t fragment_bytes_;
  // With few, there are often no synced watchers.
  const int64_t ids_ = api_.OneOf({2, 4, 40, 40});
  const ApiScript::Stream stream_;
  kv::KvModel model_;
  std::vector<mvccpb::Event> events_;
  std::map<int64_t, pb::WatchCreateRequest> watches_;
  std::set<int64_t> oversized_;
};

void ManyWatches(ApiScript& api) {
  const size_t fragment_bytes = 60 + api.Below(200);
  api.adjust = [&](replica::NodeOptions& options, kv::KvNodeOptions& kv) {
    kv.service.watch_fragment_bytes = fragment_bytes;
    if (api.Chance(50)) options.client_port.stream_queued_bytes_max = 256;
  };
  if (api.Chance(50)) api.channel_options.limits.stream_window_bytes = 1024;
  const auto failures = std::make_shared<UnsteadyQueries::Failures>();
  if (api.Chance(75)) {
    api.configure = [&api, failures](replica::NodeOptions& options, kv::KvNodeOptions kv) {
      kv::Configure(options, std::move(kv));
      options.make_machine = [&api, failures, make = options.make_machine] {
        return std::make_unique<UnsteadyQueries>(make(), api, failures);
      };
    };
  }
  api.Start();
  const bool has_users = api.Chance(40);
  if (has_users) api.EnableAuth();
  WatchCrowd crowd(api, fragment_bytes);
  for (int round = 0; round < 25; ++round) {
    *failures = {.changes = api.OneOf({0, 0, 2})};
    for (int i = 0; i < 8; ++i) api.Chance(65) ? crowd.Change() : crowd.Write();
    crowd.Drain();
    if (!has_users || api.Chance(70)) continue;
    // The node checks each watch again. A failed check must not end it.
    failures->permissions = 2;
    crowd.Write();
    api.Succeed("Auth/RoleAdd", Strings(absl::StrCat(round)));
    crowd.Write();
    crowd.Drain();
  }
}

// A revision that is read in parts may be too large for one watch. That never affects another.
void OversizedRevision(ApiScript& api) {
  api.settings.max_response_bytes = 1500;
  api.Start();
  const auto stream = api.Open("Watch/Watch");
  std::map<int64_t, int> due = {{0, 40}, {1, 11}, {2, 11}};
  for (const auto& watch : {WatchOf("k", "l"), WatchOf("k1", "k2"), WatchOf("k2", "k3")}) {
    api.Send(stream, watch);
    api.Next(stream);
  }
  const int64_t revision =
      api.Succeed("KV/Txn", PutsOf(40, std::string(80, 'v'))).header().revision();
  while (!due.empty()) {
    const pb::WatchResponse response = api.Next(stream);
    const bool is_cancelled = response.watch_id() == 0 && response.canceled() &&
                              response.compact_revision() == revision + 1;
    if (!is_cancelled) api.Expect(response.events_size(), due[response.watch_id()]);
    due.erase(response.watch_id());
  }
  api.ExpectSilence(stream);
}

// A client that does not read falls behind. It loses events only to a compaction, and is told so.
void SlowWatcher(ApiScript& api) {
  api.channel_options.limits.stream_window_bytes = 1024;
  api.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
    options.client_port.stream_queued_bytes_max = 256;
  };
  api.Start();
  const auto stream = api.Open("Watch/Watch", WatchOf("k"));
  int64_t seen = api.Next(stream).header().revision();
  for (const bool compacts : {false, true}) {
    int64_t revision = 0;
    for (int i = 0; i < 20; ++i) revision = api.Put("k", std::string(500, 'v'));
    api.ExpectMetrics({{"debugging_mvcc_slow_watcher_total", 1}});
    if (compacts) api.Succeed("KV/Compact", Numbers(revision));
    pb::WatchResponse response;
    while (seen < revision && !response.canceled()) {
      response = api.Next(stream);
      for (const auto& event : response.events()) api.Expect(event.kv().mod_revision(), ++seen);
    }
    api.Expect(response.compact_revision(), compacts ? revision : 0);
    api.Sleep(Milliseconds(200));
    api.ExpectMetrics({{"debugging_mvcc_slow_watcher_total", 0}});
  }
}

// A restored cluster skips revisions. A watch that has seen one comes from an earlier cluster.
void WatchAfterRestore(ApiScript& api) {
  constexpr int64_t kRestored = 100;
  api.Start();
  const auto rows = api.stores.at(1)->Group(GroupId(1));
  auto change = rows->Begin();
  kv::WriteHead({.revision = kRestored, .compacted = kRestored, .gap = {.start = kRestored}},
                *change);
  api.ExpectOk(rows->Commit(api.fiber(), std::move(change)));
  api.ExpectOk(api.machines.at(1)->Load(api.fiber(), *rows->Snapshot()));
  for (const bool is_before_change : {true, false}) {
    const auto resumed = api.Open("Watch/Watch", WatchOf("k", "", kRestored + 1));
    const auto foreign = api.Open("Watch/Watch", WatchOf("k", "", kRestored + api.Between(2, 4)));
    api.Require(api.Next(resumed).created() && api.Next(foreign).created(), "both are created");
    if (is_before_change) api.Put("k");
    api.Expect(api.Next(resumed).events_size(), 1);
    api.Expect(api.Next(foreign).compact_revision(), kRestored);
  }
  // Earlier releases restored to revisions in microseconds.
  const auto far = api.Open("Watch/Watch", WatchOf("k", "", 1'000'000'000'000'000));
  api.Expect(api.Next(far).created(), true);
  api.Expect(api.Next(far).compact_revision(), kRestored);
}

}  // namespace

std::vector<ApiScenario> WatchScenarios() {
  return {{"watch memory", WatchMemory},
          {"watch progress", WatchProgressRules},
          {"many watches", ManyWatches},
          {"more watches", ManyWatches},
          {"oversized revision", OversizedRevision},
          {"slow watcher", SlowWatcher},
          {"watch after restore", WatchAfterRestore}};
}

}  // namespace lockstep::mixed
