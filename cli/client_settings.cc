#include "cli/client_settings.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "disk/text_file.h"
#include "framework/arguments/similar_words.h"
#include "framework/base/status_macros.h"
#include "server/config/config_file.h"

namespace lockstep::cli {
namespace {

using Typed = std::map<std::string, std::string>;

void CollectConnectionNames(const CLI::App& app, std::set<std::string>& names) {
  for (const CLI::Option* const option : app.get_options()) {
    if (option->get_group() == kConnectionOptions) names.insert(option->get_lnames().front());
  }
  for (const CLI::App* const command : app.get_subcommands([](const CLI::App*) { return true; })) {
    CollectConnectionNames(*command, names);
  }
}

bool OthersMayRead(const std::string& path) {
  using std::filesystem::perms;
  std::error_code error;
  const perms open = std::filesystem::status(path, error).permissions();
  return !error && (open & (perms::group_read | perms::others_read)) != perms::none;
}

class Source final {
 public:
  Source(const CLI::App& root, const std::vector<std::string>& environment) : root_(root) {
    for (const std::string& entry : environment) {
      const size_t equals = entry.find('=');
      if (equals == std::string::npos || equals + 1 == entry.size()) continue;
      variables_[entry.substr(0, equals)] = entry.substr(equals + 1);
    }
  }

  absl::StatusOr<std::optional<Setting>> Find(const CLI::Option& option, const Typed& typed) {
    if (option.get_group() != kConnectionOptions) return std::nullopt;
    const std::string& name = option.get_lnames().front();
    // Somebody who types NAME:PASSWORD means no other password.
    const auto user = typed.find("user");
    if (name == "password" && user != typed.end() && absl::StrContains(user->second, ":")) {
      return std::nullopt;
    }
    const std::string upper = absl::StrReplaceAll(absl::AsciiStrToUpper(name), {{"-", "_"}});
    for (const char* const prefix : {"LOCKSTEP_", "ETCDCTL_"}) {
      const auto found = variables_.find(prefix + upper);
      if (found != variables_.end()) return Setting{found->second, found->first};
    }
    RETURN_IF_ERROR(ReadFile(typed));
    const auto found =
        std::find_if(lines_.begin(), lines_.end(),
                     [&](const server::FlagValue& line) { return line.name == name; });
    if (found == lines_.end()) return std::nullopt;
    return Setting{found->value, found->source};
  }

 private:
  std::string Variable(const std::string& name) const {
    const auto found = variables_.find(name);
    return found == variables_.end() ? "" : found->second;
  }

  // "": there is none to read.
  std::string FileName(const Typed& typed) const {
    if (const auto flag = typed.find("config"); flag != typed.end()) return flag->second;
    std::string file = Variable("LOCKSTEP_CONFIG");
    if (!file.empty()) return file;
    std::string directory = Variable("XDG_CONFIG_HOME");
    const std::string home = Variable("HOME");
    if (directory.empty() && !home.empty()) directory = home + "/.config";
    if (directory.empty()) return "";
    file = directory + "/lockstep/config.yaml";
    std::error_code error;
    return std::filesystem::exists(file, error) ? file : "";
  }

  absl::Status ReadFile(const Typed& typed) {
    if (std::exchange(has_read_, true)) return absl::OkStatus();
    const std::string file = FileName(typed);
    if (file.empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const std::string text, disk::ReadTextFileBlocking(file));
    ASSIGN_OR_RETURN(lines_, server::ParseConfig(text, file));
    return CheckLines(file);
  }

  absl::Status CheckLines(const std::string& file) const {
    std::set<std::string> known;
    CollectConnectionNames(root_, known);
    for (const server::FlagValue& line : lines_) {
      if (known.count(line.name) != 0) continue;
      const std::string similar = SimilarWord(line.name, {known.begin(), known.end()});
      return absl::InvalidArgumentError(absl::StrCat(
          line.source, ": '", line.name, "' is no setting",
          similar.empty() ? "; these are the options under 'Connection' of lockstep get --help"
                          : absl::StrCat("; did you mean '", similar, "'?")));
    }
    const bool has_password =
        std::any_of(lines_.begin(), lines_.end(), [](const server::FlagValue& line) {
          return line.name == "password" ||
                 (line.name == "user" && absl::StrContains(line.value, ":"));
        });
    if (has_password && OthersMayRead(file)) {
      std::cerr << "lockstep: " << file << " has a password and others may read it: chmod 600 "
                << file << std::endl;
    }
    return absl::OkStatus();
  }

  const CLI::App& root_;
  std::map<std::string, std::string> variables_;
  std::vector<server::FlagValue> lines_;
  bool has_read_ = false;
};

}  // namespace

Settings ClientSettings(CLI::App& root, const std::vector<std::string>& environment) {
  auto source = std::make_shared<Source>(root, environment);
  return [source = std::move(source)](const CLI::Option& option, const Typed& typed) {
    return source->Find(option, typed);
  };
}

}  // namespace lockstep::cli
