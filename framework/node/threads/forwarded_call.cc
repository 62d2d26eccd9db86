#include "framework/node/threads/forwarded_call.h"

#include <functional>
#include <optional>
#include <utility>

namespace lockstep::replica {
namespace {

// Runs on the client thread, which has the call's room.
using RoomTask = std::function<size_t(Fiber&, edge::ResponseRoom&)>;

class UnaryTarget final : public CallTarget {
 public:
  UnaryTarget(Relay& relay, uint64_t id, CopiedRequest copy)
      : CallTarget(relay, id, std::move(copy)), handler_(scheduler()) {
    handler_.Spawn("grpc.call", [this](Fiber& fiber) { Run(fiber); });
  }

  void OnRoomResult(size_t result) {
    room_result_ = result;
    room_results_.Release();
  }

 private:
  void Run(Fiber& fiber);
  size_t AskRoom(Fiber& fiber, RoomTask task);

  size_t ReserveAvailable(Fiber& fiber) override {
    return AskRoom(fiber,
                   [](Fiber& own, edge::ResponseRoom& room) { return room.ReserveAvailable(own); });
  }
  size_t ReserveForLookup(Fiber& fiber) override {
    return AskRoom(fiber,
                   [](Fiber& own, edge::ResponseRoom& room) { return room.ReserveForLookup(own); });
  }
  size_t ReserveForWrite(Fiber& fiber, size_t bytes) override {
    return AskRoom(fiber, [bytes](Fiber& own, edge::ResponseRoom& room) {
      return room.ReserveForWrite(own, bytes);
    });
  }
  bool sends_parts() const override { return true; }
  bool WritePart(Fiber& fiber, absl::string_view part, size_t bytes_left) override {
    RoomTask send = [copy = std::string(part), bytes_left](Fiber& own, edge::ResponseRoom& room) {
      return static_cast<size_t>(room.SendPart(own, copy, bytes_left));
    };
    return AskRoom(fiber, std::move(send)) != 0;
  }

  size_t room_result_ = 0;
  fiber::Semaphore room_results_{0};
  fiber::Scope handler_;
};

class UnaryOrigin final : public CallOrigin {
 public:
  UnaryOrigin(Relay& relay, std::string* response) : CallOrigin(relay), response_(response) {}

  edge::GrpcStatus Run(Fiber& fiber, const edge::GrpcRequest& request) {
    Start<UnaryTarget>(CopiedRequest(request));
    while (!status_) {
      if (const auto bytes = std::exchange(wanted_bytes_, std::nullopt)) {
        Tell(&CallTarget::OnReserved, request.room.Reserve(fiber, *bytes));
      } else if (const RoomTask task = std::exchange(task_, nullptr)) {
        Tell(&UnaryTarget::OnRoomResult, task(fiber, request.room));
      } else {
        changed_.Wait(fiber);
      }
    }
    return *std::move(status_);
  }

  void OnReserve(size_t bytes) override {
    wanted_bytes_ = bytes;
    changed_.WakeAll();
  }
  void OnRoomTask(RoomTask task) {
    task_ = std::move(task);
    changed_.WakeAll();
  }
  void OnAnswer(edge::GrpcStatus status, std::string response) {
    NoteOtherRetired();
    status_ = std::move(status);
    *response_ = std::move(response);
    changed_.WakeAll();
  }

 private:
  std::string* const response_;
  std::optional<size_t> wanted_bytes_;
  RoomTask task_;
  std::optional<edge::GrpcStatus> status_;
  fiber::WaitQueue changed_;
};

size_t UnaryTarget::AskRoom(Fiber& fiber, RoomTask task) {
  Tell(&UnaryOrigin::OnRoomTask, std::move(task));
  room_results_.Acquire(fiber);
  return room_result_;
}

void UnaryTarget::Run(Fiber& fiber) {
  std::string response;
  edge::GrpcStatus status = method().unary(fiber, request(), &response);
  Tell(&UnaryOrigin::OnAnswer, std::move(status), std::move(response));
  Retire();
}

}  // namespace

edge::GrpcStatus ForwardUnary(Fiber& fiber, Relay& relay, const edge::GrpcRequest& request,
                              std::string* response) {
  return UnaryOrigin(relay, response).Run(fiber, request);
}

CopiedRequest::CopiedRequest(const edge::GrpcRequest& request)
    : method(request.method),
      message(request.message),
      metadata(request.metadata),
      deadline(request.deadline),
      peer(request.peer),
      client_name(request.client_name) {}

CallTarget::CallTarget(Relay& relay, uint64_t id, CopiedRequest request)
    : Party(relay, id), request_(std::move(request)) {}

edge::GrpcRequest CallTarget::request() {
  return {request_.method, request_.message,    request_.metadata, request_.deadline, request_.peer,
          *this,           request_.client_name};
}

bool CallTarget::Reserve(Fiber& fiber, size_t bytes) {
  reserved_.Reset();
  Tell(&CallOrigin::OnReserve, bytes);
  reserved_.Wait(fiber);
  return has_room_;
}

void CallTarget::OnReserved(bool is_granted) {
  has_room_ = is_granted;
  reserved_.Set();
}

edge::GrpcStatus CallTarget::Busy() const {
  return {edge::GrpcCode::kResourceExhausted, server().options().limits.busy_text};
}

}  // namespace lockstep::replica
