// `lockstep entry skip` and `lockstep entry retry`, against members that only play their part. So
// any mix of crashed, lagging, restarted and absent members occurs. Each decision must be safe, and
// each answer true.
#include "framework/node/holds/entry_resolution.h"

#include <algorithm>
#include <deque>

#include "absl/strings/match.h"
#include "framework/base/bytes.h"
#include "framework/members/member_codec.h"
#include "framework/node/peers/node_calls.h"
#include "framework/node/peers/node_methods.h"
#include "framework/replica/held_entry.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

using Verb = replica::EntryDecision::Verb;

// A node that has only its calls to peers.
class CallingNode final : private replica::PeerHandler {
 public:
  CallingNode(const runtime::Environment& host, NodeId id,
              const std::map<NodeId, runtime::Address>& all, replica::NodeCalls::Handler answer)
      : environment(host), answer_(std::move(answer)) {
    environment.node = id;
    listener_ = host.network.Listen(all.at(id)).value();
    std::map<NodeId, runtime::Address> peers = all;
    peers.erase(id);
    transport_.SetPeers(peers);
    work_.Spawn("trial.dial", [this](Fiber& own) { transport_.Run(own); });
    work_.Spawn("trial.accept",
                [this](Fiber& own) { transport_.Serve(own, *listener_).IgnoreError(); });
    work_.Spawn("trial.serve",
                [this](Fiber& own) { calls_.Serve(own, replica::kHoldMethod, answer_); });
  }

  replica::NodeCalls& calls() { return calls_; }

  runtime::Environment environment;

 private:
  wire::HelloAnswer Admit(Fiber&, const wire::Hello&) override { return {}; }
  bool StillAdmits(const wire::Hello&) override { return true; }
  wire::Hello MakeHello(NodeId to, wire::Purpose purpose) override {
    wire::Hello hello;
    hello.cluster = ClusterId(1);
    hello.node = environment.node;
    hello.purpose = purpose;
    hello.to = to;
    return hello;
  }
  uint64_t DurableBatch() override { return 0; }
  void OnRefused(NodeId, const wire::HelloAnswer&) override {}
  void OnConnected(NodeId) override {}
  void OnHeard(NodeId) override {}
  void OnProgress(NodeId, const wire::Progress&) override {}
  void OnMessage(GroupId, raft::Message) override {}
  void OnForward(NodeId, wire::Forward) override {}
  void OnForwardRefused(const wire::ForwardRefused&) override {}
  void OnNodeCall(NodeId from, wire::NodeCall&& call) override {
    calls_.Receive(from, std::move(call));
  }
  void OnUnreachable(NodeId) override {}
  void OnConnectionLost(NodeId) override {}
  void TakeSnapshot(Fiber&, const wire::Hello&, runtime::Stream&, wire::FrameDecoder&) override {}

  const replica::NodeCalls::Handler answer_;
  replica::PeerTransport transport_{environment, *this, {}};
  replica::NodeCalls calls_{environment, transport_};
  std::unique_ptr<runtime::Listener> listener_;
  fiber::Scope work_{environment.scheduler};
};

// It knows the members, until one chosen call fails.
class ListingClient final : public replica::GroupClient {
 public:
  using GroupClient::GroupClient;

  absl::StatusOr<std::shared_ptr<const replica::MemberList>> Members(Fiber&, MonoTime) override {
    if (good_calls-- == 0) return absl::UnavailableError("injected");
    return std::make_shared<const replica::MemberList>(list);
  }

  replica::MemberList list;
  int64_t good_calls = INT64_MAX;
};

class EntryResolutionTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    std::map<NodeId, runtime::Address> addresses;
    for (uint64_t id = 1; id <= kMembers; ++id) addresses[NodeId(id)] = Text("client:", 2380 + id);
    std::deque<CallingNode> nodes;
    for (uint64_t id = 1; id <= kMembers; ++id) {
      nodes.emplace_back(environment_, NodeId(id), addresses,
                         [this, id](Fiber&, const std::string& request, MonoTime) {
                           return Answer(members_.at(id - 1), request);
                         });
    }
    replica::ShardDirectory directory(1);
    directory.slot(ShardId(0)).calls = &nodes.front().calls();
    ListingClient client(nodes.front().environment, directory, GroupId(1));
    for (const auto& [id, address] : addresses)
      client.list.members.push_back({id, OneIn(4) ? "" : Text("n", id.value()), {}, {}, false, {}});
    Sleep(Seconds(1));
    Steps(120, [&] {
      DrawMembers();
      const bool skips = OneIn(2);
      refuses_all_ = skips && OneIn(4);
      is_forced_ = skips && OneIn(2);
      const std::string request = Text(skips ? "skip " : "retry ", kEntry.ToString(),
                                       refuses_all_ ? " all" : "", is_forced_ ? " force" : "");
      client.good_calls = OneIn(4) ? Between(0, 5) : INT64_MAX;
      const auto answer = replica::ResolveEntry(fiber_, client, nodes.front().environment, request,
                                                now() + Milliseconds(700));
      Given(Text(request, ": ", answer.value_or(answer.status().ToString())));
      has_failed_ |= client.good_calls < 0;
      skips ? JudgeSkip(answer) : JudgeRetry(answer);
    });
  }

 private:
  struct Player final {
    replica::EntryView view;
    bool is_up = true;
    bool lags = false;  // it hears of no decision
    bool crashes_again = false;
    bool was_retried = false;
  };
  static constexpr uint64_t kMembers = 3;
  static constexpr replica::EntryToken kEntry{GroupId(1), raft::Index(10), 5};
  static constexpr raft::Index kEarlierSkip{12};
  static constexpr uint64_t kCall = 7;

  bool AnyUp(absl::FunctionRef<bool(const Player&)> holds) const {
    return std::ranges::any_of(members_,
                               [&](const Player& one) { return one.is_up && holds(one); });
  }
  bool Decided(Verb verb) const { return std::ranges::count(decisions_, verb) > 0; }

  void DrawMembers() {
    decisions_.clear();
    last_index_ = raft::Index(20);
    has_failed_ = false;
    is_skip_unheard_ = OneIn(8);
    stop_after_retry_ = OneIn(8);
    const bool was_skipped = !is_skip_unheard_ && OneIn(3);
    const bool is_open = OneIn(8);
    is_old_ = OneIn(12);
    const uint64_t handler = Below(3);
    const NodeId leader(1 + Below(kMembers));
    members_.assign(kMembers, {});
    for (uint64_t id = 1; id <= kMembers; ++id) {
      Player& one = members_[id - 1];
      replica::EntryView& view = one.view;
      one.is_up = NodeId(id) == leader || !OneIn(8);
      one.lags = NodeId(id) != leader && OneIn(8);
      one.crashes_again = OneIn(10);
      view = {.is_serving = !OneIn(4),
              .is_dormant = NodeId(id) != leader && OneIn(12),
              .commit = one.lags && OneIn(2) ? kEntry.index - 1 : last_index_,
              .prepared_at = raft::Index(is_open ? 15 : 0),
              .call = kCall,
              .handler = handler,
              .agreed_version = replica::kEntryDecisionVersion - (is_old_ ? 1 : 0),
              .leader = leader,
              .replicas = {NodeId(1), NodeId(2), NodeId(3)}};
      view.has_crashed = !view.is_dormant && OneIn(was_skipped ? 3 : 1) && !OneIn(6);
      view.has_begun = !view.has_crashed && OneIn(3);
      view.has_applied = view.has_begun && OneIn(2);
      // A member that has just started has not heard of the skip.
      if (!was_skipped || (NodeId(id) != leader && OneIn(3))) continue;
      view.skipped_at = kEarlierSkip;
      view.is_refusing = !OneIn(4);
    }
    was_skipped_ = was_skipped;
    was_open_ = is_open;
    has_new_crash_ = AnyUp([&](const Player& one) { return IsNewCrash(one); });
    was_refusing_ = AnyUp([](const Player& one) { return one.view.is_refusing; });
  }

  // One that an earlier skip has not dealt with.
  bool IsNewCrash(const Player& one) const {
    return one.view.has_crashed && (!was_skipped_ || one.view.skipped_at > raft::Index(0));
  }

  absl::StatusOr<std::string> Answer(Player& one, const std::string& request) {
    if (!one.is_up) return absl::UnavailableError("down");
    replica::MemberReader in(request);
    const auto verb = static_cast<char>(in.U8());
    Equal("the entry of a call", in.String(), kEntry.ToString());
    if (verb == 'v') return replica::EncodeEntryView(one.view);
    return verb == 'r' ? Retry(one) : Decide(replica::DecodeEntryDecision(in.String()).value());
  }

  absl::StatusOr<std::string> Retry(Player& one) {
    Expect("only a member that has crashed is retried, and none after another crash",
           IsNewCrash(one) && !AnyUp([](const Player& other) {
             return other.was_retried && other.crashes_again;
           }));
    one.was_retried = true;
    if (one.crashes_again) return absl::DeadlineExceededError("the connection broke");
    one.view.has_crashed = false;
    one.view.has_applied = one.view.has_begun = true;
    if (AnyUp([&](const Player& other) { return IsNewCrash(other); })) return "";
    for (Player& each : members_) {
      if (stop_after_retry_ && each.was_retried) each.is_up = false;
      if (!is_skip_unheard_) continue;
      each.view.skipped_at = kEarlierSkip;
      each.view.is_refusing = true;
    }
    return "";
  }

  absl::StatusOr<std::string> Decide(const replica::EntryDecision& decision) {
    if (OneIn(12)) {
      has_failed_ = true;
      return OneIn(2) ? absl::UnavailableError("no leader") : absl::AbortedError("too late");
    }
    if (decision.verb == Verb::kSkip) CheckSkipIsSafe(decision);
    decisions_.push_back(decision.verb);
    ++last_index_;
    for (Player& one : members_) {
      if (one.lags) continue;
      replica::EntryView& view = one.view;
      view.commit = last_index_;
      view.prepared_at = decision.verb == Verb::kPrepare ? last_index_ : raft::Index(0);
      if (decision.verb == Verb::kLift) view.is_refusing = false;
    }
    return base::BigEndian64(last_index_.value());
  }

  void CheckSkipIsSafe(const replica::EntryDecision& skip) {
    Expect("no member has begun a skipped entry",
           !AnyUp([](const Player& one) { return one.view.has_begun; }));
    Expect("every replica has promised not to begin it", !AnyUp([&](const Player& one) {
             return !one.view.is_dormant && one.view.prepared_at != skip.prepared_at;
           }));
    Expect("only force gives up an absent member",
           is_forced_ || std::ranges::all_of(members_, &Player::is_up));
    Equal("the culprit", skip.culprit, refuses_all_ ? members_.front().view.handler : kCall);
    Expect("there is a culprit", skip.culprit != 0);
  }

  void JudgeSkip(const absl::StatusOr<std::string>& answer) {
    const bool is_needless = was_skipped_ && !has_new_crash_;
    Equal("whether the entry is skipped", Decided(Verb::kSkip), answer.ok() && !is_needless);
    if (has_failed_) return;
    if (is_needless) return Contains("a second skip", Ok("a skip", answer), "skipped already");
    const bool has_obstacle = !has_new_crash_ || is_old_ ||
                              (refuses_all_ && members_.front().view.handler == 0) ||
                              (!is_forced_ && !std::ranges::all_of(members_, &Player::is_up)) ||
                              AnyUp([](const Player& one) {
                                return one.view.has_begun || (one.lags && !one.view.is_dormant);
                              });
    Equal("whether a skip is refused", !answer.ok(), has_obstacle);
    Equal("whether it is aborted", Decided(Verb::kAbort), Decided(Verb::kPrepare) && !answer.ok());
  }

  void JudgeRetry(const absl::StatusOr<std::string>& answer) {
    const auto says = [&](const char* words) {
      return absl::StrContains(answer.value_or(""), words);
    };
    Expect("a retry skips nothing", !Decided(Verb::kPrepare) && !Decided(Verb::kSkip));
    Expect("the refusal of an earlier crash outlasts the retry of another",
           !(was_skipped_ && has_new_crash_ && Decided(Verb::kLift)));
    // A member that has passed an unknown skip has not applied the command.
    if (says("is applied"))
      Expect("a member has confirmed it",
             has_new_crash_ && (was_skipped_ || (!is_skip_unheard_ && !stop_after_retry_)));
    if (has_failed_) return;
    Equal("whether an open decision is aborted", Decided(Verb::kAbort), was_open_);
    if (!has_new_crash_) {
      Equal("whether a refusal is lifted", Decided(Verb::kLift), was_refusing_);
      Equal("whether there was something to do", answer.ok(), was_skipped_ || was_open_);
    } else if (AnyUp([](const Player& one) { return one.was_retried && one.crashes_again; })) {
      HasCode("a retry in vain", answer.status(), absl::StatusCode::kAborted);
    } else if (was_skipped_ || (!is_skip_unheard_ && !stop_after_retry_)) {
      Expect("the entry is applied", says("is applied"));
    } else if (!stop_after_retry_) {
      Expect("a skip that the retry has met is lifted",
             Decided(Verb::kLift) && says("stays skipped"));
    } else if (!is_skip_unheard_) {
      Expect("the outcome is unknown", says("run this command again"));
    }
  }

  std::vector<Player> members_{kMembers};
  std::vector<Verb> decisions_;
  raft::Index last_index_;
  bool refuses_all_ = false;
  bool is_forced_ = false;
  bool was_skipped_ = false;
  bool was_open_ = false;
  bool is_old_ = false;  // the agreed protocol has no decisions
  bool was_refusing_ = false;
  bool has_new_crash_ = false;
  bool is_skip_unheard_ = false;   // until the members have retried
  bool stop_after_retry_ = false;  // the members that have retried
  bool has_failed_ = false;        // a call of this step
};

}  // namespace

void TryEntryResolution(const Setup& setup) { EntryResolutionTrial(setup).Run(); }

}  // namespace lockstep::components
