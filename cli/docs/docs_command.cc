#include "cli/docs/docs_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/docs/docs_hub.h"
#include "cli/docs/docs_memory.h"
#include "cli/docs/docs_queries.h"
#include "docs-memory/blocking/offline_read.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

constexpr char kDocsFooter[] = R"(
Examples:
  lockstep docs init data/memory
  lockstep docs import data/memory facts facts.jsonl
  lockstep docs index data/memory facts '{"text": "text"}'
  lockstep docs find data/memory facts '{"$text": {"$search": "green tea"}}' --limit 5
  lockstep docs export data/memory facts -o facts.jsonl
  lockstep docs doctor data/memory

An encrypted store needs its passphrase: the first line of --passphrase-file (- for standard
input), or the variable LOCKSTEP_DOCS_PASSPHRASE. It cannot be an argument, which other users
could see.

Exit status: 0 success; 1 failure, or doctor found corruption; 2 usage error or invalid input.)";

}  // namespace

void AddDocsDirectory(CLI::App& app, DocsFlags& flags) {
  app.add_option("DIR", flags.directory, "The store's directory")->required();
  app.add_option("--passphrase-file", flags.passphrase_file,
                 "File with the passphrase of an encrypted store (-: standard input)");
}

void AddDocsFormat(CLI::App& app, DocsFlags& flags, std::vector<std::string> formats) {
  flags.format = formats[0];
  app.add_option("-w,--write-out", flags.format, "Output format")
      ->check(CLI::IsMember(std::move(formats)))
      ->capture_default_str();
}

absl::StatusOr<std::string> ReadFirstLine(const std::string& file) {
  std::string line;
  if (file == "-") {
    std::getline(std::cin, line);
  } else {
    std::ifstream in(file);
    if (!in) return absl::InvalidArgumentError(file + ": cannot be read");
    std::getline(in, line);
  }
  if (!line.empty() && line.back() == '\r') line.pop_back();
  return line;
}

absl::StatusOr<std::string> ReadPassphrase(const std::string& file) {
  ASSIGN_OR_RETURN(std::string line, ReadFirstLine(file));
  if (line.empty()) return absl::InvalidArgumentError(file + ": no passphrase in its first line");
  return line;
}

absl::Status CheckNewPassphrase(const std::string& passphrase) {
  for (const char* const mark : {"\xef\xbb\xbf", "\xff\xfe", "\xfe\xff"}) {
    if (!absl::StartsWith(passphrase, mark)) continue;
    return absl::InvalidArgumentError(
        "the file of the passphrase begins with a byte-order mark, which nobody could type: save "
        "it "
        "as UTF-8 without one");
  }
  return absl::OkStatus();
}

absl::StatusOr<docs::BlockingOptions> DocsOptionsOf(const DocsFlags& flags) {
  docs::BlockingOptions options;
  options.ignores_log = flags.ignores_log;
  if (!flags.passphrase_file.empty()) {
    absl::StatusOr<std::string> passphrase = ReadPassphrase(flags.passphrase_file);
    if (!passphrase.ok()) return passphrase.status();
    options.passphrase = *std::move(passphrase);
  } else if (const char* const variable = std::getenv("LOCKSTEP_DOCS_PASSPHRASE")) {
    options.passphrase = variable;
  }
  return options;
}

absl::StatusOr<std::unique_ptr<docs::BlockingStore>> OpenDocs(const DocsFlags& flags, bool audit) {
  std::error_code error;
  if (!std::filesystem::exists(flags.directory + "/rows", error)) {
    return absl::NotFoundError(
        absl::StrCat(flags.directory, " holds no store of documents: see docs init"));
  }
  ASSIGN_OR_RETURN(docs::BlockingOptions options, DocsOptionsOf(flags));
  options.store.audit = audit;
  return docs::BlockingStore::Open(flags.directory, options);
}

absl::Status ReadDocs(const DocsFlags& flags,
                      const std::function<absl::Status(Fiber&, const docs::ReadState&)>& read) {
  ASSIGN_OR_RETURN(const docs::BlockingOptions options, DocsOptionsOf(flags));
  return docs::ReadStore(
      flags.directory, options, docs::AfterTakeover::kReadAgain,
      [&](Fiber& fiber, const docs::ShownStore& store) { return read(fiber, *store.state); });
}

docs::Value DocsIdOf(const std::string& word) {
  return docs::ValueFromJson(word).value_or(docs::Value(word));
}

int FinishDocs(const char* what, const absl::Status& status) {
  if (status.ok()) return kExitOk;
  PrintError(absl::StrCat("docs ", what), std::string(status.message()));
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailed;
}

CLI::Option* AddJson(CLI::App& app, const char* name, std::optional<std::string>& json,
                     const char* about) {
  return app.add_option_function<std::string>(
      name, [&json](const std::string& given) { json = given; }, about);
}

absl::StatusOr<docs::Document> ParseJsonFlag(const char* flag,
                                             const std::optional<std::string>& json) {
  if (!json) return docs::Document();
  if (json->find_first_not_of(" \t\r\n") == std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat(flag,
                     ": the text is empty (a variable that is not set?); {} is a document "
                     "without fields, and as a filter means all"));
  }
  absl::StatusOr<docs::Document> document = docs::FromJson(*json);
  if (document.ok()) return document;
  return absl::InvalidArgumentError(absl::StrCat(flag, ": ", document.status().message()));
}

std::vector<Command> AddDocs(CLI::App& root) {
  CLI::App* const app =
      root.add_subcommand("docs", "Document stores, agent memory, the MCP server and the sync hub");
  app->require_subcommand(1);
  app->footer(kDocsFooter);
  std::vector<Command> commands = AddDocsReaders(*app);
  for (Command& command : AddDocsWriters(*app)) commands.push_back(std::move(command));
  for (Command& command : AddDocsQueries(*app)) commands.push_back(std::move(command));
  for (Command& command : AddDocsHistory(*app)) commands.push_back(std::move(command));
  for (Command& command : AddDocsEditors(*app)) commands.push_back(std::move(command));
  for (Command& command : AddDocsHub(*app)) commands.push_back(std::move(command));
  for (Command& command : AddDocsMemory(*app)) commands.push_back(std::move(command));
  return commands;
}

}  // namespace lockstep::cli
