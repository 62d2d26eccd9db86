#include "framework/gateway/unary_call.h"

#include <utility>

#include "framework/gateway/answers.h"

namespace lockstep::gateway {

UnaryCall::UnaryCall(fiber::Scheduler& scheduler, edge::GrpcServer& server, const MessageJson& json,
                     std::string response_type, CallFacts facts, bool may_chunk)
    : AnswerRoom(server),
      json_(json),
      response_type_(std::move(response_type)),
      facts_(std::move(facts)),
      may_chunk_(may_chunk),
      stall_timeout_(server.options().stall_timeout),
      scope_(scheduler) {}

edge::HttpResponse UnaryCall::Run(Fiber& fiber, const edge::UnaryHandler& handler,
                                  std::string message, std::unique_ptr<CallRecord> record) {
  record_ = std::move(record);
  record_->Received(message.size());
  scope_.Spawn("gateway.call", [this, &handler, message = std::move(message)](Fiber& running) {
    const edge::GrpcRequest request{facts_.method,   message,     facts_.metadata,
                                    facts_.deadline, facts_.peer, *this};
    End(handler(running, request, &response_));
  });
  std::optional<std::string> first = TakeChunk(fiber);
  if (!status_.ok()) return ErrorAnswer(status_);
  if (!first) return WholeAnswer(fiber);
  edge::HttpResponse answer = JsonAnswer(200, *std::move(first));
  answer.more = [call = shared_from_this()](Fiber& own) { return call->TakeChunk(own); };
  answer.is_complete = [call = shared_from_this()] { return call->status_.ok(); };
  return answer;
}

void UnaryCall::End(edge::GrpcStatus status) {
  if (!status.ok()) std::string().swap(response_);
  edge::GrpcStatus admitted = Admit(response_.size() + chunk_.size());
  status_ = status.ok() ? std::move(admitted) : std::move(status);
  // Others run while a large response is converted, and both forms exist meanwhile.
  Hold(2 * response_.size() + chunk_.size());
  if (status_.ok()) record_->Sent(response_.size() + sent_bytes());
  std::exchange(record_, nullptr)->End(status_.code);
  changed_.WakeAll();
}

edge::HttpResponse UnaryCall::WholeAnswer(Fiber& fiber) {
  absl::StatusOr<std::string> text =
      json_.ToJson(fiber, response_type_, std::exchange(response_, {}));
  if (!text.ok()) return ErrorAnswer(edge::GrpcStatus::Of(text.status()));
  Hold(text->size());
  edge::HttpResponse answer = JsonAnswer(200, *std::move(text));
  answer.keeps = shared_from_this();
  return answer;
}

bool UnaryCall::WritePart(Fiber& fiber, absl::string_view part, size_t bytes_left) {
  if (!parts_) parts_.emplace(json_, response_type_, part.size() + bytes_left);
  // Unlike a Yield, this lets the loop look at its sockets and timers.
  fiber.SleepFor(Duration(1));
  absl::StatusOr<std::string> text = parts_->Add(fiber, {part.data(), part.size()});
  if (!text.ok()) return false;
  chunk_ = *std::move(text);
  changed_.WakeAll();
  while (!chunk_.empty()) {
    if (!changed_.Wait(fiber, fiber.now() + stall_timeout_)) return false;
  }
  return true;
}

std::optional<std::string> UnaryCall::TakeChunk(Fiber& fiber) {
  while (chunk_.empty() && record_ != nullptr) {
    if (changed_.Wait(fiber, facts_.deadline) || record_ == nullptr) continue;
    scope_.Cancel();
    End({edge::GrpcCode::kDeadlineExceeded, "context deadline exceeded"});
  }
  if (chunk_.empty()) return std::nullopt;
  changed_.WakeAll();
  return std::exchange(chunk_, {});
}

}  // namespace lockstep::gateway
