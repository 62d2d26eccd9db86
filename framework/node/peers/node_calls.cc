#include "framework/node/peers/node_calls.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/replica/write_window.h"

namespace lockstep::replica {
namespace {

constexpr size_t kServedCallsMax = 8192;  // of one method
// Partitions move and end, so unused windows are dropped when there are this many.
constexpr size_t kWindowsKept = 4096;
constexpr Duration kCallTimeoutMax = Seconds(600);

}  // namespace

void NodeCalls::Serve(Fiber& fiber, uint8_t method, const Handler& handler) {
  fiber::Scope fibers(environment_.scheduler);
  CHECK(servers_.emplace(method, Server{handler, fibers}).second);
  const absl::Cleanup stop = [&] { servers_.erase(method); };
  fiber::Event().Wait(fiber);
}

absl::StatusOr<std::string> NodeCalls::Call(Fiber& fiber, NodeId to, uint8_t method,
                                            std::string request, MonoTime deadline) {
  if (to != environment_.node &&
      (transport_.VersionOf(to) < wire::kNodeCallsVersion || !transport_.IsConnected(to))) {
    return absl::UnavailableError("the node is not connected");
  }
  // A reply to an earlier process must not pass for one to this process.
  if (last_id_ == 0) last_id_ = environment_.random.Draw("node_call.id");
  const uint64_t id = ++last_id_;
  Pending pending{to};
  pending_[id] = &pending;
  const absl::Cleanup forget = [&] { pending_.erase(id); };
  Send(to, {id, false, method, (deadline - fiber.now()).count(), std::move(request)});
  if (pending.done.Wait(fiber, deadline)) return std::move(pending.reply);
  return absl::DeadlineExceededError("the node did not answer in time");
}

absl::StatusOr<std::string> NodeCalls::CallToWrite(Fiber& fiber, NodeId to, GroupId group,
                                                   uint8_t method, std::string request,
                                                   MonoTime deadline) {
  const auto call = [&] { return Call(fiber, to, method, std::move(request), deadline); };
  if (fiber.client() == 0) return call();
  if (windows_.size() >= kWindowsKept && !windows_.contains({to, group}))
    std::erase_if(windows_, [](const auto& one) { return one.second->is_unused(); });
  std::shared_ptr<WriteWindow>& window = windows_[{to, group}];
  if (window == nullptr) window = std::make_shared<WriteWindow>(ProposalLimits());
  return window->Run(fiber, request.size(), deadline, call);
}

void NodeCalls::Send(NodeId to, wire::NodeCall call) {
  CHECK_LE(call.body.size(), kNodeCallBytesMax);
  if (to == environment_.node) return Receive(to, std::move(call));
  if (transport_.VersionOf(to) >= wire::kNodeCallsVersion) {
    transport_.Send(to, wire::Frame(std::move(call)));
  }
}

void NodeCalls::Reply(NodeId to, uint64_t id, absl::StatusOr<std::string> reply) {
  const auto code = static_cast<uint8_t>(reply.status().code());
  std::string body = reply.ok() ? std::move(*reply) : std::string(reply.status().message());
  if (body.size() > kNodeCallBytesMax)
    return Reply(to, id, absl::InternalError("the reply is too large for a call between nodes"));
  Send(to, {id, true, code, 0, std::move(body)});
}

void NodeCalls::Receive(NodeId from, wire::NodeCall call) {
  if (call.is_reply) {
    const auto found = pending_.find(call.id);
    if (found == pending_.end() || found->second->to != from) return;
    if (call.code == 0) {
      found->second->reply = std::move(call.body);
    } else {
      found->second->reply = absl::Status(static_cast<absl::StatusCode>(call.code), call.body);
    }
    return found->second->done.Set();
  }
  const auto found = servers_.find(call.code);
  if (found == servers_.end() || found->second.fibers.cancelled()) {
    return Reply(from, call.id, absl::UnavailableError("the node is starting or stopping"));
  }
  const Server& server = found->second;
  if (server.fibers.size() >= kServedCallsMax) {
    return Reply(from, call.id, absl::ResourceExhaustedError("the node is overloaded"));
  }
  const MonoTime deadline = environment_.scheduler.now() +
                            std::clamp(Nanoseconds(call.timeout_ns), Duration(0), kCallTimeoutMax);
  server.fibers.Spawn("node.call", [this, from, deadline, &handler = server.handler, id = call.id,
                                    request = std::move(call.body)](Fiber& fiber) mutable {
    Reply(from, id, handler(fiber, std::move(request), deadline));
  });
}

void NodeCalls::OnConnectionLost(NodeId peer) {
  for (const auto& [id, pending] : pending_) {
    if (pending->to != peer || pending->done.is_set()) continue;
    pending->reply = absl::DeadlineExceededError("the connection to the node broke");
    pending->done.Set();
  }
}

}  // namespace lockstep::replica
