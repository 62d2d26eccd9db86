#include "workloads/simulator/service_workload.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "checkers/delivery_keys.h"
#include "examples/job-queue/job_queue.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "sim/cluster/exemptions.h"
#include "sim/scenario/scenario_workload.h"
#include "workloads/kv/delay_witness.h"
#include "workloads/simulator/split_payments.h"
#include "workloads/simulator/troubled_receivers.h"

namespace lockstep::cli {
namespace {

constexpr uint32_t kVisibilityMs = 400;
constexpr Duration kRawCallTimeout = Milliseconds(500);
constexpr char kQueueToken[] = "worker";

using MarkKey = std::tuple<std::string, int64_t>;
using MarkRequest = std::tuple<std::string, int64_t, uint64_t, bool>;  // key, limit, reverse
// Adds or removes a mark, and returns those of its name from 0 on. A limit of 0 fails: in reverse,
// by an exception or a missing value.
constexpr Command<MarkRequest, std::string> kToggleMark{"toggle"};
// Reports its argument to the webhook when a timer has fired.
constexpr Command<uint64_t, Empty> kRemind{"remind"};

// Changes nothing. Its argument is also its idempotency key.
constexpr Command<uint64_t, Empty> kKeyedCall{"keyed"};

// In some runs a node stores only so many bytes of idempotency keys and sessions. Opening
// sessions takes at most half of them. Any command may take its result and kKeyedBytesPerCall,
// because a session moves to a new slot when its result grows.
constexpr uint64_t kFewKeyedBytes = 4000;
constexpr uint64_t kKeyedBytesPerCall = 90;

// What the reminders' handlers have seen, on all nodes and in the recovery drill.
struct ReminderWatch final {
  checkers::DeliveryKeys keys;
  bool holds_outbox = false;
  bool is_restored = false;
};

// Adds what the example does not use: authorization, and scans over a command's own changes.
class SimulatedQueue final : public jobs::JobQueue {
 public:
  SimulatedQueue(uint32_t version, const std::shared_ptr<TroubledReceivers>& receivers,
                 std::shared_ptr<ReminderWatch> watch)
      : JobQueue(version, "http://hooks/"), watch_(std::move(watch)) {
    Declare(kMarks);
    Handle(kToggleMark, Toggle);
    Handle(TroubledReceivers::kSend, TroubledReceivers::Send);
    Handle(TroubledReceivers::kNotices, [receivers](Delivery& delivery, uint64_t notice) {
      return receivers->Deliver(delivery, notice);
    });
    SplitPayments::AddHandlers(*this);
    Handle(kKeyedCall, [](Transaction&, uint64_t) { return Empty(); });
    Handle(kRemind, [](Transaction& tx, uint64_t id) {
      kReminder.Set(tx, id, Milliseconds(static_cast<int64_t>(id % 997)));
      return Empty();
    });
    Handle(kReminder, [](Transaction& tx, uint64_t id) { kReminded.Send(tx, id); });
    Handle(kReminded, [this](Delivery& delivery, uint64_t id) {
      watch_->keys.OnAttempt(id, delivery.key, delivery.fencing_token);
      return delivery.Post("http://hooks:80?due", absl::StrCat(id));
    });
  }

  void Configure(replica::NodeOptions& options) const override {
    JobQueue::Configure(options);
    options.backup.holds_outbox = watch_->holds_outbox;
    options.backup.finish_restore = [watch = watch_](Fiber&, replica::RestoredGroups&) {
      watch->is_restored = true;
      watch->keys.OnRestore();
      watch->keys.set_held(watch->holds_outbox);
      return absl::OkStatus();
    };
  }

  absl::Status Authorize(const Caller& caller) const override {
    return caller.token == kQueueToken ? absl::OkStatus() : absl::UnauthenticatedError("no token");
  }

 private:
  static constexpr Table<MarkKey, Empty> kMarks{"marks"};
  static constexpr Timer<uint64_t> kReminder{"reminder"};
  static constexpr Outbox<uint64_t> kReminded{"reminded"};

  static absl::StatusOr<std::string> Toggle(Transaction& tx, const MarkRequest& request) {
    const auto& [name, number, limit, reverse] = request;
    const MarkKey key{name, number};
    kMarks.Get(tx, key) ? kMarks.Delete(tx, key) : kMarks.Put(tx, key);
    if (limit == 0 && reverse) {
      if (number > 0) return absl::OkStatus();
      return name.substr(name.size() + 1);  // throws
    }
    if (limit == 0) return absl::InvalidArgumentError("no limit");
    std::string found;
    for (const auto& row : kMarks.ScanPrefix(
             tx, name, {.from = MarkKey{name, 0}, .limit = limit, .reverse = reverse})) {
      absl::StrAppend(&found, std::get<1>(row.key));
    }
    return found;
  }

  const std::shared_ptr<ReminderWatch> watch_;
};

absl::Status Demand(bool holds, const char* problem) {
  return holds ? absl::OkStatus() : absl::InternalError(problem);
}

// Shares no code with the service's tables, timers or outbox.
class QueueModel final {
 public:
  QueueModel(const sim::World& world, bool forgets_keys)
      : world_(world), forgets_keys_(forgets_keys) {}

  absl::Status OnCommand(std::string_view command, std::string_view result) {
    keyed_bytes_ += kKeyedBytesPerCall + result.size();
    if (const auto key = kKeyedCall.Parse(command)) return OnKeyedCall(*key);
    if (const auto mark = kToggleMark.Parse(command)) return OnToggle(*mark, result);
    if (const auto id = kRemind.Parse(command)) due_.insert(absl::StrCat(*id));
    const auto job = [&] { return Request<jobs::Job>::Decode(result); };
    if (const auto added = jobs::kEnqueue.Parse(command)) {
      const bool is_new = payloads_.insert(added->payload()).second;
      open_[payloads_.size()] = {};
      return Demand(is_new && job().value().id() == payloads_.size(),
                    "a job is enqueued twice or under a wrong id");
    }
    if (jobs::kDequeue.Parse(command)) return OnDequeue(job());
    if (const auto lease = jobs::kExtend.Parse(command); lease && job().ok())
      Hide(open_[lease->id()]);
    const auto lease = jobs::kComplete.Parse(command);
    if (!lease || !job().ok()) return absl::OkStatus();
    due_.insert(absl::StrCat(R"({"completed":)", lease->id(), "}"));
    return Demand(open_.erase(lease->id()) == 1, "a job is completed twice");
  }

  absl::Status OnStats(const jobs::Counts& counts) const {
    return Demand(counts.enqueued() == payloads_.size() &&
                      counts.completed() + open_.size() == payloads_.size(),
                  "the counts are wrong");
  }

  // False: no command sent this message, or its idempotency key has changed.
  bool OnDelivery(const edge::HttpRequest& request) {
    const std::string_view key = request.headers.Find("Idempotency-Key").value();
    return due_.contains(request.body) &&
           delivered_.emplace(request.body, key).first->second == key;
  }
  bool has_delivered_all() const { return delivered_.size() == due_.size(); }
  absl::Status CheckDelivered() const {
    for (const std::string& body : due_) {
      if (!delivered_.contains(body))
        return absl::InternalError("a timer or a message is lost: '" + body + "'");
    }
    return absl::OkStatus();
  }

 private:
  struct OpenJob final {
    uint32_t attempts = 0;
    sim::VirtualTime hidden_until;
  };

  absl::Status OnKeyedCall(uint64_t key) {
    const uint64_t before = std::exchange(keyed_calls_[key], keyed_bytes_);
    const bool may_be_evicted = forgets_keys_ && keyed_bytes_ - before > kFewKeyedBytes / 2;
    return Demand(
        before == 0 || sim::Exempts(may_be_evicted, {"exemption.idempotency_key_evicted"}),
        "an idempotency key is forgotten too early");
  }

  // Clocks may run a tenth too fast.
  void Hide(OpenJob& job) const {
    job.hidden_until = world_.now() + Milliseconds(kVisibilityMs) * 8 / 10;
  }

  absl::Status OnDequeue(const absl::StatusOr<jobs::Job>& taken) {
    for (auto& [id, job] : open_) {
      if (taken.ok() && taken->id() == id) {
        const bool is_early = world_.now() < job.hidden_until;
        Hide(job);
        return Demand(!is_early && ++job.attempts == taken->attempt(),
                      "a job is handed out before its timer");
      }
      if (job.attempts == 0) return absl::InternalError("a ready job is skipped");
    }
    return Demand(!taken.ok(), "a completed job is handed out");
  }

  absl::Status OnToggle(const MarkRequest& request, std::string_view result) {
    const auto& [name, number, limit, reverse] = request;
    const auto found = Request<std::string>::Decode(result);
    marks::Sometimes(limit == 0 && reverse, {"service.handler_failed"});
    if (limit == 0 && reverse)
      return Demand(absl::IsInternal(found.status()), "a handler's mistake did not fail it");
    if (limit == 0)
      return Demand(absl::IsInvalidArgument(found.status()), "a handler's error is lost");
    std::set<int64_t>& marks = marks_[name];
    if (marks.erase(number) == 0) marks.insert(number);
    std::string digits;
    for (auto at = marks.lower_bound(0); at != marks.end(); ++at) absl::StrAppend(&digits, *at);
    if (reverse) std::ranges::reverse(digits);
    return Demand(found.ok() && *found == digits.substr(0, limit), "a scan has wrong rows");
  }

  const sim::World& world_;
  const bool forgets_keys_;
  uint64_t keyed_bytes_ = 0;                  // the most that all commands have taken
  std::map<uint64_t, uint64_t> keyed_calls_;  // by key: keyed_bytes_ at its last execution
  std::set<std::string> payloads_;
  std::map<uint64_t, OpenJob> open_;
  std::map<std::string, std::set<int64_t>> marks_;
  std::set<std::string> due_;
  std::map<std::string, std::string> delivered_;  // idempotency keys by body
};

void WorkOnJob(Turn& turn) {
  jobs::Take take;
  take.set_visibility_ms(kVisibilityMs);
  take.set_wait_ms(static_cast<uint32_t>(turn.Below(3)) * 150);
  const auto taken = turn.Send(jobs::kDequeue(take));
  if (!taken.ok()) return;
  jobs::Lease lease;
  lease.set_visibility_ms(kVisibilityMs);
  lease.set_attempt(taken->attempt());
  lease.set_id(taken->id());
  for (const auto& method : {jobs::kExtend, jobs::kComplete}) {
    if (turn.Below(4) != 0) turn.Send(method(lease)).IgnoreError();
  }
}

Operation DrawQueueOperation(Turn& turn) {
  jobs::NewJob job;
  job.set_payload(absl::StrCat(turn.id()));
  switch (turn.Below(6)) {
    case 0:
      return jobs::kEnqueue(job);
    case 1:
      return jobs::kStats();
    case 2:
      return kRemind(turn.id());
    default:
      return kToggleMark({std::string(turn.Below(3), '\0'), static_cast<int64_t>(turn.Below(7)) - 2,
                          turn.Below(5), turn.Below(2) == 0});
  }
}

runtime::Address AnyFirstNode(Turn& turn) { return absl::StrCat("n", 1 + turn.Below(3), ":2379"); }

// Judges calls that have no retries: each failure needs a cause.
class RawCalls final {
 public:
  RawCalls(sim::World& world, Scenario& run) : world_(world), run_(run) {}

  void NoteAnswer(const runtime::Address& node) { answered_.insert(node); }
  // Ask before the call, because the port may open during it.
  bool HasAnswered(const runtime::Address& node) const { return answered_.contains(node); }

  void JudgeFailure(bool had_answered, Duration time_left, const std::string& error) {
    // With fewer than three nodes, the others are missing, or are spares that are still off.
    const bool may_be_absent =
        delays_.MayBeStarting() || absl::StrContains(error, "no such host") || has_spares_;
    // A call with a key waits until the members have agreed on a protocol that has keys.
    const bool may_be_late = delays_.MayBeLate() || !HadTakenKeys();
    if (!sim::Exempts(!had_answered && may_be_absent, {"exemption.raw_call_before_start"}) &&
        !sim::Exempts(delays_.MayBeDown(), {"exemption.raw_call_after_fault"}) &&
        !sim::Exempts(time_left < kRawCallTimeout / 2 && may_be_late,
                      {"exemption.raw_call_timed_out"}))
      run_.Fail("a call has failed without a cause: " + error);
  }

  void NoteKeyedAnswer(const runtime::Address& node) {
    NoteAnswer(node);
    first_keyed_answer_ = std::min(first_keyed_answer_, world_.now());
  }

  void JudgeKeyedFailure(bool had_answered, const absl::Status& status) {
    const bool has_cause = !had_answered || !HadTakenKeys() || delays_.MayBeLate() ||
                           sim::WasReached(world_, {"idempotency.session_expired"});
    if (!sim::Exempts(has_cause, {"exemption.keyed_call_failed"}))
      run_.Fail("a call with a key has failed without a cause: " + status.ToString());
  }

 private:
  // Before any call that ends now began.
  bool HadTakenKeys() const { return world_.now() - first_keyed_answer_ > 2 * kRawCallTimeout; }

  sim::World& world_;
  Scenario& run_;
  const kv::DelayWitness delays_{world_};
  const bool has_spares_ = world_.rates().member_change_every_ns > 0;
  sim::VirtualTime first_keyed_answer_ = sim::kEndOfTime;
  std::set<runtime::Address> answered_;
};

// With an idempotency key, all answers name one job.
void EnqueueAsJson(Scenario& run, RawCalls& raw, Turn& turn) {
  edge::HttpRequest request{
      "POST", "/jobs.Queue/Enqueue", {}, absl::StrCat(R"({"payload":")", turn.id(), "\"}")};
  const uint64_t flaw = turn.Below(10);
  if (flaw != 0) request.headers.Add("Authorization", absl::StrCat("Bearer ", kQueueToken));
  if (flaw == 1) request.headers.Add("Origin", "http://page");
  if (flaw == 2) request.body.pop_back();
  request.headers.Add("Idempotency-Key", absl::StrCat(turn.id()));
  std::set<std::string> answers;
  for (int attempt = 0; attempt < 2; ++attempt) {
    const runtime::Address node = AnyFirstNode(turn);
    const bool had_answered = raw.HasAnswered(node);
    const MonoTime deadline = turn.fiber().now() + kRawCallTimeout;
    edge::HttpClient client(turn.environment().network, node);
    const auto response = client.Send(turn.fiber(), request, deadline);
    if (!response.ok()) {
      raw.JudgeFailure(had_answered, deadline - turn.fiber().now(), response.status().ToString());
      continue;
    }
    raw.NoteAnswer(node);
    if (response->status == 200) answers.insert(response->body);
  }
  if (answers.size() > (flaw > 2 ? 1 : 0))
    run.Fail("a JSON call took effect twice or should have been refused");
}

// A key comes again after any number of others, before or after its eviction.
void CallWithOldKeys(RawCalls& raw, Turn& turn, int calls) {
  const runtime::Address node = AnyFirstNode(turn);
  Client client(turn.environment(),
                {.endpoints = {node}, .timeout = kRawCallTimeout, .token = kQueueToken});
  for (int left = calls; left > 0; --left) {
    const uint64_t key = turn.Below(80);
    const bool had_answered = raw.HasAnswered(node);
    const auto result =
        client.Call(turn.fiber(), kKeyedCall(key), {.idempotency_key = absl::StrCat(key, "-old")});
    if (!result.ok()) return raw.JudgeKeyedFailure(had_answered, result.status());
    raw.NoteKeyedAnswer(node);
  }
}

void AskStandardService(Scenario& run, RawCalls& raw, Turn& turn) {
  constexpr char kReflection[] = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
  // The method, the request, and a part of the response.
  const std::tuple<const char*, const char*, const char*> calls[] = {
      {kReflection, "\x0a\x01h\x3a\x01*", "jobs.Queue"},
      {kReflection, "\x1a\x0ajobs.proto", "visibility_ms"},
      {kReflection, "\x22\x08jobs.Job", "jobs.proto"},
      {kReflection, "\x22\x01x", "no such"},
      {kReflection, "\x32\x01x", "not listed"},
      {"/grpc.health.v1.Health/Check", "\x10\x01", "\x08\x01"},
      {"/grpc.health.v1.Health/Watch", "\x0a\x01x", "\x08\x03"}};
  const auto& [method, request, expected] = calls[turn.Below(std::size(calls))];
  Fiber& fiber = turn.fiber();
  const MonoTime deadline = fiber.now() + kRawCallTimeout;
  const runtime::Address node = AnyFirstNode(turn);
  const auto judge = [&, had_answered = raw.HasAnswered(node)](const std::string& error) {
    raw.JudgeFailure(had_answered, deadline - fiber.now(), error);
  };
  edge::GrpcChannel channel(fiber.scheduler(), turn.environment().network, node);
  const auto stream = channel.OpenStream(fiber, method, {deadline});
  if (!stream.ok()) return judge(stream.status().ToString());
  if (!(*stream)->Write(fiber, request)) return judge("the stream ended before its request");
  (*stream)->EndWrites();
  std::string response;
  if (!(*stream)->Read(fiber, &response, deadline))
    return judge((*stream)->is_done() ? (*stream)->status().message : "no response");
  raw.NoteAnswer(node);
  if (!absl::StrContains(response, expected)) run.Fail(absl::StrCat("a wrong response: ", method));
}

// The drill's time limit ends the loops.
absl::Status CheckRestoredOutbox(const std::shared_ptr<ReminderWatch>& watch, Fiber& fiber,
                                 runtime::Environment& environment,
                                 const runtime::Address& endpoint) {
  if (!watch->is_restored) return absl::OkStatus();
  constexpr uint64_t kLastReminder = uint64_t{997} << 50;  // is due at once
  Client client(environment,
                {.endpoints = {endpoint}, .timeout = Seconds(60), .token = kQueueToken});
  RETURN_IF_ERROR(client.Call(fiber, kRemind(kLastReminder)).status());
  if (watch->holds_outbox) {
    fiber.SleepFor(Seconds(2));
    watch->keys.set_held(false);
    edge::GrpcChannel channel(fiber.scheduler(), environment.network, endpoint);
    while (!channel.Call(fiber, replica::kReleaseOutboxMethod, "", {fiber.now() + Seconds(5)}).ok())
      fiber.SleepFor(kRawCallTimeout);
  }
  while (!watch->keys.Has(kLastReminder)) fiber.SleepFor(Milliseconds(50));
  return watch->keys.CheckRestored(kLastReminder);
}

void SetUpQueue(sim::World& world, TroubledReceivers& receivers, bool forgets_keys, Scenario& run) {
  auto& model = run.Make<QueueModel>(world, forgets_keys);
  auto& raw = run.Make<RawCalls>(world, run);
  auto& payments = run.Make<SplitPayments>(run);
  run.AllowFailedHandlers();
  run.client_options().token = kQueueToken;
  run.AddAction([&, forgets_keys](Turn& turn) {
    const uint64_t dice = turn.Below(100);
    if (dice < 25) return WorkOnJob(turn);
    if (dice < 32 && !forgets_keys) return EnqueueAsJson(run, raw, turn);
    if (dice < 32 || dice >= 94) return CallWithOldKeys(raw, turn, forgets_keys ? 30 : 8);
    if (dice < 37) return AskStandardService(run, raw, turn);
    if (dice < 39) return receivers.SendBatch(turn);
    if (dice < 42) return payments.Pay(turn);
    turn.Send(DrawQueueOperation(turn)).IgnoreError();
  });
  run.OnCommand([&](std::string_view command, std::string_view result, const auto&) {
    return model.OnCommand(command, result);
  });
  run.OnQuery([&](std::string_view, std::string_view answer) {
    return model.OnStats(Request<jobs::Counts>::Decode(answer).value());
  });
  run.AddHttpHost("hooks:80", [&, calls = 0](const edge::HttpRequest& request) mutable {
    if (!run.is_healed() && ++calls % 5 == 0) return 500;
    if (!model.OnDelivery(request)) run.Fail("the outbox has made up a message: " + request.body);
    return 200;
  });
  run.Eventually([&] { return model.CheckDelivered(); });
  receivers.SetUp(run, [&] { return model.has_delivered_all(); });
}

}  // namespace

std::unique_ptr<sim::Workload> MakeServiceWorkload(sim::World& world) {
  const auto receivers = std::make_shared<TroubledReceivers>();
  const auto watch = std::make_shared<ReminderWatch>();
  watch->holds_outbox = world.draws().Chance("drill.hold_outbox", 0, sim::kMillion / 2);
  const bool forgets_keys = world.draws().Chance("shape.few_keys", 0, sim::kMillion / 2);
  if (forgets_keys) world.draws().FixLimit("idempotency.bytes", kFewKeyedBytes);
  sim::ScenarioPlan plan{
      std::make_shared<SimulatedQueue>(2, receivers, watch), nullptr, {[=, &world](Scenario& run) {
        SetUpQueue(world, *receivers, forgets_keys, run);
      }}};
  plan.may_repeat = [forgets_keys](const std::string&) { return !forgets_keys; };
  // A session that has expired during a call leaves its outcome unknown.
  plan.judges_refusals = !forgets_keys;
  plan.check_recovered = std::bind_front(CheckRestoredOutbox, watch);
  // Those profiles have an operator of their own.
  const bool has_operator = world.rates().member_change_every_ns > 0 || world.rates().upgrades > 0;
  if (!has_operator && world.draws().Chance("shape.service_upgrade", 0, sim::kMillion / 2))
    plan.old_service = std::make_shared<SimulatedQueue>(1, receivers, watch);
  if (!has_operator && plan.old_service == nullptr &&
      world.draws().Chance("shape.few_results", 0, sim::kMillion / 2))
    world.draws().FixLimit("sessions.result_bytes", 2);
  return sim::MakeScenarioWorkload(world, plan);
}

}  // namespace lockstep::cli
