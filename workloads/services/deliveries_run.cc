// DirectDeliveries of runs.h.
#include <map>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/machine/crash_guard.h"
#include "framework/machine/history.h"
#include "framework/members/agreement.h"
#include "framework/members/keys.h"
#include "framework/service/call_keys.h"
#include "framework/service/handler_failure.h"
#include "framework/service/leader_types.h"
#include "framework/service/outbox.h"
#include "framework/service/post_gate.h"
#include "framework/service/shard_pools.h"
#include "framework/service/typed_machine.h"
#include "framework/service/upgrade/upgrade_pause.h"
#include "sim/scenario/stage.h"
#include "workloads/services/lone_leader.h"
#include "workloads/services/runs.h"
#include "workloads/services/transports.h"

namespace lockstep::services {
namespace {

class ViewWithFailure final : public machine::StoreView {
 public:
  ViewWithFailure(std::unique_ptr<StoreView> rows, int good_gets)
      : rows_(std::move(rows)), good_gets_(good_gets) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    if (good_gets_-- == 0) return absl::UnavailableError("injected");
    return rows_->Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return rows_->NewIterator(column);
  }

 private:
  const std::unique_ptr<StoreView> rows_;
  mutable int good_gets_;
};

// While it is flaky, reads fail too, and handlers are refused as after a crash.
class FrailLeader final : public LoneLeader, public machine::CrashGuard {
 public:
  FrailLeader(runtime::Environment& environment, Dice& dice, const Service& program)
      : LoneLeader(environment, dice, service::MakeTypedMachine(service::Handlers(program))),
        faults_(dice) {}

  absl::StatusOr<std::unique_ptr<machine::StoreView>> View() override {
    ASSIGN_OR_RETURN(auto view, LoneLeader::View());
    if (!is_flaky || !faults_.OneIn(3)) return view;
    return std::make_unique<ViewWithFailure>(std::move(view), faults_.Pick({0, 0, 1, 2}));
  }
  absl::Status Guard(Fiber& /*fiber*/, const machine::Step& /*step*/,
                     absl::FunctionRef<void()> handler) override {
    if (is_flaky && faults_.OneIn(6)) return absl::InternalError("it has crashed");
    handler();
    return absl::OkStatus();
  }

 private:
  Dice& faults_;
};

class OpenGate final : public service::PostGate {
 public:
  explicit OpenGate(service::CallKeys* keys) : keys_(keys) {}

  void Enter(Fiber& /*fiber*/, std::string_view /*host*/, std::string_view /*url*/) override {}
  void NoteRetryAfter(std::string_view /*url*/, Duration /*pause*/) override {}
  Terms terms() override { return {.keys = keys_}; }
  void StoreCalls(Fiber& /*fiber*/) override {}

 private:
  service::CallKeys* const keys_;
};

// It drops a request whose idempotency key it has seen.
struct DedupingReceiver final {
  absl::Status Run(Fiber& fiber, runtime::Environment& environment) {
    const auto pool = pools.Of(environment);
    ASSIGN_OR_RETURN(const auto listener, environment.network.Listen("receiver:80"));
    for (fiber::Scope requests(fiber.scheduler());;) {
      ASSIGN_OR_RETURN(const std::shared_ptr<runtime::Stream> stream, listener->Accept(fiber));
      requests.Spawn("receiver", [this, stream](Fiber& own) { Receive(own, *stream); });
    }
  }

  void Receive(Fiber& fiber, runtime::Stream& stream) {
    const std::string head = ReadUntil(fiber, stream, "\r\n\r\n");
    if (!head.ends_with("\r\n\r\n")) return;
    last_head = head;
    if (keys.insert(Values("Idempotency-Key")).second)
      ++effects[head.substr(0, head.find(" HTTP"))];
    stream.Write(fiber, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
        .IgnoreError();
  }

  // Of that header in the last request.
  std::string Values(const std::string& name) const {
    std::vector<std::string> values;
    for (const absl::string_view line : absl::StrSplit(last_head, "\r\n")) {
      if (absl::StartsWith(line, name + ": ")) values.emplace_back(line.substr(name.size() + 2));
    }
    return absl::StrJoin(values, "|");
  }

  std::string last_head;
  std::set<std::string> keys;
  std::map<std::string, int> effects;  // by method and target
  service::ShardPools pools;           // as if both hosts had been started with one node's options
};

class Deliveries final : private Judge {
 public:
  Deliveries(sim::Stage& stage, runtime::Environment& environment, DedupingReceiver& receiver)
      : stage_(stage),
        environment_(environment),
        receiver_(receiver),
        leader_(environment, dice_, service_) {
    stage.world().draws().FixLimit("outbox.deliveries", 3);
    const Outbox<uint64_t> outbox{"post", dice_.Pick<uint64_t>({0, 50})};
    service_.Handle(kSendRange, [outbox](Transaction& tx, const Range& range) {
      for (uint64_t id = std::get<0>(range); id < std::get<1>(range); ++id) outbox.Send(tx, id);
      return Empty();
    });
    const auto deliver = [this](Delivery& delivery, uint64_t id) { return Deliver(delivery, id); };
    if (!has_answers_) {
      service_.Handle(outbox, deliver);
      return;
    }
    service_.Handle(
        outbox,
        [deliver](Delivery& delivery, uint64_t id) -> absl::StatusOr<Empty> {
          RETURN_IF_ERROR(deliver(delivery, id));
          return Empty();
        },
        [this](Transaction&, uint64_t id, const absl::StatusOr<Empty>&) {
          if (leader_.is_flaky && dice_.OneIn(3)) service::PostponeHandler("an index is unbuilt");
          ++answers_[id];
        });
  }

  absl::Status Run(Fiber& fiber) {
    leader_.Edit(fiber, [this](machine::StoreTransaction& rows) {
      rows.Put(machine::Column::kSystem, replica::kAgreedKey,
               replica::EncodeVersion(service::kLeaderTypesVersion));
      if (has_history_) machine::WriteHistory({.id = 0xab, .first_index = 1}, rows);
    });
    if (dice_.OneIn(4)) return Flood(fiber);
    RETURN_IF_ERROR(SendThroughFaults(fiber));
    RETURN_IF_ERROR(ReorderCalls(fiber));
    for (int left = 30; left > 0; --left) RETURN_IF_ERROR(PostWithOptions(fiber));

    RETURN_IF_ERROR(Require(&receiver_.pools.Of(environment_)->scheduler() == &fiber.scheduler(),
                            "a node gets the connections of another"));
    runtime::Environment distant = environment_;
    distant.shard = ShardId(64);
    return Require(receiver_.pools.Of(distant) != receiver_.pools.Of(environment_),
                   "two shards share their connections");
  }

 private:
  using Range = std::tuple<uint64_t, uint64_t>;
  static constexpr Command<Range, Empty> kSendRange{"send"};
  static constexpr uint64_t kPlainMessages = 12;
  static constexpr uint64_t kReorderedMessage = 100;
  static constexpr uint64_t kFirstOfFlood = 600;
  static constexpr uint64_t kFloodMessages = 540;

  absl::Status Deliver(Delivery& delivery, uint64_t id) {
    if (id >= kFirstOfFlood) return Linger(delivery, id - kFirstOfFlood);
    if (id != kReorderedMessage) return delivery.Post(absl::StrCat("http://receiver/", id), "");
    // A careless handler, to which a deploy adds a call in front of the first.
    if (delivery.failures > 0) delivery.Post("http://receiver/?added=1", "").IgnoreError();
    delivery.Post("http://receiver/?first=1", "").IgnoreError();
    return Require(delivery.failures > 0, "a later step fails");
  }

  void StepPause(Fiber& fiber, service::UpgradeStep::Verb verb) {
    leader_.Apply(fiber, internal::EncodeRequest(service::kUpgradeCommand,
                                                 service::Encoded(service::UpgradeStep{verb, 7})));
  }

  std::vector<service::StoredMessage> ReadBacklog(Fiber& fiber) {
    const auto view = leader_.View().value();
    std::vector<service::StoredMessage> messages;
    for (const char* range :
         {service::kQueuedMessages, service::kPausedMessages, service::kDeadLetters}) {
      for (const machine::Row& row : service::Rows(fiber, *view).Scan({range}))
        messages.push_back(service::StoredMessage::Decode(row.value));
    }
    std::ranges::sort(messages, {}, &service::StoredMessage::id);
    return messages;
  }

  absl::Status SendThroughFaults(Fiber& fiber) {
    // An earlier program has left these.
    leader_.Edit(fiber, [&](machine::StoreTransaction& store) {
      service::Rows rows(fiber, store);
      service::QueueMessage(rows, 0, "gone", "", {});
      service::QueueMessage(rows, 0, "post", "?", {});
      rows.WriteTo(store);
    });
    leader_.is_flaky = true;
    for (uint64_t id = 0; id < kPlainMessages; ++id) {
      if (id == 0 || dice_.OneIn(2)) leader_.Elect();
      leader_.Apply(fiber, kSendRange({id, id + 1}).bytes);
      const bool pauses = dice_.OneIn(4);
      if (pauses) StepPause(fiber, service::UpgradeStep::Verb::kPause);
      fiber.SleepFor(Milliseconds(dice_.Pick({0, 20, 500, pauses ? 7000 : 1500})));
      if (pauses) StepPause(fiber, service::UpgradeStep::Verb::kEnd);
    }
    leader_.is_flaky = false;
    fiber.SleepFor(Seconds(80));

    for (uint64_t id = 0; id < kPlainMessages; ++id) {
      RETURN_IF_ERROR(
          Same("number of a message's effects", receiver_.effects[absl::StrCat("POST /", id)], 1));
      RETURN_IF_ERROR(Same("number of a message's answers", answers_[id], has_answers_));
    }
    const std::vector<service::StoredMessage> left = ReadBacklog(fiber);
    RETURN_IF_ERROR(Same("number of messages that stay", left.size(), 2));
    RETURN_IF_ERROR(Require(left[0].failures > 0 && left[1].failures > 0,
                            "a message that nobody can send does not count as failing"));
    // Only the new form of outcomes has their texts.
    RETURN_IF_ERROR(
        Require(!has_history_ || (absl::StrContains(left[0].notes.error, "no handler") &&
                                  absl::StrContains(left[1].notes.error, "malformed")),
                "wrong errors: " + left[0].notes.error + ", " + left[1].notes.error));
    const auto view = leader_.View().value();
    const service::Rows notes(fiber, *view, machine::Column::kSystem);
    return Require(service::NextLeaderTypes(notes, service::Handlers(service_), 1).types.empty(),
                   "the leader has not recorded its types");
  }

  absl::Status ReorderCalls(Fiber& fiber) {
    leader_.Apply(fiber, kSendRange({kReorderedMessage, kReorderedMessage + 1}).bytes);
    fiber.SleepFor(Seconds(5));
    for (const char* call : {"POST /?first=1", "POST /?added=1"})
      RETURN_IF_ERROR(Same(absl::StrCat("effects of ", call), receiver_.effects[call], 1));
    return absl::OkStatus();
  }

  // Returns whether the request may still be sent.
  bool Spoil(Delivery& delivery, Delivery::PostOptions& options, std::string& method,
             std::string& url) {
    switch (dice_.Below(20)) {
      case 0:
        options.headers.push_back(
            dice_.Pick<std::pair<std::string, std::string>>({{"", "x"}, {"Name", "a\r\nb: c"}}));
        return false;
      case 1:
        *dice_.Pick({&options.content_type, &delivery.key}) = "a\r\nb: c";
        return false;
      case 2:
        method = dice_.Pick({"put", "HEAD"});
        return false;
      case 3:
        url = "https://receiver/";
        options.trusted_pem = "no certificate";
        return false;
      default:
        return true;
    }
  }

  absl::Status PostWithOptions(Fiber& fiber) {
    service::CallKeys keys("7", {});
    const bool has_gate = !dice_.OneIn(4);
    const bool has_call_keys = has_gate && dice_.OneIn(2);
    OpenGate gate(has_call_keys ? &keys : nullptr);
    Delivery delivery{7, 1, 0, fiber, environment_, has_gate ? &gate : nullptr};
    if (dice_.OneIn(4)) delivery.key = "assigned";
    const auto [name, value] =
        dice_.Pick<std::pair<std::string, std::string>>({{"Content-Length", "99"},
                                                         {"Transfer-Encoding", "chunked"},
                                                         {"Content-Type", "text/plain"},
                                                         {"Idempotency-Key", "own"},
                                                         {"Idempotency-Key", ""}});
    Delivery::PostOptions options{.headers = {{name, value}}};
    std::string method = dice_.Pick({"POST", "OPTIONS"});
    std::string url = "http://receiver/options";
    const bool is_valid = Spoil(delivery, options, method, url);
    receiver_.last_head.clear();
    const absl::Status sent = delivery.Fetch(method, url, "", options).status();
    RETURN_IF_ERROR(Same("success of a request: " + sent.ToString(), sent.ok(), is_valid));
    if (!is_valid) return Same("request that is refused", receiver_.last_head, "");

    RETURN_IF_ERROR(Same("type of a request", receiver_.Values("Content-Type"),
                         name == "Content-Type" ? value : options.content_type));
    RETURN_IF_ERROR(Require(!absl::StrContains(receiver_.Values("Content-Length"), "99") &&
                                receiver_.Values("Transfer-Encoding").empty(),
                            "a handler frames a request"));
    std::string expected = has_call_keys && delivery.key == "7" ? "7-" : delivery.key;
    if (name == "Idempotency-Key" && has_gate && !has_call_keys) {
      // An older program may have sent both.
      expected += "|" + value;
    } else if (name == "Idempotency-Key" && !value.empty()) {
      expected = value;
    }
    const std::string got = receiver_.Values("Idempotency-Key");
    return Same("idempotency key", got.starts_with("7-") ? "7-" : got, expected);
  }

  // Six messages go to each URL, so the last three wait for the first. A few more come at the end.
  absl::Status Linger(Delivery& delivery, uint64_t number) {
    const bool is_late = number >= kFloodMessages;
    const std::string url = absl::StrCat(is_late ? 45 + number - kFloodMessages : number / 6);
    const bool has_waited = !entered_.insert(number).second;
    delivery.gate->Enter(delivery.fiber, url, url);
    // Each message counts as 64 KiB of 16 MiB, and those that have waited get half of that on top.
    // Some of those may start between a new message's admission and its handler.
    constexpr size_t kOvertaking = 12;
    size_t& running = has_waited ? resumed_ : fresh_;
    ++running;
    if (has_waited ? resumed_ > 128 : fresh_ + resumed_ > 256 + kOvertaking)
      stage_.Fail("too many messages are in flight");
    delivery.fiber.SleepFor(Seconds(has_waited ? 50 : 25));
    --running;
    lingered_.insert(number);
    return absl::OkStatus();
  }

  absl::Status Flood(Fiber& fiber) {
    constexpr uint64_t kAll = kFloodMessages + 20;
    constexpr uint64_t kWaiting = 5;
    leader_.Elect();
    leader_.Apply(fiber, kSendRange({kFirstOfFlood, kFirstOfFlood + kAll}).bytes);
    fiber.SleepFor(Seconds(5));
    // An earlier leader has delivered it.
    const std::vector<service::Outcome> outcomes = {
        {kWaiting + 1, service::Outcome::Verdict::kDelivered}};
    leader_.Apply(fiber,
                  internal::EncodeRequest(service::kOutcomesCommand, service::Encoded(outcomes)));
    fiber.SleepFor(Seconds(300));
    RETURN_IF_ERROR(Require(!lingered_.contains(kWaiting), "a delivered message is sent"));
    RETURN_IF_ERROR(Same("number of delivered messages", lingered_.size(), kAll - 1));
    return Same("number of messages that stay", ReadBacklog(fiber).size(), 0);
  }

  sim::Stage& stage_;
  runtime::Environment& environment_;
  DedupingReceiver& receiver_;
  Dice dice_{stage_.seed()};
  const bool has_answers_ = dice_.OneIn(2);
  const bool has_history_ = dice_.OneIn(2);
  std::map<uint64_t, int> answers_;
  std::set<uint64_t> entered_;
  std::set<uint64_t> lingered_;
  size_t fresh_ = 0;
  size_t resumed_ = 0;
  Service service_{"deliveries"};
  FrailLeader leader_;
};

}  // namespace

void DirectDeliveries(sim::Stage& stage) {
  auto& receiver = stage.scenario().Make<DedupingReceiver>();
  stage.Boot(stage.AddHost({NodeId(102), "receiver"}),
             std::bind_front(&DedupingReceiver::Run, &receiver));
  sim::SimNode& host = stage.AddHost({NodeId(1), "n1"});
  stage.Boot(host, [&](Fiber& fiber, runtime::Environment& environment) {
    return Deliveries(stage, environment, receiver).Run(fiber);
  });
  stage.Await(
      Seconds(1000), "the deliveries hang", [&] { return !host.running(); }, Seconds(10));
}

}  // namespace lockstep::services
