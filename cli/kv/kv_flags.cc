#include "cli/kv/kv_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "cli/client_command.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

void AddIntervalFlags(CLI::App& app, KvFlags& flags) {
  app.add_flag("--prefix", flags.prefix, "All keys that begin with KEY");
  app.add_flag("--from-key", flags.from_key, "All keys from KEY on");
}

}  // namespace

void AddPutFlags(CLI::App& app, KvFlags& flags) {
  app.add_flag("--prev-kv", flags.prev_kv, "Also print what was there before");
  app.add_flag("--ignore-value", flags.ignore_value, "Keep the value that is there");
  app.add_flag("--ignore-lease", flags.ignore_lease, "Keep the lease that is there");
  app.add_option("--lease", flags.lease, "Attach to this lease (hexadecimal)");
}

void AddGetFlags(CLI::App& app, KvFlags& flags) {
  AddIntervalFlags(app, flags);
  app.add_option("--rev", flags.revision, "Of that revision instead of now");
  app.add_option("--limit", flags.limit, "At most so many keys");
  app.add_option("--order", flags.order, "ASCEND or DESCEND")->option_text("ASCEND|DESCEND");
  app.add_option("--sort-by", flags.sort_by, "CREATE, KEY, MODIFY, VALUE or VERSION")
      ->option_text("CREATE|KEY|MODIFY|VALUE|VERSION");
  app.add_option("--consistency", flags.consistency,
                 "l: linearizable, s: serializable (this node's state)")
      ->option_text("l|s (l)");
  app.add_option("--max-staleness", flags.max_staleness,
                 "The node answers by itself if what it has is at most so old (5s, 500ms)");
  app.add_option("--min-create-rev", flags.min_create_revision,
                 "Created at this revision or later");
  app.add_option("--max-create-rev", flags.max_create_revision,
                 "Created at this revision or earlier");
  app.add_option("--min-mod-rev", flags.min_mod_revision, "Changed at this revision or later");
  app.add_option("--max-mod-rev", flags.max_mod_revision,
                 "Last changed at this revision or earlier");
  app.add_flag("--keys-only", flags.keys_only, "No values");
  app.add_flag("--count-only", flags.count_only, "Only how many there are");
}

void AddDeleteFlags(CLI::App& app, KvFlags& flags) {
  AddIntervalFlags(app, flags);
  app.add_flag("--prev-kv", flags.prev_kv, "Also print what was deleted");
}

absl::StatusOr<Duration> StalenessOf(const KvFlags& flags) {
  if (flags.max_staleness.empty()) return Duration(0);
  ASSIGN_OR_RETURN(const Duration staleness,
                   server::ParseTimeout("--max-staleness", flags.max_staleness));
  // (Not 0, which would mean: not at all.)
  return std::max(staleness, Duration(Milliseconds(1)));
}

void AllowStaleness(Duration staleness, Client& client) {
  if (staleness == Duration(0)) return;
  client.AddMetadata("max-staleness-ms", absl::StrCat(staleness / Milliseconds(1)));
}

}  // namespace lockstep::cli
