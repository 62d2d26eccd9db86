// GroupClient::ReadState: pieces of a group's state, from its shard to the one that wants them.
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {
namespace {

// Of one reader, made and not taken.
constexpr limits::Tunable<size_t> kPiecesUnderWay{"node.state_pieces_in_flight", 16, 1, 3};
// How long the group's shard may take to begin: one that is not up says nothing.
constexpr Duration kBeginTimeout = Seconds(5);

absl::Status ReadFrom(Fiber& fiber, Replica& replica, const StateReader& read,
                      const GivePiece& give) {
  RETURN_IF_ERROR(replica.CheckReadable());
  const auto view = replica.Snapshot();
  return read(fiber, *view, give);
}

// Between the two shards. Each half is touched on its own shard alone.
struct PieceLink final {
  // The group's.
  size_t under_way = 0;
  bool is_given_up = false;
  fiber::WaitQueue room;
  // The taker's.
  bool has_begun = false;
  std::deque<std::string> arrived;
  std::optional<absl::Status> end;
  fiber::WaitQueue news;
};
using LinkRef = std::shared_ptr<PieceLink>;

// The reader's side, in a fiber of the group's shard. Says when it ends, also if it is unwound.
class PieceSender final {
 public:
  PieceSender(LinkRef link, runtime::Mailbox& mailbox, ShardId taker)
      : link_(std::move(link)), mailbox_(mailbox), taker_(taker) {}
  PieceSender(const PieceSender&) = delete;
  PieceSender& operator=(const PieceSender&) = delete;
  ~PieceSender() {
    mailbox_.Post(taker_, [link = link_, end = std::move(end_)] {
      link->end = end;
      link->news.WakeAll();
    });
  }

  void Run(Fiber& fiber, const ShardDirectory::Slot& slot, GroupId group, const StateReader& read) {
    Replica* const replica = slot.shard->group(group);
    if (replica == nullptr) return;
    if (absl::Status behind = slot.CheckNotSetBack(*replica); !behind.ok()) {
      end_ = std::move(behind);
      return;
    }
    end_ = ReadFrom(fiber, *replica, read, [this](Fiber& giving, std::string piece) {
      return Give(giving, std::move(piece));
    });
  }

 private:
  absl::Status Give(Fiber& fiber, std::string piece) {
    while (link_->under_way >= kPiecesUnderWay() && !link_->is_given_up) link_->room.Wait(fiber);
    if (link_->is_given_up) return absl::CancelledError("nobody takes the pieces any more");
    ++link_->under_way;
    mailbox_.Post(taker_, [link = link_, piece = std::move(piece)]() mutable {
      link->arrived.push_back(std::move(piece));
      link->news.WakeAll();
    });
    return absl::OkStatus();
  }

  const LinkRef link_;
  runtime::Mailbox& mailbox_;
  const ShardId taker_;
  absl::Status end_ = absl::UnavailableError("the group is not up on this node");
};

// The taker's side. Whoever unwinds it gives the reader up.
class PieceReceiver final {
 public:
  PieceReceiver(LinkRef link, runtime::Mailbox& mailbox, ShardId home)
      : link_(std::move(link)), mailbox_(mailbox), home_(home) {}
  PieceReceiver(const PieceReceiver&) = delete;
  PieceReceiver& operator=(const PieceReceiver&) = delete;
  ~PieceReceiver() {
    mailbox_.Post(home_, [link = link_] {
      link->is_given_up = true;
      link->room.WakeAll();
    });
  }

  absl::Status Run(Fiber& fiber, const std::function<void(Fiber&, std::string)>& take) {
    const MonoTime deadline = fiber.now() + kBeginTimeout;
    while (!link_->has_begun) {
      if (!link_->news.Wait(fiber, deadline)) {
        return absl::UnavailableError("the group's shard did not answer in time");
      }
    }
    for (;;) {
      while (link_->arrived.empty() && !link_->end) link_->news.Wait(fiber);
      if (link_->arrived.empty()) return *link_->end;
      std::string piece = std::move(link_->arrived.front());
      link_->arrived.pop_front();
      take(fiber, std::move(piece));
      mailbox_.Post(home_, [link = link_] {
        --link->under_way;
        link->room.WakeAll();
      });
    }
  }

 private:
  const LinkRef link_;
  runtime::Mailbox& mailbox_;
  const ShardId home_;
};

}  // namespace

absl::Status GroupClient::ReadState(Fiber& fiber, StateReader read,
                                    const std::function<void(Fiber&, std::string)>& take) {
  if (IsOnThisShard()) {
    Replica* const replica = ReplicaHere();
    if (replica == nullptr) return NotUp(group_);
    return ReadFrom(fiber, *replica, read, [&take](Fiber& giving, std::string piece) {
      take(giving, std::move(piece));
      return absl::OkStatus();
    });
  }
  const auto link = std::make_shared<PieceLink>();
  const ShardId home = directory_.ShardOf(group_);
  PieceReceiver receiver(link, environment_.mailbox, home);
  environment_.mailbox.Post(home, [&directory = directory_, home, group = group_, link,
                                   taker = environment_.shard, read = std::move(read)] {
    ShardDirectory::Slot& slot = directory.slot(home);
    if (slot.shard == nullptr || slot.requests == nullptr || slot.requests->cancelled()) return;
    runtime::Mailbox& mailbox = slot.shard->environment().mailbox;
    mailbox.Post(taker, [link] {
      link->has_begun = true;
      link->news.WakeAll();
    });
    slot.requests->Spawn("group.state", [&slot, &mailbox, group, link, taker, read](Fiber& giving) {
      PieceSender(link, mailbox, taker).Run(giving, slot, group, read);
    });
  });
  return receiver.Run(fiber, take);
}

}  // namespace lockstep::replica
