#include "framework/edge/connection_limit.h"

#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "framework/runtime/movable_stream.h"

namespace lockstep::edge {

class ConnectionLimit::Counted final : public runtime::MovableStream {
 public:
  Counted(ConnectionLimit& limit, Streams& list, std::unique_ptr<runtime::Stream> below)
      : limit_(limit),
        list_(&list),
        place_(list.insert(list.end(), this)),
        below_(std::move(below)) {}
  ~Counted() override {
    if (moved_ != nullptr) {
      moved_->Subtract(1);
      return;
    }
    list_->erase(place_);
    limit_.FillVacancy();
  }

  void MoveTo(Streams& list) {
    list.splice(list.end(), *list_, place_);
    list_ = &list;
  }

  absl::StatusOr<size_t> Read(Fiber& fiber, absl::Span<char> into) override {
    return below_->Read(fiber, into);
  }
  absl::Status Write(Fiber& fiber, absl::string_view data) override {
    return below_->Write(fiber, data);
  }
  void CloseWrite() override { below_->CloseWrite(); }
  void Abort() override { below_->Abort(); }
  void SetReadDeadline(MonoTime deadline) override { below_->SetReadDeadline(deadline); }
  void SetWriteDeadline(MonoTime deadline) override { below_->SetWriteDeadline(deadline); }
  void SetDeliveryTimeout(Duration timeout) override { below_->SetDeliveryTimeout(timeout); }
  const runtime::Address& peer() const override { return below_->peer(); }
  std::string proven_name() const override { return below_->proven_name(); }
  bool is_encrypted() const override { return below_->is_encrypted(); }

  // A stream in an overflow slot stays, because the limit may have to abort it.
  bool Detach() override {
    if (moved_ != nullptr) return runtime::DetachStream(*below_);
    if (list_ != &limit_.regular_ || !runtime::DetachStream(*below_)) return false;
    list_->erase(place_);
    moved_ = limit_.moved_;
    moved_->Add(1);
    return true;
  }
  absl::Status Attach(runtime::Environment* thread) override {
    return runtime::AttachStream(*below_, thread);
  }

 private:
  ConnectionLimit& limit_;
  Streams* list_;
  const Streams::iterator place_;
  std::shared_ptr<SharedCount> moved_;  // once it is set, the three above are not used
  const std::unique_ptr<runtime::Stream> below_;
};

class ConnectionLimit::Listener final : public runtime::Listener {
 public:
  Listener(ConnectionLimit& limit, std::unique_ptr<runtime::Listener> below)
      : limit_(limit), below_(std::move(below)) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Accept(Fiber& fiber) override {
    for (;;) {
      ASSIGN_OR_RETURN(std::unique_ptr<runtime::Stream> stream, below_->Accept(fiber));
      stream = limit_.Admit(std::move(stream));
      if (stream != nullptr) return stream;
    }
  }
  const runtime::Address& address() const override { return below_->address(); }

 private:
  ConnectionLimit& limit_;
  const std::unique_ptr<runtime::Listener> below_;
};

absl::StatusOr<std::unique_ptr<runtime::Listener>> ConnectionLimit::Listen(
    const runtime::Address& address) {
  ASSIGN_OR_RETURN(std::unique_ptr<runtime::Listener> listener, below_.Listen(address));
  if (max_ > 0) listener = std::make_unique<Listener>(*this, std::move(listener));
  return listener;
}

std::unique_ptr<runtime::Stream> ConnectionLimit::Admit(std::unique_ptr<runtime::Stream> stream) {
  FillVacancy();  // moved streams end without notice
  if (within_limit() < max_) return std::make_unique<Counted>(*this, regular_, std::move(stream));
  Overflow& overflow = IsOnThisHost(stream->peer()) ? local_ : remote_;
  if (overflow.slots.size() == kOverflowSlots) {
    if (overflow.closing.size() == 2 * kOverflowSlots) {
      NoteDropped(*stream);
      return nullptr;
    }
    Counted& oldest = *overflow.slots.front();
    NoteDropped(oldest);
    oldest.MoveTo(overflow.closing);
    oldest.Abort();
  }
  return std::make_unique<Counted>(*this, overflow.slots, std::move(stream));
}

void ConnectionLimit::FillVacancy() {
  for (Streams* const waiting : {&local_.slots, &remote_.slots}) {
    while (within_limit() < max_ && !waiting->empty()) waiting->front()->MoveTo(regular_);
  }
  if (!base::AreCostlyChecksOn()) return;
  CHECK_LE(within_limit(), max_);
  CHECK_LE(local_.slots.size(), kOverflowSlots);
  CHECK_LE(remote_.slots.size(), kOverflowSlots);
}

void ConnectionLimit::NoteDropped(const runtime::Stream& stream) {
  ++dropped_;
  trace_.Emit(
      runtime::TraceLevel::kWarning, "grpc.connection.refused",
      {{"peer", stream.peer()}, {"connections", max_}, {"advice", "see --max-client-connections"}});
}

}  // namespace lockstep::edge
