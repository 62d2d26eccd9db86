// MakeTestKitSteps of part_steps.h: the generated requests and the clock of a user's tests.
#include <map>
#include <set>

#include "absl/strings/str_join.h"
#include "framework/calls/call_format.h"
#include "framework/service/request_generator.h"
#include "lockstep/in_memory_service.h"
#include "workloads/services/notebook.h"
#include "workloads/services/part_steps.h"

namespace lockstep::services {

struct Order final {
  enum class Side : uint8_t { kBuy, kSell };

  std::tuple<int8_t, std::string, uint16_t> key{};
  Side side = Side::kBuy;
  bool is_urgent = false;
  float price = 0;  // lint: allow(float) only stored and compared
  std::optional<int16_t> limit{};
  std::vector<std::string> tags{};
};

namespace {

using Features = std::set<std::string>;

class TestKitSteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    return (this->*dice_.Pick({&TestKitSteps::GenerateMessages, &TestKitSteps::GenerateStructs,
                               &TestKitSteps::ReuseAnswers, &TestKitSteps::AdvanceClock}))();
  }

 private:
  // Generates requests, after the service has given `answers`, until they have shown all features.
  template <typename Input, typename Describe>
  absl::Status Generate(const Features& wanted, const std::vector<Input>& answers,
                        const Describe& describe) {
    constexpr int kRequestsMax = 5000;
    const Query<Input, Input> method{"echo", [](const Input&) { return std::string("key"); }};
    Service service("generated");
    service.Handle(method, [](View&, const Input& input) { return input; });
    service::RequestGenerator generator{service::Handlers(service)};
    RETURN_IF_ERROR(Require(generator.has_methods(), "a method gets no requests"));
    generator.Learn(method().bytes, service::EncodeResult(absl::AbortedError("")));
    for (const Input& answer : answers)
      generator.Learn(method().bytes, service::EncodeResult(Codec<Input>::Encode(answer)));
    Features seen;
    for (int left = kRequestsMax; left > 0 && !std::ranges::includes(seen, wanted); --left) {
      const auto request = generator.Generate([&](uint64_t bound) { return dice_.Below(bound); });
      const std::optional<Input> input = method.Parse(request.bytes);
      RETURN_IF_ERROR(Require(input && request.is_query && request.key == "key",
                              "a generated request is malformed"));
      describe(*input, seen);
    }
    return Same("variety of requests", absl::StrJoin(seen, " "), absl::StrJoin(wanted, " "));
  }

  static void AddSetFields(const google::protobuf::Message& message, Features& seen) {
    std::vector<const google::protobuf::FieldDescriptor*> fields;
    message.GetReflection()->ListFields(message, &fields);
    for (const auto* field : fields) seen.emplace(field->name());
  }

  absl::Status GenerateMessages() {
    Features fields;
    for (const auto* type : {samples::Rich::descriptor(), samples::Plain::descriptor()}) {
      for (int i = 0; i < type->field_count(); ++i) fields.emplace(type->field(i)->name());
    }
    return Generate<samples::Rich>(fields, {}, [](const samples::Rich& rich, Features& seen) {
      AddSetFields(rich, seen);
      AddSetFields(rich.plain(), seen);
      // Most values of a well-known type are invalid.
      AddSetFields(rich.any(), seen);
    });
  }

  absl::Status GenerateStructs() {
    const auto describe = [](const Order& order, Features& seen) {
      seen.insert({std::get<0>(order.key) < 0 ? "negative" : "natural",
                   absl::StrCat("side", static_cast<int>(order.side)),
                   order.is_urgent ? "urgent" : "patient", order.price > 0 ? "dear" : "free",
                   order.limit ? "limited" : "open", absl::StrCat("tags", order.tags.size())});
    };
    return Generate<Order>({"negative", "natural", "side0", "side1", "urgent", "patient", "dear",
                            "free", "limited", "open", "tags0", "tags1", "tags2", "tags3"},
                           {}, describe);
  }

  // The last four ids and texts come back, in fields of the same name. Amounts do not.
  absl::Status ReuseAnswers() {
    const std::vector<uint64_t> ids = {5001, 5002, 5003, 5004, 5005};
    Features wanted = {"own", "5002", "5003", "5004", "5005"};
    const auto add_id = [](uint64_t id, Features& seen) {
      seen.insert(id > 5000 ? absl::StrCat(id) : "own");
    };
    RETURN_IF_ERROR(Generate(wanted, ids, add_id));
    std::vector<Note> notes;
    for (const uint64_t id : ids) notes.emplace_back().set_cursor(id);
    notes[0].set_book("learned");
    notes[0].set_wait_ms(9000);
    wanted.insert({"learned book", "own book"});
    return Generate(wanted, notes, [&](const Note& note, Features& seen) {
      add_id(note.cursor(), seen);
      add_id(note.wait_ms(), seen);
      seen.insert(note.book() == "learned" ? "learned book" : "own book");
    });
  }

  absl::Status AdvanceClock() {
    constexpr Command<uint64_t, Empty> kSet{"set"};
    constexpr Timer<uint64_t> kAlarm{"alarm"};
    std::map<uint64_t, WallTime> due;
    absl::Status verdict;
    const auto service = std::make_shared<Service>("alarms");
    service->Handle(kSet, [&](Transaction& tx, uint64_t id) {
      kAlarm.Set(tx, id, {.after = due.at(id) - tx.time(), .counts_downtime = id % 2 == 0});
      return Empty();
    });
    service->Handle(kAlarm, [&](Transaction& tx, uint64_t id) {
      verdict.Update(Same("time of a timer in a unit test", tx.time().ns, due[id].ns));
      due.erase(id);
    });
    InMemoryService alarms(service);
    for (uint64_t id = 0; id < 6; ++id) {
      due[id] = alarms.time() + Seconds(dice_.Pick({0, 1, 7, 5000}));
      RETURN_IF_ERROR(alarms.Call(kSet(id)).status());
      RETURN_IF_ERROR(alarms.Advance(Seconds(dice_.Pick({0, 1, 3, 9000}))));
      for (const auto& [other, time] : due)
        RETURN_IF_ERROR(Require(time > alarms.time(), "a timer in a unit test has not fired"));
    }
    return verdict;
  }
};

}  // namespace

std::unique_ptr<Steps> MakeTestKitSteps(const Steps::Setup& setup) {
  return std::make_unique<TestKitSteps>(setup);
}

}  // namespace lockstep::services
