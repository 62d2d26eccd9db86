#include "workloads/replication/request_log.h"

#include <algorithm>
#include <array>

#include "absl/strings/match.h"
#include "framework/replica/apply_failure.h"
#include "framework/wire/frames.h"

namespace lockstep::replication {
namespace {

using replica::Admission;
using replica::EnvelopeKind;

std::string RunOnModel(const std::string& command, RequestLog::Item& item) {
  if (command[0] == kThrowingCommand) return "SKIPPED";
  if (!item.machine.Knows(command)) return "NEEDS_VERSION";
  item.event = item.machine.Apply(command);
  return item.event;
}

}  // namespace

std::string RequestLog::OutcomeOf(const replica::Envelope& request, const std::string& result) {
  if (result.empty()) return "";
  const absl::Status applied = replica::CheckWasApplied(result, request.session);
  if (!applied.ok())
    return absl::StrContains(applied.message(), "--skip-entry") ? "SKIPPED" : "NEEDS_VERSION";
  if (request.kind != EnvelopeKind::kKeyed) return result;
  const auto decoded = replica::DecodeKeyedResult(result);
  return decoded.ok() ? *decoded : absl::StatusCodeToString(decoded.status().code());
}

void RequestLog::Append() {
  constexpr std::array<int64_t, 7> kJumpSeconds = {900, 901, 5000, 100'000, -1, -1000, -5000};
  const Item& before = items_.back();
  Item item;
  item.machine = before.machine;
  item.agreed_version = before.agreed_version;
  item.sessions = before.sessions;
  raft::Entry& entry = item.entry;
  entry.index = last() + 1;
  const bool begins_term = items_.size() == 1 || trial_.OneIn(30);
  entry.term = before.entry.term + (begins_term ? 1 : 0);
  const int64_t seconds = trial_.OneIn(8) ? trial_.OneOf(kJumpSeconds) : 1;
  entry.timestamp_ns =
      before.entry.timestamp_ns + Seconds(items_.size() == 1 ? 1'000'000'000 : seconds).count();
  if (!begins_term) {
    entry.kind = raft::EntryKind::kCommand;
    // Requests are lost, repeated and reordered on their way to the leader.
    do {
      requests_.push_back(DrawRequest());
    } while (trial_.OneIn(8));
    const size_t age = trial_.OneIn(4) ? trial_.Below(std::min<size_t>(requests_.size(), 12)) : 0;
    entry.payload = std::make_shared<const std::string>(requests_[requests_.size() - 1 - age]);
    Admit(replica::DecodeEnvelope(*entry.payload).value(), item);
  }
  items_.push_back(std::move(item));
}

std::string RequestLog::DrawRequest() {
  replica::Envelope request;
  const auto& open = items_.back().sessions;
  if (open.empty() || trial_.OneIn(50)) {
    request.kind = EnvelopeKind::kRegister;
    request.session = SessionId(++sessions_);
    request.owner = NodeId(1 + trial_.Below(2));
    request.command = trial_.OneIn(4) ? "m2" : "";
    return replica::EncodeEnvelope(request);
  }
  request.session = trial_.OneOf(open).first;
  const uint64_t number = ++last_numbers_[request.session];
  request.number = RequestNumber(number);
  if (trial_.OneIn(3))
    request.acked_below = RequestNumber(number - trial_.Below(std::min<uint64_t>(number, 8)));
  if (trial_.OneIn(60)) request.number += replica::ClientSessions::kWindowMax;
  std::string command =
      trial_.OneIn(50) ? std::string{kThrowingCommand, 'a'} : DrawTallyCommand(trial_);
  if (trial_.OneIn(12)) {
    request.kind = EnvelopeKind::kAgree;
    command = trial_.OneIn(6) ? "m2" : absl::StrCat(wire::kProtocolVersion - trial_.Below(5));
  } else if (trial_.OneIn(4)) {
    request.kind = EnvelopeKind::kKeyed;
    command = DrawKeyedCommand();
  }
  request.command = command;
  return replica::EncodeEnvelope(request);
}

std::string RequestLog::DrawKeyedCommand() {
  constexpr std::array kCommands = {"pa", "pa", "pa", "dc", "dc", "nb"};
  const std::string key =
      trial_.OneIn(10) ? "" : absl::StrCat(items_.size() / 50 + trial_.Below(2));
  replica::KeyedCommand keyed{key};
  if (!key.empty() && trial_.OneIn(2)) keyed.sequence = trial_.Below(3);
  if (trial_.OneIn(2)) keyed.retry_prefix = "dc";
  keyed.command = trial_.OneOf(kCommands);
  return replica::EncodeKeyedCommand(keyed);
}

void RequestLog::Admit(const replica::Envelope& request, Item& item) {
  const auto found = item.sessions.find(request.session);
  if (request.kind == EnvelopeKind::kRegister) {
    if (found != item.sessions.end()) return;
    if (item.sessions.empty() && request.command == "m2") item.machine.Migrate();
    std::erase_if(item.sessions,
                  [&](const auto& one) { return one.second.owner == request.owner; });
    item.sessions[request.session].owner = request.owner;
    return;
  }
  if (found == item.sessions.end()) {
    item.admission = Admission::kUnknownSession;
    return;
  }
  Session& session = found->second;
  session.floor = std::max(session.floor, request.acked_below);
  session.outcomes.erase(session.outcomes.begin(), session.outcomes.lower_bound(session.floor));
  if (request.number < session.floor) {
    item.admission = Admission::kStale;
  } else if (request.number >= session.floor + replica::ClientSessions::kWindowMax) {
    item.admission = Admission::kTooFarAhead;
  } else if (session.outcomes.contains(request.number)) {
    item.admission = Admission::kDuplicate;
    item.outcome = session.outcomes[request.number];
  } else {
    item.outcome = session.outcomes[request.number] = Execute(request, item);
  }
}

std::string RequestLog::Execute(const replica::Envelope& request, Item& item) {
  const std::string command(request.command);
  if (request.kind == EnvelopeKind::kCommand) return RunOnModel(command, item);
  if (request.kind == EnvelopeKind::kKeyed)
    return ExecuteKeyed(replica::DecodeKeyedCommand(command).value(), item);
  if (command == "m2") {
    item.machine.Migrate();
  } else {
    item.agreed_version = std::max(item.agreed_version, static_cast<uint32_t>(std::stoul(command)));
  }
  return "";
}

std::string RequestLog::ExecuteKeyed(const replica::KeyedCommand& keyed, Item& item) {
  const std::string command(keyed.command);
  if (keyed.key.empty() && !keyed.sequence) return RunOnModel(command, item);
  const std::pair key(keyed.sequence.has_value(), std::string(keyed.key));
  const auto is_retryable = [&](const std::string& outcome) {
    return !keyed.retry_prefix.empty() && outcome.starts_with(keyed.retry_prefix);
  };
  item.is_key_known = true;
  if (keyed.sequence == 0U) {
    keys_.try_emplace(key);
    return "";
  }
  const auto record = keys_.find(key);
  const uint64_t sequence = keyed.sequence.value_or(0);
  if (record == keys_.end() ? sequence > 0 : sequence < record->second.sequence)
    return "OUT_OF_RANGE";
  if (record != keys_.end() && sequence == record->second.sequence) {
    if (command != record->second.command) return "INVALID_ARGUMENT";
    return is_retryable(record->second.outcome) ? "ALREADY_EXISTS" : record->second.outcome;
  }
  item.is_key_known = false;
  std::string outcome = RunOnModel(command, item);
  if (!is_retryable(outcome)) keys_[key] = {sequence, command, outcome};
  return outcome;
}

}  // namespace lockstep::replication
