// Which versions of a document an erasure takes. An id can pass from one user to another, so the
// purge of a filtered token takes only the versions that match its filters, in every store.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_ERASURE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_ERASURE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/heads.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Of one document at the hub. A mutation must be able to name them all.
inline constexpr size_t kErasuresMax = 64;
// In a pulled change, and in the progress mutation that writes the row of FilteredPurgesKey.
inline constexpr char kFilteredPurgesField[] = "filtered_purges";
// In the `merge` of a purge that a store repeats: the filters that the lost hub had noted.
inline constexpr char kRepeatedFiltersField[] = "filters";
// There too, and in an encoded erasure: Erasure::newest.
inline constexpr char kNewestErasedField[] = "newest";

// `document`: with its local field names. A tombstone's is empty, and is always covered.
bool Covers(const Erasure& erasure, std::string_view document);
bool Covers(std::span<const Erasure> erasures, std::string_view document);
// The hub has erased no version with a greater revision.
inline Revision NewestErased(const Erasure& erasure) {
  return std::max(erasure.rev, erasure.newest);
}
// Raises NewestErased to `erased`, if that is greater.
void NoteErased(const Revision& erased, Erasure& erasure);
// The kNewestErasedField of a document. None if it is missing or malformed.
Revision NewestErasedIn(std::string_view document);

// Whether `wide` surely covers every version that `narrow` does.
bool Includes(const Erasure& wide, const Erasure& narrow);
// Whether one of `others` is the same erasure or a later one, and makes it needless. A token with
// narrower filters repeats only a part of a purge.
bool IsSurpassed(const Erasure& erasure, std::span<const Erasure> others);
// Appends it, and drops those that it includes.
void AddErasure(Erasure erasure, std::vector<Erasure>& erasures);
// The erasure without filters, unless it is none, and then the others.
std::vector<Erasure> JoinErasures(const Revision& unfiltered, std::vector<Erasure> filtered);

// An erasure as a store carries it out.
struct LocalErasure final {
  Erasure erasure;
  // The store has already pulled a version that followed it, so it spares all such versions. A hub
  // withholds a purge from an older program, and a restored hub may hear of one after later writes.
  bool is_late = false;
};
// Whether one of them erases this version.
bool Takes(std::span<const LocalErasure> erasures, const Revision& rev, std::string_view document);

// BSON arrays. The decoders return nothing for a malformed one.
Value EncodeFilters(const std::vector<Document>& filters);
std::optional<std::vector<Document>> DecodeFilters(ValueRef array);
Value EncodeErasures(const std::vector<Erasure>& erasures);
std::optional<std::vector<Erasure>> DecodeErasures(ValueRef array);

// Column::kHistory of a store: the filtered purges that have followed the erasure of ErasedKey.
std::string FilteredPurgesKey(uint32_t collection, std::string_view id);
// Column::kHistory of a store: the BSON {_id} of an erased document. A repetition must name the id,
// which not every key gives back.
std::string ErasedIdKey(uint32_t collection, std::string_view id);
// The erasures that a store has carried out, in that order. `id`: as KeyOf gives it. These three
// suspend in the store.
absl::StatusOr<std::vector<Erasure>> ReadErasures(Fiber& fiber, const machine::StoreView& view,
                                                  uint32_t collection, std::string_view id);
// The ids of which a store has carried out an erasure, by their KeyOf.
absl::StatusOr<std::map<std::string, Value>> ReadErasedIds(Fiber& fiber,
                                                           const machine::StoreView& view,
                                                           uint32_t collection);
// Its revision is none if there is none.
absl::StatusOr<Erasure> ReadLastErasure(Fiber& fiber, const machine::StoreView& view,
                                        uint32_t collection, std::string_view id);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_ERASURE_H_
