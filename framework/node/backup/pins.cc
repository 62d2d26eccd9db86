#include "framework/node/backup/pins.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/members/member_codec.h"
#include "framework/node/backup/online_backup.h"
#include "framework/node/peers/node_methods.h"

namespace lockstep::replica {
namespace {

constexpr limits::Tunable<size_t> kPinnedChunkBytes{"backup.pinned_chunk_bytes", kBackupRecordBytes,
                                                    512, 8192};
constexpr Duration kPinLifetime = Seconds(30);
constexpr Duration kPinRenewalPause = Seconds(2);
constexpr Duration kPinTimeout = Seconds(3);
constexpr Duration kPinReadTimeout = Seconds(10);
constexpr Duration kPinRetryPause = Milliseconds(100);
constexpr size_t kPinSessionsMax = 64;

enum class PinVerb : uint8_t { kPin, kRead, kRenew, kRelease };

// `number` is the timestamp for kPin. For kRead it counts the chunks from 1, so a read can be
// repeated.
std::string PinRequest(PinVerb verb, uint64_t session, GroupId group = {}, uint64_t number = 0,
                       std::string_view spec = {}) {
  MemberWriter out;
  out.U8(static_cast<uint8_t>(verb));
  out.U64(session);
  out.U64(group.value());
  out.U64(number);
  out.String(spec);
  return out.Take();
}

// Runs on the group's shard.
absl::Status GivePinnedRows(Fiber& fiber, GroupId group, const machine::StoreView& view,
                            fiber::Event& wanted, const GivePiece& give) {
  // Only a piece tells whether the pin still exists.
  while (!wanted.Wait(fiber, fiber.now() + kPinRenewalPause)) RETURN_IF_ERROR(give(fiber, ""));
  const auto give_bounded = [&](Fiber& reading, std::string chunk) {
    if (chunk.size() > kNodeCallBytesMax)
      return absl::OutOfRangeError("a row is too large to send");
    return give(reading, std::move(chunk));
  };
  return ReadBackupRows(fiber, group, view, give_bounded, kPinnedChunkBytes());
}

// Piece 0 is the description. The chunks follow, and then an empty piece.
class PinnedState final {
 public:
  PinnedState(fiber::Scheduler& scheduler, const GroupClient& group, const HostedGroup& hosted,
              DescribePinned describe)
      : group_(group), reader_(scheduler) {
    const StateReader read = [hosted, describe, wanted = wanted_](
                                 Fiber& there, const machine::StoreView& view,
                                 const GivePiece& give) -> absl::Status {
      ASSIGN_OR_RETURN(std::string description, describe(there, hosted, view));
      RETURN_IF_ERROR(give(there, std::move(description)));
      return GivePinnedRows(there, hosted.group, view, *wanted, give);
    };
    reader_.Spawn("backup.pin", [this, read](Fiber& own) {
      bool is_first = true;
      end_ = group_.ReadState(own, read, [&](Fiber& taking, std::string piece) {
        if (std::exchange(is_first, false) || !piece.empty())
          pieces_.Push(taking, std::move(piece));
      });
      pieces_.Close();
    });
  }

  absl::StatusOr<std::string> Piece(Fiber& fiber, uint64_t number, MonoTime deadline) {
    if (!turn_.Acquire(fiber, deadline)) return absl::DeadlineExceededError("the read is slow");
    const absl::Cleanup release = [this] { turn_.Release(); };
    if (number + 1 == next_) return last_;
    if (number != next_) return absl::AbortedError("a read is out of order");
    if (number == 1) {
      RETURN_IF_ERROR(group_.Ask(fiber, deadline, [wanted = wanted_](Fiber&, Replica&) {
        wanted->Set();
        return absl::OkStatus();
      }));
    }
    std::optional<std::string> piece = pieces_.Pop(fiber, deadline);
    if (!piece && !pieces_.closed()) return absl::DeadlineExceededError("the read is slow");
    if (!piece && !end_.ok()) return absl::AbortedError(end_.message());
    ++next_;
    last_ = std::move(piece).value_or("");
    last_.shrink_to_fit();
    return last_;
  }

 private:
  GroupClient group_;
  const std::shared_ptr<fiber::Event> wanted_ =
      std::make_shared<fiber::Event>();  // of the group's shard
  fiber::Queue<std::string> pieces_{1};
  fiber::Semaphore turn_{1};
  uint64_t next_ = 0;
  std::string last_;
  absl::Status end_;
  fiber::Scope reader_;
};

class PinServer final {
 public:
  PinServer(const GroupClient& any, DescribePinned describe) : any_(any), describe_(describe) {}

  absl::StatusOr<std::string> Answer(Fiber& fiber, const std::string& request, MonoTime deadline) {
    MemberReader in(request);
    const PinVerb verb{in.U8()};
    const uint64_t id = in.U64();
    const GroupId group(in.U64());
    const uint64_t number = in.U64();
    const HostedGroup hosted{group, {}, in.String()};
    if (!in.done() || verb > PinVerb::kRelease) return absl::AbortedError("a malformed request");
    if (verb == PinVerb::kPin) {
      if (!sessions_.contains(id) && sessions_.size() >= kPinSessionsMax)
        return absl::ResourceExhaustedError("the member serves too many backups");
      sessions_[id].renewed = fiber.now();
      opened_.WakeAll();
      // At the replica, so that a side that gives way to a rival can be backed up.
      const auto catch_up = [number, deadline](Fiber& own, Replica& replica) {
        const absl::Status stamped =
            replica.CatchUpWithAccepted(own, {static_cast<int64_t>(number)}, deadline);
        const bool has_no_clock = absl::IsFailedPrecondition(stamped);
        return has_no_clock ? replica.CatchUp(own, deadline) : stamped;
      };
      RETURN_IF_ERROR(any_.Of(group).Ask(fiber, deadline, catch_up));
    }
    const auto session = sessions_.find(id);
    if (session == sessions_.end())
      return absl::AbortedError("the pin has expired, or the member has restarted");
    session->second.renewed = fiber.now();
    if (verb == PinVerb::kRelease) sessions_.erase(session);
    if (verb == PinVerb::kRelease || verb == PinVerb::kRenew) return "";
    std::shared_ptr<PinnedState>& slot = session->second.pins[group];
    if (verb == PinVerb::kPin && slot == nullptr)
      slot = std::make_shared<PinnedState>(fiber.scheduler(), any_.Of(group), hosted, describe_);
    if (slot == nullptr) return absl::AbortedError("the pin has expired");
    // The session may end meanwhile.
    return std::shared_ptr(slot)->Piece(fiber, verb == PinVerb::kPin ? 0 : number, deadline);
  }

  [[noreturn]] void Expire(Fiber& fiber) {
    for (;;) {
      opened_.Wait(fiber, sessions_.empty() ? kNoDeadline : fiber.now() + kPinRenewalPause);
      std::erase_if(sessions_, [&](const auto& one) {
        return fiber.now() - one.second.renewed > kPinLifetime;
      });
    }
  }

 private:
  struct PinSession final {
    MonoTime renewed;
    std::map<GroupId, std::shared_ptr<PinnedState>> pins;
  };

  const GroupClient any_;
  const DescribePinned describe_;
  std::map<uint64_t, PinSession> sessions_;
  fiber::WaitQueue opened_;
};

}  // namespace

void ServePins(Fiber& fiber, const GroupClient& any, DescribePinned describe) {
  PinServer server(any, describe);
  fiber::Scope calls(fiber.scheduler());
  calls.Spawn("backup.pins", [&](Fiber& own) {
    any.node_calls().Serve(own, kPinMethod, std::bind_front(&PinServer::Answer, &server));
  });
  server.Expire(fiber);
}

BackupPins::BackupPins(runtime::Environment& environment, NodeCalls& calls)
    : environment_(environment), calls_(calls), renewal_(environment.scheduler) {}

// Waits for no reply.
void BackupPins::Notify(Fiber& fiber, const std::string& request) {
  for (const NodeId node : std::set(asked_))
    calls_.Call(fiber, node, kPinMethod, request, fiber.now()).IgnoreError();
}

void BackupPins::Release(Fiber& fiber) {
  Notify(fiber, PinRequest(PinVerb::kRelease, session_));
  asked_.clear();
  holders_.clear();
  descriptions_.clear();
}

absl::Status BackupPins::PinOne(Fiber& fiber, PlacedGroup group, int64_t timestamp,
                                MonoTime deadline) {
  const GroupId id = group.hosted.group;
  if (group.nodes.empty()) group.nodes = {environment_.node};
  std::ranges::stable_partition(group.nodes,
                                [&](NodeId node) { return node == environment_.node; });
  std::ranges::stable_partition(group.nodes, [&](NodeId node) { return !failed_.contains(node); });
  const std::string request =
      PinRequest(PinVerb::kPin, session_, id, static_cast<uint64_t>(timestamp), group.hosted.spec);
  absl::Status failure;
  for (const NodeId node : group.nodes) {
    asked_.insert(node);
    auto reply = calls_.Call(fiber, node, kPinMethod, request,
                             std::min(deadline, fiber.now() + kPinTimeout));
    if (reply.ok()) {
      failed_.erase(node);
      holders_[id] = node;
      descriptions_[id] = *std::move(reply);
      return absl::OkStatus();
    }
    failed_.insert(node);
    failure.Update(reply.status());
  }
  return absl::UnavailableError(absl::StrCat(
      "group ", id.value(), " has no leader that this member can reach (", failure.message(), ")"));
}

absl::Status BackupPins::Pin(Fiber& fiber, const std::vector<PlacedGroup>& groups,
                             int64_t timestamp, MonoTime deadline) {
  Release(fiber);
  session_ = environment_.random.Draw("backup.pins");
  if (renewal_.size() == 0) {
    renewal_.Spawn("backup.renew", [this](Fiber& own) {
      for (;; own.SleepFor(kPinRenewalPause)) Notify(own, PinRequest(PinVerb::kRenew, session_));
    });
  }
  // All at once, because data may pass from one group to another between two pins.
  absl::Status status;
  fiber::Semaphore done(0);
  fiber::Scope pinning(fiber.scheduler());
  for (const PlacedGroup& group : groups) {
    pinning.Spawn("backup.pinning", [&](Fiber& own) {
      status.Update(PinOne(own, group, timestamp, deadline));
      done.Release();
    });
  }
  for (size_t i = 0; i < groups.size(); ++i) done.Acquire(fiber);
  if (base::AreCostlyChecksOn()) {
    for (const PlacedGroup& group : groups) {
      CHECK(!status.ok() || holders_.contains(group.hosted.group))
          << "pinning succeeded, but no node holds one of the groups";
    }
    CHECK_LE(holders_.size(), groups.size()) << "a pin of an earlier attempt is still listed";
  }
  return status;
}

absl::Status BackupPins::Copy(Fiber& fiber, GroupId group, BackupWriter& writer) {
  const NodeId node = holders_.at(group);
  for (uint64_t number = 1;; ++number) {
    const MonoTime deadline = fiber.now() + kPinReadTimeout;
    absl::StatusOr<std::string> chunk;
    for (;; fiber.SleepFor(kPinRetryPause)) {
      chunk = calls_.Call(fiber, node, kPinMethod,
                          PinRequest(PinVerb::kRead, session_, group, number), deadline);
      if (chunk.ok()) break;
      if (!absl::IsAborted(chunk.status()) && fiber.now() < deadline) continue;
      return absl::UnavailableError(absl::StrCat("member ", absl::Hex(node.value()),
                                                 " stopped sending group ", group.value(), " (",
                                                 chunk.status().message(), "); try again"));
    }
    if (chunk->empty()) return absl::OkStatus();
    RETURN_IF_ERROR(writer.Add(fiber, *chunk));
  }
}

}  // namespace lockstep::replica
