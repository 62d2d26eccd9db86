#include "sim/scenario/effect_faults.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/calls/call_format.h"
#include "framework/service/channels.h"
#include "framework/service/outbox_history.h"
#include "framework/service/service_format.h"
#include "sim/recorder.h"
#include "sim/scenario/message_key.h"

namespace lockstep::sim {
namespace {

// Their pauses add up to 6 s.
constexpr uint64_t kRefusalsMax = 6;
constexpr uint64_t kPassedCallsMax = 2;
constexpr size_t kFirstPicks = 2;
constexpr uint64_t kIdsPerPick = 8;
// A stall begins with each period, and lasts for some steps.
constexpr Duration kStallPeriod = Seconds(3);
constexpr Duration kStallStep = Milliseconds(500);
constexpr uint64_t kStallStepsMax = 4;
constexpr Duration kBatchPause = Milliseconds(60);
constexpr uint64_t kBatchesMax = 60;
constexpr uint64_t kBatchRowsMax = 1000;

uint64_t MessageIdentity(std::string_view key, std::string_view slot) {
  return base::Checksum64(key, base::Checksum64(slot));
}

}  // namespace

void EffectFaults::Plan(const FaultProfile& profile) {
  using Kind = OutcomeTally::Kind;
  has_faults_ = profile.kill_every_ns.on_ppm > 0 || profile.partition_every_ns.on_ppm > 0;
  const service::Handlers handlers = model_.handlers().value();
  const auto& outboxes = handlers.all(Kind::kOutbox);
  const bool has_limit = std::ranges::any_of(
      outboxes, [](const auto& one) { return one.second.rbegin()->second.attempts_max > 0; });
  // Otherwise no operator retries a dead letter.
  const bool may_fail = !has_limit || !model_.script().parts().allows_undelivered;
  refusals_ = Draw("outbox.refusals", kRefusalsMax, kRefusalsMax, !outboxes.empty() && may_fail);
  refused_call_ = Draw("outbox.refused_call", 1, kPassedCallsMax, refusals_ > 0);
  loses_outcomes_ = Draw("outbox.lost_outcomes", 1, 1, !outboxes.empty()) > 0;
  gives_up_ = Draw("outbox.dead_letters", 1, 1, has_limit && may_fail) > 0;
  drops_ = Draw("outbox.drops", 1, 2, model_.script().parts().allows_drops);
  answer_stall_ = Draw("outbox.stall", 1, kStallStepsMax, !outboxes.empty());
  timer_stall_ = Draw("timers.stall", 1, kStallStepsMax, !handlers.all(Kind::kTimer).empty());
  letter_stall_ = Draw("inbox.stall", 1, kStallStepsMax, !handlers.all(Kind::kInbox).empty());
  batch_rows_ = Draw("migration.batch_rows", 1, 2,
                     handlers.HasBackfills() && model_.first_version() < handlers.version());
}

uint64_t EffectFaults::Draw(Stream stream, uint64_t least, uint64_t most, bool applies) {
  if (!applies) return 0;
  // Independent draws could miss a fault in all seeds of a test.
  const uint64_t bits = KeyOf((world_.seed() + 1) / 2, stream.id());
  const bool strikes = has_faults_ && (bits + world_.seed()) % 2 == 0;
  return world_.draws().Given(stream, 0, strikes ? least + bits / 2 % (most - least + 1) : 0, 0);
}

bool EffectFaults::Picks(const std::string& kind, uint64_t id) {
  std::set<uint64_t>& first = first_ids_[kind];
  if (first.size() < kFirstPicks) first.insert(id);
  return first.contains(id) || (!model_.script().is_healed() &&
                                KeyOf(world_.seed(), StreamId(kind), id) % kIdsPerPick == 0);
}

void EffectFaults::Tell(const char* what, const std::string& where, Duration lasts) {
  if (world_.recorder() == nullptr) return;
  world_.recorder()->OnHappening(
      world_.now(), {what, where, "", lasts > Duration(0) ? world_.now() + lasts : VirtualTime()});
}

void EffectFaults::PlanRefusal(uint64_t id) {
  if (drops_ > 0 && Picks("drop", id)) {
    const bool is_rejected = (drops_ + refused_.size()) % 2 == 0;
    refused_[id] = {UINT64_MAX, is_rejected ? 400 : 503};
    return;
  }
  if (refusals_ == 0 || !Picks("refusal", id)) return;
  const std::set<uint64_t>& first = first_ids_["refusal"];
  if (first.contains(id)) {
    // The second message is refused at its first call, because the handler may have no other.
    refused_[id] = {.attempts = refusals_, .first_call = first.size() == 1 ? refused_call_ : 0};
  } else {
    refused_[id] = {.attempts = 1 + id % refusals_, .first_call = KeyOf(id) % calls_max_};
  }
}

std::optional<edge::HttpResponse> EffectFaults::Intercept(const edge::HttpRequest& request) {
  const auto key = MessageKeyOf(request);
  if (!key || !request.headers.Find("Lockstep-Fencing-Token")) return std::nullopt;
  const uint64_t id = MessageIdentity(*key, request.headers.Find("Lockstep-Slot").value_or("0"));
  std::vector<uint64_t>& calls = calls_[id];
  if (calls.empty()) PlanRefusal(id);
  const uint64_t call = base::Checksum64(
      request.target, base::Checksum64(request.headers.Find("Idempotency-Key").value_or("")));
  const auto place = static_cast<uint64_t>(std::ranges::find(calls, call) - calls.begin());
  if (place == calls.size()) calls.push_back(call);
  calls_max_ = std::max(calls_max_, place + 1);
  const auto found = refused_.find(id);
  if (found == refused_.end()) return std::nullopt;
  Refusal& refusal = found->second;
  if (place < refusal.first_call || refusal.given == refusal.attempts) return std::nullopt;
  constexpr std::array kAsksForRetry{503, 429, 500, 408};
  int status = refusal.lasting_status;
  if (status == 0) status = kAsksForRetry.at(refusal.given % kAsksForRetry.size());
  ++refusal.given;
  marks::Sometimes(place > 0, {"simulation.later_call_refused"});
  Tell("a receiver answers", absl::StrCat("HTTP ", status));
  return edge::PlainText(status, "the simulator has refused the request");
}

std::vector<std::string> EffectFaults::Resolve(const service::Rows& rows, uint32_t slot) {
  const service::OutboxHistory history(rows);
  std::vector<std::string> commands;
  for (const char* range : {service::kDeadLetters, service::kPausedMessages}) {
    for (const machine::Row& row : rows.Scan({.prefix = range})) {
      const auto message = service::StoredMessage::Decode(row.value);
      const auto found =
          refused_.find(MessageIdentity(history.KeyOf(message.id), absl::StrCat(slot)));
      if (found == refused_.end()) continue;
      const bool drops = found->second.lasting_status != 0;
      // With failures of other causes on top of the refusals, its pauses could outlast the run.
      const bool is_slow = model_.script().is_healed() && message.failures > kRefusalsMax;
      if (!drops && (!is_slow || std::exchange(found->second.was_retried, true))) continue;
      Tell(drops ? "an operator drops" : "an operator retries",
           absl::StrCat("message ", message.id, " of ", service::GroupName(slot)));
      commands.push_back(
          internal::EncodeRequest(service::kResolveCommand, service::Pack(message.id, drops)));
    }
  }
  return commands;
}

Duration EffectFaults::StallLeft(uint64_t strength) const {
  if (model_.script().is_healed()) return Duration(0);
  const auto steps = static_cast<int64_t>(std::min(strength, kStallStepsMax));
  return std::max(Duration(0), kStallStep * steps - Duration(world_.now().ns) % kStallPeriod);
}

void EffectFaults::Stall(Fiber& fiber, uint64_t strength, const char* what, uint32_t slot) {
  const Duration left = StallLeft(strength);
  if (left == Duration(0)) return;
  Tell(what, service::GroupName(slot), left);
  fiber.SleepFor(left);
}

void EffectFaults::OnProposal(Fiber& fiber, uint32_t slot, std::string& command) {
  const service::CallParts call = service::SplitRequest(command);
  // Also after a failure, because a handler that throws on this error fails the run first.
  if (call.method == service::kOutcomesCommand) {
    for (auto& outcome : service::Decoded<std::vector<service::Outcome>>(call.message)) {
      if (outcome.verdict != service::Outcome::Verdict::kDelivered && IsKeyInDoubt(outcome.text))
        doubt_ = std::move(outcome.text);
    }
  }
  if (!model_.group(slot).is_running()) return;
  if (call.method == service::kTickCommand)
    return Stall(fiber, timer_stall_, "timers stall in", slot);
  if (call.method == service::kBackfillCommand && batch_rows_ > 0 && has_batch_size_ &&
      batch_pauses_++ < kBatchesMax)
    return fiber.SleepFor(kBatchPause);
  const bool is_old = call.method == service::kDeliveredCommand;
  if (!is_old && call.method != service::kOutcomesCommand) return;
  auto outcomes = is_old ? service::DecodeDelivered(call.message)
                         : service::Decoded<std::vector<service::Outcome>>(call.message);
  for (service::Outcome& outcome : outcomes) ChangeOutcome(slot, outcome);
  command = internal::EncodeRequest(
      call.method, is_old ? service::EncodeDelivered(outcomes) : service::Encoded(outcomes));
  Stall(fiber, answer_stall_, "outbox answers stall in", slot);
}

void EffectFaults::ChangeOutcome(uint32_t slot, service::Outcome& outcome) {
  using Verdict = service::Outcome::Verdict;
  constexpr auto kOutbox = OutcomeTally::Kind::kOutbox;
  std::optional<std::string> row;
  const auto read = [&](Fiber& fiber, const machine::StoreView& view) {
    row =
        service::Rows(fiber, view).Get(service::kQueuedMessages + service::Pack(outcome.position));
  };
  CHECK_OK(model_.group(slot).machine().Read(read));
  if (!row) return;
  const auto message = service::StoredMessage::Decode(*row);
  const auto* const outbox = model_.handlers()->Find(kOutbox, message.outbox);
  if (outbox == nullptr) return;
  const uint64_t id = KeyOf(slot, message.id);
  // After a failure, OK can mean that the handler gives up, which it may do only once.
  if (outcome.verdict == Verdict::kDelivered && loses_outcomes_ && message.failures == 0 &&
      message.notes.error.empty() && outbox->attempts_max != 1 &&
      Picks("loss " + message.outbox, id)) {
    outcome.verdict = Verdict::kFailed;
    outcome.text = "the simulator has lost the outcome";
    tally_.Count({kOutbox, message.outbox, Met::kRepeat});
    Tell("a delivery is repeated by", "the outbox " + message.outbox);
  }
  // All attempts would take longer than a run.
  if (outcome.verdict == Verdict::kFailed && gives_up_ && !given_up_.contains(id) &&
      outbox->attempts_max > 0 && Picks("death " + message.outbox, id)) {
    outcome.verdict = Verdict::kGivenUp;
    given_up_.insert(id);
    Tell("a message is given up by", "the outbox " + message.outbox);
  }
  if (outcome.verdict == Verdict::kDelivered && StallLeft(answer_stall_) > Duration(0))
    tally_.Count({kOutbox, message.outbox, Met::kDelay});
}

void EffectFaults::OnLetters(std::string& batch) {
  const Duration left = StallLeft(letter_stall_);
  if (left == Duration(0)) return;
  auto held = service::Decoded<service::LetterBatch>(batch);
  for (const service::Letter& letter : std::exchange(held.letters, {}))
    tally_.Count({OutcomeTally::Kind::kInbox, letter.inbox, Met::kDelay});
  batch = service::Encoded(held);
  if (std::exchange(letters_held_until_, world_.now() + left) < world_.now())
    Tell("messages stall for", "all inboxes", left);
}

void EffectFaults::OnUpgrade(uint64_t rows) {
  // A node that replays its log must cut the same batches as before.
  if (batch_rows_ == 0 || std::exchange(has_batch_size_, true)) return;
  const uint64_t size = std::min(std::max(batch_rows_, rows / kBatchesMax), kBatchRowsMax);
  world_.draws().FixLimit("service.backfill_rows", size);
  Tell("migrations take", absl::StrCat(size, " rows per batch"));
}

}  // namespace lockstep::sim
