// A peer sends what a node must drop or refuse: frames for unknown groups or in another node's
// name, malformed entries and calls, and decisions about entries that are not held. The cluster's
// log, term and state must stay as they are.
#include "framework/members/envelope.h"
#include "framework/members/member_codec.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/shard.h"
#include "framework/replica/entry_decision.h"
#include "framework/replica/snapshot_store.h"
#include "framework/wire/codec.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class StrayFramesTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = StrayFramesTrial;
    // Enough for a stalled stream and the one that overtakes it.
    setup_.stage.world().draws().FixLimit("snapshot.received_at_once", 2);
    for (size_t member = 0; member < fleet_.size(); ++member) fleet_.Start(member, QuietOptions());
    leader_ = fleet_.AwaitLeader(fiber_);
    Ok("a command", fleet_.Ask(fiber_, leader_, "text"));
    Sleep(Seconds(3));
    before_ = fleet_.Status(leader_).value();
    Steps(60, [this] {
      to_ = OneIn(2) ? leader_ : Below(fleet_.size());
      from_ = (to_ + 1 + Below(2)) % fleet_.size();
      (this->*Pick({&Self::SendToUnknownGroup, &Self::SendUnasked, &Self::SendMalformedMessage,
                    &Self::ForwardMalformed, &Self::CallWithGarbage, &Self::DecideWrongly,
                    &Self::GreetWrongly, &Self::GreetAsOlderProgram,
                    &Self::SendForeignSnapshot}))();
      Sleep(Milliseconds(20));
      for (size_t member = 0; member < fleet_.size(); ++member) {
        Expect("a member runs on", fleet_.host(member).running());
        const replica::ReplicaStatus status = fleet_.Status(member).value();
        Expect("its log and term are unchanged", status.last_index == before_.last_index &&
                                                     status.term == before_.term &&
                                                     !status.divergence);
      }
    });
    Steps(1, {&Self::OpenManyConnections, &Self::GreetAsManyStrangers});
    Equal("the state", Ok("a command", fleet_.Ask(fiber_, to_, "s")), "texts");
    fleet_.PowerOff(fiber_);
  }

 private:
  static constexpr GroupId kGroup{1};

  NodeId Sender() const { return NodeId(from_ + 1); }
  NodeId Receiver() const { return NodeId(to_ + 1); }

  void Send(wire::Frame frame) {
    Given(Text("a frame of kind ", frame.index()));
    fleet_.RunOn(fiber_, from_, [&](Fiber&, replica::GroupClient& client) {
      replica::PeerLink& link = *client.local().shard;
      link.SendFrame(Receiver(), std::move(frame));
    });
  }

  static raft::Payload Request(replica::EnvelopeKind kind, const std::string& command) {
    return std::make_shared<const std::string>(
        replica::EncodeEnvelope({kind, SessionId(7), RequestNumber(1), {}, {}, command}));
  }

  void SendToUnknownGroup() {
    constexpr GroupId kOther(77);
    const raft::Message vote{Sender(), Receiver(), before_.term + 1, raft::Heartbeat{}};
    const wire::ForwardItem item{RequestNumber(1), Request(replica::EnvelopeKind::kCommand, "x")};
    wire::StateReport report;
    report.group = kOther;
    Send(Pick<wire::Frame>(
        {wire::RaftMessages{{{kOther, vote}}}, wire::Forward{kOther, SessionId(7), {}, {item}},
         wire::ForwardRefused{kOther, SessionId(7), {}, {}, {}}, wire::Question{kOther, 1, {}, 1},
         wire::Answer{kOther, 1, {}, 1}, wire::VersionPoll{kOther, 1}, report}));
  }

  // Answers without a question, and questions that this service has nobody for.
  void SendUnasked() {
    Send(Pick<wire::Frame>(
        {wire::ForwardRefused{kGroup, SessionId(7), {RequestNumber(1)}, {}, Sender()},
         wire::Question{kGroup, 1, before_.term, 1}, wire::Answer{kGroup, 1, before_.term, 1},
         wire::VersionPoll{kGroup, 1, 9}, wire::NodeCall{1, true, 0, 0, "reply"},
         wire::SnapshotEnd{}}));
  }

  // Each has a higher term, which a member that took it would adopt.
  void SendMalformedMessage() {
    raft::Message message{Sender(), Receiver(), before_.term + 1, raft::Heartbeat{}};
    const NodeId third(6 - Sender().value() - Receiver().value());
    const uint64_t flaw = Below(5);
    if (flaw == 0) message.from = third;
    if (flaw == 1) message.to = third;
    if (flaw == 2) message.term = raft::Term(UINT64_MAX);
    if (flaw == 3)
      message.body =
          raft::InstallSnapshot{{before_.last_index + 5, before_.term, before_.configuration}};
    if (flaw == 4) {
      const raft::Entry entry{message.term,
                              before_.last_index + 1,
                              raft::EntryKind::kCommand,
                              0,
                              Request(replica::EnvelopeKind::kKeyed, ""),
                              nullptr};
      message.body = raft::AppendRequest{before_.last_index, before_.term, entry.index, {entry}};
    }
    Send(wire::RaftMessages{{{kGroup, message}}});
  }

  void ForwardMalformed() {
    const raft::Payload payload = OneIn(2) ? Request(replica::EnvelopeKind::kKeyed, "")
                                           : std::make_shared<const std::string>(Word());
    Send(wire::Forward{kGroup, SessionId(7), {}, {{RequestNumber(1), payload}}});
  }

  absl::StatusOr<std::string> Call(uint8_t method, const std::string& request) {
    absl::StatusOr<std::string> reply;
    fleet_.RunOn(fiber_, from_, [&](Fiber& own, replica::GroupClient& client) {
      reply = client.node_calls().Call(own, Receiver(), method, request, own.now() + Seconds(2));
    });
    return reply;
  }

  static std::string HoldCall(char verb, const std::string& entry, const std::string& argument) {
    replica::MemberWriter request;
    request.U8(static_cast<uint8_t>(verb));
    request.String(entry);
    request.String(argument);
    return request.Take();
  }

  void CallWithGarbage() {
    const std::string decision = replica::EncodeEntryDecision({});
    const auto [method, request] = Pick<std::pair<uint8_t, std::string>>(
        {{replica::kCopiesMethod, "\xff"},
         {replica::kHoldMethod, Word()},
         {replica::kHoldMethod, HoldCall('v', "1:1", "")},
         {replica::kHoldMethod, HoldCall('d', "1:1:00000000", Word())},
         {replica::kHoldMethod, HoldCall('?', "1:1:00000000", decision)}});
    HasCode("a malformed call", Call(method, request).status(), absl::StatusCode::kInvalidArgument);
  }

  // The entry is applied, or is not in the log.
  void DecideWrongly() {
    using enum replica::EntryDecision::Verb;
    const replica::EntryToken entry{kGroup, before_.last_index + Below(2), 5};
    const replica::EntryDecision decision{Pick({kPrepare, kSkip}), entry.index, entry.checksum,
                                          entry.index + 1};
    const std::string request = HoldCall('d', entry.ToString(), EncodeEntryDecision(decision));
    HasCode("a decision about no held entry", Call(replica::kHoldMethod, request).status(),
            to_ == leader_ ? absl::StatusCode::kAborted : absl::StatusCode::kUnavailable);
    if (entry.index <= before_.last_index) return;
    HasCode("a retry of no entry",
            Call(replica::kHoldMethod, HoldCall('r', entry.ToString(), "")).status(),
            absl::StatusCode::kDeadlineExceeded);
  }

  wire::Hello HelloOfSender(wire::Purpose purpose) {
    wire::Hello hello;
    fleet_.RunOn(fiber_, from_, [&](Fiber&, replica::GroupClient& client) {
      hello = client.local().shard->admission().MakeHello(Receiver(), purpose);
    });
    hello.version_max = wire::kProtocolVersion;
    return hello;
  }

  std::unique_ptr<runtime::Stream> Open(const std::vector<wire::Frame>& frames) {
    auto stream = Dial(Text("n", to_ + 1, ":2380"));
    std::string bytes;
    for (const wire::Frame& frame : frames) wire::EncodeFrame(frame, &bytes);
    Ok("a write", stream->Write(fiber_, bytes));
    return stream;
  }

  template <typename Answer>
  Answer AnswerTo(const std::vector<wire::Frame>& frames) {
    const auto stream = Open(frames);
    stream->SetReadDeadline(now() + Seconds(2));
    wire::FrameDecoder decoder;
    const wire::Frame frame = Ok("an answer", replica::ReadFrame(fiber_, *stream, decoder));
    Expect("the answer is of the right kind", std::holds_alternative<Answer>(frame));
    return std::get<Answer>(frame);
  }

  // A stranger must learn that it is one, and not that it is too old.
  void GreetAsOlderProgram() {
    wire::Hello hello = HelloOfSender(Pick({wire::Purpose::kRaft, wire::Purpose::kSnapshot}));
    hello.protocol_version = hello.version_max = wire::kProtocolVersion - 1;
    const bool is_stranger = OneIn(2);
    if (is_stranger) hello.cluster = ClusterId(2);
    Expect("the reason of a refusal",
           AnswerTo<wire::HelloAnswer>({hello}).refusal ==
               (is_stranger ? wire::HelloRefusal::kOtherCluster : wire::HelloRefusal::kUnreadable));
  }

  void GreetAsManyStrangers() {
    wire::Hello hello = HelloOfSender(wire::Purpose::kRaft);
    hello.cluster = ClusterId(2);
    for (int port = 1; port <= 40; ++port) {
      hello.address = Text("client:", port);
      Expect("a stranger is refused",
             AnswerTo<wire::HelloAnswer>({hello}).refusal == wire::HelloRefusal::kOtherCluster);
    }
  }

  void OpenManyConnections() {
    std::vector<std::unique_ptr<runtime::Stream>> streams(257);
    for (auto& stream : streams) stream = Dial(Text("n", to_ + 1, ":2380"));
    Expect("a connection beyond the limit is closed",
           Receive(fiber_, *streams.back(), kMoment).has_ended);
  }

  // It is of another group or in another node's name, and may overtake a stream that has stalled.
  void SendForeignSnapshot() {
    wire::Hello hello = HelloOfSender(wire::Purpose::kSnapshot);
    hello.protocol_version =
        Pick({wire::kProtocolVersionMin, wire::kProtocolVersion, wire::kProtocolVersion});
    const bool is_of_other_group = OneIn(2);
    const wire::SnapshotBegin begin{
        is_of_other_group ? GroupId(77) : kGroup,
        {before_.last_index + 5, before_.term, before_.configuration},
        before_.term + 1,
        is_of_other_group ? Sender() : NodeId(6 - Sender().value() - Receiver().value()),
        0};
    const wire::SnapshotChunk chunk{0, {{1, "k", "v"}}};
    replica::SnapshotSums sums;
    sums.Add(chunk.rows[0]);
    const auto stalled = OneIn(2) ? Open({hello, begin}) : nullptr;
    Sleep();
    const auto result = AnswerTo<wire::SnapshotResult>({hello, begin, chunk, sums.end()});
    Expect("a foreign snapshot is refused", !result.ok);
    if (stalled != nullptr)
      Expect("the stalled stream has ended", Receive(fiber_, *stalled, Seconds(1)).has_ended);
  }

  void GreetWrongly() {
    wire::Hello hello;
    hello.purpose = wire::Purpose::kJoin;
    hello.protocol_version = wire::kProtocolVersionMin - static_cast<uint32_t>(Below(2));
    const uint64_t flaw = Below(3);
    std::string bytes;
    wire::EncodeFrame(flaw == 0 ? wire::Frame(wire::Echo{}) : hello, &bytes);
    if (flaw == 1) bytes.back() = static_cast<char>(~bytes.back());
    const auto stream = Dial(Text("n", to_ + 1, ":2380"));
    Ok("a write", stream->Write(fiber_, bytes));
    const Received answer = Receive(fiber_, *stream, Seconds(2));
    Expect("the connection is closed", answer.has_ended);
    if (flaw == 2) Contains("the answer to an old program", answer.bytes, "protocol version");
  }

  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 3);
  replica::ReplicaStatus before_;
  size_t leader_ = 0;
  size_t from_ = 0;
  size_t to_ = 0;
};

}  // namespace

void TryStrayFrames(const Setup& setup) { StrayFramesTrial(setup).Run(); }

}  // namespace lockstep::components
