// `lockstep audit verify`: whether somebody has changed an audit log.
#include "cli/audit_command.h"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/access/audit_chain.h"

namespace lockstep::cli {
namespace {

constexpr char kAuditFooter[] = R"(
A node started with --audit-log records who changed what in audit.log in its data directory. The
lines form a hash chain. Save the latest hash elsewhere from time to time: --known then proves
that the log was not rewritten or truncated before that line.

Examples:
  lockstep audit verify /var/lib/lockstep/n1/audit.log
  lockstep audit verify audit.log --known 5f2b...

Exit status: 0 the log is intact; 1 it was modified or cannot be read (details on standard
error); 2 usage error.)";

struct AuditFlags final {
  std::string file;
  std::string known;
};

int Fail(const std::string& text) {
  PrintError("audit verify", text);
  return kExitFailed;
}

int Verify(const AuditFlags& flags) {
  std::ifstream in(flags.file, std::ios::binary);
  if (!in) return Fail(absl::StrCat(flags.file, " cannot be read"));
  access::AuditChain chain;
  bool has_known = flags.known.empty();
  bool is_unfinished = false;
  int64_t lines = 0;
  for (std::string line; std::getline(in, line);) {
    if (in.eof()) {
      is_unfinished = true;
      break;
    }
    ++lines;
    if (!chain.Follow(line)) {
      return Fail(absl::StrCat("line ", lines, " of ", flags.file,
                               " is not what was written after the one before: it was changed, or "
                               "lines in front of it were"));
    }
    has_known |= chain.last_hash() == flags.known;
  }
  if (in.bad()) return Fail(absl::StrCat(flags.file, " cannot be read to its end"));
  if (!has_known) {
    return Fail(absl::StrCat("no line of ", flags.file, " has the hash ", flags.known,
                             ": it was written anew or cut short"));
  }
  std::printf("%lld lines are as they were written\n", static_cast<long long>(lines));
  if (lines > 0) std::printf("the last hash is %s\n", chain.last_hash().c_str());
  if (is_unfinished) {
    std::printf("behind them is an unfinished one: the node writes it now, or was killed\n");
  }
  return kExitOk;
}

}  // namespace

Command AddAuditLog(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("audit", "Verify a node's audit log");
  group->require_subcommand(1);
  CLI::App* const app = group->add_subcommand("verify", "Check the log's hash chain for tampering");
  auto flags = std::make_shared<AuditFlags>();
  app->add_option("FILE", flags->file, "A node's audit.log, or a copy")->required();
  app->add_option("--known", flags->known, "An earlier hash that the log must contain");
  app->footer(kAuditFooter);
  return {app, [flags] { return Verify(*flags); }};
}

}  // namespace lockstep::cli
