#include "server/process/process_figures.h"

#include <sys/resource.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace lockstep::server {
namespace {

// The fields of /proc/self/stat behind the command's name, which may hold anything: the first is
// number 3 of the manual.
std::vector<std::string> ReadStat() {
  std::ifstream in("/proc/self/stat");
  const std::string text(std::istreambuf_iterator<char>(in), {});
  const size_t name_end = text.rfind(") ");
  if (name_end == std::string::npos) return {};
  return absl::StrSplit(text.substr(name_end + 2), ' ');
}

int64_t Field(const std::vector<std::string>& stat, size_t number) {
  int64_t value = 0;
  const size_t place = number - 3;
  return place < stat.size() && absl::SimpleAtoi(stat[place], &value) ? value : 0;
}

// When the machine started, in seconds since the epoch.
int64_t BootTime() {
  std::ifstream in("/proc/stat");
  std::string word;
  int64_t seconds = 0;
  while (in >> word) {
    if (word == "btime" && in >> seconds) return seconds;
  }
  return 0;
}

uint64_t CountOpenFiles() {
  std::error_code error;
  const std::filesystem::directory_iterator all("/proc/self/fd", error);
  if (error) return 0;
  // (One of them is the walk's.)
  return static_cast<uint64_t>(std::distance(begin(all), end(all))) - 1;
}

}  // namespace

replica::ProcessFigures ReadProcessFigures() {
  constexpr size_t kUserTicks = 14;
  constexpr size_t kSystemTicks = 15;
  constexpr size_t kStartTicks = 22;
  constexpr size_t kVirtualBytes = 23;
  constexpr size_t kResidentPages = 24;
  const std::vector<std::string> stat = ReadStat();
  const int64_t ticks_per_second = sysconf(_SC_CLK_TCK);
  replica::ProcessFigures figures;
  figures.cpu_ms = (Field(stat, kUserTicks) + Field(stat, kSystemTicks)) * 1000 / ticks_per_second;
  figures.started_s = BootTime() + Field(stat, kStartTicks) / ticks_per_second;
  figures.virtual_bytes = static_cast<uint64_t>(Field(stat, kVirtualBytes));
  figures.resident_bytes =
      static_cast<uint64_t>(Field(stat, kResidentPages) * sysconf(_SC_PAGESIZE));
  figures.open_files = CountOpenFiles();
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) figures.open_files_max = limit.rlim_cur;
  return figures;
}

}  // namespace lockstep::server
