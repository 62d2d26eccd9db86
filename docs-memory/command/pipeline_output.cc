#include "docs-memory/command/pipeline_output.h"

#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {

bool PipelineOutput::IsStage(const Document& stage) {
  return CountElements(stage.ref()) == 1 && (stage.Find("$out") || stage.Find("$merge"));
}

absl::StatusOr<PipelineOutput> PipelineOutput::Parse(const Document& stage) {
  const Element call = ListElements(stage.ref())[0];
  PipelineOutput output;
  output.merges_ = call.name == "$merge";
  if (call.value.is(Type::kString)) {
    output.collection_ = call.value.string();
  } else if (output.merges_ && call.value.is(Type::kDocument)) {
    RETURN_IF_ERROR(output.ParseMerge(call));
  } else {
    return BadOperand(call, "needs the name of a collection");
  }
  RETURN_IF_ERROR(CheckCollectionName(output.collection_));
  return output;
}

absl::Status PipelineOutput::ParseMerge(const Element& stage) {
  static constexpr FieldRule kMergeFields[] = {
      {"into", FieldType::kString, true},
      {"on", FieldType::kStrings},
      {"whenMatched", FieldType::kString, false, "merge|replace|keepExisting"},
      {"whenNotMatched", FieldType::kString, false, "insert|discard"},
  };
  RETURN_IF_ERROR(CheckFields(stage.value.bytes, kMergeFields, "$merge."));
  const Fields fields(stage.value.bytes);
  collection_ = fields.String("into");
  when_matched_ = fields.String("whenMatched", "merge");
  inserts_ = fields.String("whenNotMatched") != "discard";
  if (fields.Has("on")) on_ = fields.Strings("on");
  return on_.empty() ? BadOperand(stage, "'on' needs a field") : absl::OkStatus();
}

absl::Status PipelineOutput::Replace(CommandContext& context, BlockingCursor& results,
                                     size_t bytes_max) const {
  std::vector<Operation> batch = {DeleteOp(collection_, {}, true), InsertOp(collection_, {})};
  for (size_t bytes = 0; bytes <= bytes_max;) {
    ASSIGN_OR_RETURN(auto result, results.Next());
    if (!result) return context.store.WriteBatch(std::move(batch), context.durability).status();
    bytes += sizeof(Document) + result->document.bytes().size();
    batch.back().documents.push_back(std::move(result->document));
  }
  return Error(ErrorCode::kQueryLimit, "$out", "",
               "the results exceed memoryBytesMax: raise it, or use $merge");
}

absl::StatusOr<Operation> PipelineOutput::MergeOp(const Document& result) const {
  DocumentBuilder filter;
  for (const std::string& field : on_) {
    const auto value = result.Find(field);
    if (!value && field == "_id" && inserts_) return InsertOp(collection_, {result});
    if (!value || value->is(Type::kArray))
      return Error(ErrorCode::kQuery, "$merge.on", field,
                   "must be a top-level field of every result, and not an array");
    filter.Add(field, Document{{"$eq", *value}});
  }
  const WriteOptions options{.upsert = inserts_};
  if (when_matched_ == "replace") return ReplaceOp(collection_, filter.Build(), result, options);
  for (const Element& field : ListElements(result.ref())) {
    // The update would take it for a path.
    if (field.name.find('.') != std::string_view::npos)
      return Error(ErrorCode::kFieldName, field.name, "",
                   "$merge writes a name with a dot only with whenMatched: 'replace'");
  }
  const Document update{{when_matched_ == "merge" ? "$set" : "$setOnInsert", result}};
  return UpdateOp(collection_, filter.Build(), update, false, options);
}

absl::Status PipelineOutput::Write(CommandContext& context, BlockingCursor& results,
                                   size_t bytes_max) const {
  if (!merges_) return Replace(context, results, bytes_max);
  constexpr limits::Tunable<size_t> kMergesPerBatch{"command.merge_batch", 1000, 1, 4};
  std::vector<Operation> batch;
  for (size_t bytes = 0;;) {
    ASSIGN_OR_RETURN(const auto result, results.Next());
    if (!batch.empty() &&
        (!result || batch.size() == kMergesPerBatch() || bytes > kDocumentBytesHardMax)) {
      RETURN_IF_ERROR(
          context.store.WriteBatch(std::exchange(batch, {}), context.durability).status());
      bytes = 0;
    }
    if (!result) return absl::OkStatus();
    bytes += result->document.bytes().size();
    ASSIGN_OR_RETURN(batch.emplace_back(), MergeOp(result->document));
  }
}

}  // namespace lockstep::docs
