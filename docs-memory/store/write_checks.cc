#include "docs-memory/store/write_checks.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/scope_change.h"
#include "docs-memory/update/update.h"

namespace lockstep::docs {

absl::Status CheckRev(const WriteOptions& options, const Revision& rev) {
  if (!options.expect_rev || *options.expect_rev == rev) return absl::OkStatus();
  return Error(ErrorCode::kRevMismatch, "_rev", rev.none() ? "none" : rev.ToText(),
               "expected " + options.expect_rev->ToText());
}

absl::Status CheckReplacement(const Document& document) {
  if (!IsUpdate(document)) return absl::OkStatus();
  return Error(ErrorCode::kUpdate, "", ToText(document.ref()),
               "is an update, and a document is replaced by a document; use UpdateOne");
}

absl::Status CheckMayChange(const CollectionInfo& info, const Document& document) {
  if (!info.policy.append_only) return absl::OkStatus();
  return Error(ErrorCode::kAppendOnly, "_id", ToText(*document.Find("_id")),
               "documents of " + info.name + " are added, never changed nor deleted");
}

absl::Status CheckSchema(const CollectionInfo& info, const Document& document,
                         WriteResult& result) {
  if (info.schema == nullptr) return absl::OkStatus();
  absl::Status broken = info.schema->Check(document.view());
  if (broken.ok() || !info.policy.schema_warns) return broken;
  if (result.warning.ok()) result.warning = std::move(broken);
  return absl::OkStatus();
}

absl::Status CheckFitsHub(const SyncState& sync, std::string_view collection,
                          const Document& document, const StoreOptions& options) {
  if (IsErasedStore(sync) && sync.Covers(collection)) return ErasedStoreError();
  if (SurelyFitsHub(document.bytes().size(), options)) return absl::OkStatus();
  if (!sync.Covers(collection)) return absl::OkStatus();
  const size_t bytes = ToPortable(document.bytes()).size();
  if (bytes <= options.synced_bytes_max) return absl::OkStatus();
  return Error(ErrorCode::kDocTooLarge, "", absl::StrCat(bytes, " bytes"),
               absl::StrCat("the collection is synced, and a hub takes documents of at most ",
                            options.synced_bytes_max,
                            " bytes; larger ones fit into a collection that is not synced"));
}

// The prefix that some names get on the wire makes no document more than four times as large.
bool SurelyFitsHub(size_t bytes, const StoreOptions& options) {
  return bytes <= options.synced_bytes_max / 4;
}

}  // namespace lockstep::docs
