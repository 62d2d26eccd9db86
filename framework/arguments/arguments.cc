#include "framework/arguments/arguments.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <deque>
#include <iostream>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/arguments/go_values.h"
#include "framework/arguments/similar_words.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

// Before each value: CLI11 sees neither an empty one nor one that looks like an option or a list.
constexpr char kMark = '=';
constexpr int kWrongUsage = 2;

using Apps = std::vector<CLI::App*>;

Apps CommandsOf(CLI::App& app) {
  return app.get_subcommands([](CLI::App*) { return true; });
}

// "lockstep kv get"
std::string PathOf(const CLI::App& app) {
  const CLI::App* const parent = app.get_parent();
  return parent == nullptr ? app.get_name() : absl::StrCat(PathOf(*parent), " ", app.get_name());
}

bool IsSwitch(const CLI::Option& option) { return option.get_items_expected_max() == 0; }

std::string DashedName(const CLI::Option& option) {
  return option.get_lnames().empty() ? "-" + option.get_snames().front()
                                     : "--" + option.get_lnames().front();
}

// An option of `app` or, as some are typed before the command that they belong to, of those below.
CLI::Option* FindBelow(CLI::App& app, const std::string& dashed) {
  if (CLI::Option* const own = app.get_option_no_throw(dashed); own != nullptr) return own;
  for (CLI::App* const command : CommandsOf(app)) {
    if (CLI::Option* const found = FindBelow(*command, dashed); found != nullptr) return found;
  }
  return nullptr;
}

void CollectNames(CLI::App& app, std::vector<std::string>& names) {
  for (const CLI::Option* const option : app.get_options()) {
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  }
  for (CLI::App* const command : CommandsOf(app)) CollectNames(*command, names);
}

// All commands below `app`, the nearest first.
Apps CommandsBelow(CLI::App& app) {
  Apps found = CommandsOf(app);
  for (size_t i = 0; i < found.size(); ++i) {
    const Apps below = CommandsOf(*found[i]);
    found.insert(found.end(), below.begin(), below.end());
  }
  return found;
}

// CLI11 takes further words for an option that may have, say, two values; "--" ends them. (For a
// list without an end it does not, once ExpectMarks has forbidden it.)
bool HasSeveralValues(const CLI::Option& option) {
  const int count = option.get_items_expected_max();
  return count > 1 && count < CLI::detail::expected_max_vector_size / 16;
}

bool HasWords(const CLI::App& app) {
  const std::vector<const CLI::Option*> options = app.get_options();
  return std::any_of(options.begin(), options.end(),
                     [](const CLI::Option* option) { return option->get_positional(); });
}

class Marker final {
 public:
  Marker(CLI::App& app, const std::vector<std::string>& words)
      : app_(&app), words_(words.begin(), words.end()) {}

  absl::StatusOr<std::vector<std::string>> Run(const Settings& settings) {
    while (!words_.empty() || TakeEarlyOptions()) {
      const std::string word = Next();
      if (!only_words_ && word == "--") {
        RETURN_IF_ERROR(BeginWords());
      } else if (!only_words_ && LooksLikeOption(word)) {
        RETURN_IF_ERROR(TakeOption(word));
      } else {
        RETURN_IF_ERROR(TakeWord(word));
      }
    }
    if (wants_help_) {
      marked_.push_back("--help");
    } else if (settings && typed_.count("help") == 0) {
      RETURN_IF_ERROR(TakeSettings(settings));
    }
    return std::move(marked_);
  }

  // By option, as it is typed: where its value is from, if it was not typed.
  const std::map<std::string, std::string>& sources() const { return sources_; }

 private:
  // At the end of the line, for a command that runs by itself although it has commands below it.
  bool TakeEarlyOptions() {
    if (app_->get_require_subcommand_min() > 0 || std::exchange(took_early_, true)) return false;
    only_words_ = false;
    words_.assign(early_.begin(), early_.end());
    return !words_.empty();
  }

  std::string Next() {
    std::string word = std::move(words_.front());
    words_.pop_front();
    return word;
  }

  absl::Status Bad(const std::string& text) const {
    return absl::InvalidArgumentError(absl::StrCat(PathOf(*app_), ": ", text));
  }

  // "-" is a word (standard input, mostly), and so is a negative number.
  static bool LooksLikeOption(const std::string& word) {
    if (word.size() < 2 || word[0] != '-') return false;
    const auto second = static_cast<unsigned char>(word[1]);
    return !absl::ascii_isdigit(second) && second != '.';
  }

  absl::Status BeginWords() {
    only_words_ = true;
    CLI::Option* const option = app_->get_option_no_throw(kBehindDashes);
    if (option == nullptr) return absl::OkStatus();
    if (words_.empty()) return Bad("a command is missing behind --");
    while (!words_.empty()) RETURN_IF_ERROR(TakeValue(*option, kBehindDashes, Next()));
    return absl::OkStatus();
  }

  // Whether `word` is a command below this one, or one that does not exist, and not a word.
  bool IsCommand(const std::string& word) const {
    const Apps commands = CommandsOf(*app_);
    if (commands.empty() || !HasWords(*app_)) return !commands.empty();
    return !only_words_ && word_count_ == 0 &&
           std::any_of(commands.begin(), commands.end(),
                       [&](const CLI::App* one) { return one->get_name() == word; });
  }

  // What variables and files say of the options that were not typed.
  absl::Status TakeSettings(const Settings& settings) {
    const std::map<std::string, std::string> typed = typed_;
    for (CLI::Option* const option : app_->get_options()) {
      if (option->get_positional() || option->get_lnames().empty()) continue;
      const std::string& name = option->get_lnames().front();
      if (typed.count(name) != 0) continue;
      absl::StatusOr<std::optional<Setting>> found = settings(*option, typed);
      if (!found.ok()) return Bad(std::string(found.status().message()));
      if (!found->has_value()) continue;
      Setting setting = std::move(**found);
      const absl::Status taken = Take(*option, std::move(setting.value));
      if (!taken.ok()) {
        return absl::InvalidArgumentError(
            absl::StrCat(taken.message(), " (from ", setting.source, ")"));
      }
      sources_[DashedName(*option)] = std::move(setting.source);
    }
    return absl::OkStatus();
  }

  absl::Status TakeWord(const std::string& word) {
    if (IsCommand(word)) return Enter(word);
    int64_t room = 0;
    for (const CLI::Option* const option : app_->get_options()) {
      if (option->get_positional()) room += option->get_items_expected_max();
    }
    if (word_count_++ >= room) {
      std::string text = absl::StrCat("'", word, "' is one word too many");
      if (!last_switch_.empty() && ParseGoBool(word)) {
        absl::StrAppend(&text, "; write ", last_switch_, "=", word);
      }
      return Bad(text);
    }
    marked_.push_back(kMark + word);
    return absl::OkStatus();
  }

  absl::Status Enter(const std::string& name) {
    const Apps commands = CommandsOf(*app_);
    const auto found = std::find_if(commands.begin(), commands.end(),
                                    [&](const CLI::App* one) { return one->get_name() == name; });
    if (found == commands.end()) {
      if (name != "help") return Bad(UnknownCommand(name));
      wants_help_ = true;
      return absl::OkStatus();
    }
    app_ = *found;
    marked_.push_back(name);
    if (app_->get_prefix_command()) {  // what follows is for another program
      if (std::exchange(wants_help_, false)) words_.emplace_front("--help");
      while (!words_.empty()) marked_.push_back(kMark + Next());
    }
    if (CommandsOf(*app_).empty()) {
      words_.insert(words_.begin(), early_.begin(), early_.end());
      early_.clear();
    }
    return absl::OkStatus();
  }

  std::string UnknownCommand(const std::string& name) {
    const Apps commands = CommandsBelow(*app_);
    std::vector<std::string> names;
    for (const CLI::App* const command : commands) names.push_back(command->get_name());
    // Who types `lockstep get` means `lockstep kv get`.
    const std::string similar = SimilarWord(name, names);
    const auto found = std::find(names.begin(), names.end(), similar);
    const std::string hint =
        found == names.end()
            ? absl::StrCat(PathOf(*app_), " --help lists them")
            : absl::StrCat("did you mean '", PathOf(*commands[found - names.begin()]), "'?");
    return absl::StrCat("'", name, "' is no command; ", hint);
  }

  absl::Status TakeOption(const std::string& word) {
    const size_t dashes = absl::StartsWith(word, "--") ? 2 : 1;
    const size_t equals = word.find('=');
    const std::string name =
        word.substr(dashes, equals == std::string::npos ? equals : equals - dashes);
    std::optional<std::string> value;
    if (equals != std::string::npos) value = word.substr(equals + 1);
    if (name.empty()) return Bad(absl::StrCat("'", word, "' names no flag"));
    if (CLI::Option* const option = app_->get_option_no_throw("--" + name); option != nullptr) {
      return Take(*option, std::move(value));
    }
    if (dashes == 1 && app_->get_option_no_throw(word.substr(0, 2)) != nullptr) {
      return TakeLetters(word);
    }
    return Defer(word, dashes == 1 && name.size() == 1 ? "-" + name : "--" + name);
  }

  // -qw json, -wjson
  absl::Status TakeLetters(const std::string& word) {
    for (size_t i = 1; i < word.size(); ++i) {
      CLI::Option* const option = app_->get_option_no_throw({'-', word[i]});
      if (option == nullptr) {
        return Bad(absl::StrCat("-", word.substr(i, 1), " of '", word, "' is no flag"));
      }
      const bool has_value = i + 1 < word.size() && (word[i + 1] == '=' || !IsSwitch(*option));
      if (has_value) return Take(*option, word.substr(word[i + 1] == '=' ? i + 2 : i + 1));
      RETURN_IF_ERROR(Take(*option, std::nullopt));
    }
    return absl::OkStatus();
  }

  // Not known here: kept for the command that is still to come, if one below knows it.
  absl::Status Defer(const std::string& word, const std::string& dashed) {
    CLI::Option* const option = CommandsOf(*app_).empty() ? nullptr : FindBelow(*app_, dashed);
    if (option == nullptr) {
      std::vector<std::string> known;
      CollectNames(*app_, known);
      const std::string similar =
          SimilarWord("--" + dashed.substr(dashed.rfind("--") == 0 ? 2 : 1), known);
      return Bad(absl::StrCat("'", word, "' is no flag",
                              similar.empty()
                                  ? absl::StrCat("; ", PathOf(*app_), " --help lists them")
                                  : absl::StrCat("; did you mean ", similar, "?")));
    }
    early_.push_back(word);
    const bool needs_word = !IsSwitch(*option) && word.find('=') == std::string::npos;
    if (needs_word && !words_.empty()) early_.push_back(Next());
    return absl::OkStatus();
  }

  // Whether it is surely a flag of this command, and not a value that begins with a dash.
  bool IsKnownFlag(const std::string& word) {
    if (word.size() < 4 || word[0] != '-') return false;
    const size_t dashes = word[1] == '-' ? 2 : 1;
    const std::string name = word.substr(dashes, word.find('=') - dashes);
    return name.size() > 1 && app_->get_option_no_throw("--" + name) != nullptr;
  }

  absl::Status Take(CLI::Option& option, std::optional<std::string> value) {
    const std::string name = DashedName(option);
    std::string& typed = typed_[option.get_lnames().empty() ? name : option.get_lnames().front()];
    if (IsSwitch(option)) {
      const std::optional<bool> is_on = value ? ParseGoBool(*value) : true;
      if (!is_on) return Bad(absl::StrCat(name, " '", *value, "' is not true or false"));
      last_switch_ = name;
      typed = *is_on ? "true" : "false";
      if (*is_on) marked_.push_back(name);
      // (There is no unasking for help.)
      if (!*is_on && &option != app_->get_help_ptr()) marked_.push_back(name + "=false");
      return absl::OkStatus();
    }
    last_switch_.clear();
    const int count = std::max(1, option.get_expected_min());
    for (int i = 0; i < count; ++i) {
      if (!value) {
        if (words_.empty()) return Bad(name + " needs a value");
        if (IsKnownFlag(words_.front())) {
          return Bad(absl::StrCat(name, " needs a value, but ", words_.front(), " follows: write ",
                                  name, "= for an empty one, or ", name, "=", words_.front()));
        }
        value = Next();
      }
      RETURN_IF_ERROR(TakeValue(option, name, *value));
      typed = *std::exchange(value, std::nullopt);
    }
    return absl::OkStatus();
  }

  absl::Status TakeValue(const CLI::Option& option, const std::string& name,
                         const std::string& value) {
    // CLI11 would take nothing for zero or false, which often mean: no limit, no protection.
    const std::string type = option.get_type_name();
    if (value.empty() && absl::StartsWith(type, "BOOL"))
      return Bad(name + " '' is not true or false");
    for (const char* number : {"INT", "UINT", "FLOAT"}) {
      if (value.empty() && absl::StartsWith(type, number)) return Bad(name + " '' is not a number");
    }
    const auto add = [&](absl::string_view one) {
      marked_.push_back(
          absl::StrCat(name, option.get_lnames().empty() ? "" : "=", std::string(1, kMark), one));
      if (HasSeveralValues(option)) marked_.push_back("--");
    };
    if (option.get_delimiter() == '\0' || value.empty()) {
      add(value);
      return absl::OkStatus();
    }
    const std::vector<std::string> parts =
        absl::StrSplit(value, option.get_delimiter(), absl::SkipEmpty());
    if (parts.empty()) return Bad(absl::StrCat(name, " '", value, "' names nothing"));
    for (const std::string& part : parts) add(part);
    return absl::OkStatus();
  }

  CLI::App* app_;  // the command so far
  std::deque<std::string> words_;
  std::vector<std::string> early_;  // options that came before their command
  std::vector<std::string> marked_;
  std::map<std::string, std::string> typed_;  // by long name
  std::map<std::string, std::string> sources_;
  std::string last_switch_;
  int64_t word_count_ = 0;
  bool only_words_ = false;  // "--" has come
  bool wants_help_ = false;
  bool took_early_ = false;
};

std::string Unmark(std::string value) {
  if (!value.empty() && value.front() == kMark) value.erase(0, 1);
  return value;
}

// Has CLI11 take off the marks that Marker has made, and take the last of several values.
void ExpectMarks(CLI::App& app) {
  for (CLI::Option* const option : app.get_options()) {
    if (IsSwitch(*option)) continue;
    option->transform(Unmark);
    if (option->get_positional()) continue;
    option->allow_extra_args(false);
    // As Go: the last one counts.
    if (option->get_items_expected_max() == 1) {
      option->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
    }
  }
  for (CLI::App* const command : CommandsOf(app)) ExpectMarks(*command);
}

const CLI::App& Chosen(const CLI::App& app) {
  const Apps parsed = app.get_subcommands();
  return parsed.empty() ? app : Chosen(*parsed.front());
}

// " (--hex is from ETCDCTL_HEX)" for each option that `error` names and nobody typed.
std::string SourcesOf(const std::string& error, const std::map<std::string, std::string>& sources) {
  std::string text;
  for (const auto& [option, source] : sources) {
    if (absl::StrContains(error, option)) {
      absl::StrAppend(&text, " (", option, " is from ", source, ")");
    }
  }
  return text;
}

}  // namespace

std::optional<int> ParseArguments(CLI::App& app, const std::vector<std::string>& words,
                                  const Settings& settings) {
  return ParseArguments(app, words, std::cout, std::cerr, settings);
}

std::optional<int> ParseArguments(CLI::App& app, const std::vector<std::string>& words,
                                  std::ostream& output, std::ostream& errors,
                                  const Settings& settings) {
  Marker marker(app, words);
  auto marked = marker.Run(settings);
  if (!marked.ok()) {
    errors << marked.status().message() << std::endl;
    return kWrongUsage;
  }
  ExpectMarks(app);
  try {
    std::reverse(marked->begin(), marked->end());
    app.parse(std::move(*marked));
  } catch (const CLI::Success& help) {
    return app.exit(help, output, errors);
  } catch (const CLI::ParseError& error) {
    const std::string path = PathOf(Chosen(app));
    errors << path << ": " << error.what() << SourcesOf(error.what(), marker.sources()) << "; "
           << path << " --help says more" << std::endl;
    return kWrongUsage;
  }
  return std::nullopt;
}

}  // namespace lockstep::cli
