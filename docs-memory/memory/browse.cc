#include "docs-memory/memory/browse.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/tiers.h"
#include "docs-memory/memory/wording.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr int64_t kVersionsShownMax = 100;
constexpr size_t kNamesShownMax = 50;

Document DescribeVersion(const ChangeEvent& version) {
  DocumentBuilder fields;
  fields.AddAll({{"rev", version.rev.ToText()},
                 {"op", NameOfChange(version.op)},
                 {"time", Value::Date(version.time_ms)}});
  if (version.op == MutationOp::kPut) {
    const Memory memory{{version.document, {.rev = version.rev}}};
    fields.Add("text", FirstChars(memory.text(), kTextBytesMax));
    fields.AddAll(DescribeContent(memory));
    fields.Copy(version.document, "tier");
  }
  return fields.Build();
}

class NameCounts final {
 public:
  void Add(std::string_view name) {
    if (!name.empty()) ++counts_[std::string(name)];
  }
  // [{name, count}], the most frequent first.
  Value Top() const {
    std::set<std::pair<int64_t, std::string_view>> sorted;
    for (const auto& [name, count] : counts_) sorted.emplace(-count, name);
    std::vector<Document> top;
    for (const auto& [negated, name] : sorted) {
      if (top.size() < kNamesShownMax) top.push_back({{"name", name}, {"count", -negated}});
    }
    return BuildArray(top);
  }

 private:
  std::map<std::string, int64_t> counts_;
};

class Summary final {
 public:
  void Add(const Memory& memory, Tier tier) {
    ++count_;
    ++tiers_[static_cast<size_t>(tier)];
    chars_ += CountChars(memory.text());
    if (memory.CountLinks(kContradicts) > 0) ++contradicted_;
    oldest_ms_ = std::min(oldest_ms_, memory.at_ms());
    newest_ms_ = std::max(newest_ms_, memory.at_ms());
    users_.Add(memory.String("user"));
    agents_.Add(memory.String("agent"));
    const auto length = memory.stored.document.Find("vectorLength");
    if (length && length->is(Type::kInt32)) vector_lengths_.insert(length->int32());
    const auto tags = memory.stored.document.Find("tags");
    if (!tags || !tags->is(Type::kArray)) return;
    ElementReader reader(*tags);
    for (Element tag; reader.Next(&tag);) {
      if (tag.value.is(Type::kString)) tags_.Add(tag.value.string());
    }
  }

  Document ToDocument() const {
    DocumentBuilder tiers;
    for (const Tier tier : kTiers) tiers.Add(TierName(tier), tiers_[static_cast<size_t>(tier)]);
    return {{"count", count_},
            {"chars", chars_},
            {"tiers", tiers.Build()},
            {"tags", tags_.Top()},
            {"users", users_.Top()},
            {"agents", agents_.Top()},
            {"vectorLengths", BuildArray(vector_lengths_)},
            {"contradicted", contradicted_},
            {"oldest", count_ == 0 ? Value() : Value::Date(oldest_ms_)},
            {"newest", count_ == 0 ? Value() : Value::Date(newest_ms_)}};
  }

 private:
  int64_t count_ = 0;
  int64_t chars_ = 0;
  int64_t contradicted_ = 0;
  int64_t oldest_ms_ = INT64_MAX;
  int64_t newest_ms_ = INT64_MIN;
  int64_t tiers_[std::size(kTiers)] = {};
  NameCounts tags_;
  NameCounts users_;
  NameCounts agents_;
  std::set<int32_t> vector_lengths_;
};

}  // namespace

absl::StatusOr<Document> SearchMemories(Fiber& fiber, const MemoryView& view,
                                        const SearchRequest& request) {
  RETURN_IF_ERROR(request.budget.Check());
  FindOptions options{.skip = request.skip, .limit = request.budget.items + 1};
  if (request.search.empty()) options.sort = {{"at", -1}};
  ASSIGN_OR_RETURN(auto found, view.Find(fiber, request.filter, request.search, options));
  RETURN_IF_ERROR(view.Annotate(fiber, found));
  ResultList results(request.budget, view.now_ms);
  size_t added = 0;
  while (added < found.size() && results.Add(found[added])) ++added;
  return Document{
      {"results", results.ToArray()}, {"chars", results.chars()}, {"more", added < found.size()}};
}

absl::StatusOr<std::vector<ChangeEvent>> VersionsInScope(Fiber& fiber, const MemoryView& view,
                                                         ValueRef id) {
  ASSIGN_OR_RETURN(auto all, HistoryOf(fiber, *view.state, view.collection, id));
  std::vector<ChangeEvent> versions;
  bool is_in_scope = false;  // a deletion belongs to the scope of the version before it
  for (ChangeEvent& version : all) {
    if (version.op == MutationOp::kPut) is_in_scope = view.scope.Contains(version.document);
    if (is_in_scope) versions.push_back(std::move(version));
  }
  if (!versions.empty()) return versions;
  // The memory may be older than the history.
  ASSIGN_OR_RETURN(const auto current, view.Get(fiber, id));
  if (current) {
    ChangeEvent& version = versions.emplace_back();
    version.rev = current->stored.meta.rev;
    version.time_ms = current->stored.meta.updated_ms;
    version.document = current->stored.document;
  }
  return versions;
}

absl::StatusOr<Document> DescribeHistory(Fiber& fiber, const MemoryView& view, ValueRef id,
                                         int64_t limit) {
  if (limit < 1 || limit > kVersionsShownMax)
    return Error(ErrorCode::kCommand, "limit", std::to_string(limit), "must be from 1 to 100");
  ASSIGN_OR_RETURN(auto versions, VersionsInScope(fiber, view, id));
  if (versions.empty()) return NoSuchMemory(id);
  std::vector<Document> shown;
  for (; !versions.empty() && std::ssize(shown) < limit; versions.pop_back())
    shown.push_back(DescribeVersion(versions.back()));
  return Document{{"versions", BuildArray(shown)}, {"more", !versions.empty()}};
}

absl::StatusOr<Document> Summarize(Fiber& fiber, const MemoryView& view) {
  Summary summary;
  RETURN_IF_ERROR(view.ForEach(fiber, {}, "", {}, [&](Memory memory) {
    absl::Status status = view.Annotate(fiber, {&memory, 1});
    summary.Add(memory, TierOf(memory, view.now_ms));
    return status;
  }));
  return summary.ToDocument();
}

}  // namespace lockstep::docs::memory
