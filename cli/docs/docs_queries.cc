#include "cli/docs/docs_queries.h"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/store/aggregation.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

struct QueryFlags final {
  DocsFlags docs;
  std::string collection;
  std::string pipeline;
  std::string field;
  std::optional<std::string> filter;
  docs::PipelineLimits limits;
};

absl::Status PrintJsonLine(const QueryFlags& flags, docs::ValueRef value) {
  std::string line;
  if (flags.docs.format == "canonical") {
    docs::AppendCanonicalJson(value, line);
  } else {
    line = docs::ToText(value);
  }
  if (std::puts(line.c_str()) != EOF) return absl::OkStatus();
  return absl::UnavailableError("cannot write to standard output");
}

absl::Status QueryStore(
    const QueryFlags& flags,
    const std::function<absl::Status(Fiber&, docs::ReadStateRef, int64_t now_ms)>& query) {
  RETURN_IF_ERROR(ReadDocs(flags.docs, [&](Fiber& fiber, const docs::ReadState& state) {
    return query(fiber, std::make_shared<docs::ReadState>(state), absl::ToUnixMillis(absl::Now()));
  }));
  if (std::fflush(stdout) == 0) return absl::OkStatus();
  return absl::UnavailableError("cannot write to standard output");
}

absl::StatusOr<std::vector<docs::Document>> ParseStages(const std::string& json) {
  constexpr char kUsage[] = R"(PIPELINE is an array of stages, such as [{"$count": "n"}])";
  const auto list = docs::ValueFromJson(json);
  if (!list.ok())
    return absl::InvalidArgumentError(absl::StrCat(list.status().message(), "; ", kUsage));
  if (list->type() != docs::Type::kArray) return absl::InvalidArgumentError(kUsage);
  std::vector<docs::Document> stages;
  docs::ElementReader reader(list->ref());
  for (docs::Element stage; reader.Next(&stage);) {
    if (!stage.value.is(docs::Type::kDocument)) return absl::InvalidArgumentError(kUsage);
    stages.push_back(docs::Document::FromBytes(std::string(stage.value.bytes)));
  }
  return stages;
}

absl::Status PrintAggregate(const QueryFlags& flags) {
  ASSIGN_OR_RETURN(const auto stages, ParseStages(flags.pipeline));
  bool has_printed = false;
  return QueryStore(
      flags, [&](Fiber& fiber, docs::ReadStateRef state, int64_t now_ms) -> absl::Status {
        // A second attempt would print results twice.
        if (has_printed)
          return absl::UnavailableError(
              "the process that served the store has ended: run the command again");
        ASSIGN_OR_RETURN(const auto results, docs::Aggregate(std::move(state), flags.collection,
                                                             stages, now_ms, flags.limits));
        for (;; has_printed = true) {
          ASSIGN_OR_RETURN(const auto result, results->Next(fiber));
          if (!result) return absl::OkStatus();
          RETURN_IF_ERROR(PrintJsonLine(flags, result->ref()));
        }
      });
}

absl::Status PrintCount(const QueryFlags& flags) {
  ASSIGN_OR_RETURN(const docs::Document filter, ParseJsonFlag("FILTER", flags.filter));
  return QueryStore(
      flags, [&](Fiber& fiber, docs::ReadStateRef state, int64_t now_ms) -> absl::Status {
        ASSIGN_OR_RETURN(
            const uint64_t count,
            docs::CountDocuments(fiber, std::move(state), flags.collection, filter, now_ms));
        return PrintJsonLine(flags, docs::Value(static_cast<int64_t>(count)));
      });
}

absl::Status PrintDistinct(const QueryFlags& flags) {
  ASSIGN_OR_RETURN(const docs::Document filter, ParseJsonFlag("FILTER", flags.filter));
  return QueryStore(
      flags, [&](Fiber& fiber, docs::ReadStateRef state, int64_t now_ms) -> absl::Status {
        ASSIGN_OR_RETURN(const auto values,
                         docs::DistinctValues(fiber, std::move(state), flags.collection,
                                              flags.field, filter, now_ms));
        for (const docs::Value& value : values) RETURN_IF_ERROR(PrintJsonLine(flags, value));
        return absl::OkStatus();
      });
}

}  // namespace

std::vector<Command> AddDocsQueries(CLI::App& docs) {
  std::vector<Command> commands;
  const auto flags = std::make_shared<QueryFlags>();
  const auto add = [&](const char* name, const char* about,
                       absl::Status (*run)(const QueryFlags&)) {
    CLI::App* const app = docs.add_subcommand(name, about);
    AddDocsDirectory(*app, flags->docs);
    app->add_option("COLLECTION", flags->collection, "The collection to read")->required();
    commands.push_back({app, [=] { return FinishDocs(name, run(*flags)); }});
    return app;
  };
  CLI::App* const aggregate = add("aggregate", "Group, join and reshape documents", PrintAggregate);
  aggregate->add_option("PIPELINE", flags->pipeline, "An array of stages, in Extended JSON")
      ->required();
  aggregate
      ->add_option("--memory-bytes-max", flags->limits.memory_bytes,
                   "Memory limit for all stages, in bytes")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  aggregate
      ->add_option("--work-steps-max", flags->limits.work_steps,
                   "Work limit for the pipeline, in steps")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  CLI::App* const count = add("count", "Count documents that match a filter", PrintCount);
  CLI::App* const distinct = add("distinct", "List the distinct values of a field", PrintDistinct);
  distinct->add_option("FIELD", flags->field, "A path such as pets.kind")->required();
  for (CLI::App* const app : {count, distinct})
    AddJson(*app, "FILTER", flags->filter, "Filter in Extended JSON (default: all documents)");
  for (CLI::App* const app : {aggregate, distinct})
    AddDocsFormat(*app, flags->docs, {"json", "canonical"});
  return commands;
}

}  // namespace lockstep::cli
