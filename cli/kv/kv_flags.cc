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
  app.add_flag("--from-key", flags.from_key, "All keys greater than or equal to KEY");
}

}  // namespace

void AddPutFlags(CLI::App& app, KvFlags& flags) {
  app.add_flag("--prev-kv", flags.prev_kv, "Also print the previous key-value pair");
  app.add_flag("--ignore-value", flags.ignore_value, "Keep the key's current value");
  app.add_flag("--ignore-lease", flags.ignore_lease, "Keep the key's current lease");
  app.add_option("--lease", flags.lease, "Attach to this lease (hexadecimal)");
}

void AddGetFlags(CLI::App& app, KvFlags& flags) {
  AddIntervalFlags(app, flags);
  app.add_option("--rev", flags.revision, "Read at this revision (default: the latest)");
  app.add_option("--limit", flags.limit, "Maximum number of keys");
  app.add_option("--order", flags.order, "Sort order: ASCEND or DESCEND")
      ->option_text("ASCEND|DESCEND");
  app.add_option("--sort-by", flags.sort_by, "Sort target: CREATE, KEY, MODIFY, VALUE or VERSION")
      ->option_text("CREATE|KEY|MODIFY|VALUE|VERSION");
  app.add_option("--consistency", flags.consistency,
                 "l: linearizable; s: serializable (the member's local state)")
      ->option_text("l|s (l)");
  app.add_option("--max-staleness", flags.max_staleness,
                 "Allow a local read that is at most this stale, such as 5s or 500ms");
  app.add_option("--min-create-rev", flags.min_create_revision,
                 "Created at this revision or later");
  app.add_option("--max-create-rev", flags.max_create_revision,
                 "Created at this revision or earlier");
  app.add_option("--min-mod-rev", flags.min_mod_revision, "Changed at this revision or later");
  app.add_option("--max-mod-rev", flags.max_mod_revision,
                 "Last changed at this revision or earlier");
  app.add_flag("--keys-only", flags.keys_only, "Print only keys");
  app.add_flag("--count-only", flags.count_only, "Print only the number of keys");
}

void AddDeleteFlags(CLI::App& app, KvFlags& flags) {
  AddIntervalFlags(app, flags);
  app.add_flag("--prev-kv", flags.prev_kv, "Also print the deleted key-value pairs");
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
