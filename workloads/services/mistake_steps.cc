// MakeMistakeSteps of steps.h: what a service's author can get wrong, and the limits of a handler.
#include <new>
#include <system_error>

#include "framework/calls/type_changes.h"
#include "framework/service/handler_output.h"
#include "framework/service/outbox.h"
#include "framework/service/proto_schema.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services {

// Its codec cannot read the empty text back.
struct Fragile final {
  std::string text{};
};

}  // namespace lockstep::services

template <>
struct lockstep::Codec<lockstep::services::Fragile> {
  static std::string Encode(const services::Fragile& value) { return value.text; }
  static std::optional<services::Fragile> Decode(std::string_view bytes) {
    if (bytes.empty()) return std::nullopt;
    return services::Fragile{std::string(bytes)};
  }
};

namespace lockstep::services {
namespace {

constexpr Command<Empty, Fragile> kAttempt{"attempt"};
constexpr Table<Fragile, Fragile> kFragiles{"fragiles"};
constexpr Inbox<Fragile> kFragileInbox{"inbox"};
constexpr Timer<Fragile> kFragileTimer{"timer"};

class MistakenService final : public Service {
 public:
  MistakenService() : Service("mistaken", 2) {}
  void Migrate(Transaction& /*tx*/, uint32_t /*version*/) const override { migrate(); }

  std::function<void()> migrate;
};

class MistakeSteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    service_ = std::make_shared<MistakenService>();
    service_->Handle(kAttempt, [this](Transaction& tx, Empty) { return act_(tx); });
    service_->Handle(kFragileInbox, [](Transaction&, const Fragile&) {});
    service_->Handle(kFragileTimer,
                     [](Transaction&, const Fragile& key) { Throw(key.text == "bad"); });
    RETURN_IF_ERROR(lone_.emplace(fiber_, dice_, 0).Start(service_));
    if (dice_.OneIn(100)) return CountTooMuch();
    if (dice_.OneIn(100)) return StoreLargeRows();
    return (this->*dice_.Pick({&MistakeSteps::StoreUnreadable, &MistakeSteps::StoreUnreadable,
                               &MistakeSteps::RunOutOfResources, &MistakeSteps::BreakUnseen,
                               &MistakeSteps::DeclareRpc, &MistakeSteps::Route,
                               &MistakeSteps::TryCostlyMigration, &MistakeSteps::BreakIndex,
                               &MistakeSteps::SettleUnreadable}))();
  }

 private:
  static int Throw(bool fails) { return (fails ? std::optional<int>() : 1).value(); }

  // Returns the code of the call.
  std::string Attempt(const std::function<void(Transaction&)>& act,
                      const Fragile& response = {"done"}) {
    act_ = [&](Transaction& tx) {
      act(tx);
      return response;
    };
    const auto result = lone_->Apply(kAttempt().bytes);
    return result.ok() ? CodeOf(internal::DecodeResult(*result).status())
                       : result.status().ToString();
  }

  absl::Status StoreUnreadable() {
    const uint64_t flawed = dice_.Below(6);
    const auto value = [&](uint64_t place) { return Fragile{place == flawed ? "" : "x"}; };
    // Older programs, which have no inboxes, apply such a command.
    const bool is_old = dice_.OneIn(3);
    lone_->position().protocol = service::kCheckedValuesVersion - (is_old ? 1 : 0);
    const auto write = [&](Transaction& tx) {
      kFragileInbox.Send(tx, "", value(0));
      kFragiles.Put(tx, value(1), value(2));
      kFragileTimer.Set(tx, value(3), Seconds(1));
    };
    const bool passes = flawed == 5 || (is_old && flawed > 0);
    RETURN_IF_ERROR(Same("verdict on an unreadable value", Attempt(write, value(4)),
                         passes ? "OK" : "INTERNAL"));
    const auto stored =
        service::TypeGraph::Of({&internal::kTypeOf<Empty>, &internal::kTypeOf<Fragile>});
    auto renamed = stored;
    renamed.nodes.back().name = "Other";
    RETURN_IF_ERROR(Require(service::BreakingChange(stored, renamed).has_value(),
                            "another codec may read the rows"));
    return Same("effect of an unreadable value", lone_->Rows().empty(), !passes);
  }

  absl::Status StoreLargeRows() {
    const Fragile huge{std::string((17 << 20) + 1, 'x')};
    RETURN_IF_ERROR(
        Same("verdict on a huge value",
             dice_.OneIn(2) ? Attempt([](Transaction&) {}, huge) : Attempt([&](Transaction& tx) {
               kFragiles.Put(tx, {"k"}, {huge.text.substr(1)});
             }),
             "INTERNAL"));
    size_t rows = 0;
    Attempt([&](Transaction& tx) {
      for (const char* key : {"a", "b", "c"})
        kFragiles.Put(tx, {key}, {huge.text.substr(0, (1 << 19) - 1)});
      rows = kFragiles.ReadPage(tx, {}, 0, "").value().rows.size();
    });
    return Same("rows in a page of 1 MiB", rows, 2);
  }

  // Other replicas may succeed, so this one must stop and not store an error.
  absl::Status RunOutOfResources() {
    using enum std::errc;
    const std::errc cause = dice_.Pick(
        {std::errc(), not_enough_memory, no_space_on_device, io_error, too_many_files_open,
         too_many_files_open_in_system, resource_unavailable_try_again});
    try {
      return absl::InternalError(
          "a local failure becomes a result: " + Attempt([&](Transaction&) {
            if (cause == std::errc())
              throw std::bad_alloc();  // lint: allow(throw) as a library does
            throw std::system_error(std::make_error_code(cause));  // lint: allow(throw) likewise
          }));
    } catch (const std::exception&) {
      return absl::OkStatus();
    }
  }

  // A trial that has used up its time must not hold up the later attempts.
  absl::Status TryCostlyMigration() {
    const auto machine = service::MakeTypedMachine(service::Handlers(*service_));
    store::MemoryStore store;
    const auto rows = store.Group(GroupId(1));
    bool skips = false;
    for (int left = 5; left > 0; --left) {
      const bool fails = dice_.OneIn(2);
      const bool is_slow = !fails && dice_.OneIn(2);
      service_->migrate = [fails] {
        if (fails) throw std::bad_alloc();  // lint: allow(throw) as a library does
      };
      const MonoTime deadline = fiber_.now() + (is_slow ? Duration(1) : Seconds(1));
      RETURN_IF_ERROR(Same("verdict of a trial",
                           CodeOf(machine->TryMigration(fiber_, *rows->Snapshot(), {}, deadline)),
                           fails && !skips ? "RESOURCE_EXHAUSTED" : "OK"));
      skips |= is_slow;
    }
    return absl::OkStatus();
  }

  absl::Status BreakIndex() {
    constexpr Table<uint64_t, bool> kFlags{"flags"};
    Service changed("mistaken", 2);
    changed.Declare(SecondaryIndex(kFlags, "index", [](const uint64_t&, const bool& flag) {
      return std::tuple(Throw(flag));
    }));
    service_->Declare(SecondaryIndex(kFlags, "index",
                                     [](const uint64_t&, const bool&) { return std::tuple(1); }));
    RETURN_IF_ERROR(lone_->Start(service_));
    const bool fails = dice_.OneIn(2);
    Attempt([&](Transaction& tx) { kFlags.Put(tx, 1, fails); });
    return HasCode("start with an index that throws", lone_->TryStart(changed),
                   fails ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kOk);
  }

  // Older programs have stored such messages. They must become dead letters, and not vanish.
  absl::Status SettleUnreadable() {
    constexpr Outbox<Fragile> kBox{"outbox"};
    service_->Handle(
        kBox, [](Delivery&, const Fragile& one) { return absl::StatusOr<Fragile>(one); },
        [](Transaction&, const Fragile&, const absl::StatusOr<Fragile>&) {});
    RETURN_IF_ERROR(lone_->Start(service_));
    const Fragile message{dice_.Pick({"", "x"})};
    service::Outcome outcome{0, service::Outcome::Verdict::kDelivered, 0, dice_.Pick({"", "x"})};
    lone_->position().protocol = service::kCheckedValuesVersion - 1;
    Attempt([&](Transaction& tx) { outcome.position = kBox.Send(tx, message); });
    lone_->position().protocol = service::kCheckedValuesVersion;
    RETURN_IF_ERROR(lone_
                        ->Apply(internal::EncodeRequest(service::kOutcomesCommand,
                                                        service::Encoded(std::vector{outcome})))
                        .status());
    const std::string dead = service::kDeadLetters + service::Pack(outcome.position);
    return Same("dead letters", lone_->Rows().contains({machine::Column::kIndex, dead}),
                message.text.empty() || outcome.text.empty());
  }

  absl::Status CountTooMuch() {
    service::HandlerOutput output;
    for (int number = 0; number <= 1000; ++number) {
      const std::string name = absl::StrCat("counter_", number);
      output.Publish({{}, {{{name, ""}, 1}, {{"counter_0", ""}, 1}}}, /*has_succeeded=*/true, {});
    }
    RETURN_IF_ERROR(Same("number of counters", output.counters().size(), 1000));
    return Same("value of a counter", output.counters().front().value, 1002);
  }

  // No caller sees these failures, so a simulation must.
  absl::Status BreakUnseen() {
    const bool gauge_fails = dice_.OneIn(2);
    const uint32_t since = dice_.Between(1u, 2u);
    service_->Handle(GaugeMetric{"gauge", ""}, [=](View&) { return Throw(gauge_fails); }, {since});
    const Fragile key{dice_.Pick({"good", "good", "bad"})};
    Attempt([&](Transaction& tx) { kFragileTimer.Set(tx, key, Seconds(0)); });
    const std::string tick = Codec<std::tuple<uint64_t, int64_t, uint64_t>>::Encode({0, 0, 1});
    RETURN_IF_ERROR(lone_->Apply(internal::EncodeRequest(service::kTickCommand, tick)).status());
    return Same("verdict on gauges and timers", lone_->CheckInvariants().ok(),
                key.text == "good" && !(gauge_fails && since == 1));
  }

  absl::Status DeclareRpc() {
    const std::string rpc =
        dice_.Pick({"samples.Notebook/Next", "samples.Notebook/Follow", "samples.Notebook/Other",
                    "samples.Other/Next", "samples.Uploads/Upload"});
    service::Handlers::Handler handler{.input_type = "samples.Note",
                                       .response_type = "samples.Note"};
    if (dice_.OneIn(2)) handler.resume = [](std::string_view, std::string_view) { return ""; };
    const bool has_types = dice_.OneIn(2);
    if (!has_types) *dice_.Pick({&handler.input_type, &handler.response_type}) = "samples.Plain";
    return Same("verdict on the declaration of " + rpc, service::CheckRpc(rpc, handler).ok(),
                has_types && rpc.ends_with(handler.resume ? "Notebook/Follow" : "Notebook/Next"));
  }

  absl::Status Route() {
    const auto key_of = [](const bool& fails) { return absl::StrCat(Throw(fails)); };
    const Command<bool, Empty> keyed{"keyed", key_of};
    const Command<bool, Empty> later{"later"};
    service_->Declare(Slots{1});
    service_->Handle(keyed, [](Transaction&, bool) { return Empty(); });
    service_->Handle(later, [](Transaction&, bool) { return Empty(); }, {2});
    const service::Handlers handlers(*service_);
    const bool fails = dice_.OneIn(2);
    RETURN_IF_ERROR(Same("slot of a call",
                         handlers.SlotOfCall(keyed.name, Codec<bool>::Encode(fails)).value_or(9),
                         fails ? 9 : 1));
    RETURN_IF_ERROR(Require(handlers.FirstVersion(later.name) == 2 &&
                                handlers.FirstVersion("none") == machine::kUnknownMachineVersion,
                            "wrong version of a method"));
    ASSIGN_OR_RETURN(const std::string result,
                     lone_->Apply(dice_.Pick({keyed, later})(false).bytes));
    return HasCode("call in the wrong group or version", internal::DecodeResult(result).status(),
                   absl::StatusCode::kFailedPrecondition);
  }

  std::function<Fragile(Transaction&)> act_;
  std::shared_ptr<MistakenService> service_;
  std::optional<LoneMachine> lone_;  // a new one for each step
};

}  // namespace

std::unique_ptr<Steps> MakeMistakeSteps(const Steps::Setup& setup) {
  return std::make_unique<MistakeSteps>(setup);
}

}  // namespace lockstep::services
