#include "docs-memory/store/catalog.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "docs-memory/bson/error.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

bool IsAlphanumeric(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

}  // namespace

const IndexDefinition* CollectionInfo::Index(std::string_view index) const {
  for (const IndexDefinition& definition : indexes) {
    if (definition.options.name == index) return &definition;
  }
  return nullptr;
}

void CollectionInfo::SetPolicy(CollectionPolicy wanted) {
  policy = std::move(wanted);
  schema = nullptr;
  if (policy.schema.empty()) return;
  auto parsed = Schema::Parse(policy.schema.view());
  CHECK_OK(parsed.status());
  schema = std::make_shared<const Schema>(*std::move(parsed));
}

const CollectionInfo* Catalog::Find(std::string_view name) const {
  const auto found = collections.find(name);
  return found == collections.end() ? nullptr : found->second.get();
}

const CollectionInfo* Catalog::Find(uint32_t id) const {
  for (const auto& [name, collection] : collections) {
    if (collection->id == id) return collection.get();
  }
  return nullptr;
}

Sequence Catalog::KeptFrom() const {
  Sequence first = std::numeric_limits<Sequence>::max();
  for (const auto& [name, sequence] : snapshots) first = std::min(first, sequence + 1);
  return first;
}

namespace {

absl::Status CheckName(std::string_view name, ErrorCode code) {
  const bool fits = !name.empty() && name.size() <= 120 && IsAlphanumeric(name[0]) &&
                    std::all_of(name.begin(), name.end(), [](char c) {
                      return IsAlphanumeric(c) || c == '_' || c == '.' || c == '-';
                    });
  if (fits) return absl::OkStatus();
  return Error(code, "", name,
               "1 to 120 letters, digits, '_', '.', '-', the first one a letter or a digit");
}

}  // namespace

absl::Status CheckCollectionName(std::string_view name) {
  return CheckName(name, ErrorCode::kCollectionName);
}
absl::Status CheckSnapshotName(std::string_view name) {
  return CheckName(name, ErrorCode::kSnapshot);
}

}  // namespace lockstep::docs
