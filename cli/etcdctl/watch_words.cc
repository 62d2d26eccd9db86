#include "cli/etcdctl/watch_words.h"

#include <CLI/CLI.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "cli/kv/kv_requests.h"
#include "framework/arguments/arguments.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {

void AddWatchWords(CLI::App& app, WatchWords& words) {
  app.add_option("WORDS", words.keys, "KEY [END] [-- COMMAND ARGUMENTS...]")
      ->option_text("KEY [END] [-- COMMAND ARGUMENTS...]")
      ->expected(0, 2);
  app.add_option(kBehindDashes, words.command)->group("");
  app.add_option("--rev", words.revision, "Revision to start watching from");
  app.add_flag("--prefix", words.is_prefix, "All keys that begin with KEY");
  app.add_flag("--prev-kv", words.wants_previous, "Also print the previous key-value pair");
  app.add_flag("--progress-notify", words.wants_progress,
               "Also print periodic progress notifications");
}

absl::Status FillWatch(const WatchWords& words, const std::string& default_key,
                       const std::string& default_end, etcdserverpb::WatchCreateRequest& request) {
  std::vector<std::string> keys = words.keys;
  if (default_key.empty() && !default_end.empty()) {
    return absl::InvalidArgumentError("ETCDCTL_WATCH_RANGE_END is set, and ETCDCTL_WATCH_KEY not");
  }
  if (!default_key.empty() && !keys.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("'", keys[0], "' and ETCDCTL_WATCH_KEY both say what to watch"));
  }
  if (!default_key.empty()) keys = {default_key};
  if (!default_end.empty()) keys.push_back(default_end);
  if (keys.empty()) return absl::InvalidArgumentError("expected KEY [END]");
  KvFlags flags;
  flags.prefix = words.is_prefix;
  etcdserverpb::RangeRequest range;
  RETURN_IF_ERROR(FillRange(keys, flags, range));
  request.set_key(range.key());
  request.set_range_end(range.range_end());
  request.set_start_revision(words.revision);
  request.set_prev_kv(words.wants_previous);
  request.set_progress_notify(words.wants_progress);
  return absl::OkStatus();
}

absl::StatusOr<WatchWords> ParseWatchLine(const std::vector<std::string>& words) {
  WatchWords parsed;
  CLI::App app("", "watch");
  AddWatchWords(app, parsed);
  std::ostringstream output;
  std::ostringstream errors;
  if (!ParseArguments(app, words, output, errors)) return parsed;
  const std::string said = errors.str().empty() ? output.str() : errors.str();
  return absl::InvalidArgumentError(absl::StripSuffix(said, "\n"));
}

}  // namespace lockstep::cli
