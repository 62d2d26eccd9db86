#include "docs-memory/command/machine_zone.h"

#include <array>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <string>

namespace lockstep::docs {
namespace {

std::string MachineZoneName() {
  const char* const variable = std::getenv("TZ");
  std::string name = variable == nullptr ? "/etc/localtime" : variable;
  if (name.starts_with(':')) name.erase(0, 1);
  std::error_code error;  // leaves the name empty
  if (name == "/etc/localtime") name = std::filesystem::read_symlink(name, error);
  constexpr std::string_view kFolder = "zoneinfo/";
  const size_t folder = name.rfind(kFolder);
  return folder == std::string::npos ? name : name.substr(folder + kFolder.size());
}

}  // namespace

TimeZone MachineZone(int64_t now_ms) {
  if (const auto named = TimeZone::Find(MachineZoneName())) return *named;
  const std::time_t seconds = now_ms / 1000;
  std::tm local{};
  std::array<char, sizeof("+0000")> offset{};
  if (localtime_r(&seconds, &local) == nullptr ||
      std::strftime(offset.data(), offset.size(), "%z", &local) == 0)
    return {};
  return TimeZone::Find(offset.data()).value_or(TimeZone());
}

}  // namespace lockstep::docs
