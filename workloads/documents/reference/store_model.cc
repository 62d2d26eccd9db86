#include "workloads/documents/reference/store_model.h"

#include <algorithm>
#include <set>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/query/schema.h"
#include "docs-memory/update/update.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::reference {
namespace {

using Kind = Operation::Kind;

absl::Status Refusal(ErrorCode code) { return Error(code, "", "", "predicted"); }

std::set<std::string> KeyParts(ValueRef value) {
  if (!value.is(Type::kArray)) return {KeyOf(value)};
  std::set<std::string> parts;
  ElementReader reader(value);
  for (Element element; reader.Next(&element);) parts.insert(KeyOf(element.value));
  if (parts.empty()) parts.insert("[]");
  return parts;
}

bool IsIndexed(const IndexDefinition& index, const Document& document) {
  if (index.is_text || index.vector_metric) return false;
  if (index.only != nullptr) return index.only->Matches(document.view());
  return !index.options.sparse || std::ranges::any_of(index.fields, [&](const SortField& field) {
    return document.Find(field.field).has_value();
  });
}

bool ShareKey(const IndexDefinition& index, const Document& a, const Document& b) {
  return std::ranges::all_of(index.fields, [&](const SortField& field) {
    const auto parts = KeyParts(a.Find(field.field).value_or(ValueRef()));
    return std::ranges::any_of(KeyParts(b.Find(field.field).value_or(ValueRef())),
                               [&](const std::string& part) { return parts.contains(part); });
  });
}

// Applies one operation to one collection.
class ModelWrite final {
 public:
  ModelWrite(CollectionModel& collection, const Operation& operation, int64_t now_ms,
             Prediction& prediction)
      : collection_(collection), operation_(operation), now_ms_(now_ms), prediction_(prediction) {}

  absl::Status Run() {
    switch (operation_.kind) {
      case Kind::kInsert:
        for (const Document& document : operation_.documents) {
          RETURN_IF_ERROR(Insert(document));
          ++result_.inserted;
        }
        return absl::OkStatus();
      case Kind::kExpect:
        return CheckRevision();
      case Kind::kPurge:
        collection_.rows.erase(IdOf(operation_.filter));
        return absl::OkStatus();
      case Kind::kSetPolicy:
        collection_.policy = CollectionPolicy::FromDocument(operation_.update.view());
        return absl::OkStatus();
      case Kind::kCreateIndex:
        return CreateIndex();
      case Kind::kDropIndex:
        return collection_.indexes.erase(operation_.index) == 1 ? absl::OkStatus()
                                                                : Refusal(ErrorCode::kIndex);
      case Kind::kRebuildIndex:
        return BuildIndex();
      default:
        return ChangeMatches();
    }
  }

 private:
  absl::Status CheckRevision() const {
    return options_.expect_rev == kStaleRevision ? Refusal(ErrorCode::kRevMismatch)
                                                 : absl::OkStatus();
  }

  absl::Status CreateIndex() {
    const IndexDefinition wanted = IndexDefinition::FromDocument(operation_.update.view());
    const auto known = collection_.indexes.find(operation_.index);
    if (known != collection_.indexes.end()) {
      IndexDefinition unbuilt = known->second;
      unbuilt.state = wanted.state;
      if (unbuilt.Describe() != wanted.Describe()) return Refusal(ErrorCode::kIndex);
    } else if (wanted.is_text && collection_.TextIndex() != nullptr) {
      return Refusal(ErrorCode::kIndex);
    }
    collection_.indexes[operation_.index] = wanted;
    return BuildIndex();
  }

  absl::Status BuildIndex() {
    if (!collection_.indexes.contains(operation_.index)) return Refusal(ErrorCode::kIndex);
    IndexDefinition& index = collection_.indexes[operation_.index];
    index.state = IndexState::kReady;
    for (const auto& [id, row] : collection_.rows) {
      if (!collection_.CheckKeys(index, row.document).ok()) index.state = IndexState::kFailed;
    }
    return absl::OkStatus();
  }

  absl::Status Insert(const Document& document) {
    collection_.policy.is_dropped = false;
    if (collection_.rows.contains(IdOf(document))) return Refusal(ErrorCode::kDuplicateId);
    RETURN_IF_ERROR(CheckRevision());
    RETURN_IF_ERROR(Put({document}));
    result_.ids.emplace_back(IdOf(document));
    Return(PickOptions::Returns::kAfter, document);
    return absl::OkStatus();
  }

  absl::Status Put(Row row) {
    const CollectionPolicy& policy = collection_.policy;
    const absl::Status valid = Schema::Parse(policy.schema.view())->Check(row.document.view());
    if (!policy.schema_warns) RETURN_IF_ERROR(valid);
    result_.warning.Update(valid);
    for (const auto& [name, index] : collection_.indexes) {
      if (index.state == IndexState::kReady)
        RETURN_IF_ERROR(collection_.CheckKeys(index, row.document));
    }
    if (policy.expire_after_ms) row.expires_ms = now_ms_ + *policy.expire_after_ms;
    if (options_.expires_at_ms != 0) row.expires_ms = options_.expires_at_ms;
    prediction_.is_ambiguous |= collection_.IsExpired(row, now_ms_);
    NoteChange(MutationOp::kPut, row.document);
    collection_.rows[IdOf(row.document)] = row;
    return absl::OkStatus();
  }

  absl::Status ChangeMatches() {
    std::vector<Document> targets = collection_.Select(operation_.filter, options_.pick.sort);
    if (targets.empty() && options_.upsert) {
      ASSIGN_OR_RETURN(const Document document, Changed(operation_.filter, /*is_insert=*/true));
      return Insert(document);
    }
    if (!targets.empty() && collection_.policy.append_only) return Refusal(ErrorCode::kAppendOnly);
    RETURN_IF_ERROR(CheckRevision());
    if (!operation_.many && targets.size() > 1) targets.resize(1);
    absl::Status status;
    for (const Document& target : targets) {
      status.Update(operation_.kind == Kind::kDelete ? Delete(target) : Modify(target));
    }
    prediction_.is_ambiguous |= targets.size() > 1 && operation_.kind == Kind::kUpdate &&
                                (!status.ok() || collection_.HasUniqueIndex());
    return status;
  }

  absl::Status Delete(const Document& document) {
    collection_.rows.erase(IdOf(document));
    ++result_.deleted;
    NoteChange(MutationOp::kDelete, document);
    Return(PickOptions::Returns::kBefore, document);
    return absl::OkStatus();
  }

  absl::Status Modify(const Document& before) {
    ASSIGN_OR_RETURN(const Document after, Changed(before, /*is_insert=*/false));
    ++result_.matched;
    Return(PickOptions::Returns::kBefore, before);
    Return(PickOptions::Returns::kAfter, after);
    const int64_t expires_ms = collection_.rows[IdOf(before)].expires_ms;
    if (after == before && (options_.expires_at_ms == 0 || options_.expires_at_ms == expires_ms))
      return absl::OkStatus();
    RETURN_IF_ERROR(Put({after, expires_ms}));
    ++result_.modified;
    return absl::OkStatus();
  }

  absl::StatusOr<Document> Changed(const Document& before, bool is_insert) const {
    if (operation_.kind == Kind::kReplace) return operation_.documents[0];
    return Update::ParseWithPipeline(operation_.update.view(), options_.array_filters)
        .value()
        .Apply(before, {now_ms_, is_insert});
  }

  void Return(PickOptions::Returns which, const Document& document) {
    if (options_.pick.returns == which)
      result_.document = Projection::Parse(options_.pick.projection.view())->Apply(document);
  }

  void NoteChange(MutationOp op, const Document& document) {
    ChangeEvent& change = prediction_.changes.emplace_back();
    change.op = op;
    change.collection = operation_.collection;
    change.id = IdOf(document);
    if (op == MutationOp::kPut) change.document = document;
  }

  CollectionModel& collection_;
  const Operation& operation_;
  const int64_t now_ms_;
  Prediction& prediction_;
  const WriteOptions& options_ = operation_.options;
  WriteResult& result_ = prediction_.result;
};

absl::Status ApplyOne(StoreModel& model, const Operation& operation, int64_t now_ms,
                      Prediction& prediction) {
  if (operation.kind == Kind::kSnapshot || operation.kind == Kind::kDropSnapshot) {
    const bool is_done = operation.kind == Kind::kSnapshot
                             ? model.snapshots.emplace(operation.index, model.collections).second
                             : model.snapshots.erase(operation.index) == 1;
    return is_done ? absl::OkStatus() : Refusal(ErrorCode::kSnapshot);
  }
  if (operation.kind == Kind::kPurge) {
    for (auto& [name, snapshot] : model.snapshots)
      snapshot[operation.collection].rows.erase(IdOf(operation.filter));
  }
  return ModelWrite(model.collections[operation.collection], operation, now_ms, prediction).Run();
}

}  // namespace

std::vector<Document> CollectionModel::Select(const Document& filter, const Document& sort) const {
  Filter parsed = Filter::Parse(filter.view()).value();
  if (parsed.text() != nullptr) parsed.BindText(TextIndex()->Paths(), TextIndex()->options.words);
  const SortSpec order = SortSpec::Parse(sort.view()).value();
  const int32_t direction = order.empty() || order.fields().back().ascending ? 1 : -1;
  std::map<std::string, Document> sorted;
  for (const auto& [id, row] : rows) {
    if (parsed.Matches(row.document.view()))
      sorted[order.KeyOf(row.document.view(), KeyOf(Value(direction * id)))] = row.document;
  }
  std::vector<Document> documents;
  documents.reserve(sorted.size());
  for (auto& [key, document] : sorted) documents.push_back(std::move(document));
  return documents;
}

absl::Status CollectionModel::CheckKeys(const IndexDefinition& index,
                                        const Document& document) const {
  if (!IsIndexed(index, document)) return absl::OkStatus();
  int arrays = 0;
  size_t bytes = 0;
  for (const SortField& field : index.fields) {
    const ValueRef value = document.Find(field.field).value_or(ValueRef());
    arrays += value.is(Type::kArray) ? 1 : 0;
    bytes += value.bytes.size();
  }
  if (arrays > 1) return Refusal(ErrorCode::kParallelArrays);
  if (bytes > kIndexKeyBytesMax) return Refusal(ErrorCode::kKeyTooLarge);
  if (!index.options.unique) return absl::OkStatus();
  for (const auto& [id, row] : rows) {
    if (id != IdOf(document) && IsIndexed(index, row.document) &&
        ShareKey(index, document, row.document))
      return Refusal(ErrorCode::kUnique);
  }
  return absl::OkStatus();
}

bool CollectionModel::IsExpired(const Row& row, int64_t now_ms) const {
  for (const auto& [name, index] : indexes) {
    if (!index.options.expire_after_seconds) continue;
    const auto date = row.document.Find(index.fields[0].field);
    if (date && date->int64() + *index.options.expire_after_seconds * 1000 <= now_ms) return true;
  }
  return row.expires_ms != 0 && row.expires_ms <= now_ms;
}

bool CollectionModel::HasUniqueIndex() const {
  return std::ranges::any_of(indexes,
                             [](const auto& named) { return named.second.options.unique; });
}

const IndexDefinition* CollectionModel::TextIndex() const {
  for (const auto& [name, index] : indexes) {
    if (index.is_text) return &index;
  }
  return nullptr;
}

StoreModel::StoreModel() {
  for (const char* name : kCollections) collections[name] = {};
}

Prediction StoreModel::Apply(const Request& request, int64_t now_ms) {
  Collections before = collections;
  Prediction prediction;
  for (size_t at = 0; at < request.operations.size(); ++at) {
    const absl::Status status = ApplyOne(*this, request.operations[at], now_ms, prediction);
    if (status.ok()) continue;
    if (!request.batch || request.batch == BatchMode::kAtomic) prediction.status = status;
    prediction.result.refused.push_back({at, status});
    if (request.batch != BatchMode::kUnordered) break;
  }
  if (request.batch && !prediction.status.ok()) {
    collections = std::move(before);
    prediction.changes.clear();
  }
  Expire(now_ms);
  return prediction;
}

void StoreModel::Expire(int64_t now_ms) {
  for (const char* name : kCollections) {
    CollectionModel& collection = collections[name];
    std::erase_if(collection.rows,
                  [&](const auto& entry) { return collection.IsExpired(entry.second, now_ms); });
  }
}

}  // namespace lockstep::docs::reference
