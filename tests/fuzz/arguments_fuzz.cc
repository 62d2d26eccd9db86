// A command line, one word a line: no words end the process, and whatever is given to an option or
// behind "--" arrives as it was typed.
#include <CLI/CLI.hpp>
#include <cstdint>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "framework/arguments/arguments.h"
#include "framework/base/check.h"

namespace {

using Words = std::vector<std::string>;

// A command with an option of each kind.
struct Program final {
  Program() {
    app.require_subcommand(1);
    app.set_version_flag("-v,--version", "1");
    CLI::App* const group = app.add_subcommand("group");
    group->require_subcommand(1);
    CLI::App* const command = group->add_subcommand("command");
    command->add_option("words", words);
    command->add_option("-t,--text", text);
    command->add_option("--list", list)->delimiter(',');
    command->add_option("--pair", pair)->expected(2);
    command->add_option("--number", number);
    command->add_flag("-s,--switch", is_on);
    app.add_subcommand("other")->prefix_command();
  }

  std::optional<int> Parse(const Words& typed) {
    std::ostringstream nowhere;
    return lockstep::cli::ParseArguments(app, typed, nowhere, nowhere);
  }

  CLI::App app;
  Words words;
  std::string text;
  Words list;
  Words pair;
  int64_t number = 0;
  bool is_on = false;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const Words typed = absl::StrSplit(std::string(reinterpret_cast<const char*>(data), size), '\n');
  const std::optional<int> code = Program().Parse(typed);
  CHECK(!code || *code == 0 || *code == 2);

  Program program;
  Words line = {"group", "command", "--text=" + typed.front(), "--pair=" + typed.front(),
                "x",     "--"};
  line.insert(line.end(), typed.begin(), typed.end());
  CHECK(!program.Parse(line));
  CHECK(program.text == typed.front());
  CHECK(program.pair == (Words{typed.front(), "x"}));
  CHECK(program.words == typed);
  CHECK(program.list.empty() && !program.is_on && program.number == 0);
  return 0;
}
