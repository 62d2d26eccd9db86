// A document store as plain maps, without a log, index entries or a planner. It shares the
// evaluation of filters, sort keys, updates and schemas with the store.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_STORE_MODEL_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_STORE_MODEL_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "docs-memory/store/collection.h"

namespace lockstep::docs::reference {

inline constexpr const char* kCollections[] = {"c", "d"};
// The model knows no revisions. It takes every expected revision but this one for the current one.
inline constexpr Revision kStaleRevision{1, 1, 1};

inline int32_t IdOf(const Document& document) { return document.Find("_id")->int32(); }

struct Row final {
  Document document;
  int64_t expires_ms = 0;
};

struct CollectionModel final {
  std::map<int32_t, Row> rows;
  std::map<std::string, IndexDefinition> indexes;  // ready or failed, over top-level fields
  CollectionPolicy policy;

  // The matching documents in the order of `sort`, and then of their ids.
  std::vector<Document> Select(const Document& filter, const Document& sort = {}) const;
  // The error that the index has for this document, given all other rows.
  absl::Status CheckKeys(const IndexDefinition& index, const Document& document) const;
  bool IsExpired(const Row& row, int64_t now_ms) const;
  bool HasUniqueIndex() const;
  const IndexDefinition* TextIndex() const;
};

using Collections = std::map<std::string, CollectionModel>;

struct Request final {
  std::vector<Operation> operations;
  std::optional<BatchMode> batch = {};
};

struct Prediction final {
  absl::Status status;
  WriteResult result;
  std::vector<ChangeEvent> changes;
  // The outcome depends on the query plan or on the time of a sweep.
  bool is_ambiguous = false;
};

struct StoreModel final {
  StoreModel();
  Prediction Apply(const Request& request, int64_t now_ms);
  void Expire(int64_t now_ms);

  Collections collections;
  std::map<std::string, Collections> snapshots;
};

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_STORE_MODEL_H_
