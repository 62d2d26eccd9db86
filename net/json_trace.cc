#include "net/json_trace.h"

#include <time.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "net/log_line.h"
#include "net/system_devices.h"

namespace lockstep::net {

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
    const bool is_text = options.format == LogFormat::kText ||
                         (options.format == LogFormat::kTextOnTerminal && isatty(fd) == 1);
    (is_text ? text_fds_ : json_fds_).push_back(fd);
  }
}

void JsonTrace::Emit(runtime::TraceLevel level, std::string_view name,
                     absl::Span<const runtime::TraceField> fields) {
  if (!enabled(level)) return;
  const LogEvent event{FormatTimestamp(SystemClock().Wall()), level, name, node_, shard_, fields};
  if (!json_fds_.empty()) FormatJsonLine(event, line_);
  for (const int fd : json_fds_) WriteLine(fd);
  if (!text_fds_.empty()) FormatTextLine(event, line_);
  for (const int fd : text_fds_) WriteLine(fd);
}

void JsonTrace::WriteLine(int fd) {
  std::string_view left = line_;
  while (!left.empty()) {
    const ssize_t n = write(fd, left.data(), left.size());
    if (n > 0) {
      left.remove_prefix(static_cast<size_t>(n));
    } else if (n == 0 || errno != EINTR) {
      ++lost_lines_;
      return;
    }
  }
}

}  // namespace lockstep::net
