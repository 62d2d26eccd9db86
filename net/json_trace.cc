#include "net/json_trace.h"

#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "net/log_line.h"
#include "net/system_devices.h"

namespace lockstep::net {
namespace {

bool WriteLogLine(int fd, std::string_view line) {
  while (!line.empty()) {
    const ssize_t written = write(fd, line.data(), line.size());
    if (written > 0) {
      line.remove_prefix(static_cast<size_t>(written));
    } else if (written == 0 || errno != EINTR) {
      return false;
    }
  }
  return true;
}

}  // namespace

std::string FormatTimestamp(WallTime time) {
  constexpr int64_t kSecond = 1'000'000'000;
  // Rounds down, also before 1970.
  const int64_t ns = ((time.ns % kSecond) + kSecond) % kSecond;
  const time_t seconds = (time.ns - ns) / kSecond;
  tm utc{};
  CHECK(gmtime_r(&seconds, &utc) != nullptr);
  return absl::StrFormat("%04d-%02d-%02dT%02d:%02d:%02d.%06dZ", utc.tm_year + 1900, utc.tm_mon + 1,
                         utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec, ns / 1000);
}

JsonTrace::JsonTrace(Options options, NodeId node, ShardId shard)
    : level_(std::move(options.shared_level)), node_(node), shard_(shard) {
  if (level_ == nullptr)
    level_ = std::make_shared<std::atomic<runtime::TraceLevel>>(options.level_min);
  options.more_fds.insert(options.more_fds.begin(), options.fd);
  for (const int fd : options.more_fds) {
    const bool is_terminal = isatty(fd) == 1 || std::ranges::count(options.terminal_fds, fd) != 0;
    const bool is_text = options.format == LogFormat::kText ||
                         (options.format == LogFormat::kTextOnTerminal && is_terminal);
    (is_text ? text_fds_ : json_fds_).push_back(fd);
  }
}

void JsonTrace::Emit(runtime::TraceLevel level, std::string_view name,
                     absl::Span<const runtime::TraceField> fields) {
  if (!enabled(level)) return;
  const LogEvent event{FormatTimestamp(SystemClock().Wall()), level, name, node_, shard_, fields};
  WriteEvent(event, FormatJsonLine, json_fds_);
  WriteEvent(event, FormatTextLine, text_fds_);
}

void JsonTrace::WriteEvent(const LogEvent& event, Format format, const std::vector<int>& fds) {
  if (!fds.empty()) format(event, line_);
  for (const int fd : fds) {
    if (!WriteLogLine(fd, line_)) {
      ++lost_lines_;
      ++unreported_losses_[fd];
    } else if (const auto lost = unreported_losses_.find(fd); lost != unreported_losses_.end()) {
      const runtime::TraceField count[] = {{"lines", lost->second}};
      std::string notice;
      format({event.time, runtime::TraceLevel::kWarning, "log.lines_lost", node_, shard_, count},
             notice);
      if (WriteLogLine(fd, notice)) unreported_losses_.erase(lost);
    }
  }
}

}  // namespace lockstep::net
