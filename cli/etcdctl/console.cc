#include "cli/etcdctl/console.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/keyspace.h"
#include "cli/table.h"

namespace lockstep::cli {
namespace {

// The partitions have the users and the members of main.
bool ServesPartitionsThroughMain(std::string_view command) {
  constexpr std::string_view kGroups[] = {"auth", "user", "role", "member", "endpoint"};
  return std::ranges::count(kGroups, command.substr(0, command.find(' '))) != 0;
}

}  // namespace

std::string Manner::Variable(std::string_view name) const {
  for (const std::string& entry : environment) {
    if (entry.size() > name.size() && entry[name.size()] == '=' &&
        entry.compare(0, name.size(), name) == 0) {
      return entry.substr(name.size() + 1);
    }
  }
  return "";
}

Console::Console(const Manner& manner, std::string command, const CommonFlags& flags)
    : manner_(manner), command_(std::move(command)), flags_(flags) {}

std::string Console::Shown(std::string_view bytes) const {
  if (!is_hex()) return std::string(bytes);
  std::string text;
  for (const char c : bytes) {
    absl::StrAppendFormat(&text, "\\x%02x", static_cast<unsigned char>(c));
  }
  return text;
}

int Console::Run(const std::function<int(Fiber&, Client&)>& work,
                 server::Interrupts interrupts) const {
  ClientOptions options = flags_.client;
  options.names_endpoints = !manner_.is_etcdctl;
  if (flags_.keyspace != kPartitionsKeyspace || !ServesPartitionsThroughMain(command_)) {
    const int entered = EnterEtcdKeyspace(command_, flags_.keyspace, options);
    if (entered != kExitOk) return exit_code(static_cast<ExitCode>(entered));
  }
  const absl::StatusOr<int> code = WithClient(options, interrupts, work);
  return code.ok() ? *code : Fail(kExitUsage, std::string(code.status().message()));
}

std::string Console::Rows(const std::vector<std::string>& header,
                          const std::vector<std::vector<std::string>>& rows) const {
  if (form() == "table") return FormatTable(header, rows);
  std::string text;
  for (const auto& row : rows) absl::StrAppend(&text, absl::StrJoin(row, ", "), "\n");
  return text;
}

void Console::WriteJson(const std::string& json) const {
  // As Go does, so that the line can stand in a web page.
  WriteOutput(absl::StrReplaceAll(json, {{"<", "\\u003c"},
                                         {">", "\\u003e"},
                                         {"&", "\\u0026"},
                                         {"\u2028", "\\u2028"},
                                         {"\u2029", "\\u2029"}}) +
              "\n");
}

void Console::Note(const std::string& text) const {
  std::fprintf(stderr, "%s\n", ForTerminal(text).c_str());
}

void Console::Progress(const std::string& text) const {
  if (isatty(STDERR_FILENO) != 0) std::fprintf(stderr, "\r\033[K%s", text.c_str());
}

int Console::exit_code(ExitCode code) const {
  if (!manner_.is_etcdctl) return code;
  constexpr int kBadArguments = 128;
  return code == kExitUsage ? kBadArguments : code == kExitOk ? 0 : 1;
}

int Console::Fail(ExitCode code, const std::string& text) const {
  if (manner_.is_etcdctl) {
    Note("Error: " + text);
  } else {
    PrintError(command_, text);
  }
  return exit_code(code);
}

int Console::Fail(const absl::Status& status) const {
  const ExitCode code = absl::IsUnavailable(status)       ? kExitUnreachable
                        : absl::IsInvalidArgument(status) ? kExitUsage
                                                          : kExitFailed;
  return Fail(code, std::string(status.message()));
}

}  // namespace lockstep::cli
