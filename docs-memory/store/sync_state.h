// What a store keeps so that it can be synced with a hub: the scope, the queue of its own changes,
// what the hub said of each document, how far it has pulled. (docs/formats.md, "Documents".)
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_SYNC_STATE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_SYNC_STATE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/store/heads.h"
#include "docs-memory/store/record.h"

namespace lockstep::docs {

// Which documents are synced with whom.
struct SyncScope final {
  std::string tenant;
  std::string space;                     // "ns" on the wire
  std::vector<std::string> collections;  // sorted; none: all
  Document filter;                       // {}: all; asked by the hub
  uint64_t filter_id = 0;                // ... or registered there; 0: none

  bool Covers(std::string_view collection) const;
  bool operator==(const SyncScope&) const = default;
  Document Describe() const;
  static SyncScope FromDocument(std::string_view document);
};

// Identifies the history of the hub that the documents came from. Unlike the checkpoint, it is kept
// while everything is pulled again.
struct HubLineage final {
  uint64_t epoch = 0;     // 0: unknown
  std::string mark = {};  // from the last page; empty if the hub is too old to send one
  // The hub was restored or replaced, and the store has not yet queued all that the hub lacks.
  bool is_broken = false;

  bool operator==(const HubLineage&) const = default;
  Document Describe() const;
  static HubLineage FromDocument(std::string_view document);
};

// What a sync does with documents that a restored or replaced hub lacks, if they may have been
// deleted there or the token cannot push. All others are uploaded in any case.
enum class MissingAtHub : uint8_t {
  kRefuse,  // keep them, and fail with E_SYNCED
  kUpload,  // write them again, with new revisions
  kDrop,    // take the hub's state
};

// Changes of this store are numbered without gaps: the hub processes each number once.
struct SyncState final {
  std::shared_ptr<const SyncScope> scope;  // null: the store is not synced
  uint64_t next_number = 1;                // of the next change that is queued
  uint64_t queued = 0;
  uint64_t rejected = 0;        // that the hub has refused, ever
  bool enqueued = false;        // documents from before are in the queue
  std::string enqueue_cursor;   // key of the last one that is
  uint64_t epoch = 0;           // of the hub; 0: none was heard of
  uint64_t checkpoint = 0;      // everything up to there was pulled
  bool reconciling = false;     // everything is being pulled once more
  int64_t clock_offset_ms = 0;  // the hub's time less this store's
  Revision seen;                // the greatest that the hub has, or has refused
  HubLineage lineage = {};
  // The pages up to the checkpoint had all filtered purges. Release 0.5.0 gets only some, and drops
  // this field and the next.
  bool has_all_purges = false;
  // Its scope has never changed, and all that it has held matches that scope's filter.
  bool has_first_filter = false;

  bool Covers(std::string_view collection) const {
    return scope != nullptr && scope->Covers(collection);
  }
  bool operator==(const SyncState&) const = default;
};
std::string EncodeSyncState(const SyncState& state);
absl::StatusOr<SyncState> DecodeSyncState(std::string_view row);
inline constexpr std::string_view kSyncKey = "docs.sync";

// Another user's purge, whose filters the hub does not show (withheld_purge.h).
struct WithheldPurge final {
  Revision newest;                      // the hub has erased no version with a greater revision
  std::vector<Document> token_filters;  // of this store's token; the purge covers none of these
};

// What the hub says of a document.
struct PulledDocument final {
  enum class Kind : uint8_t {
    kState = 1,   // these are its heads
    kRemove = 2,  // it is not in the scope (any more)
  };
  Kind kind = Kind::kState;
  std::string collection;
  Value id;
  Heads heads;
  std::vector<uint64_t> dropped;  // queued changes that are in it
  // Versions that the hub has lost, to be queued before the document's other changes. One without
  // a revision gets a new one, greater than `reissue_after`.
  std::vector<Edit> lost = {};
  Revision reissue_after = {};
  std::vector<Erasure> filtered_purges = {};  // as in a PulledChange
  std::optional<WithheldPurge> withheld_purge = {};
};
// Of a kPull mutation: the kind, the heads and what is dropped.
std::string EncodePulled(const PulledDocument& pulled);
absl::StatusOr<PulledDocument> DecodePulled(std::string_view bytes);

struct SyncRejection final {
  uint64_t number = 0;
  std::string code;
  std::string detail;
};

struct SyncProgress final {
  uint64_t epoch = 0;
  uint64_t checkpoint = 0;
  bool reconciling = false;
  int64_t clock_offset_ms = 0;
  bool restarts = false;                   // the hub's sequences mean nothing any more
  std::optional<HubLineage> lineage = {};  // nothing: unchanged
  bool has_all_purges = false;             // false: unchanged, unless the checkpoint moves
};

// What sync writes: everything in one batch.
struct SyncInput final {
  std::vector<PulledDocument> documents = {};
  std::vector<SyncRejection> rejections = {};
  std::optional<SyncProgress> progress = {};
  std::optional<Document> shared_catalog = {};  // the new row of kSharedCatalogKey
};

// A change that waits for the hub.
struct QueuedChange final {
  uint64_t number = 0;
  Mutation mutation;
};
Edit EditOf(Mutation mutation);
Head HeadOf(const Record& record);

// A change that the hub has refused.
struct RejectedChange final {
  SyncRejection why;
  Mutation mutation;
};
std::string EncodeRejected(const RejectedChange& rejected);
absl::StatusOr<RejectedChange> DecodeRejected(std::string_view row);

// Keys, all of Column::kHistory. A base is what the hub last said of a document that has changes in
// the queue, or several heads; of other documents it is their row.
std::string BaseKey(uint32_t collection, std::string_view id);
std::string QueueKey(uint64_t number);
std::string QueuedOfKey(uint32_t collection, std::string_view id, uint64_t number);
std::string QueuedOfPrefix(uint32_t collection, std::string_view id);
std::string RejectedKey(uint64_t ordinal);
// The last erasure without filters that this store has carried out for a document.
std::string ErasedKey(uint32_t collection, std::string_view id);
inline constexpr std::string_view kBasePrefix = "sb";
inline constexpr std::string_view kQueuePrefix = "sq";
inline constexpr std::string_view kRejectedPrefix = "sr";
// The indexes and policies that the store and the hub both had after the last sync.
inline constexpr std::string_view kSharedCatalogKey = "sk";

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_SYNC_STATE_H_
