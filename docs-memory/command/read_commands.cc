// get, find, aggregate, getMore, killCursors, count, distinct, explain, watch, history, diff.
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/handlers.h"
#include "docs-memory/command/pipeline_output.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// Of the documents in a reply, which has a little more. One document always fits.
constexpr size_t kReplyBytesMax = kDocumentBytesHardMax;
constexpr limits::Tunable<size_t> kBatchBytes{"command.batch_bytes", kReplyBytesMax, 1, 500};
// If the command has no batchSize.
constexpr limits::Tunable<int64_t> kBatchDocuments{"command.batch_documents", 1000, 1, 4};
constexpr int64_t kWaitMs = 1000;  // for a change, if nobody says how long
constexpr int64_t kWaitMsMax = 600'000;

BatchSize SizeOf(const Fields& fields) {
  return {fields.Count("batchSize", kBatchDocuments()), kBatchBytes()};
}

absl::StatusOr<FindOptions> FindOptionsOf(const Fields& fields) {
  FindOptions options;
  options.sort = fields.Inner("sort");
  options.projection = fields.Inner("projection");
  options.skip = fields.Count("skip");
  options.limit = fields.Count("limit");
  options.hint = fields.String("hint");
  options.no_scan = fields.Bool("noScan");
  options.near = fields.Inner("near");
  const std::string metric = fields.String("metric", "cosine");
  options.metric = metric == "dot"         ? Metric::kDot
                   : metric == "euclidean" ? Metric::kEuclidean
                                           : Metric::kCosine;
  options.with_meta = fields.Bool("withMeta");
  options.show_expired = fields.Bool("showExpired");
  if (const auto sequence = fields.OptionalCount("asOf"))
    options.as_of = static_cast<Sequence>(*sequence);
  options.as_of_ms = fields.DateMs("asOfTime");
  options.snapshot = fields.String("snapshot");
  options.exact = fields.Bool("exact");
  options.candidates = fields.Count("numCandidates");
  options.highlight = fields.Bool("highlight");
  for (const char* name : {"metric", "exact", "numCandidates"}) {
    if (fields.Has(name) && options.near.empty())
      return Error(ErrorCode::kCommand, name, "", "is about 'near', which is missing");
  }
  return options;
}

// As MongoDB's replies have it, and where a watch is.
void AppendCursor(const Batch& batch, const std::string& collection, std::string_view name,
                  Writer& reply) {
  const size_t cursor = reply.Begin("cursor", Type::kDocument);
  reply.AppendInt64("id", batch.cursor);
  reply.AppendString("ns", collection);
  reply.Append(name, {Type::kArray, batch.documents});
  if (batch.position) reply.AppendInt64("after", static_cast<int64_t>(*batch.position));
  reply.End(cursor);
}

}  // namespace

absl::Status OpenCursor(CommandContext& context, const std::string& collection,
                        std::unique_ptr<DocumentSource> source, Writer& reply) {
  ASSIGN_OR_RETURN(const Batch batch, context.cursors.Open(collection, std::move(source),
                                                           {kBatchDocuments(), kBatchBytes()}));
  AppendCursor(batch, collection, "firstBatch", reply);
  return absl::OkStatus();
}

absl::Status RunGet(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const auto found,
                   context.store.collection(call.target).Get(*call.fields.Get("id")));
  if (!found) {
    reply.Append("document", Value());
    return absl::OkStatus();
  }
  reply.Append("document", found->document.ref());
  reply.AppendString("rev", found->meta.rev.ToText());
  reply.Append("updatedAt", Value::Date(found->meta.updated_ms));
  if (found->meta.expires_ms != 0) reply.Append("expiresAt", Value::Date(found->meta.expires_ms));
  return absl::OkStatus();
}

absl::Status RunFind(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const FindOptions options, FindOptionsOf(call.fields));
  ASSIGN_OR_RETURN(
      BlockingCursor found,
      context.store.collection(call.target).Find(call.fields.Inner("filter"), options));
  BatchSize size = SizeOf(call.fields);
  size.is_last = call.fields.Bool("singleBatch");
  ASSIGN_OR_RETURN(const Batch batch,
                   context.cursors.Open(call.target, SourceOf(std::move(found)), size));
  AppendCursor(batch, call.target, "firstBatch", reply);
  return absl::OkStatus();
}

absl::Status RunAggregate(CommandContext& context, const CommandCall& call, Writer& reply) {
  const Fields& fields = call.fields;
  PipelineLimits limits;
  if (const auto bytes = fields.OptionalCount("memoryBytesMax"))
    limits.memory_bytes = static_cast<size_t>(*bytes);
  if (const auto steps = fields.OptionalCount("workStepsMax"))
    limits.work_steps = static_cast<uint64_t>(*steps);
  limits.seed = static_cast<uint64_t>(context.store.steady_now().time_since_epoch().count());
  std::vector<Document> stages = fields.Documents("pipeline");
  std::optional<PipelineOutput> output;
  if (!stages.empty() && PipelineOutput::IsStage(stages.back())) {
    ASSIGN_OR_RETURN(output, PipelineOutput::Parse(stages.back()));
    stages.pop_back();
  }
  ASSIGN_OR_RETURN(BlockingCursor results,
                   context.store.collection(call.target).Aggregate(stages, limits));
  if (output) {
    RETURN_IF_ERROR(output->Write(context, results, limits.memory_bytes));
    return OpenCursor(context, call.target, SourceOf(std::vector<Document>()), reply);
  }
  // MongoDB's drivers put the size into `cursor`.
  const BatchSize size =
      SizeOf(fields.Has("batchSize") ? fields : Fields(fields.Inner("cursor").view()));
  ASSIGN_OR_RETURN(const Batch batch,
                   context.cursors.Open(call.target, SourceOf(std::move(results)), size));
  AppendCursor(batch, call.target, "firstBatch", reply);
  return absl::OkStatus();
}

absl::Status RunGetMore(CommandContext& context, const CommandCall& call, Writer& reply) {
  BatchSize size = SizeOf(call.fields);
  const int64_t wait = call.fields.Count("maxTimeMS", kWaitMs);
  if (wait > kWaitMsMax) {
    return Error(ErrorCode::kCommand, "maxTimeMS", absl::StrCat(wait),
                 absl::StrCat("must be at most ", kWaitMsMax));
  }
  if (size.documents == 0) {
    return Error(ErrorCode::kCommand, "batchSize", "0",
                 "must be at least 1: nothing would be read");
  }
  size.wait = std::chrono::milliseconds(wait);
  const int64_t cursor = call.fields.Count("getMore");
  ASSIGN_OR_RETURN(const std::string collection, context.cursors.CollectionOf(cursor));
  if (call.fields.String("collection", collection) != collection) {
    return Error(ErrorCode::kCursor, "collection", call.fields.String("collection"),
                 "the cursor is of '" + collection + "'");
  }
  ASSIGN_OR_RETURN(const Batch batch, context.cursors.Next(cursor, size));
  AppendCursor(batch, collection, "nextBatch", reply);
  return absl::OkStatus();
}

absl::Status RunKillCursors(CommandContext& context, const CommandCall& call, Writer& reply) {
  std::vector<int64_t> killed;
  std::vector<int64_t> unknown;
  for (const int64_t cursor : call.fields.Counts("cursors"))
    (context.cursors.Kill(cursor, call.target) ? killed : unknown).push_back(cursor);
  for (const auto& [name, cursors] :
       {std::pair("cursorsKilled", &killed), std::pair("cursorsNotFound", &unknown)}) {
    const size_t list = reply.Begin(name, Type::kArray);
    for (size_t i = 0; i < cursors->size(); ++i)
      reply.AppendInt64(std::to_string(i), (*cursors)[i]);
    reply.End(list);
  }
  return absl::OkStatus();
}

absl::Status RunCount(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const uint64_t count,
                   context.store.collection(call.target).Count(call.fields.Inner("query")));
  reply.AppendInt64("n", static_cast<int64_t>(count));
  return absl::OkStatus();
}

absl::Status RunDistinct(CommandContext& context, const CommandCall& call, Writer& reply) {
  const std::string key = call.fields.String("key");
  ASSIGN_OR_RETURN(const std::vector<Value> values,
                   context.store.collection(call.target).Distinct(key, call.fields.Inner("query")));
  size_t bytes = 0;
  for (const Value& value : values) bytes += value.ref().bytes.size();
  if (bytes > kReplyBytesMax) {
    return Error(ErrorCode::kQuery, key, "",
                 "the different values have more than 16 MiB: narrow the query, or use find with a "
                 "projection and a sort");
  }
  const size_t list = reply.Begin("values", Type::kArray);
  for (size_t i = 0; i < values.size(); ++i) reply.Append(std::to_string(i), values[i]);
  reply.End(list);
  return absl::OkStatus();
}

absl::Status RunExplain(CommandContext& context, const CommandCall& call, Writer& reply) {
  const Document find = call.fields.Inner("explain");
  const Fields fields(find.view());
  ASSIGN_OR_RETURN(const FindOptions options, FindOptionsOf(fields));
  ASSIGN_OR_RETURN(
      const Document plan,
      context.store.collection(fields.String("find")).Explain(fields.Inner("filter"), options));
  ElementReader reader(plan.view());
  Element element;
  while (reader.Next(&element)) reply.Append(element);
  return absl::OkStatus();
}

// The first batch is empty; getMore waits.
absl::Status RunWatch(CommandContext& context, const CommandCall& call, Writer& reply) {
  const WatchOptions options{call.fields.Inner("filter"), call.fields.Bool("newestOnly")};
  // (A watch tells what is wrong with its filter when it is read first.)
  RETURN_IF_ERROR(QueryOf(call.target, options).status());
  const BlockingCollection collection = context.store.collection(call.target);
  const auto after = call.fields.OptionalCount("after");
  BlockingWatch watch = after ? collection.WatchAfter(static_cast<Sequence>(*after), options)
                              : collection.WatchFromNow(options);
  ASSIGN_OR_RETURN(const Batch batch, context.cursors.Open(call.target, SourceOf(std::move(watch)),
                                                           {0, kReplyBytesMax}));
  AppendCursor(batch, call.target, "firstBatch", reply);
  return absl::OkStatus();
}

absl::Status RunHistory(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const auto versions,
                   context.store.collection(call.target).History(*call.fields.Get("id")));
  std::vector<Document> documents;
  documents.reserve(versions.size());
  for (const ChangeEvent& version : versions) documents.push_back(DescribeChange(version));
  return OpenCursor(context, call.target, SourceOf(std::move(documents)), reply);
}

absl::Status RunDiff(CommandContext& context, const CommandCall& call, Writer& reply) {
  const Fields& fields = call.fields;
  ASSIGN_OR_RETURN(const Document update,
                   context.store.collection(call.target)
                       .Diff(*fields.Get("id"), *fields.Revision("from"), *fields.Revision("to")));
  reply.Append("update", update.ref());
  return absl::OkStatus();
}

}  // namespace lockstep::docs
