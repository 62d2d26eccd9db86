#include "framework/node/peers/peer_transport.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <variant>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/members/peer_address.h"
#include "framework/node/marks.h"
#include "framework/node/peers/clock_report.h"
#include "framework/node/peers/link_meter.h"
#include "framework/replica/time_jumps.h"

namespace lockstep::replica {
namespace {

constexpr limits::Tunable<size_t> kPeerWriteBytes{"peer.write_bytes", limits::kPeerWriteBytesMax, 1,
                                                  2048};
constexpr limits::Tunable<size_t> kReadBytes{"peer.read_bytes", 64 * 1024, 16, 1024};
constexpr Duration kHelloTimeout = Seconds(5);
constexpr size_t kInboundConnectionsMax = 256;
// A connection that is there again sooner is not worth a warning.
constexpr Duration kLostAfter = Seconds(5);
constexpr char kClosedByPeer[] = "the peer closed the connection";

// Of a frame that is no batch of messages.
size_t BytesOf(const wire::Frame& frame) {
  size_t bytes = wire::kFrameOverheadBytesMax;
  if (const auto* refused = std::get_if<wire::ForwardRefused>(&frame)) {
    bytes += refused->numbers.size() * sizeof(RequestNumber);
  }
  if (const auto* forward = std::get_if<wire::Forward>(&frame)) {
    for (const wire::ForwardItem& item : forward->items) bytes += wire::EncodedBytesMax(item);
  }
  if (const auto* report = std::get_if<wire::StateReport>(&frame)) {
    bytes += report->hashes.size() * sizeof(wire::StateHashes) + report->keys.size();
  }
  if (const auto* call = std::get_if<wire::NodeCall>(&frame)) bytes += call->body.size();
  return bytes;
}

}  // namespace

struct PeerTransport::Peer final {
  Peer(NodeId node, runtime::Address at, PeerCounts& counted)
      : id(node), address(std::move(at)), counts(counted) {}

  NodeId id;
  runtime::Address address;
  PeerCounts& counts;
  std::deque<wire::GroupMessage> messages;
  std::deque<wire::Frame> frames;
  size_t queued_bytes = 0;  // of these, and of what is being written
  uint64_t queue_end = 0;
  const runtime::Stream* stream = nullptr;  // while a fiber writes to it
  bool connected = false;
  MonoTime answered_at;  // our last echo, or the dialing
  uint32_t version = 0;  // that it is dialed with
  bool has_greeted_since_dial = false;
  LinkMeter meter;
  fiber::WaitQueue work;
  std::unique_ptr<fiber::Scope> scope;  // its fiber uses all of the above

  bool has_work() const { return !messages.empty() || !frames.empty(); }
  size_t TakeInto(std::string* buffer);
  void Count(size_t bytes) {
    queued_bytes += bytes;
    queue_end += bytes;
  }
  void Measure(MonoTime now) {
    std::optional<runtime::DeliveryCounts> counted = stream->CountDeliveries();
    if (!counted) return;
    // The kernel's buffer is small. While it is empty, the queue is only a burst that has begun.
    if (counted->unsent_bytes > 0) counted->unsent_bytes += queued_bytes;
    meter.Note(now, *counted);
    counts.link = meter.trouble();
  }
  void Clear() {
    messages.clear();
    frames.clear();
    queued_bytes = 0;
  }
};

// Encodes about as much as is written at a time, messages of Raft first: behind forwards that pile
// up, heartbeats would come too late. Returns what it counts for in queued_bytes.
size_t PeerTransport::Peer::TakeInto(std::string* buffer) {
  CHECK(has_work());
  wire::RaftMessages batch;
  size_t taken = 0;
  while (!messages.empty()) {
    const size_t bytes = wire::EncodedBytesMax(messages.front());
    if (taken > 0 && taken + bytes > kPeerWriteBytes()) break;
    taken += bytes;
    batch.messages.push_back(std::move(messages.front()));
    messages.pop_front();
  }
  if (!batch.messages.empty()) wire::EncodeFrame(batch, buffer);
  const size_t of_messages = taken;
  while (!frames.empty() && taken - of_messages < kPeerWriteBytes()) {
    taken += BytesOf(frames.front());
    wire::EncodeFrame(frames.front(), buffer);
    frames.pop_front();
  }
  return taken;
}

PeerTransport::PeerTransport(runtime::Environment& environment, PeerHandler& handler,
                             PeerTransportOptions options)
    : environment_(environment), handler_(handler), options_(options) {}

PeerTransport::~PeerTransport() = default;

void PeerTransport::Send(NodeId to, wire::GroupMessage message) {
  const auto it = peers_.find(to);
  const size_t bytes = it == peers_.end() ? 0 : wire::EncodedBytesMax(message);
  // While nobody is connected, nothing is kept: it would be stale when it arrives.
  if (it == peers_.end() || !it->second->connected ||
      it->second->queued_bytes + bytes > limits::kPeerQueueBytesMax ||
      environment_.fault_points.Fire("peer.full_queue")) {
    return Drop(to);
  }
  it->second->Count(bytes);
  it->second->messages.push_back(std::move(message));
  it->second->work.WakeOne();
}

void PeerTransport::Send(NodeId to, wire::Frame frame) {
  const auto it = peers_.find(to);
  if (it == peers_.end() || !it->second->connected ||
      it->second->queued_bytes > limits::kPeerQueueBytesMax ||
      environment_.fault_points.Fire("peer.full_queue")) {
    return Drop(to);
  }
  it->second->Count(BytesOf(frame));
  it->second->frames.push_back(std::move(frame));
  it->second->work.WakeOne();
}

void PeerTransport::Drop(NodeId to) {
  ++dropped_;
  const auto counts = counts_.find(to);
  if (counts != counts_.end()) ++counts->second.sent_failures;
}

uint32_t PeerTransport::VersionOf(NodeId peer) const {
  const auto it = heard_.find(peer);
  return it == heard_.end() ? 0 : std::min(it->second.version, options_.protocol_version_max);
}

bool PeerTransport::IsConnected(NodeId peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() && it->second->connected;
}

uint64_t PeerTransport::QueueEnd(NodeId peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() ? it->second->queue_end : 0;
}

uint64_t PeerTransport::QueueFront(NodeId peer) const {
  const auto it = peers_.find(peer);
  if (it == peers_.end() || it->second->stream == nullptr) return UINT64_MAX;
  const Peer& to = *it->second;
  const uint64_t unsent =
      to.stream->CountDeliveries().value_or(runtime::DeliveryCounts()).unsent_bytes;
  const uint64_t waiting = to.queued_bytes + unsent;
  return waiting == 0 ? UINT64_MAX : to.queue_end - std::min(to.queue_end, waiting);
}

void PeerTransport::SetPeers(const std::map<NodeId, runtime::Address>& peers) {
  std::erase_if(peers_, [&](const auto& one) {
    const auto stays = peers.find(one.first);
    return stays == peers.end() || !IsSameSocket(stays->second, one.second->address);
  });
  std::erase_if(counts_, [&](const auto& one) { return !peers.contains(one.first); });
  for (const auto& [id, address] : peers) {
    CHECK_NE(id, environment_.node);
    if (const auto known = peers_.find(id); known != peers_.end()) {
      // A peer takes up a new scheme when it restarts. Until then the open connection serves.
      known->second->address = address;
      continue;
    }
    auto peer = std::make_unique<Peer>(id, address, counts_[id]);
    peer->version = options_.protocol_version_max;
    if (is_running_) StartPeer(*peer);
    peers_[id] = std::move(peer);
  }
  if (base::AreCostlyChecksOn()) {
    CHECK_EQ(peers_.size(), peers.size()) << "a removed peer is still dialed, or a new one is not";
    CHECK_EQ(counts_.size(), peers.size()) << "the peer metrics cover other nodes than the peers";
    for (const auto& [id, peer] : peers_)
      CHECK(&peer->counts == &counts_.at(id)) << "a peer updates metrics that are not its own";
  }
}

void PeerTransport::StartPeer(Peer& peer) {
  peer.scope = std::make_unique<fiber::Scope>(environment_.scheduler);
  peer.scope->Spawn("peer.write", [this, &peer](Fiber& writing) { RunPeer(writing, peer); });
}

void PeerTransport::Run(Fiber& fiber) {
  // Also when this fiber is unwound, no other may go on.
  struct Running {
    PeerTransport& all;
    ~Running() {
      all.is_running_ = false;
      for (auto& [id, peer] : all.peers_) peer->scope.reset();
    }
  } running{*this};
  is_running_ = true;
  for (auto& [id, peer] : peers_) StartPeer(*peer);
  fiber::Event never;
  never.Wait(fiber);
}

absl::StatusOr<PeerTransport::Dialed> PeerTransport::DialFor(Fiber& fiber, NodeId to,
                                                             wire::Purpose purpose) {
  const auto it = peers_.find(to);
  if (it == peers_.end()) {
    return absl::NotFoundError(absl::StrCat("no address of node ", to.value()));
  }
  const runtime::Address address = it->second->address;
  Dialed dialed;
  dialed.version = it->second->version;
  ASSIGN_OR_RETURN(dialed.stream,
                   environment_.network.Dial(fiber, address, fiber.now() + options_.dial_timeout));
  wire::Hello hello = handler_.MakeHello(to, purpose);
  hello.protocol_version = dialed.version;
  hello.version_max = options_.protocol_version_max;
  std::string bytes;
  wire::EncodeFrame(hello, &bytes);
  dialed.stream->SetWriteDeadline(fiber.now() + options_.write_timeout);
  RETURN_IF_ERROR(dialed.stream->Write(fiber, bytes));
  return dialed;
}

void PeerTransport::RunPeer(Fiber& fiber, Peer& peer) {
  // Also when this fiber is unwound.
  struct Connected {
    bool& flag;
    ~Connected() { flag = false; }
  } const connected{peer.counts.is_connected};
  MonoTime lost_at = fiber.now();
  bool was_told = false;
  for (;;) {
    peer.has_greeted_since_dial = false;
    const auto dialed = DialFor(fiber, peer.id, wire::Purpose::kRaft);
    if (!dialed.ok() && !was_told && fiber.now() - lost_at >= kLostAfter) {
      was_told = true;
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "peer.lost",
                              {{"peer", peer.id.value()},
                               {"address", peer.address},
                               {"why", dialed.status().message()}});
    }
    if (dialed.ok()) {
      if (std::exchange(was_told, false)) {
        environment_.trace.Emit(runtime::TraceLevel::kInfo, "peer.found",
                                {{"peer", peer.id.value()}});
      }
      dialed->stream->SetDeliveryTimeout(options_.delivery_timeout);
      peer.connected = peer.counts.is_connected = true;
      peer.answered_at = fiber.now();
      fiber::Scope watch(environment_.scheduler);
      watch.Spawn("peer.watch",
                  [this, &peer, &dialed](Fiber& watching) { WatchPeer(watching, peer, *dialed); });
      peer.meter.OnNewConnection();
      peer.stream = dialed->stream.get();
      const absl::Cleanup forget_stream = [&peer] { peer.stream = nullptr; };
      const absl::Status ended = WriteTo(fiber, peer, *dialed);
      peer.Measure(fiber.now());
      peer.connected = peer.counts.is_connected = false;
      ++peer.counts.disconnects;
      lost_at = fiber.now();
      peer.Clear();
      environment_.trace.Emit(runtime::TraceLevel::kDebug, "peer.disconnected",
                              {{"peer", peer.id.value()}, {"why", ended.message()}});
      handler_.OnUnreachable(peer.id);
    }
    ++peer.counts.sent_failures;
    // An older peer refuses one version after the other. Pauses between them would add up, and an
    // election in that time would lack this connection.
    if (dialed.ok() && peer.version < dialed->version) continue;
    const auto pause = static_cast<int64_t>(environment_.random.Below(
        "peer.redial", static_cast<uint64_t>(options_.redial_pause.count())));
    fiber.SleepFor(options_.redial_pause / 2 + Nanoseconds(pause));
  }
}

void PeerTransport::WatchPeer(Fiber& fiber, Peer& peer, const Dialed& dialed) {
  // The peer writes here only to refuse; otherwise reading tells when the connection is gone.
  wire::FrameDecoder decoder;
  const absl::StatusOr<wire::Frame> frame = ReadFrame(fiber, *dialed.stream, decoder);
  const auto* answer = frame.ok() ? std::get_if<wire::HelloAnswer>(&*frame) : nullptr;
  if (answer != nullptr) {
    environment_.trace.Emit(runtime::TraceLevel::kWarning, "peer.refuses_us",
                            {{"peer", peer.id.value()}, {"why", answer->error}});
    if (answer->refusal == wire::HelloRefusal::kUnreadable) NoteTooNew(peer, dialed.version);
    handler_.OnRefused(peer.id, *answer);
  }
  peer.connected = false;
  peer.work.WakeAll();
}

void PeerTransport::NoteTooNew(Peer& peer, uint32_t version) {
  if (peer.version != version || version <= wire::kProtocolVersionMin) return;
  marks::Reach(kMarkPeerIsOlder);
  --peer.version;
  // After a rollback, a connection of the newer program may still seem open.
  const auto heard = heard_.find(peer.id);
  if (heard != heard_.end() && !peer.has_greeted_since_dial)
    heard->second.version = std::min(heard->second.version, peer.version);
}

void PeerTransport::NoteVersion(NodeId id, uint32_t understood) {
  const auto it = peers_.find(id);
  if (it == peers_.end()) return;
  it->second->version = std::max(it->second->version, understood);
}

absl::Status PeerTransport::WriteTo(Fiber& fiber, Peer& peer, const Dialed& dialed) {
  runtime::Stream& stream = *dialed.stream;
  std::string buffer;
  uint64_t told = 0;
  uint64_t told_history = 0;
  ClockReport told_clock;
  const bool tells_clock = options_.protocol_version_max >= kGroupTimeVersion;
  MonoTime next_echo = NextEcho(dialed, fiber.now());
  while (peer.connected) {
    const bool echoes = fiber.now() >= next_echo;
    if (!peer.has_work() && !echoes) {
      peer.work.Wait(fiber, next_echo);
      continue;
    }
    if (buffer.capacity() > 2 * kPeerWriteBytes()) std::string().swap(buffer);
    buffer.clear();
    const uint64_t batch = handler_.DurableBatch();
    // The clock precedes any vote, so a leader knows the clocks of a majority.
    const ClockReport clock{tells_clock ? environment_.clock.Wall() : WallTime(), fiber.now()};
    const bool is_clock_due = clock.wall != WallTime() && told_clock.IsOutdatedBy(clock);
    const uint64_t history = handler_.OwnHistory();
    if ((batch != told || is_clock_due || history != told_history) &&
        dialed.version >= wire::kProgressVersion) {
      wire::EncodeFrame(wire::Progress{batch, clock.wall.ns, history}, &buffer);
      told_history = history;
      told_clock = clock;
      told = batch;
    }
    if (echoes) {
      wire::EncodeFrame(wire::Echo{fiber.now().ns, false}, &buffer);
      next_echo = NextEcho(dialed, fiber.now());
      // A frozen process, or a proxy in front of a dead one, keeps its connections open.
      if (fiber.now() - peer.answered_at > 5 * options_.echo_interval / 2)
        peer.counts.is_connected = false;
    }
    const size_t taken = peer.has_work() ? peer.TakeInto(&buffer) : 0;
    if (peer.meter.IsDue(fiber.now())) peer.Measure(fiber.now());
    stream.SetWriteDeadline(fiber.now() + options_.write_timeout);
    RETURN_IF_ERROR(stream.Write(fiber, buffer));
    peer.counts.sent_bytes += buffer.size();
    CHECK_GE(peer.queued_bytes, taken);
    peer.queued_bytes -= taken;
    if (base::AreCostlyChecksOn()) {
      CHECK_EQ(peer.queued_bytes > 0, peer.has_work())
          << "the byte count of a peer's queue has drifted from its content";
    }
    // As behind a proxy that rotates connections: what was written still arrives, but what follows
    // on the next connection may overtake it.
    if (environment_.fault_points.Fire("peer.reconnect")) break;
  }
  return absl::UnavailableError("closed");
}

MonoTime PeerTransport::NextEcho(const Dialed& dialed, MonoTime now) const {
  const bool has_echoes =
      options_.echo_interval > Duration(0) && dialed.version >= wire::kEchoVersion;
  return has_echoes ? now + options_.echo_interval : kNoDeadline;
}

void PeerTransport::OnEcho(NodeId from, const wire::Echo& echo) {
  // (Who asks understands the answer, whatever our connection was dialed with.)
  if (!echo.is_answer) return Send(from, wire::Frame(wire::Echo{echo.sent_ns, true}));
  const auto counts = counts_.find(from);
  if (counts == counts_.end()) return;
  if (const auto peer = peers_.find(from); peer != peers_.end()) {
    peer->second->answered_at = environment_.scheduler.now();
    counts->second.is_connected = peer->second->connected;
  }
  counts->second.round_trips.NoteTime(environment_.scheduler.now() - MonoTime{echo.sent_ns});
}

absl::Status PeerTransport::Serve(Fiber& fiber, runtime::Listener& listener) {
  fiber::Scope connections(environment_.scheduler);
  for (;;) {
    auto stream = listener.Accept(fiber);
    if (!stream.ok()) {
      if (absl::IsCancelled(stream.status())) return stream.status();
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "peer.accept",
                              {{"error", stream.status().message()}});
      fiber.SleepFor(Milliseconds(100));
      continue;
    }
    if (connections.size() >= kInboundConnectionsMax) {
      TellRefused(**stream, "this node has too many connections from peers");
      continue;
    }
    std::shared_ptr<runtime::Stream> accepted = *std::move(stream);
    connections.Spawn("peer.read",
                      [this, accepted](Fiber& reading) { ServeConnection(reading, *accepted); });
  }
}

void PeerTransport::TellRefused(const runtime::Stream& stream, absl::string_view why) const {
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "peer.refused",
                          {{"address", stream.peer()}, {"error", why}});
}

void PeerTransport::ServeConnection(Fiber& fiber, runtime::Stream& stream) {
  wire::FrameDecoder decoder;
  const absl::StatusOr<wire::Hello> hello = ReadHello(fiber, stream, decoder);
  if (!hello.ok()) {
    TellRefused(stream, hello.status().message());
    return;
  }
  if (hello->purpose == wire::Purpose::kJoin) return;
  if (hello->purpose == wire::Purpose::kSnapshot) {
    struct Taking {
      std::multiset<NodeId>& senders;
      std::multiset<NodeId>::iterator own;
      ~Taking() { senders.erase(own); }
    } taking{snapshot_senders_, snapshot_senders_.insert(hello->node)};
    handler_.TakeSnapshot(fiber, *hello, stream, decoder);
    return;
  }
  // Also when this fiber is unwound.
  struct Speaking {
    std::map<NodeId, Heard>& all;
    NodeId node;
    ~Speaking() {
      if (--all[node].connections == 0) all.erase(node);
    }
  } speaking{heard_, hello->node};
  ++heard_[hello->node].connections;
  heard_[hello->node].version = hello->newest();
  if (const auto peer = peers_.find(hello->node); peer != peers_.end())
    peer->second->has_greeted_since_dial = true;
  // A connection that the peer gave up in an outage must not count against the limit for hours.
  stream.SetDeliveryTimeout(options_.delivery_timeout);
  handler_.OnConnected(hello->node);
  const absl::Status ended = ReadFrames(fiber, *hello, stream, decoder);
  if (const auto counts = counts_.find(hello->node);
      counts != counts_.end() && ended.message() != kClosedByPeer) {
    ++counts->second.received_failures;
  }
  environment_.trace.Emit(runtime::TraceLevel::kDebug, "peer.closed",
                          {{"peer", hello->node.value()}, {"why", ended.message()}});
  handler_.OnConnectionLost(hello->node);
}

absl::StatusOr<wire::Hello> PeerTransport::ReadHello(Fiber& fiber, runtime::Stream& stream,
                                                     wire::FrameDecoder& decoder) {
  stream.SetReadDeadline(fiber.now() + kHelloTimeout);
  ASSIGN_OR_RETURN(const wire::Frame frame, ReadFrame(fiber, stream, decoder));
  stream.SetReadDeadline(kNoDeadline);
  const auto* hello = std::get_if<wire::Hello>(&frame);
  if (hello == nullptr) return absl::InvalidArgumentError("the first frame is no Hello");
  wire::HelloAnswer answer;
  if (hello->protocol_version > options_.protocol_version_max ||
      hello->protocol_version < wire::kProtocolVersionMin) {
    answer = {
        wire::HelloRefusal::kUnreadable,
        absl::StrCat("the peer speaks protocol version ", hello->protocol_version, ", this node ",
                     wire::kProtocolVersionMin, " to ", options_.protocol_version_max),
        {}};
  } else {
    answer = handler_.Admit(fiber, *hello);
    NoteVersion(hello->node, hello->protocol_version);
  }
  const bool is_snapshot = hello->purpose == wire::Purpose::kSnapshot;
  // Leaders that were cut off keep their places until their streams time out. They must not keep
  // out the new leader, whose majority may depend on this node.
  if (is_snapshot && answer.refusal == wire::HelloRefusal::kNone &&
      snapshot_senders_.size() >= options_.snapshots_max &&
      snapshot_senders_.contains(hello->node)) {
    answer = {wire::HelloRefusal::kNotMeant,
              absl::StrCat("this node takes in ", snapshot_senders_.size(),
                           " snapshots already: come again"),
              {}};
  }
  const bool refused = answer.refusal != wire::HelloRefusal::kNone;
  if (refused || hello->purpose == wire::Purpose::kJoin) Answer(fiber, stream, answer);
  if (refused) return absl::FailedPreconditionError(answer.error);
  return *hello;
}

void PeerTransport::Answer(Fiber& fiber, runtime::Stream& stream, const wire::HelloAnswer& answer) {
  std::string bytes;
  wire::EncodeFrame(answer, &bytes);
  stream.SetWriteDeadline(fiber.now() + kHelloTimeout);
  if (!stream.Write(fiber, bytes).ok()) return;
  stream.CloseWrite();
  // Until the peer has read it: a connection with unread bytes would be reset, the answer with it.
  stream.SetReadDeadline(fiber.now() + kHelloTimeout);
  std::string rest(kReadBytes(), '\0');
  for (;;) {
    const auto n = stream.Read(fiber, absl::MakeSpan(rest));
    if (!n.ok() || *n == 0) return;
  }
}

absl::Status PeerTransport::ReadFrames(Fiber& fiber, const wire::Hello& from,
                                       runtime::Stream& stream, wire::FrameDecoder& decoder) {
  uint64_t counted = 0;
  wire::Hello newest = from;
  for (;;) {
    ASSIGN_OR_RETURN(wire::Frame frame, ReadFrame(fiber, stream, decoder));
    if (const auto* progress = std::get_if<wire::Progress>(&frame))
      newest.history = progress->history;
    if (!handler_.StillAdmits(newest)) return absl::FailedPreconditionError("no longer admitted");
    const auto counts = counts_.find(from.node);
    if (counts != counts_.end()) counts->second.received_bytes += decoder.fed_bytes() - counted;
    counted = decoder.fed_bytes();
    handler_.OnHeard(from.node);
    Dispatch(from.node, std::move(frame));
  }
}

void PeerTransport::Dispatch(NodeId from, wire::Frame frame) {
  if (auto* raft = std::get_if<wire::RaftMessages>(&frame)) {
    for (wire::GroupMessage& one : raft->messages) {
      // A connection speaks for its own node only.
      if (handler_.NodeOf(one.group, one.message.from) != from ||
          handler_.NodeOf(one.group, one.message.to) != environment_.node) {
        continue;
      }
      handler_.OnMessage(one.group, std::move(one.message));
    }
  } else if (auto* forward = std::get_if<wire::Forward>(&frame)) {
    handler_.OnForward(from, std::move(*forward));
  } else if (const auto* refused = std::get_if<wire::ForwardRefused>(&frame)) {
    handler_.OnForwardRefused(*refused);
  } else if (const auto* progress = std::get_if<wire::Progress>(&frame)) {
    handler_.OnProgress(from, *progress);
  } else if (const auto* echo = std::get_if<wire::Echo>(&frame)) {
    OnEcho(from, *echo);
  } else if (const auto* question = std::get_if<wire::Question>(&frame)) {
    handler_.OnQuestion(from, *question);
  } else if (const auto* answer = std::get_if<wire::Answer>(&frame)) {
    handler_.OnAnswer(*answer);
  } else if (const auto* report = std::get_if<wire::StateReport>(&frame)) {
    handler_.OnStateReport(from, *report);
  } else if (const auto* poll = std::get_if<wire::VersionPoll>(&frame)) {
    handler_.OnVersionPoll(from, *poll);
  } else if (auto* call = std::get_if<wire::NodeCall>(&frame)) {
    handler_.OnNodeCall(from, std::move(*call));
  }
}

absl::StatusOr<wire::Frame> ReadFrame(Fiber& fiber, runtime::Stream& stream,
                                      wire::FrameDecoder& decoder) {
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<wire::Frame> frame, decoder.Next());
    if (frame) return *std::move(frame);
    absl::Span<char> room = decoder.Prepare(kReadBytes());
    ASSIGN_OR_RETURN(const size_t n, stream.Read(fiber, room));
    if (n == 0) return absl::UnavailableError(kClosedByPeer);
    decoder.Commit(n);
  }
}

}  // namespace lockstep::replica
