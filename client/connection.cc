#include "client/connection.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/rotation.h"
#include "framework/base/status_macros.h"

namespace lockstep::client {

using edge::GrpcOutcome;

bool Connection::Answer::may_pass() const {
  return IsOutage(last) || absl::StrContains(last.message, "too many requests");
}

absl::Status Connection::Prepare(Fiber& fiber, const edge::TlsDevices& devices) {
  if (!endpoints_.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(tls_, OpenTls(fiber, devices, settings_));
  for (const Target& target : settings_.targets) {
    endpoints_.push_back(
        MakeEndpoint(devices.scheduler, target.uses_tls ? *tls_ : devices.network, target));
  }
  return absl::OkStatus();
}

std::shared_ptr<Endpoint> Connection::MakeEndpoint(fiber::Scheduler& scheduler,
                                                   runtime::Network& network,
                                                   const Target& target) {
  return std::make_shared<Endpoint>(scheduler, network, target, settings_);
}

void Connection::Borrow(const Connection& other) {
  endpoints_.insert(endpoints_.end(), other.endpoints_.begin(), other.endpoints_.end());
}

void Connection::SetDiscovered(const edge::TlsDevices& devices,
                               const std::vector<Target>& targets) {
  const std::vector<std::shared_ptr<Endpoint>> old = endpoints_;
  endpoints_.resize(settings_.targets.size());
  for (const Target& target : targets) {
    const auto known = std::ranges::find_if(old, [&](const auto& one) {
      return one->target().address == target.address && one->target().member == target.member;
    });
    runtime::Network& network = target.uses_tls ? *tls_ : devices.network;
    endpoints_.push_back(known != old.end() ? *known
                                            : MakeEndpoint(devices.scheduler, network, target));
  }
  current_ =
      static_cast<size_t>(std::ranges::find(endpoints_, old[current_]) - endpoints_.begin()) %
      size();
}

void Connection::Leave(size_t at) {
  endpoint(at).set_quorum_seen(std::nullopt);
  current_ = EndpointAfterFailure(current_, at, size());
}

Connection::Answer Connection::Call(Fiber& fiber, std::string_view method, std::string_view request,
                                    Retry retry, MonoTime deadline) {
  Answer answer = Try(fiber, retry, deadline, [&](Fiber& own, size_t at) {
    return endpoint(at).Call(own, method, request, deadline);
  });
  // A write shows a quorum too, so a busy client sends no probes.
  if (answer.ok() && retry == Retry::kIfUnseen) {
    endpoint(answer.endpoint).set_quorum_seen(fiber.now());
  }
  return answer;
}

Connection::Answer Connection::Try(Fiber& fiber, Retry retry, MonoTime deadline, Attempt attempt) {
  if (retry == Retry::kUntilAnswer && size() > 1) return Race(fiber, deadline, attempt);
  for (size_t tries = 1;; ++tries) {
    Answer chosen = Choose(fiber, deadline);
    if (!chosen.ok()) return chosen;
    Answer answer;
    Record(chosen.endpoint, attempt(fiber, chosen.endpoint), answer);
    if (answer.is_seen || tries == size() || fiber.now() >= deadline) return answer;
  }
}

Connection::Answer Connection::Choose(Fiber& fiber, MonoTime deadline) {
  if (size() == 1) return {.last = {edge::GrpcCode::kOk, "", GrpcOutcome::kAnswered, ""}};
  Answer answer = Race(fiber, deadline, [&](Fiber& own, size_t at) {
    return endpoint(at).Probe(own, settings_.failover_after / 2, deadline);
  });
  if (!IsOutage(answer.last)) return answer;
  answer.last.outcome = GrpcOutcome::kNeverSent;
  if (answer.is_seen) answer.failures += " (no endpoint has a quorum; the request was not sent)";
  return answer;
}

Connection::Answer Connection::Race(Fiber& fiber, MonoTime deadline, Attempt attempt) {
  // A short deadline still leaves time for several endpoints.
  const Duration share = std::max<Duration>((deadline - fiber.now()) / 4, Milliseconds(20));
  const Duration patience = std::min(settings_.failover_after, share);
  const size_t first = current_;
  Answer answer;
  bool is_decided = false;
  size_t ended = 0;
  size_t turn = 0;  // the attempts before this one have failed or stalled
  fiber::WaitQueue changed;
  const auto pass_turn = [&](size_t from) {
    turn = std::max(turn, from + 1);
    changed.WakeAll();
  };
  fiber::Scope attempts(fiber.scheduler());
  size_t begun = 0;
  do {
    const size_t i = begun++;
    const size_t at = (first + i) % size();
    attempts.Spawn("client.attempt", [&, i, at](Fiber& own) {
      edge::GrpcResult result = attempt(own, at);
      if (is_decided) return;
      is_decided = !IsOutage(result);
      Record(at, std::move(result), answer);
      ++ended;
      pass_turn(i);
    });
    if (begun == size()) break;
    // Probes tell a large read or a long poll from a stalled member.
    fiber::Scope watchdog(fiber.scheduler());
    watchdog.Spawn("client.watchdog", [&, i, at](Fiber& own) {
      do {
        own.SleepFor(patience / 2);
      } while (endpoint(at).Probe(own, Duration(0), own.now() + patience / 2).ok());
      pass_turn(i);
    });
    while (!is_decided && turn == i) changed.Wait(fiber);
  } while (!is_decided && fiber.now() < deadline);
  while (!is_decided && ended < begun) changed.Wait(fiber);
  return answer;
}

void Connection::Record(size_t at, edge::GrpcResult result, Answer& answer) {
  const bool is_outage = IsOutage(result);
  if (is_outage) {
    Leave(at);
  } else {
    current_ = at;
  }
  if (result.ok()) {
    answer.failures.clear();
  } else {
    absl::StrAppend(&answer.failures, answer.failures.empty() ? "" : "; ",
                    settings_.names_endpoints ? endpoint(at).target().name + ": " : "",
                    result.message);
  }
  const bool was_seen = answer.is_seen;
  answer.is_seen |= result.outcome != GrpcOutcome::kNeverSent;
  // What a member has said tells more than that another could not be reached.
  const bool says_more =
      result.outcome == GrpcOutcome::kAnswered && answer.last.outcome != GrpcOutcome::kAnswered;
  if (is_outage && was_seen && !says_more) return;
  answer.last = std::move(result);
  answer.endpoint = at;
}

}  // namespace lockstep::client
