#include "kv/api/watch/watch_requests.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "kv/api/errors.h"
#include "kv/gateway/watch_heartbeat.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// Of a stream, served before others get a turn.
constexpr limits::Tunable<size_t> kRequestsAtOnce{"watch.requests_per_turn", 16, 1, 3};
// After a question that this node did not answer.
constexpr Duration kAskAgainPause = Milliseconds(100);

// In a refusal, where there is no watch.
constexpr int64_t kNoWatch = -1;
constexpr std::string_view kLastKey("\0", 1);
constexpr std::string_view kEmptyRange = "mvcc: watcher range is empty";
constexpr std::string_view kDuplicateId = "mvcc: duplicate watch ID provided on the WatchStream";

// How Go prints an error that came over gRPC, which is what etcd gives as a reason.
std::string AsReason(const edge::GrpcStatus& status) {
  return absl::StrCat("rpc error: code = ", edge::GrpcCodeName(status.code),
                      " desc = ", status.message);
}

WatchWish WishOf(const etcdserverpb::WatchCreateRequest& create) {
  WatchWish wish;
  wish.key = create.key().empty() ? std::string(1, '\0') : create.key();
  wish.range_end = create.range_end();
  wish.wants_previous = create.prev_kv();
  wish.wants_fragments = create.fragment();
  wish.wants_notices = create.progress_notify();
  for (const int filter : create.filters()) {
    if (filter == etcdserverpb::WatchCreateRequest::NOPUT) wish.without_puts = true;
    if (filter == etcdserverpb::WatchCreateRequest::NODELETE) wish.without_deletes = true;
  }
  return wish;
}

bool IsEmptyRange(const WatchWish& wish) {
  return !wish.range_end.empty() && wish.range_end != kLastKey && wish.range_end <= wish.key;
}

}  // namespace

void WatchRequests::Serve(Fiber& fiber, WatchStream& stream, int64_t head) {
  stream.noted.requests = false;
  std::string message;
  for (size_t served = 0; stream.call() != nullptr && stream.call()->HasRoom(0); ++served) {
    if (served == kRequestsAtOnce()) return work_.NoteRequests(stream);
    if (stream.call()->Read(&message) != edge::GrpcOpenStream::Taken::kMessage) return;
    etcdserverpb::WatchRequest request;
    if (!request.ParseFromString(message)) return stream.call()->Finish(ToGrpcStatus(kMalformed));
    Serve(fiber, stream, request, head);
  }
}

void WatchRequests::Serve(Fiber& fiber, WatchStream& stream,
                          const etcdserverpb::WatchRequest& request, int64_t head) {
  switch (request.request_union_case()) {
    case etcdserverpb::WatchRequest::kCreateRequest:
      return Create(fiber, stream, request.create_request(), head);
    case etcdserverpb::WatchRequest::kCancelRequest:
      return Cancel(stream, request.cancel_request().watch_id(), head);
    case etcdserverpb::WatchRequest::kProgressRequest:
      if (stream.watchers().empty() && IsWatchHeartbeat(request)) return;
      return progress_.Ask(stream, head);
    case etcdserverpb::WatchRequest::REQUEST_UNION_NOT_SET:
      return;  // perhaps of a newer client; etcd does nothing either
  }
}

void WatchRequests::Create(Fiber& fiber, WatchStream& stream,
                           const etcdserverpb::WatchCreateRequest& create, int64_t head) {
  etcdserverpb::WatchResponse response;
  *response.mutable_header() = source_.Header(head);
  response.set_created(true);
  const auto refuse = [&](std::string_view reason) {
    response.set_watch_id(kNoWatch);
    response.set_canceled(true);
    response.set_cancel_reason(std::string(reason));
    stream.Tell(response);
  };
  if (create.start_revision() < 0) return refuse(kCompacted.text);
  for (const int filter : create.filters()) {
    if (etcdserverpb::WatchCreateRequest::FilterType_IsValid(filter)) continue;
    return refuse(AsReason(UnknownEnumValue("watch filter", filter)));
  }
  WatchWish wish = WishOf(create);
  if (stream.options().admission != nullptr && WatchSource::HasUsers(source_.rights())) {
    const edge::GrpcStatus admitted = stream.options().admission(fiber, wish, false);
    if (stream.call() == nullptr) return;
    if (!admitted.ok()) return refuse(AsReason(admitted));
  }
  if (IsEmptyRange(wish)) return refuse(kEmptyRange);
  const int64_t next = create.start_revision() == 0 ? head + 1 : create.start_revision();
  if (create.watch_id() != 0 && stream.Find(create.watch_id()) != nullptr) {
    return refuse(kDuplicateId);
  }
  Watcher* const watcher = stream.Create(create.watch_id(), std::move(wish), next);
  if (watcher == nullptr) return refuse(AsReason(ToGrpcStatus(kTooManyRequests)));
  response.set_watch_id(watcher->id);
  stream.Tell(response);
  if (watcher->wish.wants_notices) progress_.Schedule(stream);
  level_.TakeIn(*watcher, head);
  work_.NoteBehind(stream);
}

void WatchRequests::Cancel(WatchStream& stream, int64_t id, int64_t head) {
  Watcher* const watcher = stream.Find(id);
  if (watcher == nullptr) return;
  level_.Destroy(*watcher);
  // (It may have been the one that was waited for.)
  if (stream.noted.progress_at > 0) stream.noted.progress_at = head;
  etcdserverpb::WatchResponse response;
  *response.mutable_header() = source_.Header(head);
  response.set_watch_id(id);
  response.set_canceled(true);
  stream.Tell(response);
}

// Whoever is no user any more, or lacks the right, is told so. That this node could not say it just
// now is no reason to end a watch.
edge::GrpcStatus WatchRequests::AskAgain(Fiber& fiber, const WatchStream& stream,
                                         const WatchWish& wish) {
  for (;; fiber.SleepFor(kAskAgainPause)) {
    edge::GrpcStatus admitted = stream.options().admission(fiber, wish, true);
    if (admitted.code != edge::GrpcCode::kUnavailable || stream.call() == nullptr) return admitted;
  }
}

void WatchRequests::Recheck(Fiber& fiber, WatchStream& stream, int64_t head) {
  if (stream.options().admission == nullptr) return;
  std::vector<int64_t> ids;
  for (const auto& [id, watcher] : stream.watchers()) ids.push_back(id);
  for (const int64_t id : ids) {
    recheck_pacer_.Pass(fiber, 0);
    const Watcher* const watcher = stream.Find(id);
    if (watcher == nullptr) continue;
    const WatchWish wish = watcher->wish;
    const edge::GrpcStatus admitted = AskAgain(fiber, stream, wish);
    Watcher* const refused = admitted.ok() ? nullptr : stream.Find(id);
    if (refused == nullptr) continue;
    level_.Destroy(*refused);
    etcdserverpb::WatchResponse response;
    *response.mutable_header() = source_.Header(head);
    response.set_watch_id(id);
    response.set_canceled(true);
    response.set_cancel_reason(AsReason(admitted));
    stream.Tell(response);
  }
}

}  // namespace lockstep::kv
