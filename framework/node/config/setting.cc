#include "lockstep/setting.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep {
namespace {

struct SettingPrinter final {
  std::string operator()(const std::string* text) const { return *text; }
  std::string operator()(const int64_t* number) const { return absl::StrCat(*number); }
  std::string operator()(const bool* is_on) const { return *is_on ? "true" : "false"; }
  std::string operator()(const Duration* time) const {
    return absl::FormatDuration(absl::FromChrono(*time));
  }
  std::string operator()(const std::vector<std::string>* list) const {
    return absl::StrJoin(*list, ",");
  }
};

int64_t NumberIn(const Setting& setting) {
  if (const auto* time = std::get_if<Duration*>(&setting.value)) return (*time)->count();
  CHECK(std::holds_alternative<int64_t*>(setting.value))
      << "--" << setting.name << " has a check for numbers, but another type";
  return *std::get<int64_t*>(setting.value);
}

}  // namespace

Setting::Check Setting::Between(int64_t min, int64_t max, std::string advice) {
  return [min, max, advice = std::move(advice)](const Setting& setting) {
    if (NumberIn(setting) >= min && NumberIn(setting) <= max) return absl::OkStatus();
    return setting.Invalid(
        absl::StrCat("is not between ", min, " and ", max, advice.empty() ? "" : ": ", advice));
  };
}

Setting::Check Setting::NotNegative(std::string advice) {
  return [advice = std::move(advice)](const Setting& setting) {
    if (NumberIn(setting) >= 0) return absl::OkStatus();
    return setting.Invalid(absl::StrCat("is negative", advice.empty() ? "" : ": ", advice));
  };
}

Setting::Check Setting::OneOf(std::vector<std::string> words) {
  return [words = std::move(words)](const Setting& setting) {
    if (std::ranges::count(words, setting.text()) > 0) return absl::OkStatus();
    return setting.Invalid("is unknown: use " + absl::StrJoin(words, " or "));
  };
}

std::string Setting::text() const { return std::visit(SettingPrinter(), value); }

absl::Status Setting::Invalid(const std::string& problem) const {
  const char* const quote = std::holds_alternative<std::string*>(value) ? "'" : "";
  return absl::InvalidArgumentError(
      absl::StrCat("--", name, " ", quote, text(), quote, " ", problem));
}

absl::Status CheckSettings(const std::vector<Setting>& table) {
  for (const Setting& setting : table) {
    if (setting.check) RETURN_IF_ERROR(setting.check(setting));
  }
  return absl::OkStatus();
}

}  // namespace lockstep
