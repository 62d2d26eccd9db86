#include "sim/cluster/premises/peer_premises.h"

#include <algorithm>
#include <optional>

#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/wire/codec.h"

namespace lockstep::sim {
namespace {

struct PeerTap final {
  PeerPremises& premises;
  const replica::NodeOptions& options;
  PeerPremises::Report report;
};

class TappedStream final : public runtime::Stream {
 public:
  TappedStream(std::unique_ptr<Stream> stream, const PeerTap& tap)
      : stream_(std::move(stream)), tap_(tap) {}

  absl::StatusOr<size_t> Read(Fiber& fiber, absl::Span<char> into) override {
    // A node that reads on without an answer has admitted the peer.
    if (unanswered_) tap_.report(tap_.premises.CheckAdmitted(*std::exchange(unanswered_, {})));
    ASSIGN_OR_RETURN(const size_t count, stream_->Read(fiber, into));
    if (decodes_ && count > 0) decoder_.Feed({into.data(), count});
    while (decodes_) {
      const auto frame = decoder_.Next();
      if (!frame.ok() || !*frame) break;
      OnFrame(**frame);
    }
    return count;
  }
  absl::Status Write(Fiber& fiber, absl::string_view data) override {
    unanswered_.reset();
    return stream_->Write(fiber, data);
  }
  void CloseWrite() override { stream_->CloseWrite(); }
  void Abort() override { stream_->Abort(); }
  void SetReadDeadline(MonoTime deadline) override { stream_->SetReadDeadline(deadline); }
  void SetWriteDeadline(MonoTime deadline) override { stream_->SetWriteDeadline(deadline); }
  void SetDeliveryTimeout(Duration timeout) override { stream_->SetDeliveryTimeout(timeout); }
  const runtime::Address& peer() const override { return stream_->peer(); }

 private:
  void OnFrame(const wire::Frame& frame) {
    const uint32_t version_max = tap_.options.protocol_version_max;
    if (const auto* hello = std::get_if<wire::Hello>(&frame)) {
      unanswered_ = *hello;
      // A newer connection is refused. The newest program knows every frame.
      decodes_ =
          hello->protocol_version <= version_max &&
          (version_max < wire::kProtocolVersion || hello->purpose == wire::Purpose::kSnapshot);
    }
    tap_.report(PeerPremises::CheckVersion(frame, version_max));
    if (snapshot_) tap_.report(tap_.premises.CheckSnapshot(*snapshot_, frame));
    if (const auto* begin = std::get_if<wire::SnapshotBegin>(&frame)) snapshot_ = *begin;
  }

  const std::unique_ptr<Stream> stream_;
  const PeerTap& tap_;
  wire::FrameDecoder decoder_;
  bool decodes_ = true;
  std::optional<wire::Hello> unanswered_;
  std::optional<wire::SnapshotBegin> snapshot_;
};

class TappedListener final : public runtime::Listener {
 public:
  TappedListener(std::unique_ptr<Listener> listener, const PeerTap& tap)
      : listener_(std::move(listener)), tap_(tap) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Accept(Fiber& fiber) override {
    ASSIGN_OR_RETURN(auto stream, listener_->Accept(fiber));
    return std::make_unique<TappedStream>(std::move(stream), tap_);
  }
  const runtime::Address& address() const override { return listener_->address(); }

 private:
  const std::unique_ptr<Listener> listener_;
  const PeerTap& tap_;
};

class TappedNetwork final : public runtime::Network {
 public:
  TappedNetwork(Network& network, PeerTap tap) : network_(network), tap_(std::move(tap)) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    return network_.Dial(fiber, address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    ASSIGN_OR_RETURN(auto listener, network_.Listen(address));
    if (tap_.options.peer_tls || std::ranges::count(tap_.options.peer_advertise, address) == 0)
      return listener;
    return std::make_unique<TappedListener>(std::move(listener), tap_);
  }

 private:
  Network& network_;
  const PeerTap tap_;
};

// By the table of frames in docs/protocol.md.
uint32_t FirstVersionWith(const wire::Frame& frame) {
  if (std::holds_alternative<wire::StateReport>(frame) ||
      std::holds_alternative<wire::VersionPoll>(frame) ||
      std::holds_alternative<wire::NodeCall>(frame))
    return 7;
  if (std::holds_alternative<wire::Question>(frame) || std::holds_alternative<wire::Answer>(frame))
    return 6;
  if (std::holds_alternative<wire::Echo>(frame)) return 5;
  const auto* begin = std::get_if<wire::SnapshotBegin>(&frame);
  return std::holds_alternative<wire::Progress>(frame) || (begin != nullptr && begin->transfer != 0)
             ? 3
             : 2;
}

}  // namespace

std::unique_ptr<runtime::Network> PeerPremises::Watch(runtime::Network& network,
                                                      const replica::NodeOptions& options,
                                                      Report report) {
  return std::make_unique<TappedNetwork>(network, PeerTap{*this, options, std::move(report)});
}

BrokenPremise PeerPremises::CheckAdmitted(const wire::Hello& hello) const {
  const auto found = known_.find({hello.node, hello.shard});
  if (found == known_.end()) return std::nullopt;
  const auto& [directory, start] = found->second;
  // A Hello lists only the latest starts.
  const bool lacks_start = !hello.starts.empty() && hello.starts.front().number <= start.number &&
                           std::ranges::count(hello.starts, start.id, &wire::Start::id) == 0;
  if (hello.directory == directory && !lacks_start) return std::nullopt;
  return PremiseFails("handshake", "admits node ", hello.node.value(),
                      " with a wiped or outdated data directory");
}

BrokenPremise PeerPremises::CheckVersion(const wire::Frame& frame, uint32_t version_max) {
  if (FirstVersionWith(frame) <= version_max) return std::nullopt;
  return PremiseFails("frame version", "speaks version ", version_max,
                      " and gets a frame of version ", FirstVersionWith(frame));
}

BrokenPremise PeerPremises::CheckSnapshot(const wire::SnapshotBegin& begin,
                                          const wire::Frame& frame) {
  const auto fail = [&](const char* problem) {
    return PremiseFails("snapshot stream", "gets a snapshot at index ", begin.meta.index.value(),
                        " that ", problem);
  };
  auto& chunks = transfers_[{begin.group, begin.from, begin.meta.index, begin.transfer}];
  if (const auto* end = std::get_if<wire::SnapshotEnd>(&frame)) {
    if (chunks.empty() || chunks.rbegin()->second.rows != end->rows) return fail("lacks rows");
  }
  const auto* chunk = std::get_if<wire::SnapshotChunk>(&frame);
  if (chunk == nullptr) return std::nullopt;
  if (chunk->sequence > chunks.size()) return fail("skips a chunk");
  ChunkEnd reached = chunk->sequence == 0 ? ChunkEnd() : chunks.at(chunk->sequence - 1);
  for (const wire::SnapshotRow& row : chunk->rows) {
    auto place = std::pair(row.column, row.key);
    if (reached.rows > 0 && place <= reached.place) return fail("repeats rows");
    reached = {reached.rows + 1, std::move(place)};
    if (row.column != 0 || row.key != replica::kAppliedKey) continue;
    if (wire::DecodeSnapshotMeta(row.value).value().index != begin.meta.index)
      return fail("has the rows of another index");
  }
  chunks[chunk->sequence] = std::move(reached);
  return std::nullopt;
}

}  // namespace lockstep::sim
