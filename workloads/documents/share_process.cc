#include "workloads/documents/share_process.h"

#include <utility>

#include "framework/base/status_macros.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {
namespace {

class StallingStream final : public runtime::Stream {
 public:
  StallingStream(std::unique_ptr<runtime::Stream> stream, const MonoTime& until)
      : stream_(std::move(stream)), until_(until) {}

  absl::StatusOr<size_t> Read(Fiber& fiber, absl::Span<char> into) override {
    absl::StatusOr<size_t> count = stream_->Read(fiber, into);
    Stall(fiber);
    return count;
  }
  absl::Status Write(Fiber& fiber, absl::string_view data) override {
    Stall(fiber);
    return stream_->Write(fiber, data);
  }
  void CloseWrite() override { stream_->CloseWrite(); }
  void Abort() override { stream_->Abort(); }
  void SetReadDeadline(MonoTime deadline) override { stream_->SetReadDeadline(deadline); }
  void SetWriteDeadline(MonoTime deadline) override { stream_->SetWriteDeadline(deadline); }
  const runtime::Address& peer() const override { return stream_->peer(); }

 private:
  void Stall(Fiber& fiber) const {
    while (fiber.now() < until_) fiber.SleepUntil(until_);
  }

  const std::unique_ptr<runtime::Stream> stream_;
  const MonoTime& until_;
};

class StallingListener final : public runtime::Listener {
 public:
  StallingListener(std::unique_ptr<runtime::Listener> listener, const MonoTime& until)
      : listener_(std::move(listener)), until_(until) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Accept(Fiber& fiber) override {
    ASSIGN_OR_RETURN(auto stream, listener_->Accept(fiber));
    return std::make_unique<StallingStream>(std::move(stream), until_);
  }
  const runtime::Address& address() const override { return listener_->address(); }

 private:
  const std::unique_ptr<runtime::Listener> listener_;
  const MonoTime& until_;
};

}  // namespace

ShareProcess::ShareProcess(SharedMachine& machine, runtime::Environment& base)
    : machine_(machine),
      network_(base.network),
      environment_{base.node, base.shard,   base.scheduler, base.clock,        base.random, *this,
                   base.disk, base.offload, base.mailbox,   base.fault_points, base.trace} {}

absl::StatusOr<bool> ShareProcess::TryLock() {
  if (machine_.is_locked) return false;
  machine_.is_locked = has_lock_ = true;
  marks::Reach({"share.lock_taken"});
  return true;
}

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> ShareProcess::OpenRows(
    Fiber& fiber, const runtime::Cipher* keys) {
  return OpenSimulatedRows(fiber, environment_, machine_.node, "rows", keys);
}

absl::StatusOr<std::unique_ptr<runtime::Stream>> ShareProcess::Dial(Fiber& fiber,
                                                                    const runtime::Address& address,
                                                                    MonoTime deadline) {
  ASSIGN_OR_RETURN(auto stream, network_.Dial(fiber, address, deadline));
  return std::make_unique<StallingStream>(std::move(stream), stalled_until_);
}

absl::StatusOr<std::unique_ptr<runtime::Listener>> ShareProcess::Listen(
    const runtime::Address& address) {
  ASSIGN_OR_RETURN(auto listener, network_.Listen(address));
  return std::make_unique<StallingListener>(std::move(listener), stalled_until_);
}

}  // namespace lockstep::docs
