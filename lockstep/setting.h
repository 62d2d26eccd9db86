// Setting: one row of the table from which a server gets its flags, its environment variables, the
// keys of its configuration file and its --help. NodeService::DeclareSettings returns a service's
// rows.
//
//   {"batch-size", &batch_size_, "Jobs per delivery", Setting::Between(1, 1000)}
#ifndef LOCKSTEP_LOCKSTEP_SETTING_H_
#define LOCKSTEP_LOCKSTEP_SETTING_H_

#include <cstdint>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/time.h"

namespace lockstep {

// Members may get different values, so the results of commands must not depend on a setting.
struct Setting final {
  // A list is written with commas.
  using Variable =
      std::variant<std::string*, int64_t*, bool*, Duration*, std::vector<std::string>*>;
  // Runs when all settings have their values, also if this one kept its default. An error ends the
  // server with exit code 2, before it writes anything.
  using Check = std::function<absl::Status(const Setting&)>;

  // For a number. `advice` ends the error message.
  static Check Between(int64_t min, int64_t max, std::string advice = "");
  // For a number or a duration.
  static Check NotNegative(std::string advice = "");
  // For a string.
  static Check OneOf(std::vector<std::string> words);

  // The variable's value as an operator would write it.
  std::string text() const;
  // For checks: INVALID_ARGUMENT with the message "--NAME VALUE `problem`".
  absl::Status Invalid(const std::string& problem) const;

  std::string name;  // without the leading dashes: "webhook-url"
  // Gives the type and holds the default. It is set before the node starts.
  Variable value;
  std::string help{};  // "": --help leaves the setting out
  Check check{};
  // Describes the default in --help where the variable's value does not: "one per core".
  std::string default_text{};
};

// Runs the checks in order, and returns the first error. Serve calls it for you.
absl::Status CheckSettings(const std::vector<Setting>& table);

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SETTING_H_
