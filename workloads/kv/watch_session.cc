#include "workloads/kv/watch_session.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

using checkers::WatchEvent;

constexpr int64_t kAllWatches = -1;

etcdserverpb::WatchRequest CreateRequest(const WatchPlan& plan) {
  etcdserverpb::WatchRequest request;
  auto& create = *request.mutable_create_request();
  create.set_key(plan.request.key);
  create.set_range_end(plan.request.range_end);
  create.set_start_revision(plan.request.start_revision);
  create.set_prev_kv(plan.request.wants_previous);
  if (plan.request.without_puts) create.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  if (plan.request.without_deletes) create.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  create.set_progress_notify(plan.wants_notices);
  create.set_fragment(plan.wants_fragments);
  return request;
}

WatchEvent ToEvent(const mvccpb::Event& event) {
  WatchEvent out;
  out.revision = event.kv().mod_revision();
  out.key = event.kv().key();
  out.value = event.kv().value();
  out.is_delete = event.type() == mvccpb::Event::DELETE;
  if (event.has_prev_kv()) out.previous = event.prev_kv().value();
  return out;
}

}  // namespace

std::unique_ptr<WatchSession> WatchSession::Open(Fiber& fiber, edge::GrpcChannel& channel,
                                                 WatchJudge& judge, WatchCount& count,
                                                 bool needs_leader) {
  edge::Metadata metadata;
  if (needs_leader) metadata.Add("hasleader", "true");
  edge::GrpcCallOptions options;
  options.metadata = &metadata;
  ++count.streams;
  auto stream = channel.OpenStream(fiber, "/etcdserverpb.Watch/Watch", options);
  if (!stream.ok()) {
    --count.streams;
    return nullptr;
  }
  return std::unique_ptr<WatchSession>(
      new WatchSession(fiber.scheduler(), judge, count, *std::move(stream)));
}

WatchSession::WatchSession(fiber::Scheduler& scheduler, WatchJudge& judge, WatchCount& count,
                           std::unique_ptr<edge::GrpcClientStream> stream)
    : judge_(judge), count_(count), stream_(std::move(stream)), listener_(scheduler) {
  listener_.Spawn("watch.client", [this](Fiber& fiber) { Listen(fiber); });
}

WatchSession::~WatchSession() {
  listener_.Cancel();
  for (const auto& [id, watch] : watches_) judge_.monitor.Close(watch.number);
  count_.alive -= asked_.size() + watches_.size();
  --count_.streams;
}

bool WatchSession::is_refused() const {
  return is_over() && stream_->status().code == edge::GrpcCode::kResourceExhausted;
}

void WatchSession::Send(Fiber& fiber, const std::string& request) {
  if (!stream_->is_done()) static_cast<void>(stream_->Write(fiber, request));
}

void WatchSession::Create(Fiber& fiber, const WatchPlan& plan) {
  asked_.push_back({plan, count_.alive++, ++count_.asked});
  Send(fiber, CreateRequest(plan).SerializeAsString());
}

void WatchSession::Cancel(Fiber& fiber, uint64_t place) {
  if (watches_.empty()) return;
  const auto found = std::next(watches_.begin(), static_cast<int64_t>(place % watches_.size()));
  Cancel(fiber, found->first, found->second);
}

void WatchSession::CancelFuture(Fiber& fiber, int64_t revision) {
  std::vector<int64_t> future;
  for (const auto& [id, watch] : watches_) {
    if (watch.first > revision + 1) future.push_back(id);
  }
  for (const int64_t id : future) {
    if (const auto found = watches_.find(id); found != watches_.end()) {
      Cancel(fiber, id, found->second);
    }
  }
}

void WatchSession::Cancel(Fiber& fiber, int64_t id, Watch& watch) {
  watch.is_leaving = true;
  etcdserverpb::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(id);
  Send(fiber, request.SerializeAsString());
}

void WatchSession::AskForProgress(Fiber& fiber) {
  progress_ = 0;
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  Send(fiber, request.SerializeAsString());
}

bool WatchSession::AwaitCreated(Fiber& fiber, MonoTime deadline) {
  while (!asked_.empty() && !stream_->is_done()) {
    if (!heard_.Wait(fiber, deadline)) return false;
  }
  return asked_.empty();
}

bool WatchSession::AwaitProgress(Fiber& fiber, int64_t revision, MonoTime deadline) {
  while (progress_ < revision && !stream_->is_done()) {
    if (!heard_.Wait(fiber, deadline)) return false;
  }
  return progress_ >= revision;
}

std::vector<WatchPlan> WatchSession::Rest() const {
  std::vector<WatchPlan> rest;
  rest.reserve(asked_.size() + watches_.size());
  for (const Asked& asked : asked_) rest.push_back(asked.plan);
  for (const auto& [id, watch] : watches_) {
    if (!watch.is_leaving) rest.push_back(watch.plan);
  }
  return rest;
}

void WatchSession::Listen(Fiber& fiber) {
  std::string message;
  while (stream_->Read(fiber, &message)) {
    etcdserverpb::WatchResponse response;
    CHECK(response.ParseFromString(message));
    ++judge_.responses;
    OnResponse(response);
    heard_.WakeAll();
  }
  heard_.WakeAll();
}

void WatchSession::Accuse(const std::string& oracle, const std::string& verdict) {
  judge_.Note(checkers::Violation{absl::StrCat("watch: ", oracle), verdict, "stream"});
}

void WatchSession::OnResponse(const etcdserverpb::WatchResponse& response) {
  if (response.created()) return OnCreated(response);
  if (response.watch_id() != kAllWatches && !watches_.contains(response.watch_id())) {
    return Accuse("order", absl::StrCat("a response came for watch ", response.watch_id(),
                                        ", which is not created, or is cancelled"));
  }
  if (response.canceled()) return OnCanceled(response);
  return response.events_size() > 0 ? OnEvents(response) : OnProgress(response);
}

void WatchSession::OnCreated(const etcdserverpb::WatchResponse& response) {
  const bool is_too_much = response.cancel_reason().find("too many requests") != std::string::npos;
  if (is_too_much && judge_.watches_max > 0 && !asked_.empty()) return OnRefused();
  if (asked_.empty() || response.canceled() || watches_.contains(response.watch_id())) {
    return Accuse("order", absl::StrCat("a watch was created that nobody asked for, or refused: ",
                                        response.cancel_reason()));
  }
  Watch& watch = watches_[response.watch_id()];
  watch.number = ++judge_.watches;
  watch.plan = std::move(asked_.front().plan);
  asked_.pop_front();
  int64_t& start = watch.plan.request.start_revision;
  if (start == 0) start = response.header().revision() + 1;
  watch.first = start;
  judge_.monitor.Open(watch.number, watch.plan.request);
}

// The node may have taken others first that were asked for later, on other streams.
void WatchSession::OnRefused() {
  const Asked asked = std::move(asked_.front());
  asked_.pop_front();
  --count_.alive;
  const uint64_t most = asked.others + count_.asked - asked.number;
  if (most >= judge_.watches_max) return;
  Accuse("limit", absl::StrCat("a watch was refused as one too many, of a client that had ", most,
                               " at most and may have ", judge_.watches_max));
}

void WatchSession::OnCanceled(const etcdserverpb::WatchResponse& response) {
  const auto found = watches_.find(response.watch_id());
  const Watch& watch = found->second;
  const int64_t next = watch.plan.request.start_revision;
  if (response.compact_revision() != 0 ? response.compact_revision() <= next : !watch.is_leaving) {
    Accuse("cancelled",
           absl::StrCat("a watch that wants revision ", next,
                        " was cancelled, with compacted revision ", response.compact_revision()));
  }
  judge_.monitor.Close(watch.number);
  watches_.erase(found);
  --count_.alive;
}

void WatchSession::OnEvents(const etcdserverpb::WatchResponse& response) {
  Watch& watch = watches_.at(response.watch_id());
  for (const mvccpb::Event& event : response.events()) watch.fragments.push_back(ToEvent(event));
  if (response.fragment()) return;
  const std::vector<WatchEvent> events = std::exchange(watch.fragments, {});
  judge_.Note(judge_.monitor.OnEvents(watch.number, events));
  watch.plan.request.start_revision = events.back().revision + 1;
}

void WatchSession::OnProgress(const etcdserverpb::WatchResponse& response) {
  const int64_t revision = response.header().revision();
  for (auto& [id, watch] : watches_) {
    if (response.watch_id() != kAllWatches && response.watch_id() != id) continue;
    if (revision < watch.first - 1) {
      Accuse("early", absl::StrCat("a watch from revision ", watch.first,
                                   " was told of progress at ", revision));
    }
    judge_.Note(judge_.monitor.OnProgress(watch.number, revision));
    int64_t& next = watch.plan.request.start_revision;
    next = std::max(next, revision + 1);
  }
  if (response.watch_id() == kAllWatches) progress_ = std::max(progress_, revision);
}

}  // namespace lockstep::kv
