// The three-way merge of one edit into the live versions of a document.
//
// Each field is a multi-value register: an edit replaces the values that its author saw, and the
// others stay as a conflict. Replicas run this in Apply, so a new rule needs a new machine version.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_FIELD_MERGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_FIELD_MERGE_H_

#include <optional>
#include <vector>

#include "docs-memory/hub/field_stamps.h"
#include "docs-memory/store/field_digest.h"
#include "docs-memory/store/heads.h"

namespace lockstep::docs {

struct FieldMerge final {
  MergeRules rules = MergeRules::kFields;
  std::vector<Head> versions = {};  // live, the winner first; at least one
  Head edited = {};                 // a deletion removes only the texts that its author saw
  // What the author saw: the base of the edit, and then the conflicts that it resolves.
  std::vector<FieldDigest> seen = {};
  bool is_on_winner = false;       // the author saw all conflicts, so the edit's values win
  bool is_text_forgotten = false;  // the text of `versions` must not return
  bool lacks_ancestor = false;     // so the edit replaces no value
  FieldStamps stamps = {};
  Viewpoint viewpoint = {};

  // A store gave the edit to a restored hub. Its values may come from lost versions of any age.
  bool is_upload() const { return !viewpoint.upload.none(); }
};

// The merged versions without revisions, the winner first. They differ only in conflicting fields.
// Nothing if one side changed a part of what the other side gave another type.
std::optional<std::vector<Head>> MergeFields(const FieldMerge& merge);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_FIELD_MERGE_H_
