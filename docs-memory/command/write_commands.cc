// insert, update, delete, findAndModify, transaction, bulkWrite.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/failure.h"
#include "docs-memory/command/handlers.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// `statement`: the one of several in the command that the options are for; or the command.
WriteOptions WriteOptionsOf(const CommandContext& context, const Fields& command,
                            const Fields& statement) {
  WriteOptions options;
  options.durability = context.durability;
  if (command.Has("durability")) {
    options.durability =
        command.String("durability") == "async" ? Durability::kAsync : Durability::kSync;
  }
  options.actor = command.String("actor");
  options.expect_rev = statement.Revision("expectRev");
  options.expires_at_ms = statement.DateMs("expiresAt").value_or(0);
  options.pick.sort = statement.Inner("sort");
  options.upsert = statement.Bool("upsert");
  options.resolves = statement.Revisions("resolves");
  options.array_filters = statement.Documents("arrayFilters");
  options.is_bookkeeping = statement.Bool("bookkeeping");
  return options;
}

// What is done with documents that `filter` matches: changed by operators, or replaced. (A name of
// an operator that does not exist must not become a field.)
absl::StatusOr<Operation> ChangeOp(const std::string& collection, Document filter, ValueRef given,
                                   bool many, WriteOptions options) {
  Document change = given.is(Type::kArray) ? Document{{"$pipeline", given}}
                                           : Document::FromBytes(std::string(given.bytes));
  ElementReader reader(change.view());
  Element first;
  const bool is_update = reader.Next(&first) && !first.name.empty() && first.name[0] == '$';
  if (is_update) {
    return UpdateOp(collection, std::move(filter), std::move(change), many, std::move(options));
  }
  if (many) {
    return Error(ErrorCode::kUpdate, "multi", "true",
                 "a document replaces one document; change many by operators: {$set: {...}}");
  }
  if (!options.array_filters.empty()) {
    return Error(ErrorCode::kUpdate, "arrayFilters", "",
                 "belong to operators, and a document replaces the document");
  }
  return ReplaceOp(collection, std::move(filter), std::move(change), std::move(options));
}

absl::StatusOr<BatchMode> ModeOf(const Fields& command) {
  if (!command.Bool("atomic"))
    return command.Bool("ordered", true) ? BatchMode::kOrdered : BatchMode::kUnordered;
  if (command.Bool("ordered", true)) return BatchMode::kAtomic;
  return Error(ErrorCode::kCommand, "ordered", "false",
               "goes on after a failure, and 'atomic' undoes everything: choose one");
}

void AppendCount(std::string_view name, uint64_t count, Writer& reply) {
  reply.AppendInt64(name, static_cast<int64_t>(count));
}

// The first failure, if there is any; all of them are in the reply.
absl::Status AppendRefused(const std::vector<RefusedOperation>& refused, Writer& reply) {
  if (refused.empty()) return absl::OkStatus();
  const size_t errors = reply.Begin("writeErrors", Type::kArray);
  size_t at = 0;
  for (const RefusedOperation& one : refused) {
    const size_t error = reply.Begin(std::to_string(at++), Type::kDocument);
    AppendCount("index", one.at, reply);
    AppendFailure(one.why, reply);
    reply.End(error);
  }
  reply.End(errors);
  return refused[0].why;
}

absl::StatusOr<WriteResult> WriteAll(CommandContext& context, const CommandCall& call,
                                     std::vector<Operation> operations) {
  ASSIGN_OR_RETURN(const BatchMode mode, ModeOf(call.fields));
  // (One operation is refused as a whole, and the audit trail has it by its name.)
  if (operations.size() == 1) return context.store.Write(std::move(operations[0]));
  const Durability durability =
      operations.empty() ? Durability::kSync : operations[0].options.durability;
  return context.store.WriteBatch(std::move(operations), durability, mode);
}

absl::StatusOr<std::vector<Operation>> InsertsOf(const CommandContext& context,
                                                 const CommandCall& call) {
  const WriteOptions options = WriteOptionsOf(context, call.fields, call.fields);
  std::vector<Operation> operations;
  for (Document& document : call.fields.Documents("documents"))
    operations.push_back(InsertOp(call.target, {std::move(document)}, options));
  return operations;
}

absl::StatusOr<std::vector<Operation>> UpdatesOf(const CommandContext& context,
                                                 const CommandCall& call) {
  std::vector<Operation> operations;
  for (const Document& document : call.fields.Documents("updates")) {
    const Fields statement(document.view());
    ASSIGN_OR_RETURN(
        Operation operation,
        ChangeOp(call.target, statement.Inner("q"), *statement.Get("u"), statement.Bool("multi"),
                 WriteOptionsOf(context, call.fields, statement)));
    operations.push_back(std::move(operation));
  }
  return operations;
}

absl::StatusOr<std::vector<Operation>> DeletesOf(const CommandContext& context,
                                                 const CommandCall& call) {
  std::vector<Operation> operations;
  for (const Document& document : call.fields.Documents("deletes")) {
    const Fields statement(document.view());
    const int64_t limit = statement.Count("limit");
    if (limit > 1) {
      return Error(ErrorCode::kCommand, "limit", std::to_string(limit),
                   "must be 0, to delete all that match, or 1, to delete one");
    }
    operations.push_back(DeleteOp(call.target, statement.Inner("q"), limit == 0,
                                  WriteOptionsOf(context, call.fields, statement)));
  }
  return operations;
}

void AppendIds(const WriteResult& result, Writer& reply) {
  const size_t ids = reply.Begin("ids", Type::kArray);
  size_t at = 0;
  for (const Value& id : result.ids) reply.Append(std::to_string(at++), id);
  reply.End(ids);
}

// The operations of one command inside a transaction or a bulk write.
absl::StatusOr<std::vector<Operation>> OperationsOf(const CommandContext& context,
                                                    const Document& command) {
  ASSIGN_OR_RETURN(const CommandRule* const rule, FindCommand(command.view()));
  const std::string_view name = rule->name();
  if (name != "insert" && name != "update" && name != "delete")
    return Error(ErrorCode::kCommand, "commands", name,
                 "a transaction takes insert, update and delete; read before it, and list what you "
                 "read in 'reads'");
  const Fields fields(command.view());
  for (const char* option : {"durability", "actor"}) {
    if (fields.Has(option))
      return Error(ErrorCode::kCommand, option, "",
                   "belongs to the transaction, not to one of its commands");
  }
  for (const char* option : {"ordered", "atomic"}) {
    if (!fields.Bool(option, true))
      return Error(ErrorCode::kCommand, option, "false",
                   "a transaction is always ordered and atomic");
  }
  const CommandCall call{fields.String(name), fields};
  if (name == "insert") return InsertsOf(context, call);
  return name == "update" ? UpdatesOf(context, call) : DeletesOf(context, call);
}

absl::Status AppendOperations(const CommandContext& context, const CommandCall& call,
                              std::vector<Operation>& operations) {
  const std::string actor = call.fields.String("actor");
  for (const Document& command : call.fields.Documents("commands")) {
    ASSIGN_OR_RETURN(std::vector<Operation> writes, OperationsOf(context, command));
    for (Operation& write : writes) operations.emplace_back(std::move(write)).options.actor = actor;
  }
  return absl::OkStatus();
}

struct BulkOutcome final {
  WriteResult sum;  // `ids` has only those of inserts
  std::vector<Document> upserted;

  // Adds the result of operations [first, end), of which only the last may upsert.
  void Add(WriteResult part, size_t first, size_t end) {
    if (part.ids.size() > part.inserted) {
      upserted.push_back({{"index", static_cast<int64_t>(end - 1)}, {"_id", part.ids.back()}});
      part.ids.pop_back();
    }
    sum.ids.insert(sum.ids.end(), part.ids.begin(), part.ids.end());
    sum.matched += part.matched;
    sum.modified += part.modified;
    sum.deleted += part.deleted;
    sum.warning.Update(part.warning);
    for (const RefusedOperation& one : part.refused)
      sum.refused.push_back({first + one.at, one.why});
  }
};

// The result of a batch does not say which of its operations upserted, so each upsert ends one.
absl::Status WriteBulk(BlockingStore& store, std::vector<Operation> operations, BatchMode mode,
                       BulkOutcome& outcome) {
  constexpr limits::Tunable<size_t> kBulkBatch{"command.bulk_batch", kBatchOperationsMax, 1, 3};
  for (size_t end = 0; end < operations.size();) {
    const size_t first = end;
    std::vector<Operation> batch;
    do {
      batch.push_back(std::move(operations[end++]));
    } while (end < operations.size() && batch.size() < kBulkBatch() &&
             !batch.back().options.upsert);
    ASSIGN_OR_RETURN(WriteResult part,
                     store.WriteBatch(std::move(batch), Durability::kAsync, mode));
    outcome.Add(std::move(part), first, end);
    if (mode == BatchMode::kOrdered && !outcome.sum.refused.empty()) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<Operation> ExpectationOf(const Fields& read) {
  const ValueRef given = *read.Get("rev");
  const auto rev = given.is(Type::kString) ? Revision::FromText(given.string()) : std::nullopt;
  if (!rev && !given.is_null())
    return Error(ErrorCode::kCommand, "reads.rev", ToText(given),
                 "must be the 'rev' that get returned, or null if there was no document");
  return ExpectOp(read.String("collection"), *read.Get("id"), rev);
}

}  // namespace

void AppendChange(const WriteResult& result, Writer& reply) {
  if (result.sequence != 0) {
    if (!result.rev.none()) reply.AppendString("rev", result.rev.ToText());
    AppendCount("sequence", result.sequence, reply);
  }
  if (!result.warning.ok()) {
    const size_t warning = reply.Begin("warning", Type::kDocument);
    AppendFailure(result.warning, reply);
    reply.End(warning);
  }
}

absl::Status RunInsert(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(std::vector<Operation> operations, InsertsOf(context, call));
  ASSIGN_OR_RETURN(const WriteResult result, WriteAll(context, call, std::move(operations)));
  AppendCount("n", result.inserted, reply);
  AppendIds(result, reply);
  AppendChange(result, reply);
  return AppendRefused(result.refused, reply);
}

absl::Status RunUpdate(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(std::vector<Operation> operations, UpdatesOf(context, call));
  ASSIGN_OR_RETURN(const WriteResult result, WriteAll(context, call, std::move(operations)));
  AppendCount("n", result.matched + result.ids.size(), reply);
  AppendCount("nModified", result.modified, reply);
  if (!result.ids.empty()) {
    const size_t upserted = reply.Begin("upserted", Type::kArray);
    size_t at = 0;
    for (const Value& id : result.ids)
      reply.Append(std::to_string(at++), Value(Document{{"_id", id}}));
    reply.End(upserted);
  }
  AppendChange(result, reply);
  return AppendRefused(result.refused, reply);
}

absl::Status RunDelete(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(std::vector<Operation> operations, DeletesOf(context, call));
  ASSIGN_OR_RETURN(const WriteResult result, WriteAll(context, call, std::move(operations)));
  AppendCount("n", result.deleted, reply);
  AppendChange(result, reply);
  return AppendRefused(result.refused, reply);
}

absl::Status RunFindAndModify(CommandContext& context, const CommandCall& call, Writer& reply) {
  const Fields& fields = call.fields;
  const bool removes = fields.Bool("remove");
  if (removes == fields.Has("update")) {
    return Error(ErrorCode::kCommand, "update", "",
                 "findAndModify takes either an update or remove: true");
  }
  for (const char* name : {"new", "upsert", "arrayFilters"}) {
    if (removes && fields.Has(name))
      return Error(ErrorCode::kCommand, name, "", "has no meaning with remove: true");
  }
  WriteOptions options = WriteOptionsOf(context, fields, fields);
  options.pick.projection = fields.Inner("fields");
  options.pick.returns =
      fields.Bool("new") ? PickOptions::Returns::kAfter : PickOptions::Returns::kBefore;
  Operation operation;
  if (removes) {
    operation = DeleteOp(call.target, fields.Inner("query"), false, std::move(options));
  } else {
    ASSIGN_OR_RETURN(operation, ChangeOp(call.target, fields.Inner("query"), *fields.Get("update"),
                                         false, std::move(options)));
  }
  ASSIGN_OR_RETURN(const WriteResult result, context.store.Write(FindAnd(std::move(operation))));
  const size_t facts = reply.Begin("lastErrorObject", Type::kDocument);
  AppendCount("n", result.matched + result.deleted + result.ids.size(), reply);
  if (!removes) reply.AppendBool("updatedExisting", result.matched > 0);
  if (!result.ids.empty()) reply.Append("upserted", result.ids[0]);
  reply.End(facts);
  reply.Append("value", result.document ? Value(*result.document) : Value());
  AppendChange(result, reply);
  return absl::OkStatus();
}

absl::Status RunBulkWrite(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const BatchMode mode, ModeOf(call.fields));
  std::vector<Operation> operations;
  RETURN_IF_ERROR(AppendOperations(context, call, operations));
  BulkOutcome outcome;
  absl::Status status = WriteBulk(context.store, std::move(operations), mode, outcome);
  if (WriteOptionsOf(context, call.fields, call.fields).durability == Durability::kSync)
    status.Update(context.store.Sync());
  AppendCount("nInserted", outcome.sum.ids.size(), reply);
  AppendCount("nUpserted", outcome.upserted.size(), reply);
  AppendCount("nMatched", outcome.sum.matched, reply);
  AppendCount("nModified", outcome.sum.modified, reply);
  AppendCount("nRemoved", outcome.sum.deleted, reply);
  reply.Append("upserted", BuildArray(outcome.upserted));
  AppendIds(outcome.sum, reply);
  AppendChange(outcome.sum, reply);
  RETURN_IF_ERROR(status);
  return AppendRefused(outcome.sum.refused, reply);
}

absl::Status RunTransaction(CommandContext& context, const CommandCall& call, Writer& reply) {
  const WriteOptions options = WriteOptionsOf(context, call.fields, call.fields);
  std::vector<Operation> operations;
  for (const Document& read : call.fields.Documents("reads")) {
    ASSIGN_OR_RETURN(operations.emplace_back(), ExpectationOf(Fields(read.view())));
  }
  RETURN_IF_ERROR(AppendOperations(context, call, operations));
  WriteResult result;
  if (!operations.empty()) {
    ASSIGN_OR_RETURN(result, context.store.WriteBatch(std::move(operations), options.durability));
  }
  AppendCount("nInserted", result.inserted, reply);
  AppendCount("nUpserted", result.ids.size() - result.inserted, reply);
  AppendCount("nMatched", result.matched, reply);
  AppendCount("nModified", result.modified, reply);
  AppendCount("nDeleted", result.deleted, reply);
  AppendIds(result, reply);
  AppendChange(result, reply);
  return absl::OkStatus();
}

}  // namespace lockstep::docs
