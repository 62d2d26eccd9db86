// Every option of every subcommand takes exactly what was typed for it: what CLI11 would guess by
// itself is in framework/arguments/arguments.h. New options are covered when they are added.
#include "framework/arguments/arguments.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <sstream>

#include "cli/application.h"
#include "cli/client_settings.h"

namespace lockstep::cli {
namespace {

using Words = std::vector<std::string>;

std::vector<CLI::App*> CommandsOf(CLI::App& app) {
  return app.get_subcommands([](CLI::App*) { return true; });
}

// Calls `look` with the words that lead to each command that has none below, and the command.
void ForEachCommand(CLI::App& app, const Words& path,
                    const std::function<void(const Words&, CLI::App&)>& look) {
  if (CommandsOf(app).empty()) look(path, app);
  for (CLI::App* const command : CommandsOf(app)) {
    Words below = path;
    below.push_back(command->get_name());
    ForEachCommand(*command, below, look);
  }
}

CLI::App& Follow(CLI::App& root, const Words& path) {
  CLI::App* app = &root;
  for (const std::string& name : path) app = app->get_subcommand(name);
  return *app;
}

// As many words as the command needs.
Words NeededWords(const CLI::App& command) {
  Words words;
  for (const CLI::Option* const option : command.get_options()) {
    if (!option->get_positional()) continue;
    for (int i = 0; i < std::max(1, option->get_expected_min()); ++i) {
      words.push_back("word" + std::to_string(words.size()));
    }
  }
  return words;
}

Words WordsTaken(const CLI::App& command) {
  Words words;
  for (const CLI::Option* const option : command.get_options()) {
    if (!option->get_positional()) continue;
    for (const std::string& word : option->results()) {
      // (Marked still, if CLI11 stopped at an option before.)
      words.push_back(word.starts_with("=word") ? word.substr(1) : word);
    }
  }
  return words;
}

// What the options of a command hold after a line. A command of its own for each line.
class Line final {
 public:
  Line(const Words& path, Words typed)
      : application_({}, "lockstep", path.empty() ? "" : path.front()),
        command_(Follow(application_.app(), path)) {
    typed.insert(typed.begin(), path.begin(), path.end());
    std::ostringstream output;
    std::ostringstream errors;
    exit_code_ = ParseArguments(application_.app(), typed, output, errors);
    error_ = errors.str();
  }

  CLI::App& command() { return command_; }
  Words Values(const std::string& name) { return command_.get_option(name)->results(); }
  const std::string& error() const { return error_; }
  std::optional<int> exit_code() const { return exit_code_; }

 private:
  Application application_;
  CLI::App& command_;
  std::optional<int> exit_code_;
  std::string error_;
};

bool IsSwitch(const CLI::Option& option) { return option.get_items_expected_max() == 0; }

// Numbers and facts, of which an empty word is none.
bool NeedsValue(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  return type.starts_with("INT") || type.starts_with("UINT") || type.starts_with("FLOAT") ||
         type.starts_with("BOOL");
}

std::string NameOf(const CLI::Option& option) { return "--" + option.get_lnames().front(); }

void ForEachOption(const std::function<void(const Words& path, const CLI::Option& option,
                                            const Words& words)>& look) {
  Application application({});
  int count = 0;
  ForEachCommand(application.app(), {}, [&](const Words& path, CLI::App& command) {
    if (command.get_prefix_command()) return;  // its arguments are another program's
    for (const CLI::Option* const option : command.get_options()) {
      if (option->get_positional() || option == command.get_help_ptr()) continue;
      if (option->get_lnames().front() == "version") continue;
      // (AddClientFlags defines them once for all who talk to nodes.)
      if (option->get_group() == kConnectionOptions && path != Words{"get"}) continue;
      SCOPED_TRACE(testing::PrintToString(path) + " " + NameOf(*option));
      look(path, *option, NeededWords(command));
      ++count;
    }
  });
  EXPECT_GT(count, 300);  // (All were looked at.)
}

TEST(Arguments, AnEmptyValueIsAnEmptyValueOfEveryOption) {
  ForEachOption([](const Words& path, const CLI::Option& option, const Words& words) {
    Words typed = {NameOf(option) + "="};
    typed.insert(typed.end(), words.begin(), words.end());
    Line line(path, typed);
    if (IsSwitch(option) || NeedsValue(option)) {
      EXPECT_EQ(line.exit_code(), 2);
      EXPECT_NE(line.error().find(NameOf(option) + " '' is not"), std::string::npos)
          << line.error();
      return;
    }
    const size_t count = std::max(1, option.get_expected_min());
    if (count > 1) return;  // the others are the next words, as the flag's help says
    EXPECT_EQ(line.Values(NameOf(option)), Words{""});
    EXPECT_EQ(WordsTaken(line.command()), words);
  });
}

TEST(Arguments, NoOptionTakesMoreThanItsValue) {
  ForEachOption([](const Words& path, const CLI::Option& option, const Words& words) {
    Words typed = {NameOf(option)};
    Words given;
    for (int i = 0; i < option.get_expected_min() && !IsSwitch(option); ++i) given.push_back("7");
    typed.insert(typed.end(), given.begin(), given.end());
    typed.insert(typed.end(), words.begin(), words.end());
    Line line(path, typed);
    EXPECT_EQ(line.Values(NameOf(option)), IsSwitch(option) ? Words{"true"} : given);
    EXPECT_EQ(WordsTaken(line.command()), words);
  });
}

TEST(Arguments, NoOptionTakesAnotherForItsValue) {
  ForEachOption([](const Words& path, const CLI::Option& option, const Words& words) {
    Words typed = words;
    typed.push_back(NameOf(option));
    typed.push_back("--help");
    Line line(path, typed);
    EXPECT_EQ(line.exit_code(), IsSwitch(option) ? 0 : 2) << line.error();
  });
}

TEST(Arguments, ValuesThatLookLikeSomethingElseAreValues) {
  for (const std::string value :
       {"-1", "--prefix", "--", "[1,2]", "{}", "%%", "++", "=", "a=b", "get", "\n"}) {
    Line line({"kv", "put"}, {"--lease=" + value, "--", "-k", value});
    EXPECT_EQ(line.exit_code(), std::nullopt) << line.error();
    EXPECT_EQ(line.Values("--lease"), Words{value});
    EXPECT_EQ(WordsTaken(line.command()), (Words{"-k", value}));
  }
}

TEST(Arguments, TheLastOfSeveralValuesCountsAndListsGrow) {
  Line line({"kv", "get"},
            {"k", "--limit=1", "--limit", "2", "--endpoints=a:1,b:1", "--endpoints", "c:1"});
  EXPECT_EQ(line.exit_code(), std::nullopt) << line.error();
  EXPECT_EQ(line.command().get_option("--limit")->as<int>(), 2);
  EXPECT_EQ(line.Values("--endpoints"), (Words{"a:1", "b:1", "c:1"}));
}

TEST(Arguments, SwitchesAndLettersAreGos) {
  Line line({"kv", "get"}, {"-prefix=T", "--keys-only=0", "-wjson", "-5"});
  EXPECT_EQ(line.exit_code(), std::nullopt) << line.error();
  EXPECT_TRUE(line.command().get_option("--prefix")->as<bool>());
  EXPECT_FALSE(line.command().get_option("--keys-only")->as<bool>());
  EXPECT_EQ(line.Values("--write-out"), Words{"json"});
  EXPECT_EQ(WordsTaken(line.command()), Words{"-5"});
}

TEST(Arguments, FlagsMayComeBeforeTheirCommand) {
  Application application({});
  ASSERT_EQ(ParseArguments(application.app(), {"--endpoints", "a:1", "--prefix", "kv", "get", "k"}),
            std::nullopt);
  CLI::App& get = Follow(application.app(), {"kv", "get"});
  EXPECT_EQ(get.get_option("--endpoints")->results(), Words{"a:1"});
  EXPECT_EQ(WordsTaken(get), Words{"k"});
}

TEST(Arguments, WhatStandsBehindDashesIsAnotherCommandLine) {
  Line line({"watch"}, {"k", "--rev=1", "--", "echo", "--rev=2", "--", ""});
  EXPECT_EQ(line.exit_code(), std::nullopt) << line.error();
  EXPECT_EQ(line.Values(kBehindDashes), (Words{"echo", "--rev=2", "--", ""}));
  EXPECT_EQ(WordsTaken(line.command()), Words{"k"});
  EXPECT_EQ(Line({"watch"}, {"k", "--"}).error(),
            "lockstep watch: a command is missing behind --\n");
}

// What a variable or a file says of --write-out, or of any other option.
Settings Say(const std::string& name, const std::string& value) {
  return [=](const CLI::Option& option, const auto&) -> absl::StatusOr<std::optional<Setting>> {
    if (option.get_lnames().front() != name) return std::nullopt;
    return Setting{value, "THERE"};
  };
}

TEST(Arguments, SettingsFillWhatWasNotTyped) {
  const auto endpoints = [](const Words& words) {
    Application application({});
    std::ostringstream ignored;
    EXPECT_EQ(
        ParseArguments(application.app(), words, ignored, ignored, Say("endpoints", "a:1,b:1")),
        std::nullopt)
        << ignored.str();
    return Follow(application.app(), {"get"}).get_option("--endpoints")->results();
  };
  EXPECT_EQ(endpoints({"get", "k"}), (Words{"a:1", "b:1"}));
  EXPECT_EQ(endpoints({"--endpoints=c:1", "get", "k"}), Words{"c:1"});
}

TEST(Arguments, SettingsThatMakeNoSenseAreNamed) {
  for (const char* name : {"hex", "max-recv-bytes", "write-out"}) {
    Application application({});
    std::ostringstream output;
    std::ostringstream errors;
    EXPECT_EQ(ParseArguments(application.app(), {"get", "k"}, output, errors, Say(name, "so")), 2);
    EXPECT_NE(errors.str().find("from THERE"), std::string::npos) << errors.str();
    // Who asks for help gets it all the same.
    Application other({});
    EXPECT_EQ(ParseArguments(other.app(), {"get", "--help"}, output, errors, Say(name, "so")), 0);
  }
}

TEST(Arguments, WhatComesBehindSimIsTheSimulators) {
  const Words rest = {"--seeds", "5", "--", "", "-x", "help"};
  Line line({"sim"}, rest);
  EXPECT_EQ(line.exit_code(), std::nullopt) << line.error();
  EXPECT_EQ(WordsTaken(line.command()), rest);
}

TEST(Arguments, HelpForSimIsTheSimulators) {
  Application application({});
  ASSERT_EQ(ParseArguments(application.app(), {"help", "sim"}), std::nullopt);
  EXPECT_EQ(WordsTaken(Follow(application.app(), {"sim"})), Words{"--help"});
}

int RunLine(const Words& words, std::string* out, std::string* error) {
  Application application({});
  std::ostringstream output;
  std::ostringstream errors;
  const std::optional<int> code = ParseArguments(application.app(), words, output, errors);
  *out = output.str();
  *error = errors.str();
  return code.value_or(-1);
}

TEST(Arguments, HelpIsGivenHoweverItIsAskedFor) {
  std::string out;
  std::string error;
  for (const Words& words :
       {Words{"kv", "get", "--help"}, Words{"kv", "get", "-h"}, Words{"help", "kv", "get"},
        Words{"kv", "help", "get"}, Words{"kv", "get", "k", "--limit=1", "--help"}}) {
    EXPECT_EQ(RunLine(words, &out, &error), 0) << error;
    EXPECT_NE(out.find("KEY [END]"), std::string::npos) << out;
  }
  EXPECT_EQ(RunLine({"help"}, &out, &error), 0);
  EXPECT_NE(out.find("serve"), std::string::npos) << out;
  for (const Words& words : {Words{"--version"}, Words{"-v"}, Words{"serve", "--version"}}) {
    EXPECT_EQ(RunLine(words, &out, &error), 0) << error;
    EXPECT_EQ(out, VersionText() + "\n");
  }
}

TEST(Arguments, MistakesAreOneLineThatSaysWhatMayBeMeant) {
  const std::vector<std::pair<Words, std::string>> lines = {
      {{"stauts"}, "lockstep: 'stauts' is no command; did you mean 'lockstep status'?\n"},
      {{"scan", "k"}, "lockstep: 'scan' is no command; did you mean 'lockstep ranges scan'?\n"},
      {{"nonsense"}, "lockstep: 'nonsense' is no command; lockstep --help lists them\n"},
      {{"kv", "get", "--prefx"}, "lockstep kv get: '--prefx' is no flag; did you mean --prefix?\n"},
      {{"serve", "-data-dri=x"},
       "lockstep serve: '-data-dri=x' is no flag; did you mean --data-dir?\n"},
      {{"serve", "--pre-vote", "false"},
       "lockstep serve: 'false' is one word too many; write --pre-vote=false\n"},
      {{"serve", "--wal-dir", "--data-dir=x"},
       "lockstep serve: --wal-dir needs a value, but --data-dir=x follows: write --wal-dir= for an "
       "empty one, or --wal-dir=--data-dir=x\n"},
      {{"serve", "--name"}, "lockstep serve: --name needs a value\n"},
      {{"status", "--endpoints=,"}, "lockstep status: --endpoints ',' names nothing\n"},
      {{"kv"}, "lockstep kv: A subcommand is required; lockstep kv --help says more\n"},
  };
  for (const auto& [words, expected] : lines) {
    std::string out;
    std::string error;
    EXPECT_EQ(RunLine(words, &out, &error), 2);
    EXPECT_EQ(error, expected);
  }
}

}  // namespace
}  // namespace lockstep::cli
