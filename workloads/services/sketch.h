// Sketch: a service that a step puts together, for states and builds that no plan leads to.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_SKETCH_H_
#define LOCKSTEP_WORKLOADS_SERVICES_SKETCH_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>

#include "framework/machine/changing_program.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services {

using TextTable = Table<std::string, std::string>;
inline constexpr TextTable kTableA{"a"}, kTableB{"b"}, kTableC{"c"};
inline constexpr Timer<std::string> kSketchTimer{"timer"};
inline constexpr Outbox<std::string> kSketchOutbox{"outbox"};
inline constexpr Inbox<std::string> kSketchInbox{"inbox"};
// Both run the service's script.
inline constexpr Command<Empty, Empty> kSketchWrite{"write"};
inline constexpr Query<Empty, Empty> kSketchRead{"read"};

template <typename Cursor>
struct SketchNews final {
  Cursor cursor{};
};

// Returns its argument, and throws for kFatalText.
inline constexpr char kFatalText[] = "fatal";
std::string UnlessFatal(const std::string& text);

class Sketch final : public Service {
 public:
  using Script = std::function<void(Transaction&)>;
  using Function = std::function<std::string(const std::string&)>;
  using Visit = std::function<void(Transaction&, const std::string& key)>;
  using KeyFunction = std::string (*)(const std::string&);
  struct IndexKey final {
    std::tuple<std::string> operator()(const std::string& /*key*/, const std::string& value) const {
      return {of_value(value)};
    }

    Function of_value;
  };
  using Index = SecondaryIndex<std::string, std::string, IndexKey>;

  // Borrows the script.
  Sketch(uint32_t version, const Script& script);

  void DeclareTables();
  Index DeclareIndex(TextTable table, const char* name, uint32_t since,
                     Function of_value = UnlessFatal);
  void HandleConversion(TextTable from, TextTable to, uint32_t since,
                        Function convert = UnlessFatal);
  void HandleBackfill(TextTable table, uint32_t since, Visit visit = nullptr);
  // Their handlers do nothing.
  void HandleEffects();
  void HandleKeyed(std::string_view name, KeyFunction key);
};

// For steps that run a Sketch on a LoneMachine.
class SketchSteps : public Steps {
 public:
  using Steps::Steps;

 protected:
  std::shared_ptr<Sketch> Make(uint32_t version = 1) const {
    return std::make_shared<Sketch>(version, script_);
  }
  // In a new group.
  absl::Status Found(std::shared_ptr<const Service> program, uint32_t slot = 0);
  // Starts the program, and raises the version by one.
  absl::Status UpgradeTo(std::shared_ptr<const Service> program);
  absl::Status RunBackfills();

  // These return the handler's error.
  absl::Status Write(Sketch::Script script);
  absl::Status Read(Sketch::Script script);
  // With the keys "k0" to "k5".
  absl::Status Fill(TextTable table);
  LoneMachine::Result ApplyOwn(std::string_view name, const std::string& message = "");
  LoneMachine::Result AskOwn(std::string_view name, const std::string& message = "");

  // These bypass the machine. Without a value, Plant deletes.
  void Plant(machine::Column column, const std::string& key, std::optional<std::string> value);
  std::optional<std::string> Stored(machine::Column column, const std::string& key);
  // Passes a new machine of the program, and the group's rows.
  absl::Status Examine(
      const Service& program,
      absl::FunctionRef<absl::Status(machine::StateMachine&, machine::StoreTransaction&)> look,
      uint32_t slot = 0, size_t scan_bytes_max = SIZE_MAX);
  // As the deploy check.
  absl::Status CheckRows(const Service& program);

  // With `words`, the verdict must be FAILED_PRECONDITION and have them. Without, it must be OK.
  absl::Status Verdict(const std::string& what, const absl::Status& verdict, const char* words);

  Sketch::Script script_ = [](Transaction&) {};
  std::optional<LoneMachine> group_;
};

// The README says what each one judges.
std::unique_ptr<Steps> MakeDamageSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakePairSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeInputSteps(const Steps::Setup& setup);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_SKETCH_H_
