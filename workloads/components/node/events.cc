// A node's log events: the storage counters that they feed, and the filter for repeated refusals.
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/node/peers/refusal_filter.h"
#include "framework/node/storage/storage_watch.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct CountedEvent final {
  const char* counter;  // "": none
  const char* name;
  std::vector<runtime::TraceField> fields{};
};

std::vector<CountedEvent> CountedEvents() {
  return {{"log_rewritten", "scrub.log_damaged", {{"path", "x"}, {"cause", "DATA_LOSS: x"}}},
          {"unreadable", "scrub.log_damaged", {{"cause", "UNAVAILABLE: DATA_LOSS"}}},
          {"unreadable", "store.unreadable"},
          {"files_rewritten", "scrub.file_damaged"},
          {"log_mended", "log.repaired"},
          {"log_failed", "log.failed"},
          {"log_full", "log.space", {{"full", 1}, {"error", "write log"}}},
          {"", "log.space", {{"full", 0}}},
          {"", "log.space"},
          {"state_damaged", "scrub.store_damaged"},
          {"state_damaged", "replica.state_malformed"},
          {"state_set_aside", "store.set_aside"},
          {"state_lost", "replica.state_lost"},
          {"state_full", "store.no_space", {{"error", "RESOURCE_EXHAUSTED: write state"}}},
          {"state_taken_back", "store.taken_back"},
          {"disk_short", "disk.short"},
          {"outcomes_failed", "replay.journal_failed"},
          {"snapshots_installed", "replica.snapshot_installed"},
          {"snapshots_damaged", "replica.snapshot_rejected", {{"cause", "DATA_LOSS: x"}}},
          {"", "replica.snapshot_rejected", {{"cause", "FAILED_PRECONDITION: x"}}},
          {"snapshots_damaged", "snapshot.received", {{"status", "DATA_LOSS: x"}}},
          {"", "snapshot.received", {{"status", "OK"}}},
          {"", "snapshot.received"},
          {"", "node.started"}};
}

class EventsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    for (const CountedEvent& event : CountedEvents()) counted_[event.counter] = 0;
    Steps(120, {&EventsTrial::ReportStorage});
    Steps(400, {&EventsTrial::RefusePeer});
  }

 private:
  using enum runtime::TraceLevel;

  void ChangeAndEndLackOfSpace() {
    runtime::Trace& watched = watch_;
    watched.Emit(kInfo, "disk.still_full", {{"error", "a quota"}});
    Expect("a repeated error is not logged", trace_.Take("disk.still_full").empty(), "");
    Equal("the call that still finds no space", counts_.space_error, "a quota");
    const std::string end = PickText({"log.space", "store.has_space", "store.open"});
    watched.Emit(kInfo, end, {{"full", 0}, {"error", "another"}});
    trace_.Take(end);
    Equal("the call without space, afterwards", counts_.space_error, "");
  }

  void ReportStorage() {
    const CountedEvent event = PickFrom(CountedEvents());
    const runtime::TraceLevel level = Pick({kDebug, kInfo, kWarning, kError});
    Given(event.name);
    watch_.Emit(level, event.name, event.fields);
    Equal("whether an event is logged", Text(trace_.Take(event.name).size(), watch_.enabled(level)),
          level == kDebug ? "00" : "11");
    if (level != kDebug) ++counted_[event.counter];
    replica::StorageCounts of_two_shards = counts_;
    of_two_shards.Add(counts_);
    const std::string counter(event.counter);
    if (level != kDebug && counter.ends_with("_full"))
      Equal("the call without space", of_two_shards.space_error + "_full", "write " + counter);
    if (counter.ends_with("_full") && OneIn(2)) ChangeAndEndLackOfSpace();
    std::string troubles;
    for (const replica::StorageCounter& one : replica::StorageCounters()) {
      const std::string name(one.name);
      Expect("each counter has an event in events.cc", counted_.contains(name), name);
      Expect("a counter follows its events", of_two_shards.*one.count == 2 * counted_[name], name);
      if (counted_[name] > 0 && name != "snapshots_installed")
        troubles += Text("storage, since its start: ", counted_[name], " ", one.words);
    }
    Equal("the troubles in a status", absl::StrJoin(replica::DescribeTrouble(counts_), ""),
          troubles);
  }

  // Each minute has up to 64 different lines. The port makes no difference.
  void RefusePeer() {
    if (OneIn(50)) Sleep(Seconds(Pick({7, 61})));
    if (now() >= minute_end_) {
      minute_end_ = now() + Seconds(60);
      lines_.clear();
    }
    const std::string name = PickText({"peer.refused", "peer.refuses_us"});
    const uint64_t peer = Below(40);
    const std::string host = PickText({"a", "b"});
    const std::string address = Text(host, ":", Below(1000));
    const std::string reason = PickText({"x:1", "x:2"});
    watch_.Emit(kWarning, name, {{"peer", peer}, {"address", address}, {"reason", reason}});
    Equal("whether a refusal is logged", trace_.Take(name).size(),
          lines_.size() < 64 && lines_.insert(Text(peer, host, reason)).second);
  }

  replica::StorageCounts counts_;
  replica::RefusalFilter filter_{trace_, environment_.scheduler};
  replica::StorageWatch watch_{filter_, counts_};
  std::map<std::string, uint64_t> counted_;
  MonoTime minute_end_;
  std::set<std::string> lines_;
};

}  // namespace

void TryEvents(const Setup& setup) { EventsTrial(setup).Run(); }

}  // namespace lockstep::components
