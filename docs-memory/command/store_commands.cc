// Indexes, policies, old versions, snapshots, and the store as a whole.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/failure.h"
#include "docs-memory/command/handlers.h"
#include "docs-memory/query/computed_value.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

IndexOptions IndexOptionsOf(const Fields& index) {
  IndexOptions options;
  options.name = index.String("name");
  options.unique = index.Bool("unique");
  options.sparse = index.Bool("sparse");
  options.expire_after_seconds = index.OptionalCount("expireAfterSeconds");
  options.only = index.Inner("partialFilterExpression");
  options.words.SetLanguage(index.String("default_language", "none"));
  options.words.is_folded = index.Bool("foldAccents");
  return options;
}

// With the names that createIndexes takes, and its state.
Document DescribeIndex(const IndexDefinition& index) {
  const IndexOptions& options = index.options;
  std::string bytes;
  Writer writer(bytes);
  writer.Append("key", index.Key().ref());
  writer.AppendString("name", options.name);
  if (options.unique) writer.AppendBool("unique", true);
  if (options.sparse) writer.AppendBool("sparse", true);
  if (options.expire_after_seconds)
    writer.AppendInt64("expireAfterSeconds", *options.expire_after_seconds);
  if (!options.only.empty()) writer.Append("partialFilterExpression", options.only.ref());
  if (options.words.is_stemmed)
    writer.AppendString("default_language", options.words.language_name());
  if (options.words.is_folded) writer.AppendBool("foldAccents", true);
  writer.AppendString("state", NameOf(index.state));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

// The indexes of the collection; none if there is no such collection.
std::vector<IndexDefinition> IndexesOf(const BlockingStore& store, const std::string& collection) {
  const ReadStateRef state = store.state();
  const CollectionInfo* const info = state->catalog->Find(collection);
  return info == nullptr ? std::vector<IndexDefinition>() : info->indexes;
}

// Rewrites {$type: T} as the range of all values of T. Unlike $type, a range is something that the
// planner and every released program understand in a partial index.
Document TypesAsRanges(const Document& filter) {
  const Value least[] = {"", Value::ObjectId(std::string(12, '\0')), Value::Date(INT64_MIN)};
  DocumentBuilder rewritten;
  for (const auto& [name, condition] : ListElements(filter.ref())) {
    if (!condition.is(Type::kDocument) || FindField(condition, "$gte")) {
      rewritten.Add(name, condition);
      continue;
    }
    DocumentBuilder operators;
    for (Element one : ListElements(condition)) {
      for (const Value& value : least) {
        if (one.name == "$type" && one.value == Value(NameOf(value.type())).ref())
          one = {"$gte", value};
      }
      operators.Add(one.name, one.value);
    }
    rewritten.Add(name, operators.Build());
  }
  return rewritten.Build();
}

// Removes the index again if documents violate it.
absl::Status CreateIndexOrNone(BlockingStore& store, const std::string& name, const Fields& spec) {
  IndexOptions options = IndexOptionsOf(spec);
  options.only = TypesAsRanges(options.only);
  ASSIGN_OR_RETURN(const IndexDefinition wanted, IndexDefinition::Make(spec.Inner("key"), options));
  BlockingCollection collection = store.collection(name);
  bool may_be_shared = false;
  for (const IndexDefinition& index : IndexesOf(store, name)) {
    if (index.options.name != wanted.options.name) continue;
    // Sync would drop such an index in the other stores too, where it may work.
    may_be_shared = !index.options.unique;
    // A crash, or another interface, may have left a failed one.
    if (!may_be_shared && index.state == IndexState::kFailed)
      collection.DropIndex(index.options.name).IgnoreError();
  }
  absl::Status status = collection.CreateIndex(spec.Inner("key"), options);
  if (Is(status, ErrorCode::kUnique) && !may_be_shared)
    collection.DropIndex(wanted.options.name).IgnoreError();
  return status;
}

}  // namespace

// Those before the first one that fails are there.
absl::Status RunCreateIndexes(CommandContext& context, const CommandCall& call, Writer& reply) {
  const size_t before = IndexesOf(context.store, call.target).size();
  absl::Status status;
  for (const Document& document : call.fields.Documents("indexes")) {
    const Fields index(document.view());
    status = CreateIndexOrNone(context.store, call.target, index);
    if (!status.ok()) break;
  }
  reply.AppendInt64("numIndexesBefore", static_cast<int64_t>(before));
  reply.AppendInt64("numIndexesAfter",
                    static_cast<int64_t>(IndexesOf(context.store, call.target).size()));
  return status;
}

absl::Status RunDropIndexes(CommandContext& context, const CommandCall& call, Writer& reply) {
  const std::vector<IndexDefinition> indexes = IndexesOf(context.store, call.target);
  std::vector<std::string> names = call.fields.Strings("index");
  if (names == std::vector<std::string>{"*"}) {
    names.clear();
    for (const IndexDefinition& index : indexes) names.push_back(index.options.name);
  }
  absl::Status status;
  for (const std::string& name : names) {
    status = context.store.collection(call.target).DropIndex(name);
    if (!status.ok()) break;
  }
  reply.AppendInt64("nIndexesWas", static_cast<int64_t>(indexes.size()));
  return status;
}

absl::Status RunListIndexes(CommandContext& context, const CommandCall& call, Writer& reply) {
  std::vector<Document> documents;
  for (const IndexDefinition& index : IndexesOf(context.store, call.target))
    documents.push_back(DescribeIndex(index));
  return OpenCursor(context, call.target, SourceOf(std::move(documents)), reply);
}

absl::Status RunSetPolicy(CommandContext& context, const CommandCall& call, Writer&) {
  const Document document = call.fields.Inner("policy");
  const Fields fields(document.view());
  CollectionPolicy policy;
  policy.history_ms = fields.OptionalCount("history_ms");
  policy.versions_max = fields.OptionalCount("versions_max");
  policy.expire_after_ms = fields.OptionalCount("expire_after_ms");
  policy.merge_fields = fields.Bool("merge_fields");
  policy.append_only = fields.Bool("append_only");
  policy.schema = fields.Inner("schema");
  policy.schema_warns = fields.Bool("schema_warns");
  return context.store.collection(call.target).SetPolicy(policy);
}

absl::Status RunRestore(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const WriteResult result,
                   context.store.collection(call.target)
                       .Restore(*call.fields.Get("id"), *call.fields.Revision("rev")));
  AppendChange(result, reply);
  return absl::OkStatus();
}

absl::Status RunPurge(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const WriteResult result,
                   context.store.collection(call.target).Purge(*call.fields.Get("id")));
  reply.AppendInt64("n", static_cast<int64_t>(result.deleted));
  AppendChange(result, reply);
  return absl::OkStatus();
}

absl::Status RunCreateSnapshot(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const WriteResult result, context.store.Write(SnapshotOp(call.target)));
  AppendChange(result, reply);
  return absl::OkStatus();
}

absl::Status RunDropSnapshot(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const WriteResult result, context.store.Write(DropSnapshotOp(call.target)));
  AppendChange(result, reply);
  return absl::OkStatus();
}

absl::Status RunPing(CommandContext& context, const CommandCall&, Writer&) {
  return context.store.Newest().status();
}

absl::Status RunFsync(CommandContext& context, const CommandCall&, Writer&) {
  return context.store.Sync();
}

absl::Status RunStatus(CommandContext& context, const CommandCall& call, Writer& reply) {
  const StoreStatus status = context.store.status();
  const std::pair<std::string_view, uint64_t> numbers[] = {
      {"sequence", status.state.sequence},
      {"historyFrom", status.state.history_from},
      {"collections", status.catalog->collections.size()},
      {"cursors", context.cursors.count()},
      {"queued", status.queued},
      {"logBytes", status.log_bytes},
      {"rowsBytes", status.rows_bytes},
  };
  for (const auto& [name, number] : numbers) reply.AppendInt64(name, static_cast<int64_t>(number));
  const size_t snapshots = reply.Begin("snapshots", Type::kDocument);
  for (const auto& [name, sequence] : status.catalog->snapshots)
    reply.AppendInt64(name, static_cast<int64_t>(sequence));
  reply.End(snapshots);
  reply.AppendBool("host", context.store.is_host());
  reply.AppendBool("writable", status.health.ok());
  if (!status.health.ok()) {
    const size_t health = reply.Begin("health", Type::kDocument);
    AppendFailure(status.health, reply);
    reply.End(health);
  }
  if (call.fields.Bool("metrics")) reply.AppendString("metrics", context.store.Metrics());
  return absl::OkStatus();
}

}  // namespace lockstep::docs
