#include "net/json_trace.h"

#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <type_traits>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "net/system_devices.h"

namespace lockstep::net {
namespace {

const char* LevelName(runtime::TraceLevel level) {
  switch (level) {
    case runtime::TraceLevel::kDebug:
      return "debug";
    case runtime::TraceLevel::kInfo:
      return "info";
    case runtime::TraceLevel::kWarning:
      return "warning";
    case runtime::TraceLevel::kError:
      return "error";
  }
  CHECK(false) << "trace level " << static_cast<int>(level);
  return "";
}

// JSON allows U+0080 to U+009F as they are, but a terminal that shows the log would obey them.
// REQUIRES: `line` is valid UTF-8.
void EscapeHighControls(std::string& line) {
  for (size_t at = line.find('\xC2'); at != std::string::npos; at = line.find('\xC2', at + 1)) {
    const auto code = static_cast<unsigned char>(line[at + 1]);
    if (code < 0xA0) line.replace(at, 2, absl::StrFormat("\\u%04x", code));
  }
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

void JsonTrace::Emit(runtime::TraceLevel level, std::string_view name,
                     absl::Span<const runtime::TraceField> fields) {
  if (!enabled(level)) return;
  line_.clear();
  absl::StrAppend(&line_, "{\"ts\":\"", FormatTimestamp(SystemClock().Wall()), "\",\"level\":\"",
                  LevelName(level), "\",\"event\":");
  AppendJsonString(line_, name);
  absl::StrAppend(&line_, ",\"node\":", node_.value(), ",\"shard\":", shard_.value());
  for (const runtime::TraceField& field : fields) {
    line_ += ',';
    AppendJsonString(line_, field.key);
    line_ += ':';
    std::visit(
        [&](const auto& value) {
          if constexpr (std::is_same_v<std::decay_t<decltype(value)>, std::string_view>) {
            AppendJsonString(line_, value);
          } else {
            absl::StrAppend(&line_, value);
          }
        },
        field.value);
  }
  line_ += "}\n";
  EscapeHighControls(line_);
  WriteLine(options_.fd);
  for (const int fd : options_.more_fds) WriteLine(fd);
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
