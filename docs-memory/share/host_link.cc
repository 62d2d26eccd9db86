#include "docs-memory/share/host_link.h"

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/share/remote_view.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::share {
namespace {

constexpr int kSilentTicksMax = 10;
// A pinned state keeps the host from dropping old rows.
constexpr Duration kCachedStateLifetime = Seconds(1);

}  // namespace

absl::Status HostChanged() {
  return Error(ErrorCode::kHostChanged, "", "",
               "the process that served the store ended during this read: run it again");
}

HostLink::HostLink(runtime::Environment& environment, const ShareOptions& options,
                   std::unique_ptr<Channel> channel, uint64_t process)
    : environment_(environment),
      options_(options),
      channel_(std::move(channel)),
      process_(process),
      fibers_(environment.scheduler) {
  fibers_.Spawn("share.receive", [this](Fiber& fiber) { ReceiveReplies(fiber); });
  fibers_.Spawn("share.uncache", [this](Fiber& fiber) { DropCachedStates(fiber); });
}

absl::StatusOr<std::string> HostLink::Call(Fiber& fiber, std::string_view request) {
  if (is_lost_) return HostChanged();
  if (request.size() > kPayloadBytesMax)
    return Error(ErrorCode::kBatch, "", "",
                 "the request has more than 512 MiB; write less at a time");
  const uint64_t number = ++last_number_;
  PendingCall call;
  pending_[number] = &call;
  const absl::Cleanup forget = [&] {
    pending_.erase(number);
    if (!call.done.is_set()) channel_->Send(number, EncodeRequest(Cancel()));
  };
  channel_->Send(number, request);
  RETURN_IF_ERROR(AwaitReply(fiber, call));
  if (!call.reply) return HostChanged();
  return *std::move(call.reply);
}

// A request may take any time while the host answers pings. Silence is counted in ticks, so that a
// guest which was stopped itself does not blame the host when it continues.
absl::Status HostLink::AwaitReply(Fiber& fiber, PendingCall& call) {
  for (int silent = 0; silent < kSilentTicksMax;) {
    const uint64_t received = channel_->bytes_received();
    if (call.done.Wait(fiber, fiber.now() + options_.busy_timeout / kSilentTicksMax))
      return absl::OkStatus();
    silent = channel_->bytes_received() == received ? silent + 1 : 0;
    if (silent == 1) channel_->Send(++last_number_, EncodeRequest(Ping()));
  }
  return Error(ErrorCode::kStoreInUse, "", "",
               absl::StrCat("process ", process_, " serves the store and has not answered for ",
                            options_.busy_timeout / Milliseconds(1),
                            " ms: if it is stopped, resume or end it"));
}

absl::StatusOr<ReadStateRef> HostLink::Newest(Fiber& fiber) {
  ReadStateRef known = cached_;
  Pin pin{++last_number_, std::nullopt};
  if (known != nullptr) pin.known = known->state.sequence;
  absl::Cleanup unpin = [&] { Release(pin.view); };
  ASSIGN_OR_RETURN(const Pinned pinned, ReplyAs<Pinned>(Call(fiber, EncodeRequest(pin))));
  std::move(unpin).Cancel();
  if (!pinned.state && known != nullptr) return known;
  if (!pinned.state) return absl::InternalError("the store's host pinned no state");
  auto state = std::make_shared<ReadState>();
  const auto view =
      std::make_shared<RemoteView>(environment_, options_, weak_from_this(), pin.view);
  state->view = view;
  state->vectors = view.get();
  state->state = *pinned.state;
  ASSIGN_OR_RETURN(state->catalog, CatalogOf(fiber, *state->view, pinned.catalog_version));
  cached_ = state;
  cached_set_.WakeAll();
  return state;
}

absl::StatusOr<CatalogRef> HostLink::CatalogOf(Fiber& fiber, const machine::StoreView& view,
                                               uint64_t version) {
  if (catalog_ != nullptr && version == catalog_version_) return catalog_;
  Applier loader;
  RETURN_IF_ERROR(loader.Load(fiber, view));
  catalog_version_ = version;
  catalog_ = loader.catalog();
  return catalog_;
}

void HostLink::Release(uint64_t view) {
  if (!is_lost_) channel_->Send(0, EncodeRequest(Unpin{view}));
}

void HostLink::ReceiveReplies(Fiber& fiber) {
  for (auto frame = channel_->Receive(fiber); frame.ok(); frame = channel_->Receive(fiber)) {
    const auto call = pending_.find(frame->number);
    if (call == pending_.end()) continue;  // a ping, or cancelled
    call->second->reply = std::move(frame->payload);
    call->second->done.Set();
  }
  MarkLost();
}

bool HostLink::Probe(Fiber& fiber, Duration wait) {
  const uint64_t received = channel_->bytes_received();
  if (!is_lost_) channel_->Send(++last_number_, EncodeRequest(Ping()));
  fiber.SleepFor(wait);
  return channel_->bytes_received() != received;
}

void HostLink::MarkLost() {
  is_lost_ = true;
  for (const auto& [number, call] : pending_) call->done.Set();
}

void HostLink::DropCachedStates(Fiber& fiber) {
  for (;;) {
    while (cached_ == nullptr) cached_set_.Wait(fiber);
    fiber.SleepFor(kCachedStateLifetime);
    cached_.reset();
  }
}

}  // namespace lockstep::docs::share
