#include "cli/etcdctl/watcher.h"

#include <algorithm>
#include <utility>

namespace lockstep::cli {
namespace {

// Shorter ones are nobody's business.
constexpr Duration kOutageMin = Seconds(1);

}  // namespace

Watcher::Watcher(Client& client, const etcdserverpb::WatchCreateRequest& request,
                 std::function<void(const std::string&)> tell_outage)
    : client_(client),
      request_(request),
      tell_outage_(std::move(tell_outage)),
      next_revision_(request.start_revision()),
      stream_(client, "/etcdserverpb.Watch/Watch") {}

void Watcher::Connect(Fiber& fiber) {
  const absl::Status opened = stream_.Open(fiber, fiber.now() + client_.command_timeout());
  if (!opened.ok()) return NoteOutage(fiber, opened);
  progress_asked_ = 0;
  etcdserverpb::WatchRequest request;
  *request.mutable_create_request() = request_;
  request.mutable_create_request()->set_start_revision(next_revision_);
  // A watch of keys that rest learns by it from where it has to go on, before that is compacted.
  request.mutable_create_request()->set_progress_notify(true);
  stream_.Write(fiber, request.SerializeAsString());
}

void Watcher::NoteOutage(Fiber& fiber, const absl::Status& failure) {
  is_over_ = !absl::IsUnavailable(failure);
  outage_ = std::string(failure.message());
  if (!outage_began_) outage_began_ = fiber.now();
  if (is_over_ || !tell_outage_ || fiber.now() - *outage_began_ < kOutageMin) return;
  if (!std::exchange(has_told_, true)) tell_outage_(outage_);
}

absl::Status Watcher::Begin(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + client_.command_timeout();
  while (!stream_.is_seen() && !is_over_ && fiber.now() < deadline) Connect(fiber);
  if (is_over_) return absl::UnknownError(outage_);
  return stream_.is_seen() ? absl::OkStatus() : absl::UnavailableError(outage_);
}

bool Watcher::Take(Fiber& fiber, const etcdserverpb::WatchResponse& response) {
  outage_began_.reset();
  has_told_ = false;
  if (response.canceled()) {
    if (!client::IsAboutOldToken(response.cancel_reason())) return is_over_ = true;
    NoteOutage(fiber, stream_.Close(response.cancel_reason()));
    return false;
  }
  const int64_t behind = response.header().revision() + 1;
  if (response.created()) {
    if (next_revision_ == 0) next_revision_ = behind;
    return false;
  }
  if (response.events_size() > 0) {
    next_revision_ = response.events(response.events_size() - 1).kv().mod_revision() + 1;
    return true;
  }
  // (Some servers answer who asks before they have sent everything up to the revision that they
  // name: nothing is concluded from that.)
  if (progress_asked_ > 0) {
    --progress_asked_;
    return true;
  }
  next_revision_ = std::max(next_revision_, behind);
  return request_.progress_notify();
}

etcdserverpb::WatchResponse Watcher::Next(Fiber& fiber) {
  etcdserverpb::WatchResponse response;
  std::string bytes;
  while (!is_over_) {
    if (!stream_.is_open()) {
      Connect(fiber);
    } else if (!stream_.Read(fiber, bytes)) {
      NoteOutage(fiber, stream_.Close());
    } else if (!response.ParseFromString(bytes)) {
      NoteOutage(fiber, stream_.Close("the answer is malformed"));
    } else if (Take(fiber, response)) {
      return response;
    }
  }
  response.Clear();
  response.set_canceled(true);
  response.set_cancel_reason(outage_);
  return response;
}

void Watcher::AskProgress(Fiber& fiber) {
  if (!stream_.is_open()) return;
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  ++progress_asked_;
  stream_.Write(fiber, request.SerializeAsString());
}

}  // namespace lockstep::cli
