#include "kv/state/stored_bytes.h"

#include <cstring>
#include <type_traits>

#include "framework/base/status_macros.h"
#include "kv/state/command.h"
#include "kv/state/compaction.h"
#include "kv/state/head.h"
#include "kv/state/key_codec.h"

namespace lockstep::kv {
namespace {

constexpr size_t kStoredPageBytes = size_t{1} << 20;
// The header of an element in a bbolt leaf. etcd's key and value are both longer than our row's.
constexpr int64_t kLeafElementBytes = 16;
// The same, the lease's id as the key, and the shortest value.
constexpr int64_t kStoredLeaseBytes = kLeafElementBytes + 8 + 4;

}  // namespace

std::string EncodeStoredBytesQuery(Revision from) {
  return EncodeCommand(CommandKind::kStoredBytes, RevisionKey(from));
}

absl::StatusOr<std::string> QueryStoredBytes(Fiber& fiber, const machine::StoreView& view,
                                             size_t leases, std::string_view body) {
  if (!DecodeRevisionKey(body).ok()) return EncodeRefusal(kUnknownCommand);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  StoredBytesPage page{.next = {head.revision + 1, 0},
                       .lease_bytes = static_cast<int64_t>(leases) * kStoredLeaseBytes,
                       .head = head.revision,
                       .compacted = head.compacted};
  ASSIGN_OR_RETURN(page.swept, SweepPosition(fiber, view));
  ASSIGN_OR_RETURN(const auto rows,
                   view.ReadRows(fiber, machine::Column::kIndex, body, kStoredPageBytes));
  for (const machine::Row& row : rows) {
    if (row.key >= kRevisionsEnd) break;
    page.version_bytes +=
        static_cast<int64_t>(row.key.size() + row.value.size()) + kLeafElementBytes;
    ASSIGN_OR_RETURN(page.next, DecodeRevisionKey(row.key));
    ++page.next.sub;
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
