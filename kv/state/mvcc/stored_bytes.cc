#include "kv/state/mvcc/stored_bytes.h"

#include <cstring>
#include <type_traits>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/state/auth/auth_rows.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/compaction.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

constexpr limits::Tunable<size_t> kStoredPageBytes{"quota.recount_page_bytes", size_t{1} << 20, 1,
                                                   4096};
// The header of an element in a bbolt leaf. etcd's key and value are both longer than our row's.
constexpr int64_t kLeafElementBytes = 16;
// The same, the lease's id as the key, and the shortest value.
constexpr int64_t kStoredLeaseBytes = kLeafElementBytes + 8 + 4;

// Users and roles, and the few other rows that are before the keys.
absl::StatusOr<int64_t> BytesBeforeKeys(Fiber& fiber, const machine::StoreView& view) {
  int64_t bytes = 0;
  ScanPacer pacer;
  const auto rows = view.NewIterator(machine::Column::kPrimary);
  for (rows->Seek(fiber, ""); rows->Valid() && rows->key().starts_with('\0'); rows->Next(fiber)) {
    bytes += static_cast<int64_t>(rows->key().size() + rows->value().size());
    pacer.Pass(fiber, rows->value().size());
  }
  RETURN_IF_ERROR(rows->status());
  return bytes;
}

}  // namespace

std::string EncodeStoredBytesQuery(Revision from) {
  return EncodeCommand(CommandKind::kStoredBytes, RevisionKey(from));
}

absl::StatusOr<std::string> QueryStoredBytes(Fiber& fiber, const machine::StoreView& view,
                                             size_t leases, std::string_view body) {
  if (!DecodeRevisionKey(body).ok()) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  StoredBytesPage page{.next = {head.revision + 1, 0},
                       .other_bytes = static_cast<int64_t>(leases) * kStoredLeaseBytes,
                       .head = head.revision,
                       .compacted = head.compacted};
  ASSIGN_OR_RETURN(page.swept, SweepPosition(fiber, view));
  ASSIGN_OR_RETURN(const auto rows,
                   view.ReadRows(fiber, machine::Column::kIndex, body, kStoredPageBytes()));
  for (const machine::Row& row : rows) {
    if (row.key >= kRevisionsEnd) break;
    page.version_bytes +=
        static_cast<int64_t>(row.key.size() + row.value.size()) + kLeafElementBytes;
    ASSIGN_OR_RETURN(page.next, DecodeRevisionKey(row.key));
    ++page.next.sub;
  }
  ASSIGN_OR_RETURN(const AuthHead auth, ReadAuthHead(fiber, view));
  if (auth != AuthHead{}) {
    ASSIGN_OR_RETURN(const int64_t auth_bytes, BytesBeforeKeys(fiber, view));
    page.other_bytes += auth_bytes;
  }
  return EncodeResponse(EncodeStoredBytesPage(page));
}

// A page never leaves its process.
static_assert(std::has_unique_object_representations_v<StoredBytesPage>);

std::string EncodeStoredBytesPage(const StoredBytesPage& page) {
  return {reinterpret_cast<const char*>(&page), sizeof(page)};
}

absl::StatusOr<StoredBytesPage> DecodeStoredBytesPage(std::string_view response) {
  StoredBytesPage page;
  if (response.size() != sizeof(page))
    return absl::InternalError("malformed count of stored bytes");
  std::memcpy(&page, response.data(), sizeof(page));
  return page;
}

}  // namespace lockstep::kv
