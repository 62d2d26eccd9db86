// `lockstep new`: writes examples/counter under another name.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "cli/command.h"
#include "cli/printed_text.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "server/config/service_plan.h"

namespace lockstep::cli {
namespace {

constexpr char kNewFooter[] = R"(
The project is a replicated counter with server, client, simulation test and CI workflow. It needs
the installed CMake package (liblockstep-dev).

Examples:
  lockstep new jobs
  cd jobs && cmake -B build && cmake --build build && ctest --test-dir build

Exit status: 0 done; 1 the directory is not empty or cannot be written; 2 bad name.)";

// The name becomes a C++ namespace and a CMake target. These are keywords, likely names of the C
// library, namespaces of our dependencies, CMake's own targets, and the example's messages.
constexpr char kTakenProjectNames[] =
    " alignas alignof and asm auto bool break case catch char class concept const constexpr "
    "continue default delete do double else enum explicit export extern false float for friend "
    "goto if inline int long mutable namespace new not operator or private protected public "
    "register requires return short signed sizeof static struct switch template this throw true "
    "try typedef typename union unsigned using virtual void volatile while xor "
    "abort access alarm clock close exit free index kill link linux log main open pause pipe rand "
    "random read remove rename round select signal sleep stat sync system time unix wait write "
    "absl boost google lockstep std testing all clean help install package test amount name ";

struct ProjectFile final {
  const char* name;
  const char* text;
};

std::vector<ProjectFile> CounterFiles() {
  return {
#include "cli/counter_files.inc"
  };
}

absl::Status CheckProjectName(const std::string& name) {
  const bool is_identifier =
      !name.empty() && absl::ascii_islower(name.front()) &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string::npos;
  if (!is_identifier) {
    return absl::InvalidArgumentError(
        "'" + name +
        "' is not a valid name: start with a lowercase letter, then use a-z, 0-9, - and _");
  }
  if (!absl::StrContains(kTakenProjectNames, " " + name + " "))
    return server::CheckServiceName(name);
  return absl::InvalidArgumentError(absl::StrCat(
      "'", name, "' is taken by C++, CMake, a library or the example: try ", name, "_service"));
}

std::string WithProjectName(const char* text, const std::string& name) {
  std::string camel;
  for (const absl::string_view word : absl::StrSplit(name, '_', absl::SkipEmpty())) {
    absl::StrAppend(&camel, absl::AsciiStrToUpper(word.substr(0, 1)), word.substr(1));
  }
  return absl::StrReplaceAll(
      text, {{"counter", name}, {"Counter", camel}, {"COUNTER", absl::AsciiStrToUpper(name)}});
}

absl::Status WriteProject(std::filesystem::path directory) {
  if (!directory.has_filename()) directory = directory.parent_path();
  std::string name = directory.filename();
  std::ranges::replace(name, '-', '_');
  RETURN_IF_ERROR(CheckProjectName(name));
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error || !std::filesystem::is_empty(directory, error)) {
    return absl::FailedPreconditionError(
        absl::StrCat(directory.string(), ": ",
                     error ? error.message() : "the directory is not empty; choose another name"));
  }
  for (const ProjectFile& file : CounterFiles()) {
    const std::string path = directory / WithProjectName(file.name, name);
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), error);
    RETURN_IF_ERROR(disk::CreateTextFileBlocking(path, WithProjectName(file.text, name),
                                                 disk::Secrecy::kPublic));
    WriteOutput("created " + path + "\n");
  }
  WriteOutput(
      "next, in that directory: cmake -B build && cmake --build build && ctest --test-dir build\n");
  return absl::OkStatus();
}

}  // namespace

Command AddNew(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("new", "Create a project for a replicated service");
  const auto directory = std::make_shared<std::string>();
  app->add_option("NAME", *directory, "The new directory; its last part names the service")
      ->required();
  app->footer(kNewFooter);
  return {app, [directory] {
            const absl::Status written = WriteProject(*directory);
            if (written.ok()) return kExitOk;
            PrintError("new", std::string(written.message()));
            return absl::IsInvalidArgument(written) ? kExitUsage : kExitFailed;
          }};
}

}  // namespace lockstep::cli
