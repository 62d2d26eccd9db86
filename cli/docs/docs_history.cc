// `lockstep docs history|violations`: versions of a document, and documents that break rules.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_command.h"
#include "cli/table.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/store/collection.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using docs::Document;
using docs::Value;

struct HistoryFlags final {
  DocsFlags docs;
  std::string collection;
  std::string id;
  std::vector<std::string> diff;
  uint64_t limit = 100;
};

absl::Status ShowDiff(Fiber& fiber, const docs::ReadState& state, const HistoryFlags& flags) {
  const auto from = docs::Revision::FromText(flags.diff[0]);
  const auto to = docs::Revision::FromText(flags.diff[1]);
  if (!from || !to) return absl::InvalidArgumentError("--diff needs two revisions");
  ASSIGN_OR_RETURN(const Document diff, docs::DiffVersions(fiber, state, flags.collection,
                                                           DocsIdOf(flags.id), *from, *to));
  std::printf("%s\n", docs::ToJson(diff).c_str());
  return absl::OkStatus();
}

absl::Status History(const HistoryFlags& flags) {
  return ReadDocs(flags.docs, [&](Fiber& fiber, const docs::ReadState& state) -> absl::Status {
    if (!flags.diff.empty()) return ShowDiff(fiber, state, flags);
    ASSIGN_OR_RETURN(const auto versions,
                     docs::HistoryOf(fiber, state, flags.collection, DocsIdOf(flags.id)));
    std::vector<std::vector<std::string>> rows;
    for (const docs::ChangeEvent& version : versions) {
      const Document line{{"rev", Value(version.rev.ToText())},
                          {"sequence", Value(static_cast<int64_t>(version.sequence))},
                          {"time", Value::Date(version.time_ms)},
                          {"op", Value(NameOfChange(version.op))},
                          {"doc", Value(version.document)}};
      if (flags.docs.format == "json") std::printf("%s\n", docs::ToJson(line).c_str());
      rows.push_back({version.rev.ToText(), absl::StrCat(version.sequence),
                      NameOfChange(version.op), docs::ToJson(version.document)});
    }
    if (flags.docs.format == "table")
      std::printf("%s", FormatTable({"REVISION", "SEQUENCE", "OP", "DOCUMENT"}, rows).c_str());
    return absl::OkStatus();
  });
}

absl::Status Violations(const HistoryFlags& flags) {
  return ReadDocs(flags.docs, [&](Fiber& fiber, const docs::ReadState& state) -> absl::Status {
    std::vector<std::vector<std::string>> rows;
    std::string lines;
    for (const auto& [name, info] : state.catalog->collections) {
      if (!flags.collection.empty() && name != flags.collection) continue;
      ASSIGN_OR_RETURN(const auto all, docs::ReadViolations(fiber, state, name, flags.limit));
      for (const docs::Violation& violation : all) {
        const std::string why(violation.why.message());
        const Document line{
            {"collection", Value(name)}, {"id", violation.id}, {"violates", Value(why)}};
        lines += docs::ToJson(line) + "\n";
        rows.push_back({name, docs::ToText(violation.id), why});
      }
    }
    if (flags.docs.format == "table") lines = FormatTable({"COLLECTION", "ID", "VIOLATES"}, rows);
    std::printf("%s", lines.c_str());
    return absl::OkStatus();
  });
}

}  // namespace

std::vector<Command> AddDocsHistory(CLI::App& docs) {
  std::vector<Command> commands;
  const auto history_flags = std::make_shared<HistoryFlags>();
  CLI::App* const history =
      docs.add_subcommand("history", "List the retained versions of a document, oldest first");
  AddDocsDirectory(*history, history_flags->docs);
  AddDocsFormat(*history, history_flags->docs, {"table", "json"});
  history->add_option("COLLECTION", history_flags->collection, "Collection name")->required();
  history->add_option("ID", history_flags->id, "Document _id, as JSON or a plain string")
      ->required();
  history
      ->add_option("--diff", history_flags->diff,
                   "Print the difference between two revisions as an update")
      ->expected(2);
  commands.push_back({history, [=] { return FinishDocs("history", History(*history_flags)); }});

  const auto flags = std::make_shared<HistoryFlags>();
  CLI::App* const violations = docs.add_subcommand(
      "violations", "List documents that violate a schema or an index constraint");
  AddDocsDirectory(*violations, flags->docs);
  AddDocsFormat(*violations, flags->docs, {"table", "json"});
  violations->add_option("COLLECTION", flags->collection, "Check only this collection");
  violations->add_option("--limit", flags->limit, "Maximum number of results per collection")
      ->capture_default_str();
  commands.push_back({violations, [=] { return FinishDocs("violations", Violations(*flags)); }});
  return commands;
}

}  // namespace lockstep::cli
