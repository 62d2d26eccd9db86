// A typed service whose commands and migration fail for some inputs, upgraded under faults.
#include <google/protobuf/struct.pb.h>

#include <stdexcept>
#include <string>

#include "framework/service/service_format.h"
#include "lockstep/service.h"
#include "lockstep/simulation.h"

namespace lockstep::careless {
namespace {

enum class Input { kGood, kThrows, kThrowsInt, kNoValue, kTooDeep, kCount };

constexpr Command<std::tuple<Input, uint64_t>, int64_t> kAdd{"add"};
constexpr Table<Empty, int32_t> kOldCount{"count"};
constexpr Table<Empty, int64_t> kWideCount{"count"};
constexpr Table<Empty, std::string> kTextCount{"count"};
constexpr Table<Empty, google::protobuf::Value> kTree{"tree"};
constexpr marks::Mark kMarkUnreadable{"careless.unreadable_row_refused"};
constexpr marks::Mark kMarkTrialFailed{"careless.trial_failed"};
constexpr marks::Mark kMarkEntryFailed{"careless.migration_entry_failed"};
constexpr marks::Mark kMarkConverted{"careless.converted"};

// Release 2 widens the count at once, and converts it to text in its migration.
class Careless final : public Service {
 public:
  explicit Careless(uint32_t release) : Service("careless", release), release_(release) {
    release == 1 ? Declare(kOldCount) : Declare(kWideCount);
    if (release == 2) Declare(kTextCount, Since{2});
    Declare(kTree);
    Handle(kAdd, &Careless::Add);
  }

  void Migrate(Transaction& tx, uint32_t) const override {
    const int64_t count = kWideCount.Get(tx, {}).value_or(0);
    kTextCount.Put(tx, {}, std::to_string(count));
    const bool is_trial = tx.index() > UINT32_MAX;
    if (is_trial ? count % 2 == 0 : tx.index() % 3 == 0) return;
    marks::Reach(is_trial ? kMarkTrialFailed : kMarkEntryFailed);
    throw std::runtime_error("cannot convert");
  }

 private:
  template <typename Number>
  static Number Raise(Transaction& tx, Table<Empty, Number> table) {
    const Number count = table.Get(tx, {}).value_or(0) + 1;
    table.Put(tx, {}, count);
    return count;
  }

  int64_t Count(Transaction& tx) const {
    if (tx.version() == 1) return release_ == 1 ? Raise(tx, kOldCount) : Raise(tx, kWideCount);
    marks::Reach(kMarkConverted);
    const int64_t count = std::stoll(kTextCount.Get(tx, {}).value()) + 1;
    kTextCount.Put(tx, {}, std::to_string(count));
    return count;
  }

  absl::StatusOr<int64_t> Add(Transaction& tx, std::tuple<Input, uint64_t> request) const {
    const int64_t count = Count(tx);
    const Input input = std::get<Input>(request);
    if (input == Input::kThrows) throw std::runtime_error("release " + std::to_string(release_));
    if (input == Input::kThrowsInt) throw 1;
    if (input == Input::kNoValue) return absl::OkStatus();
    if (input == Input::kTooDeep) {
      google::protobuf::Value tree;
      google::protobuf::Value* leaf = &tree;
      for (int i = 0; i < 51; ++i) leaf = leaf->mutable_list_value()->add_values();
      kTree.Put(tx, {}, tree);
    }
    return count;
  }

  uint32_t release_;
};

Operation AnyInput(Turn& turn) {
  return kAdd({static_cast<Input>(turn.Below(static_cast<uint64_t>(Input::kCount))), turn.id()});
}

// Exactly the good commands count, across all failures and the conversion.
void CountGoodCommands(Scenario& scenario) {
  scenario.AllowFailedHandlers();
  scenario.OnCommand([&count = scenario.Make<int64_t>()](auto command, auto result, auto& entry) {
    const Input input = std::get<Input>(kAdd.Parse(command).value());
    const absl::StatusOr<int64_t> answer = Request<int64_t>::Decode(result);
    const bool is_unchecked =
        input == Input::kTooDeep && entry.protocol_version() < service::kCheckedValuesVersion;
    const bool is_right = input == Input::kGood || is_unchecked ? answer.value_or(-1) == ++count
                                                                : absl::IsInternal(answer.status());
    marks::Sometimes(input == Input::kTooDeep && !answer.ok(), kMarkUnreadable);
    return is_right ? absl::OkStatus()
                    : absl::InternalError("a failure had an effect, or was not one");
  });
}

// It does all that it is asked.
Service Credulous() {
  Service service("careless");
  service.Handle(kAdd, [](Transaction& tx, const std::tuple<Input, uint64_t>&) {
    kWideCount.Put(tx, {}, kWideCount.Get(tx, {}).value_or(0) + 1);
    return kWideCount.Get(tx, {}).value();
  });
  return service;
}

SIM_TEST(FailingHandlers, FailAlone, 20,
         Simulation(Careless(2), AnyInput)
             .UpgradeFrom(Careless(1))
             .Setup(CountGoodCommands)
             .Expect(kMarkUnreadable)
             .Expect(kMarkConverted)
             .Expect(kMarkTrialFailed)
             .Expect(kMarkEntryFailed))
SIM_TEST_FINDS(FailingHandlers, FailARunByDefault, 10, "exception",
               Simulation(Careless(1), AnyInput))
SIM_TEST_FINDS(FailingHandlers, MustNotTakeEffect, 10, "model",
               Simulation(Credulous(), AnyInput).Setup(CountGoodCommands))

}  // namespace
}  // namespace lockstep::careless
