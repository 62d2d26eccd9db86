#include "cli/etcdctl/definition.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/client_settings.h"
#include "cli/keyspace.h"

namespace lockstep::cli {
namespace {

std::set<std::string> NamesOf(Forms forms) {
  std::set<std::string> names = {"fields", "json", "protobuf", "simple", "table"};
  if (forms == Forms::kAllButTable) names.erase("table");
  if (forms == Forms::kAllButProtobuf) names.erase("protobuf");
  return names;
}

}  // namespace

void AddCommonFlags(CLI::App& app, Forms forms, CommonFlags& flags) {
  AddClientFlags(app, flags.client);
  if (forms == Forms::kOwn) return;
  AddKeyspaceFlag(app, flags.keyspace);
  const std::set<std::string> names = NamesOf(forms);
  app.add_option("-w,--write-out", flags.form, "Output format")
      ->check(CLI::IsMember(names))
      ->option_text(absl::StrJoin(names, "|") + " (simple)")
      ->group(kConnectionOptions);
  app.add_flag("--hex", flags.is_hex, "Print keys, values and ids in hexadecimal")
      ->group(kConnectionOptions);
}

std::string CommandName(const CLI::App& app) {
  const CLI::App* const parent = app.get_parent();
  if (parent == nullptr || parent->get_parent() == nullptr) return app.get_name();
  return absl::StrCat(CommandName(*parent), " ", app.get_name());
}

CLI::App& DefineGroup(CLI::App& parent, const std::string& name, const std::string& help) {
  CLI::App* const group = parent.add_subcommand(name, help);
  group->require_subcommand(1);
  return *group;
}

}  // namespace lockstep::cli
