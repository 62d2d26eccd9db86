// The requests of a guest and the replies of the host. docs/formats.md describes their bytes.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_MESSAGES_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_MESSAGES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/share/sync_target.h"
#include "docs-memory/store/receipts.h"
#include "docs-memory/store/store.h"
#include "docs-memory/store/vector_search.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs::share {

// Rises with every change to a message, or to the rows that guests read.
inline constexpr uint64_t kProtocolVersion = 1;

struct Done final {};

struct Ping final {
  using Reply = Done;
};
// Ends the request whose number the frame has. No reply.
struct Cancel final {};

struct Pinned final {
  std::optional<StoreState> state;  // nothing: the guest has it already, and nothing was pinned
  uint64_t catalog_version = 0;     // changes with the catalog, within one connection
};
// Keeps the newest durable state readable under the number `view`.
struct Pin final {
  using Reply = Pinned;
  uint64_t view = 0;
  std::optional<Sequence> known;  // of a state that the guest has pinned
};
// No reply.
struct Unpin final {
  uint64_t view = 0;
};

// The reply has the values of the first keys: of at least one, and of all if they are small.
struct GetRows final {
  using Reply = std::vector<std::optional<std::string>>;
  uint64_t view = 0;
  machine::Column column = machine::Column::kSystem;
  std::vector<std::string> keys;
};

struct ScannedRows final {
  std::vector<machine::Row> rows;  // in the order of the scan; empty only at the end
  bool at_end = false;
};
// Rows from `key` on, or backwards from the last one before `key`.
struct ScanRows final {
  using Reply = ScannedRows;
  uint64_t view = 0;
  machine::Column column = machine::Column::kSystem;
  std::string key;
  bool is_backward = false;
  uint32_t bytes = 0;  // the scan ends with the row that reaches this size
};

// VectorSearcher::Search, in the host's index.
struct SearchVectors final {
  using Reply = std::optional<VectorCandidates>;
  uint64_t view = 0;
  uint32_t collection = 0;
  std::string index;
  VectorComponents vector;
  size_t count = 0;
  size_t breadth = 0;
};

// Stands for WriteOptions::is_bookkeeping in Operation::index, which writes of documents do not
// use. An older host ignores it there, but would refuse a new field.
inline constexpr std::string_view kBookkeepingMark = "$bookkeeping";
struct ApplyWrite final {
  using Reply = WriteResult;
  ForwardedWrite write;
};

// The reply is the newest sequence: greater than `after`, or the time is over.
struct AwaitChange final {
  using Reply = Sequence;
  Sequence after = 0;
  uint32_t wait_ms = 0;
};

// The reply has no catalog and no latencies.
struct GetStatus final {
  using Reply = StoreStatus;
};
// The reply is text for Prometheus.
struct GetMetrics final {
  using Reply = std::string;
};

// A live sync runs until it is cancelled or the connection ends.
struct RunSync final {
  using Reply = SyncReport;
  SyncTarget target;
  bool is_live = false;
};
// A single sync with SyncTarget::missing, which RunSync does not carry. Older hosts refuse it.
struct RunDecidedSync final {
  using Reply = SyncReport;
  SyncTarget target;
};
struct GetSyncReport final {
  using Reply = SyncReport;
};

using Request =
    std::variant<Ping, Cancel, Pin, Unpin, GetRows, ScanRows, ApplyWrite, AwaitChange, GetStatus,
                 GetMetrics, RunSync, GetSyncReport, SearchVectors, RunDecidedSync>;
// A Status is always a failure.
using Reply = std::variant<Done, absl::Status, Pinned, GetRows::Reply, ScannedRows, WriteResult,
                           Sequence, StoreStatus, std::string, SyncReport, SearchVectors::Reply>;

std::string EncodeRequest(const Request& request);
std::string EncodeReply(const Reply& reply);
// INVALID_ARGUMENT: the bytes are no message. E_BSON: a document in it is malformed.
absl::StatusOr<Request> DecodeRequest(std::string_view bytes);
absl::StatusOr<Reply> DecodeReply(std::string_view bytes);

// The reply of type T in `bytes`, or the failure that they hold.
template <typename T>
absl::StatusOr<T> ReplyAs(const absl::StatusOr<std::string>& bytes) {
  if (!bytes.ok()) return bytes.status();
  absl::StatusOr<Reply> reply = DecodeReply(*bytes);
  if (!reply.ok()) return reply.status();
  if (T* const expected = std::get_if<T>(&*reply)) return std::move(*expected);
  const auto* const failure = std::get_if<absl::Status>(&*reply);
  if (failure != nullptr && !failure->ok()) return *failure;
  return absl::InternalError("the store's host sent a reply of the wrong kind");
}

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_MESSAGES_H_
