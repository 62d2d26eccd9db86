#include "docs-memory/memory/browse.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/caller_filter.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/shortlist.h"
#include "docs-memory/memory/tiers.h"
#include "docs-memory/memory/wording.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

constexpr int64_t kVersionsShownMax = 100;
constexpr size_t kNamesShownMax = 50;
constexpr limits::Tunable<size_t> kSummaryBatch{"memory.summary_batch", 256, 1, 4};

Document DescribeVersion(const MemoryView& view, const ChangeEvent& version) {
  DocumentBuilder fields;
  fields.AddAll({{"rev", version.rev.ToText()},
                 {"op", NameOfChange(version.op)},
                 {"time", Value::Date(version.time_ms)}});
  if (version.op == MutationOp::kPut) {
    const Memory memory{.stored = {version.document, {.rev = version.rev}}, .zone = view.zone};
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

// For a filter that an index of the store may answer, such as a list of ids.
absl::StatusOr<std::vector<std::string>> ListNewestMatching(Fiber& fiber, const MemoryView& view,
                                                            const CallerFilter& filter) {
  std::set<std::pair<int64_t, std::string>> sorted;
  RETURN_IF_ERROR(filter.ForEach(fiber, view, [&](const Memory& memory) {
    sorted.emplace(-memory.at_ms(), KeyOf(memory.id()));
    return absl::OkStatus();
  }));
  std::vector<std::string> ids;
  ids.reserve(sorted.size());
  for (const auto& [negated_ms, id] : sorted) ids.push_back(id);
  return ids;
}

// One more than the budget allows, to show whether there are more.
absl::StatusOr<std::vector<Memory>> FindPage(Fiber& fiber, const MemoryView& view,
                                             const SearchRequest& request) {
  if (request.skip < 0) return Error(ErrorCode::kQuery, "skip", "", "may not be negative");
  ASSIGN_OR_RETURN(const auto filter, CallerFilter::Parse(view, request.filter, request.search));
  const auto wanted = static_cast<size_t>(request.budget.items + 1);
  for (size_t count = static_cast<size_t>(request.skip) + wanted;; count *= 16) {
    std::vector<std::string> ids;
    if (request.search.empty() && !request.filter.empty()) {
      ASSIGN_OR_RETURN(ids, ListNewestMatching(fiber, view, filter));
    } else {
      RETURN_IF_ERROR(ReadIndex(fiber, view, [&](const IndexReader& index) {
        ids = ListIds(index, filter.text(), count, view.zone.get());
      }));
    }
    std::vector<Memory> page;
    int64_t skip = request.skip;
    for (const std::string& id : ids) {
      ASSIGN_OR_RETURN(auto memory, view.GetByIdKey(fiber, id));
      if (!memory || !filter.Matches(*memory) || skip-- > 0) continue;
      page.push_back(*std::move(memory));
      if (page.size() == wanted) return page;
    }
    if (ids.size() < count) return page;
  }
}

}  // namespace

absl::StatusOr<Document> SearchMemories(Fiber& fiber, const MemoryView& view,
                                        const SearchRequest& request) {
  RETURN_IF_ERROR(request.budget.Check());
  ASSIGN_OR_RETURN(auto found, FindPage(fiber, view, request));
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

absl::StatusOr<Value> ResolveId(Fiber& fiber, const MemoryView& view, ValueRef id) {
  const auto spelled = id.is(Type::kString) ? IdSpelledBy(id.string()) : std::nullopt;
  if (!spelled) return Value(id);
  // History counts, so that forgetting "7" twice does not go on to forget 7.
  for (const ValueRef form : {id, spelled->ref()}) {
    ASSIGN_OR_RETURN(const auto versions, VersionsInScope(fiber, view, form));
    if (!versions.empty()) return Value(form);
  }
  return Value(id);
}

absl::StatusOr<Document> DescribeHistory(Fiber& fiber, const MemoryView& view, ValueRef id,
                                         int64_t limit) {
  if (limit < 1 || limit > kVersionsShownMax)
    return Error(ErrorCode::kCommand, "limit", std::to_string(limit), "must be from 1 to 100");
  ASSIGN_OR_RETURN(auto versions, VersionsInScope(fiber, view, id));
  if (versions.empty()) return NoSuchMemory(id);
  std::vector<Document> shown;
  for (; !versions.empty() && std::ssize(shown) < limit; versions.pop_back())
    shown.push_back(DescribeVersion(view, versions.back()));
  return Document{{"versions", BuildArray(shown)}, {"more", !versions.empty()}};
}

absl::StatusOr<Document> Summarize(Fiber& fiber, const MemoryView& view) {
  Summary summary;
  std::vector<Memory> batch;
  const auto add_batch = [&] {
    absl::Status status = view.Annotate(fiber, batch);
    for (const Memory& memory : batch) summary.Add(memory, TierOf(memory, view.now_ms));
    batch.clear();
    return status;
  };
  RETURN_IF_ERROR(view.ForEach(fiber, {}, "", {}, [&](Memory memory) {
    batch.push_back(std::move(memory));
    return batch.size() == kSummaryBatch() ? add_batch() : absl::OkStatus();
  }));
  RETURN_IF_ERROR(add_batch());
  return summary.ToDocument();
}

}  // namespace lockstep::docs::memory
