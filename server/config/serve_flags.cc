#include "server/config/serve_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "framework/arguments/go_values.h"
#include "framework/arguments/similar_words.h"
#include "framework/base/status_macros.h"
#include "framework/node/config/node_settings.h"
#include "server/config/config_file.h"
#include "server/directory/encryption_keys.h"

namespace lockstep::server {
namespace {

// In the order of Setting::Variable.
constexpr std::array kSettingTypeNames = {"TEXT", "NUMBER", "", "TIME", "TEXT"};

// A longer time, such as "inf", could overflow when it is added to a clock.
constexpr absl::Duration kFlagTimeMax = absl::Hours(100 * 365 * 24);

// If members differ in these, a client's result depends on whom it asks, or on who leads.
constexpr const char* kSharedFlags[] = {"audit-log",
                                        "auth-token-ttl",
                                        "auto-compaction-mode",
                                        "auto-compaction-retention",
                                        "client-cert-auth",
                                        "election-timeout",
                                        "heartbeat-interval",
                                        "max-protocol-version",
                                        "max-request-bytes",
                                        "max-txn-ops",
                                        "peer-client-cert-auth",
                                        "quota-backend-bytes",
                                        "read-lease",
                                        "skip-entry",
                                        "user-rate-limit",
                                        "user-space-limit",
                                        "jwt-allow-unverified",
                                        "jwt-audience",
                                        "jwt-audience-claim",
                                        "jwt-issuer",
                                        "jwt-namespace-claim",
                                        "jwt-shared-namespaces",
                                        "jwt-tenant",
                                        "jwt-tenant-claim",
                                        "namespace-space-limit"};

std::string HelpWithDefault(const Setting& row) {
  const std::string usual = row.default_text.empty() ? row.text() : row.default_text;
  if (usual.empty() || usual == "false") return row.help;
  return absl::StrCat(row.help, " (default: ", usual, ")");
}

bool IsTyped(const ServeFlags::Flag& flag) {
  return flag.option != nullptr ? flag.option->count() > 0 : flag.is_retyped;
}

}  // namespace

absl::Status BadFlag(const std::string& source, const std::string& text) {
  return absl::InvalidArgumentError(source.empty() ? text : absl::StrCat(source, ": ", text));
}

ServeFlags::ServeFlags(std::string variable_prefix, FileRule file_rule)
    : variable_prefix_(std::move(variable_prefix)), file_rule_(file_rule) {
  Add("Member", replica::MemberTable(settings_.node));
  Add("Member", StartTable(settings_));
  Add("Tuning", replica::TuningTable(settings_.node));
  Add("Tuning", ResourceTable(settings_));
  Add("TLS", replica::TlsTable(settings_.node));
  Add("TLS", DialingTlsTable(settings_));
  Add("Encryption at rest", EncryptionTable(settings_));
  Add("Logs and traces", LogTable(settings_));
  Add("Logs and traces", TelemetryTable(settings_.telemetry));
  Add("Backups and recovery", RecoveryTable(settings_));
  Find("check-config")->overrides_file = true;
  Find("check-restart")->overrides_file = true;
}

std::string ServeFlags::VariableOf(const std::string& flag) const {
  return variable_prefix_ + absl::AsciiStrToUpper(absl::StrReplaceAll(flag, {{"-", "_"}}));
}

void ServeFlags::Add(const std::string& group, const std::vector<Setting>& table) {
  for (const Setting& row : table) flags_.push_back({row, group});
}

void ServeFlags::AddAlias(const std::string& alias, std::string_view name) {
  const Flag& flag = *Find(name);
  flags_.push_back({.row = {alias, flag.row.value}, .has_effect = flag.has_effect});
}

void ServeFlags::Accept(const std::string& name, bool is_switch) {
  if (Find(name) != nullptr) return;
  const auto unused = is_switch ? Setting::Variable(&unused_switch_) : &unused_text_;
  flags_.push_back({.row = {name, unused}, .has_effect = false});
}

void ServeFlags::AddTo(CLI::App& app) {
  for (Flag& flag : flags_) {
    const Setting& row = flag.row;
    const std::string dashed = "--" + row.name;
    const std::string help = flag.shows_default ? HelpWithDefault(row) : row.help;
    if (std::holds_alternative<bool*>(row.value)) {
      flag.option = app.add_flag(dashed, flag.typed, help);
    } else if (std::holds_alternative<std::vector<std::string>*>(row.value)) {
      flag.option = app.add_option(dashed, flag.typed_list, help);
    } else {
      flag.option = app.add_option(dashed, flag.typed, help);
    }
    flag.option->type_name(kSettingTypeNames.at(row.value.index()));
    flag.option->group(row.help.empty() ? "" : flag.group);
  }
}

void ServeFlags::Retype(const ServeFlags& parsed, NextProgram next) {
  knows_all_keys_ = next == NextProgram::kSame;
  for (const Flag& typed : parsed.flags_) {
    Flag* const flag = IsTyped(typed) ? Find(typed.row.name) : nullptr;
    if (flag == nullptr) continue;
    flag->typed = typed.typed;
    flag->typed_list = typed.typed_list;
    flag->is_retyped = true;
  }
}

ServeFlags::Flag* ServeFlags::Find(std::string_view name) {
  for (Flag& flag : flags_) {
    if (flag.row.name == name) return &flag;
  }
  return nullptr;
}

absl::Status ServeFlags::Set(Flag& flag, const std::string& value, const std::string& source) {
  const auto bad = [&](absl::string_view what) {
    return BadFlag(source, absl::StrCat("--", flag.row.name, " '", value, "' is not ", what));
  };
  const Setting::Variable* const target = &flag.row.value;
  if (auto* const text = std::get_if<std::string*>(target)) {
    **text = value;
  } else if (auto* const list = std::get_if<std::vector<std::string>*>(target)) {
    **list = absl::StrSplit(value, ',', absl::SkipEmpty());
  } else if (auto* const number = std::get_if<int64_t*>(target)) {
    const std::optional<int64_t> parsed = cli::ParseGoInteger(value);
    if (!parsed) return bad("a number");
    **number = *parsed;
  } else if (auto* const fact = std::get_if<bool*>(target)) {
    if (!cli::ParseGoBool(value)) return bad("true or false");
    **fact = *cli::ParseGoBool(value);
  } else if (auto* const time = std::get_if<Duration*>(target)) {
    // (In a file etcd takes them as nanoseconds.)
    const std::optional<int64_t> nanoseconds =
        file_rule_ == FileRule::kReplaces ? cli::ParseGoInteger(value) : std::nullopt;
    absl::Duration parsed = absl::Nanoseconds(nanoseconds.value_or(0));
    if (!nanoseconds && !absl::ParseDuration(value, &parsed)) return bad("a time such as 100ms");
    **time = Nanoseconds(absl::ToInt64Nanoseconds(std::min(parsed, kFlagTimeMax)));
  }
  flag.value = value;
  flag.source = source;
  return absl::OkStatus();
}

absl::Status ServeFlags::ReadEnvironment(const std::vector<std::string>& environment) {
  for (const std::string& entry : environment) {
    const size_t equals = entry.find('=');
    if (!absl::StartsWith(entry, variable_prefix_) || equals == std::string::npos) continue;
    const std::string variable = entry.substr(0, equals);
    const std::string value = entry.substr(equals + 1);
    if (value.empty()) continue;  // as etcd
    Flag* named = nullptr;
    for (Flag& flag : flags_) {
      if (VariableOf(flag.row.name) == variable) named = &flag;
    }
    if (named == nullptr) {
      settings_.ignored.push_back(variable);
    } else if (!IsTyped(*named)) {
      RETURN_IF_ERROR(Set(*named, value, variable));
    }
  }
  return absl::OkStatus();
}

absl::Status ServeFlags::ReadConfigFile(const HostInputs& host) {
  ASSIGN_OR_RETURN(const std::vector<FlagValue> values, ReadConfig(settings_.config_file, host));
  for (const FlagValue& value : values) {
    Flag* const flag = Find(absl::AsciiStrToLower(value.name));
    if (flag == nullptr || flag->row.name == "config-file") {
      RETURN_IF_ERROR(NoteUnknown(value));
      continue;
    }
    if (flag->value && *flag->value != value.value) {
      return BadFlag(value.source, absl::StrCat("'", value.name, "' is set twice, to '",
                                                *flag->value, "' and to '", value.value, "'"));
    }
    RETURN_IF_ERROR(Set(*flag, value.value, value.source));
  }
  return absl::OkStatus();
}

// etcd passes over keys that it does not know. One that was mistyped is another matter: what it was
// to say (where the data goes, perhaps) would not be so.
absl::Status ServeFlags::NoteUnknown(const FlagValue& value) {
  std::vector<std::string> known;
  known.reserve(flags_.size());
  for (const Flag& flag : flags_) known.push_back(flag.row.name);
  const std::string similar = cli::SimilarWord(value.name, known);
  if (knows_all_keys_ && !similar.empty()) {
    return BadFlag(value.source,
                   absl::StrCat("unknown key '", value.name, "'; did you mean '", similar, "'?"));
  }
  if (knows_all_keys_ && file_rule_ == FileRule::kUnderlies) {
    return BadFlag(value.source, absl::StrCat("unknown key '", value.name, "'; see --help"));
  }
  settings_.ignored.push_back(absl::StrCat(value.name, " (", value.source, ": unknown)"));
  return absl::OkStatus();
}

absl::Status ServeFlags::Resolve(const std::vector<std::string>& environment,
                                 const HostInputs& host) {
  Flag* const file = Find("config-file");
  if (IsTyped(*file)) settings_.config_file = file->typed;
  for (const std::string& entry : environment) {
    const std::string prefix = VariableOf("config-file") + "=";
    if (settings_.config_file.empty() && absl::StartsWith(entry, prefix)) {
      settings_.config_file = entry.substr(prefix.size());
    }
  }
  const bool has_file = !settings_.config_file.empty();
  const bool is_replaced = has_file && file_rule_ == FileRule::kReplaces;
  if (has_file) RETURN_IF_ERROR(ReadConfigFile(host));
  if (!is_replaced) RETURN_IF_ERROR(ReadEnvironment(environment));
  for (Flag& flag : flags_) {
    const std::string variable = VariableOf(flag.row.name);
    const auto sets_it = [&](const std::string& entry) {
      return entry.starts_with(variable + "=") && entry.size() > variable.size() + 1;
    };
    if (is_replaced && &flag != file && std::ranges::any_of(environment, sets_it))
      settings_.ignored.push_back(variable + " (there is a --config-file)");
    if (!IsTyped(flag) || &flag == file) continue;
    if (!flag.typed_list.empty()) flag.typed = absl::StrJoin(flag.typed_list, ",");
    if (is_replaced && !flag.overrides_file) {
      settings_.ignored.push_back("--" + flag.row.name + " (there is a --config-file)");
    } else {
      RETURN_IF_ERROR(Set(flag, flag.typed, ""));
    }
  }
  for (const Flag& flag : flags_) {
    const absl::Status checked = flag.row.check ? flag.row.check(flag.row) : absl::OkStatus();
    if (!checked.ok()) return BadFlag(flag.source, std::string(checked.message()));
    if (!flag.has_effect && !flag.value.value_or("").empty())
      settings_.ignored.push_back("--" + flag.row.name);
  }
  if (const Flag* const key = Find("encryption-key-file");
      key != nullptr && IsTyped(*key) && key->typed.empty())
    return BadFlag("", absl::StrCat("--encryption-key-file: ", kEmptyKeyFileError));
  Settle();
  const Flag* const audit = Find("audit-log");
  return CheckAuditLogConsent(settings_.encryption,
                              audit != nullptr && audit->row.text() == "true");
}

// What only shows when everything was read.
void ServeFlags::Settle() {
  for (const char* const name : kSharedFlags) {
    const Flag* const flag = Find(name);
    if (flag != nullptr && flag->has_effect) settings_.shared[name] = flag->row.text();
  }
  if (!Find("divergence-check-interval")->value)
    settings_.machine.divergence_check_interval.reset();
  if (settings_.is_debug) settings_.log_level = "debug";
  const Flag& cluster = *Find("initial-cluster");
  if (cluster.value && cluster.value->empty() && settings_.discovery_srv.empty()) {
    settings_.bootstrap_error = BadFlag(
        cluster.source,
        "--initial-cluster is empty, which would make this member a cluster of its own: name "
        "the members, or leave it out");
  }
}

}  // namespace lockstep::server
