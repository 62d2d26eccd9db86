#include "kv/api/watch/watch_progress.h"

#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// Stands for all watches of a stream.
constexpr int64_t kAllWatches = -1;

void TellProgress(WatchStream& stream, int64_t id, const etcdserverpb::ResponseHeader& header) {
  etcdserverpb::WatchResponse response;
  *response.mutable_header() = header;
  response.set_watch_id(id);
  stream.Tell(response);
}

}  // namespace

void WatchProgress::Ask(WatchStream& stream, int64_t revision) {
  if (std::exchange(stream.noted.progress_at, revision) == 0) {
    asking_.push_back(stream.shared_from_this());
  }
}

void WatchProgress::Answer() {
  std::erase_if(asking_, [&](const WatchWork::Stream& stream) {
    return stream->call() == nullptr || TryAnswer(*stream);
  });
}

bool WatchProgress::TryAnswer(WatchStream& stream) const {
  const int64_t reached = level_.reached();
  if (stream.behind() != nullptr) {
    return false;
  }
  if (reached < stream.noted.progress_at) return false;
  for (const auto& [id, watcher] : stream.watchers()) {
    if (watcher->next <= reached + 1) continue;
    // Who begins in the future hears nothing of the time before.
    stream.noted.progress_at = watcher->next - 1;
    return false;
  }
  stream.noted.progress_at = 0;
  TellProgress(stream, kAllWatches, source_.Header(reached));
  return true;
}

void WatchProgress::Schedule(WatchStream& stream) {
  if (std::exchange(stream.noted.notices, true)) return;
  const auto tenth = static_cast<uint64_t>(interval_.count()) / 10;
  runtime::Environment& environment = source_.environment();
  const uint64_t later = environment.random.Below("watch.notice", tenth + 1);
  const MonoTime at =
      environment.scheduler.now() + interval_ + Nanoseconds(static_cast<int64_t>(later));
  scheduled_.emplace(std::pair(at, ++schedules_), stream.shared_from_this());
  has_scheduled_.WakeAll();
}

void WatchProgress::Run(Fiber& fiber) {
  for (;;) {
    const MonoTime next = scheduled_.empty() ? kNoDeadline : scheduled_.begin()->first.first;
    if (next > fiber.now()) {
      has_scheduled_.Wait(fiber, next);
      continue;
    }
    const WatchWork::Stream stream = std::move(scheduled_.begin()->second);
    scheduled_.erase(scheduled_.begin());
    stream->noted.notices = false;
    if (stream->call() != nullptr && SendNotices(*stream)) Schedule(*stream);
  }
}

bool WatchProgress::SendNotices(WatchStream& stream) const {
  const int64_t reached = level_.reached();
  bool is_wanted = false;
  for (const auto& [id, watcher] : stream.watchers()) {
    if (!watcher->wish.wants_notices) continue;
    is_wanted = true;
    const bool is_idle = !std::exchange(watcher->had_events, false);
    const bool has_all = watcher->is_level && !watcher->due.linked();
    if (!is_idle || !has_all || watcher->next > reached + 1) continue;
    if (stream.call()->HasRoom(0)) TellProgress(stream, id, source_.Header(reached));
  }
  return is_wanted;
}

}  // namespace lockstep::kv
