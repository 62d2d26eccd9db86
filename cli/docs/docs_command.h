// What the commands below `lockstep docs` have in common.
#ifndef LOCKSTEP_CLI_DOCS_DOCS_COMMAND_H_
#define LOCKSTEP_CLI_DOCS_DOCS_COMMAND_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/command.h"
#include "cli/progress_bar.h"
#include "docs-memory/blocking/blocking_store.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockstep::cli {

// Where a store is and how it is opened.
struct DocsFlags final {
  std::string directory;
  std::string passphrase_file;  // empty: LOCKSTEP_DOCS_PASSPHRASE, if it is set
  std::string format = "table";
  bool ignores_log = false;
};

void AddDocsDirectory(CLI::App& app, DocsFlags& flags);
void AddDocsFormat(CLI::App& app, DocsFlags& flags, std::vector<std::string> formats);
// The first line of a file, without its end; "-" is standard input. INVALID_ARGUMENT.
absl::StatusOr<std::string> ReadFirstLine(const std::string& file);
// The same; INVALID_ARGUMENT also if it is empty.
absl::StatusOr<std::string> ReadPassphrase(const std::string& file);
// Before a store is sealed with it. INVALID_ARGUMENT: it begins with a byte-order mark.
absl::Status CheckNewPassphrase(const std::string& passphrase);
absl::StatusOr<docs::BlockingOptions> DocsOptionsOf(const DocsFlags& flags);

// Opens what `docs init` made, to write. NOT_FOUND: nobody did.
absl::StatusOr<std::unique_ptr<docs::BlockingStore>> OpenDocs(const DocsFlags& flags,
                                                              bool audit = false);
// Shows a store, and changes nothing. `read` runs again if the process that serves the store ends,
// so it must print only after its last read.
absl::Status ReadDocs(const DocsFlags& flags,
                      const std::function<absl::Status(Fiber&, const docs::ReadState&)>& read);
// An _id as typed: Extended JSON, or else a string.
docs::Value DocsIdOf(const std::string& word);

// Prints what went wrong, if something did. What the user asked for makes no sense: kExitUsage.
int FinishDocs(const char* what, const absl::Status& status);
// An option or argument that takes JSON, and knows whether it was given.
CLI::Option* AddJson(CLI::App& app, const char* name, std::optional<std::string>& json,
                     const char* about);
// The document that it says; one without fields if it was not given. Empty text is an error, since
// what a shell makes of an unset variable must not mean everything.
absl::StatusOr<docs::Document> ParseJsonFlag(const char* flag,
                                             const std::optional<std::string>& json);

// Commands that only read, and those that write.
std::vector<Command> AddDocsReaders(CLI::App& docs);
std::vector<Command> AddDocsWriters(CLI::App& docs);
Command AddDocsImport(CLI::App& docs);
// ... of single documents.
std::vector<Command> AddDocsHistory(CLI::App& docs);
std::vector<Command> AddDocsEditors(CLI::App& docs);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DOCS_DOCS_COMMAND_H_
