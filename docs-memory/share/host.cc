#include "docs-memory/share/host.h"

#include <map>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/share/channel.h"
#include "docs-memory/share/handshake.h"
#include "docs-memory/share/session.h"
#include "framework/edge/accept_loop.h"

namespace lockstep::docs::share {
namespace {

constexpr size_t kRequestsInFlightMax = 10'000;
constexpr Duration kFirstExpiryDelay = Seconds(1);

// Runs each request of a guest in a fiber of its own, so that one that waits holds up no other.
class GuestConnection final {
 public:
  GuestConnection(Channel& channel, Session& session) : channel_(channel), session_(session) {}

  // Until the connection ends.
  void Run(Fiber& fiber) {
    for (;;) {
      channel_.AwaitRoom(fiber);
      const absl::StatusOr<Frame> frame = channel_.Receive(fiber);
      if (!frame.ok()) return;
      for (const uint64_t number : std::exchange(answered_, {})) running_.erase(number);
      Dispatch(fiber.scheduler(), *frame);
    }
  }

 private:
  void Dispatch(fiber::Scheduler& scheduler, const Frame& frame) {
    absl::StatusOr<Request> request = DecodeRequest(frame.payload);
    if (!request.ok()) {
      channel_.Send(frame.number, EncodeReply(request.status()));
    } else if (std::holds_alternative<Cancel>(*request)) {
      running_.erase(frame.number);
    } else if (const auto* const unpin = std::get_if<Unpin>(&*request)) {
      session_.Release(unpin->view);
    } else if (running_.size() >= kRequestsInFlightMax) {
      channel_.Send(frame.number, EncodeReply(Error(ErrorCode::kOverloaded, "", "",
                                                    "10000 calls of this handle are waiting")));
    } else {
      Start(scheduler, frame.number, *std::move(request));
    }
  }

  void Start(fiber::Scheduler& scheduler, uint64_t number, Request request) {
    fiber::Scope& scope = running_.try_emplace(number, scheduler).first->second;
    scope.Spawn("share.request",
                [this, number, request = std::move(request)](Fiber& fiber) mutable {
                  channel_.AwaitRoom(fiber);
                  channel_.Send(number, session_.Answer(fiber, std::move(request)));
                  answered_.push_back(number);
                });
  }

  Channel& channel_;
  Session& session_;
  std::vector<uint64_t> answered_;  // a fiber cannot destroy its own scope
  std::map<uint64_t, fiber::Scope> running_;
};

}  // namespace

Host::Host(Store& store, SyncService& sync, std::unique_ptr<runtime::Listener> listener,
           const HostOptions& options)
    : store_(store),
      sync_(sync),
      listener_(std::move(listener)),
      options_(options),
      fibers_(store.environment().scheduler) {
  fibers_.Spawn("share.accept", [this](Fiber& fiber) { Accept(fiber); });
  fibers_.Spawn("share.expire", [this](Fiber& fiber) { ExpireReceipts(fiber); });
}

void Host::Accept(Fiber& fiber) {
  const auto serve = [this](Fiber& serving, std::unique_ptr<runtime::Stream> stream) {
    Serve(serving, std::move(stream));
  };
  edge::AcceptAll(fiber, *listener_, store_.environment().trace, "docs.share.accept_failed",
                  [&](std::unique_ptr<runtime::Stream> stream) {
                    edge::SpawnWith(fibers_, "share.guest", std::move(stream), serve);
                    return true;
                  });
}

void Host::Serve(Fiber& fiber, std::unique_ptr<runtime::Stream> stream) {
  Channel channel(fiber.scheduler(), std::move(stream));
  const Greeting greeting{options_.process, store_.environment().random.Draw("share.nonce")};
  if (!AdmitGuest(fiber, channel, greeting, options_.keys).ok()) return;
  had_guest_.Set();
  ++guests_;
  const absl::Cleanup leave = [this] { --guests_; };
  Session session(store_, sync_, options_.vectors);
  GuestConnection(channel, session).Run(fiber);
}

void Host::ExpireReceipts(Fiber& fiber) {
  // A short command without guests does not pay for it.
  had_guest_.Wait(fiber, fiber.now() + kFirstExpiryDelay);
  for (;;) {
    // After a failure the next round tries again.
    store_.ExpireReceipts(fiber, store_.now_ms() - options_.receipt_lifetime / Milliseconds(1))
        .IgnoreError();
    fiber.SleepFor(options_.receipt_lifetime / 4);
  }
}

}  // namespace lockstep::docs::share
