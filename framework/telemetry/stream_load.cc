#include "framework/telemetry/stream_load.h"

#include <optional>
#include <string_view>

namespace lockstep::telemetry {
namespace {

// Stands between a keeper and its stream.
class CountingKeeper final : public edge::GrpcStreamKeeper, private edge::GrpcOpenStream {
 public:
  CountingKeeper(std::shared_ptr<StreamLoad> load, std::unique_ptr<edge::GrpcStreamKeeper> keeper)
      : load_(std::move(load)), keeper_(std::move(keeper)) {}

  void OnReadable(edge::GrpcOpenStream& stream) override {
    stream_ = &stream;
    keeper_->OnReadable(*this);
  }
  void OnRoom() override { keeper_->OnRoom(); }
  void OnDrain() override { keeper_->OnDrain(); }

 private:
  Taken Read(std::string* message) override {
    const Taken taken = stream_->Read(message);
    if (taken == Taken::kMessage) load_->Add(message->size());
    return taken;
  }
  bool HasRoom(size_t bytes) override { return stream_->HasRoom(bytes); }
  void Write(absl::Span<const absl::string_view> pieces) override {
    for (const absl::string_view piece : pieces) load_->Add(piece.size());
    stream_->Write(pieces);
  }
  void Finish(edge::GrpcStatus status) override { stream_->Finish(std::move(status)); }
  std::unique_ptr<edge::ResponseRoom> NewRoom() override { return stream_->NewRoom(); }
  std::shared_ptr<const void> HoldRoom(size_t bytes) override { return stream_->HoldRoom(bytes); }

  const std::shared_ptr<StreamLoad> load_;
  edge::GrpcOpenStream* stream_ = nullptr;
  const std::unique_ptr<edge::GrpcStreamKeeper> keeper_;  // may use the others until its end
};

}  // namespace

StreamLoad::StreamLoad(LoadMeter& meter, List& open, std::function<LoadMeter::Request()> describe)
    : meter_(meter),
      open_(open),
      place_(open.insert(open.end(), this)),
      describe_(std::move(describe)) {}

StreamLoad::~StreamLoad() {
  Report();
  open_.erase(place_);
}

void StreamLoad::Report() {
  if (bytes_ == reported_) return;
  meter_.AddBytes(describe_(), bytes_ - reported_);
  reported_ = bytes_;
}

void StreamLoad::KeepNames() {
  const LoadMeter::Request names = describe_();
  describe_ = [method = std::string(names.method), client = std::string(names.client),
               key = std::optional<std::string>(names.key), client_kind = names.client_kind,
               key_kind = names.key_kind, is_poll = names.is_poll] {
    return LoadMeter::Request{.method = method,
                              .client = client,
                              .client_kind = client_kind,
                              .key = std::optional<std::string_view>(key),
                              .key_kind = key_kind,
                              .is_poll = is_poll};
  };
}

bool CountedStream::Read(Fiber& fiber, std::string* message) {
  if (!stream_.Read(fiber, message)) return false;
  load_->Add(message->size());
  return true;
}

void CountedStream::Write(Fiber& fiber, absl::string_view message) {
  stream_.Write(fiber, message);
  load_->Add(message.size());
}

void CountedStream::KeepOpen(std::unique_ptr<edge::GrpcStreamKeeper> keeper) {
  stream_.KeepOpen(std::make_unique<CountingKeeper>(load_, std::move(keeper)));
}

}  // namespace lockstep::telemetry
