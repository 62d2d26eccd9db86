#include "docs-memory/memory/saved_indexes.h"

#include <utility>

#include "docs-memory/store/derived_rows.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {

absl::StatusOr<SavedIndexes::Root> SavedIndexes::ReadRoot(Fiber& fiber, const ReadState& state) {
  return state.view->GetMany(fiber, machine::Column::kSystem,
                             {DerivedSecretKey(), kIndexManifestKey});
}

SavedIndexes::SavedIndexes(const Root& root) : is_unreadable(root[1].has_value()) {
  const std::string secret = DerivedSecretIn(root[0]);
  if (secret.size() != crypto::kKeyBytes) return;
  cipher = std::make_shared<const crypto::AesGcm>(crypto::SecretKey(secret));
  const std::string row = root[1].value_or("");
  std::string plain;
  if (row.size() < 8 ||
      !cipher->Open(FromBigEndian(row.substr(0, 8)), kIndexManifestKey, row.substr(8), &plain))
    return;
  manifest = DecodeIndexManifest(plain).value_or(IndexManifest());
  is_unreadable = manifest.empty();
}

const SavedIndex* SavedIndexes::Find(const ReadState& state,
                                     const CollectionInfo& collection) const {
  const auto found = manifest.find(collection.id);
  if (found == manifest.end() || found->second.rules != IndexRules(collection) ||
      found->second.sequence > state.state.sequence)
    return nullptr;
  return &found->second;
}

absl::StatusOr<CollectionIndex> SavedIndexes::Open(Fiber& fiber, const ReadState& state,
                                                   const SavedIndex& saved,
                                                   const Segments& open) const {
  Segments segments;
  for (const uint64_t id : saved.segments) {
    if (segments.size() < open.size() && open[segments.size()]->id() == id) {
      segments.push_back(open[segments.size()]);
      continue;
    }
    const SegmentRows rows{id, cipher};
    ASSIGN_OR_RETURN(const std::string bytes,
                     rows.Read(fiber, *state.view, SegmentRows::kHeaderPage));
    auto header = SegmentHeader::Decode(bytes);
    const Segment* const before = segments.empty() ? nullptr : segments.back().get();
    if (!header || header->first != (before == nullptr ? 0 : before->header().end))
      return CorruptIndex();
    segments.push_back(std::make_shared<const Segment>(before, *std::move(header), rows,
                                                       std::vector<std::string>()));
  }
  return CollectionIndex{std::move(segments), saved.sequence};
}

Change::Write SavedIndexes::ManifestRow(uint64_t nonce) const {
  Change::Write row{machine::Column::kSystem, kIndexManifestKey, std::nullopt};
  if (!manifest.empty())
    cipher->Seal(nonce, kIndexManifestKey, EncodeIndexManifest(manifest),
                 &row.value.emplace(BigEndian64(nonce)));
  return row;
}

}  // namespace lockstep::docs::memory
