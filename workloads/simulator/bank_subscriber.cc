#include "workloads/simulator/bank_subscriber.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "sim/cluster/exemptions.h"
#include "workloads/services/notebook.h"

namespace lockstep::slotted {
namespace {

// After a fault, a subscriber soon tries another node.
constexpr Duration kStreamFailover = Milliseconds(300);
// Less than the 10 s after which an idle stream reads again, which would hide a lost wake-up.
constexpr Duration kStreamSilenceMax = Seconds(8);

// Whether a fault has taken effect that can break a connection or take a quorum away.
bool WasDisrupted(sim::World& world) {
  using enum sim::FaultClass;
  constexpr sim::FaultClass kHarmless[] = {kPartialWrite, kPartialRead, kClockOffset,  kClockDrift,
                                           kFiberOrder,   kFiberDelay,  kNoDirectReads};
  for (int number = 0; number < static_cast<int>(kCount); ++number) {
    const auto fault = static_cast<sim::FaultClass>(number);
    if (world.faults().of(fault) > 0 && std::ranges::count(kHarmless, fault) == 0) return true;
  }
  // A member may leave long before the operator hears of its removal and counts it.
  return sim::WasReached(world, {"operator.change_sent"});
}

class Subscriber final {
 public:
  Subscriber(sim::World& world, Turn& turn, const std::string& account, uint64_t entries,
             absl::FunctionRef<bool(const Entry&)> is_true)
      : world_(world),
        turn_(turn),
        is_true_(is_true),
        place_{account, entries - turn.Below(std::min<uint64_t>(entries, 12)) - 1},
        goal_(entries) {}

  absl::Status Run() {
    const bool polls = turn_.Below(4) == 0;
    const uint64_t first = turn_.Below(3);
    for (uint64_t i = 0; i < 3 && place_.cursor < goal_; ++i) {
      const std::string address = absl::StrCat("n", 1 + (first + i) % 3, ":2379");
      // A run may have fewer nodes.
      if (!turn_.environment().network.Dial(fiber_, address, fiber_.now() + kStreamFailover).ok())
        continue;
      const absl::Status ended = polls ? Poll(address) : Stream(address);
      RETURN_IF_ERROR(verdict_);
      if (place_.cursor >= goal_) break;
      const bool is_outage =
          !ended.ok() && !absl::IsInvalidArgument(ended) && !absl::IsInternal(ended);
      if (!sim::Exempts(is_outage && WasDisrupted(world_), {"exemption.stream_interrupted"}))
        return absl::InternalError("a stream has ended early or is silent: " + ended.ToString());
      was_interrupted_ = true;
    }
    return absl::OkStatus();
  }

 private:
  // Returns whether it wants more.
  bool Take(const Entry& entry) {
    if (entry.cursor != ++place_.cursor || !is_true_(entry))
      verdict_ = absl::InternalError("a stream has skipped, repeated or changed a message");
    marks::Reach({"slots.stream_read"});
    marks::Sometimes(was_interrupted_, {"slots.stream_resumed"});
    marks::Sometimes(has_paid_, {"slots.stream_woken"});
    if (place_.cursor == goal_ && !std::exchange(has_paid_, true) &&
        turn_.Send(kPay({place_.account, place_.account, turn_.id(), 1})).ok())
      ++goal_;
    heard_at_ = fiber_.now();
    return verdict_.ok() && place_.cursor < goal_;
  }

  bool WaitsLonger() {
    return !WasDisrupted(world_) && fiber_.now() < heard_at_ + kStreamSilenceMax;
  }

  absl::Status Poll(const std::string& address) {
    for (Duration timeout = kStreamFailover;; timeout *= 2) {
      Client client(turn_.environment(),
                    {.endpoints = {address}, .timeout = timeout, .token = "0"});
      absl::Status ended = client.Subscribe(fiber_, kEntriesAfter, place_,
                                            [this](const Entry& entry) { return Take(entry); });
      if (!absl::IsDeadlineExceeded(ended) || !WaitsLonger()) return ended;
    }
  }

  absl::Status Stream(const std::string& address) {
    edge::Metadata metadata;
    metadata.Add("authorization", "Bearer 0");
    edge::GrpcChannel channel(
        fiber_.scheduler(), turn_.environment().network, address,
        {.limits = {}, .dial_timeout = WaitsLonger() ? kStreamSilenceMax : kStreamFailover});
    ASSIGN_OR_RETURN(const auto stream,
                     channel.OpenStream(fiber_, "/" + std::string(services::kFollow.name),
                                        {kNoDeadline, &metadata}));
    stream->Write(fiber_, services::MakeNote(place_.account, place_.cursor).SerializeAsString());
    stream->EndWrites();
    for (std::string bytes;;) {
      if (stream->Read(fiber_, &bytes, fiber_.now() + kStreamFailover)) {
        const services::Note note = Codec<services::Note>::Decode(bytes).value();
        const std::pair<std::string, std::string> words = absl::StrSplit(note.text(), ' ');
        if (!Take({note.cursor(), std::stoull(words.first), std::stoll(words.second)}))
          return absl::OkStatus();
      } else if (stream->is_done()) {
        return {static_cast<absl::StatusCode>(stream->status().code), stream->status().message};
      } else if (!WaitsLonger()) {
        return absl::DeadlineExceededError("no message");
      }
    }
  }

  sim::World& world_;
  Turn& turn_;
  Fiber& fiber_ = turn_.fiber();
  const absl::FunctionRef<bool(const Entry&)> is_true_;
  Place place_;
  uint64_t goal_;  // a cursor that the account has reached
  MonoTime heard_at_ = fiber_.now();
  bool has_paid_ = false;
  bool was_interrupted_ = false;
  absl::Status verdict_;
};

}  // namespace

absl::Status FollowAccount(sim::World& world, Turn& turn, const std::string& account,
                           absl::FunctionRef<bool(const Entry&)> is_true) {
  turn.UseToken("0");
  const uint64_t entries = turn.Send(kAccount(account)).value_or(Account()).entries;
  return entries == 0 ? absl::OkStatus() : Subscriber(world, turn, account, entries, is_true).Run();
}

}  // namespace lockstep::slotted
