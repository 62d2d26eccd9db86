#include "kv/api/watch/watch_hub.h"

#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/node/safety/giving_way.h"
#include "kv/api/errors.h"
#include "kv/api/leader_absence.h"

namespace lockstep::kv {
namespace {

// Streams whose clients' requests are served before what is new is delivered.
constexpr limits::Tunable<size_t> kAskingAtOnce{"watch.streams_per_turn", 64, 1, 3};
// Watches of closed streams that are ended before others get a turn.
constexpr limits::Tunable<size_t> kEndedAtOnce{"watch.ended_per_turn", 256, 1, 3};
// Streams for which the store is read at a time.
constexpr limits::Tunable<int> kReadersAtOnce{"watch.readers", 4, 1, 2};
// After a question that this node did not answer.
constexpr Duration kRetryPause = Milliseconds(100);
// How long one call waits for entries to be applied.
constexpr Duration kAppliedTimeout = Seconds(60);

}  // namespace

// The call's hold on its stream.
class WatchHub::Keeper final : public edge::GrpcStreamKeeper {
 public:
  Keeper(WatchHub& hub, uint64_t number, WatchWork::Stream stream)
      : hub_(hub), number_(number), stream_(std::move(stream)) {}
  ~Keeper() override { hub_.Close(number_); }

  void OnReadable(edge::GrpcOpenStream& call) override {
    stream_->Attach(call);
    hub_.work_.NoteRequests(*stream_);
  }
  void OnRoom() override {
    hub_.work_.NoteRequests(*stream_);
    hub_.work_.NoteBehind(*stream_);
  }
  void OnDrain() override { stream_->call()->Finish(ToGrpcStatus(kStopped)); }

 private:
  WatchHub& hub_;
  const uint64_t number_;
  const WatchWork::Stream stream_;
};

WatchHub::WatchHub(replica::GroupClient& group, runtime::Environment& environment,
                   const WatchHubOptions& options)
    : options_(options),
      allowance_(options.limits),
      source_(group, environment, options.cluster),
      level_(source_, work_),
      catch_up_(source_, work_, level_),
      progress_(source_, level_, options.notice_interval),
      requests_(source_, work_, level_, progress_),
      fibers_(environment.scheduler) {}

WatchHub::~WatchHub() {
  fibers_.Cancel();
  CHECK(streams_.empty()) << "a call outlives its service";
  for (const WatchWork::Stream& stream : closed_) EndWatches(*stream, stream->watchers().size());
}

std::unique_ptr<edge::GrpcStreamKeeper> WatchHub::Open(WatchStreamOptions options) {
  if (streams_opened_++ == 0) Start();
  const auto stream = std::make_shared<WatchStream>(std::move(options), allowance_);
  streams_.emplace(streams_opened_, stream);
  return std::make_unique<Keeper>(*this, streams_opened_, stream);
}

void WatchHub::Start() {
  fibers_.Spawn("watch.follow", [this](Fiber& fiber) { Follow(fiber); });
  fibers_.Spawn("watch.applied", [this](Fiber& fiber) { AwaitApplied(fiber); });
  fibers_.Spawn("watch.notices", [this](Fiber& fiber) { progress_.Run(fiber); });
  fibers_.Spawn("watch.leader", [this](Fiber& fiber) { WatchLeader(fiber); });
  fibers_.Spawn("watch.sweep", [this](Fiber& fiber) { SweepClosed(fiber); });
  for (int i = 0; i < kReadersAtOnce(); ++i) {
    fibers_.Spawn("watch.catch_up", [this](Fiber& fiber) { catch_up_.Run(fiber); });
  }
}

void WatchHub::Close(uint64_t number) {
  const auto found = streams_.find(number);
  const WatchWork::Stream stream = std::move(found->second);
  streams_.erase(found);
  stream->Close();
  EndWatches(*stream, kEndedAtOnce());
  if (stream->watchers().empty()) return;
  closed_.push_back(stream);
  has_closed_.WakeAll();
}

void WatchHub::EndWatches(WatchStream& stream, size_t watches_max) {
  for (size_t i = 0; i < watches_max && !stream.watchers().empty(); ++i) {
    level_.Destroy(*stream.watchers().begin()->second);
  }
}

void WatchHub::SweepClosed(Fiber& fiber) {
  for (;;) {
    while (closed_.empty()) has_closed_.Wait(fiber);
    EndWatches(*closed_.front(), kEndedAtOnce());
    if (closed_.front()->watchers().empty()) closed_.pop_front();
    fiber.Yield();
  }
}

// Each round reads what is new, and finds out for new watches how far the store is.
void WatchHub::Follow(Fiber& fiber) {
  for (;;) {
    work_.AwaitNews(fiber);
    const ChangeQuery query = level_.NextQuery();
    const std::vector<WatchWork::Stream> asking = work_.TakeAsking(kAskingAtOnce());
    absl::StatusOr<WatchBatch> batch = source_.Read(fiber, query);
    if (!batch.ok()) {
      fiber.SleepFor(kRetryPause);
      for (const WatchWork::Stream& stream : asking) {
        stream->noted.requests = false;
        work_.NoteRequests(*stream);
      }
      work_.NoteNews();
      continue;
    }
    source_.RefreshTerm(fiber);
    // Before anything is sent that was put after somebody lost the right to it.
    if (batch->rights() != source_.rights()) {
      if (WatchSource::HasUsers(batch->rights())) RecheckAll(fiber);
      source_.SetRights(batch->rights());
    }
    for (const WatchWork::Stream& stream : asking) requests_.Serve(fiber, *stream, batch->head());
    level_.Deliver(fiber, *batch, query);
    progress_.Answer();
    if (batch->next_sub() > 0) fiber.Yield();
  }
}

void WatchHub::AwaitApplied(Fiber& fiber) {
  for (raft::Index seen{0};;) {
    level_.AwaitSome(fiber);
    const auto applied = source_.group().AwaitApplied(fiber, raft::Index(seen.value() + 1),
                                                      fiber.now() + kAppliedTimeout);
    if (applied.ok()) {
      seen = *applied;
      work_.NoteNews();
    } else if (!absl::IsDeadlineExceeded(applied.status())) {
      fiber.SleepFor(kRetryPause);
    }
  }
}

void WatchHub::RecheckAll(Fiber& fiber) {
  const auto streams = streams_;  // some may end meanwhile
  for (const auto& [number, stream] : streams) {
    requests_.Recheck(fiber, *stream, level_.reached());
  }
}

void WatchHub::WatchLeader(Fiber& fiber) {
  for (LeaderAbsence absence(source_.group(), options_.election_timeout);;) {
    if (absence.Lasts(fiber)) EndLeaderless();
    if (!replica::GivesWay(fiber, source_.group())) continue;
    // After "no leader" etcd's client gives a watch up. After "stopped" it resumes elsewhere.
    for (const auto& [number, stream] : streams_) {
      if (stream->call() != nullptr)
        stream->call()->Finish(ToGrpcStatus(stream->options().needs_leader ? kNoLeader : kStopped));
    }
  }
}

void WatchHub::EndLeaderless() {
  for (const auto& [number, stream] : streams_) {
    if (stream->options().needs_leader && stream->call() != nullptr) {
      stream->call()->Finish(ToGrpcStatus(kNoLeader));
    }
  }
}

}  // namespace lockstep::kv
