#include "server/config/log_outputs.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "disk/errno_status.h"
#include "framework/base/status_macros.h"

namespace lockstep::server {
namespace {

// As etcd's: whoever collects logs may read them.
constexpr mode_t kFileMode = 0644;

absl::StatusOr<std::string> NameOf(absl::string_view word) {
  if (word == "default" || word == "systemd/journal") return kStandardError;
  absl::ConsumePrefix(&word, "file://");
  if (word.empty() || absl::EndsWith(word, "/") || absl::StrContains(word, "://")) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--log-outputs '", word, "' is no file: use stderr, stdout or the path of a file"));
  }
  return std::string(word);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ParseLogOutputs(absl::string_view text) {
  std::vector<std::string> names;
  for (const absl::string_view part : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    absl::StatusOr<std::string> name = NameOf(absl::StripAsciiWhitespace(part));
    if (!name.ok()) return name.status();
    if (std::find(names.begin(), names.end(), *name) == names.end()) {
      names.push_back(*std::move(name));
    }
  }
  if (names.empty()) names.emplace_back(kStandardError);
  return names;
}

absl::StatusOr<LogOutputs> LogOutputs::OpenBlocking(const std::vector<std::string>& names) {
  LogOutputs outputs;
  for (const std::string& name : names) {
    const bool is_standard = name == kStandardError || name == kStandardOutput;
    net::UniqueFd file;
    int descriptor = name == kStandardError ? STDERR_FILENO : STDOUT_FILENO;
    if (!is_standard) {
      file =
          net::UniqueFd(open(name.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, kFileMode));
      if (!file.valid()) return disk::ErrnoStatus(errno, "--log-outputs: open", name);
      descriptor = file.get();
    }
    const bool is_terminal = isatty(descriptor) == 1;
    if (net::LogRelay::IsNeededFor(descriptor)) {
      ASSIGN_OR_RETURN(auto relay, is_standard ? net::LogRelay::StartForStandard(descriptor)
                                               : net::LogRelay::Start(std::move(file)));
      descriptor = relay->descriptor();
      outputs.relays_.push_back(std::move(relay));
    } else {
      outputs.files_.push_back(std::move(file));
    }
    outputs.descriptors_.push_back(descriptor);
    if (is_terminal) outputs.terminals_.push_back(descriptor);
  }
  return outputs;
}

}  // namespace lockstep::server
