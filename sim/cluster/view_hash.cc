#include "sim/cluster/view_hash.h"

#include "framework/base/checksum.h"
#include "framework/machine/program_notes.h"
#include "framework/members/keys.h"

namespace lockstep::sim {

absl::StatusOr<uint64_t> HashView(Fiber& fiber, const machine::StoreView& view,
                                  machine::Column first) {
  uint64_t hash = 0;
  for (auto column = static_cast<size_t>(first); column < machine::kColumnCount; ++column) {
    auto it = view.NewIterator(static_cast<machine::Column>(column));
    for (it->Seek(fiber, ""); it->Valid(); it->Next(fiber)) {
      if (column == 0 && it->key() == replica::kSegmentsKey) continue;  // not replicated
      if (column == 0 && it->key() == replica::kHashesKey) continue;    // older programs keep none
      if (machine::IsProgramNote(static_cast<machine::Column>(column), it->key())) continue;
      hash = base::Checksum64(it->key(), hash + column);
      hash = base::Checksum64(it->value(), hash);
    }
    if (!it->status().ok()) return it->status();
  }
  return hash;
}

}  // namespace lockstep::sim
