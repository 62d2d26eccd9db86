// Runs during the build. Prints the tables of time_zone.cc for the zones that its arguments name,
// from the system's time zone database.
#include <iostream>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace {

// Late enough that the last 28 years follow yearly rules only.
constexpr int kLastYear = 2130;

std::string PeriodsOf(absl::TimeZone zone) {
  absl::Time time = absl::FromCivil(absl::CivilYear(1700), zone);
  std::string periods = absl::StrCat("{kFirstSecond,", zone.At(time).offset, "},\n");
  absl::TimeZone::CivilTransition next;
  while (zone.NextTransition(time, &next) && next.to.year() <= kLastYear) {
    time = absl::FromUnixSeconds(next.from - absl::CivilSecond() - zone.At(time).offset);
    absl::StrAppend(&periods, "{", absl::ToUnixSeconds(time), ",", zone.At(time).offset, "},\n");
  }
  return periods;
}

}  // namespace

int main(int argc, char** argv) {
  std::map<std::string, std::string> ranges;  // by periods, which aliases share
  std::string zones;
  int count = 0;
  std::cout << "constexpr int kZonesLastYear = " << kLastYear << ";\n"
            << "constexpr ZonePeriod kZonePeriods[] = {\n";
  for (const std::string& name : std::set<std::string>(argv + 1, argv + argc)) {
    absl::TimeZone zone;
    // Some systems have the deprecated aliases in a package of their own.
    if (!absl::LoadTimeZone(name, &zone)) continue;
    const auto [range, is_new] = ranges.try_emplace(PeriodsOf(zone));
    if (is_new) {
      const int first = count;
      for (const char c : range->first) count += c == '\n' ? 1 : 0;
      range->second = absl::StrCat(first, ",", count);
      std::cout << range->first;
    }
    absl::StrAppend(&zones, "{\"", name, "\",", range->second, "},\n");
  }
  std::cout << "};\nconstexpr NamedZone kNamedZones[] = {\n" << zones << "};\n";
  if (ranges.size() > 1 && std::cout.flush()) return 0;
  std::cerr << "cannot convert the time zone database: install tzdata\n";
  return 1;
}
