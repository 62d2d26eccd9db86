#include "cli/console/store_api.h"

#include <utility>
#include <vector>

#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/command/command_runner.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"

namespace lockstep::console {
namespace {

using docs::Document;

constexpr size_t kConflictsShownMax = 50;

std::string StringField(const Document& document, std::string_view name) {
  const auto value = document.Find(name);
  return value && value->is(docs::Type::kString) ? std::string(value->string()) : "";
}

// Changes whenever a version comes or goes.
std::string RevisionsOf(const docs::Heads& heads) {
  std::string all;
  for (const docs::Head& head : heads.all) all += head.rev.ToText() + " ";
  return all;
}

Document DescribeConflict(const docs::ConflictedDocument& conflict) {
  std::vector<Document> versions;
  versions.reserve(conflict.heads.all.size());
  for (const docs::Head& head : conflict.heads.all) {
    const std::string json = head.deleted ? "" : docs::ToJson(Document::FromBytes(head.document));
    versions.push_back({{"rev", head.rev.ToText()}, {"json", json}});
  }
  return {{"collection", conflict.collection},
          {"id", conflict.id},
          {"label", docs::ToText(conflict.id)},
          {"seen", RevisionsOf(conflict.heads)},
          {"versions", docs::BuildArray(versions)}};
}

absl::StatusOr<Document> ListConflicts(docs::BlockingStore& store) {
  absl::StatusOr<std::vector<docs::ConflictedDocument>> found;
  const auto read = [&] {
    const docs::ReadStateRef state = store.state();
    store.Read(
        [&](Fiber& fiber) { found = docs::ReadConflicts(fiber, *state, kConflictsShownMax + 1); });
    return found.status();
  };
  RETURN_IF_ERROR(store.Retrying(read));
  std::vector<Document> shown;
  for (const docs::ConflictedDocument& conflict : *found) {
    if (shown.size() < kConflictsShownMax) shown.push_back(DescribeConflict(conflict));
  }
  return Document{{"conflicts", docs::BuildArray(shown)}, {"more", found->size() > shown.size()}};
}

// Discards only versions that the user has seen.
absl::StatusOr<docs::WriteResult> KeepVersion(Fiber& fiber, docs::Store& store,
                                              const Document& request) {
  const std::string collection = StringField(request, "collection");
  const docs::Value id = request.Find("id").value_or(docs::ValueRef());
  ASSIGN_OR_RETURN(const docs::Heads heads, docs::ReadHeads(fiber, *store.state(), collection, id));
  const auto rev = docs::Revision::FromText(StringField(request, "keep"));
  const docs::Head* const kept = rev ? heads.Find(*rev) : nullptr;
  if (kept == nullptr || RevisionsOf(heads) != StringField(request, "seen")) {
    return absl::AbortedError("the document has changed: review its versions again");
  }
  // Deleting a deleted document writes nothing, so it would leave the conflict.
  if (kept->deleted && heads.winner()->deleted) {
    return absl::FailedPreconditionError(
        "the document is already deleted: restore a version, then delete it again");
  }
  docs::WriteOptions options{.expires_at_ms = kept->expires_ms};
  for (const docs::Head& head : heads.all) {
    if (&head != heads.winner()) options.resolves.push_back(head.rev);
  }
  if (!heads.winner()->deleted) options.expect_rev = heads.winner()->rev;
  options.upsert = heads.winner()->deleted;
  const Document filter{{"_id", id}};
  return store.Write(fiber, kept->deleted
                                ? docs::DeleteOp(collection, filter, false, options)
                                : docs::ReplaceOp(collection, filter,
                                                  Document::FromBytes(kept->document), options));
}

absl::StatusOr<Document> ResolveConflict(docs::BlockingStore& store, const Document& request) {
  const auto keep = [&](Fiber& fiber, docs::Store& on) { return KeepVersion(fiber, on, request); };
  RETURN_IF_ERROR(store.Retrying([&] { return store.OnStore(keep).status(); }));
  return Document();
}

absl::StatusOr<Document> RunMemoryCommand(const Options& options, std::string_view name,
                                          const Document& fields) {
  docs::DocumentBuilder command;
  command.Add(name, options.collection);
  command.AddAll(fields);
  Document reply = docs::CommandRunner(*options.store, {}).Run(command.Build().view());
  if (reply.Find("code")) return absl::FailedPreconditionError(StringField(reply, "message"));
  return reply;
}

absl::StatusOr<Document> RunStoreCall(const Options& options, std::string_view name,
                                      const Document& fields) {
  if (name == "resolve" || name == "forget" || fields.Find("touch")) {
    RETURN_IF_ERROR(options.CheckWritable());
  }
  if (name == "conflicts") return ListConflicts(*options.store);
  if (name == "resolve") return ResolveConflict(*options.store, fields);
  for (const char* known :
       {"memorySummary", "searchMemories", "recall", "memoryHistory", "forget"}) {
    if (name == known) return RunMemoryCommand(options, name, fields);
  }
  return absl::NotFoundError("the console has no such call");
}

}  // namespace

absl::StatusOr<std::string> CallStoreBlocking(const Options& options, std::string_view name,
                                              std::string_view body) {
  ASSIGN_OR_RETURN(const Document fields, docs::FromJson(body));
  ASSIGN_OR_RETURN(const Document reply, RunStoreCall(options, name, fields));
  return docs::ToCanonicalJson(reply);
}

}  // namespace lockstep::console
