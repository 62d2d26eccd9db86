#include "kv/state/mvcc/changed_keys.h"

#include <optional>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/command.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

constexpr limits::Tunable<size_t> kKeysOfChangedPage{"kv.changed_page_keys", 10'000, 1, 8};
constexpr size_t kBytesOfChangedPage = size_t{1} << 20;
constexpr int kEarlierChangesMax = 8;

// Fills one response. Borrows its arguments.
class ChangedKeysPage final {
 public:
  ChangedKeysPage(const machine::StoreView& view, const ChangedKeysRequest& request,
                  ResponseMeter& meter, ChangedKeysResponse& response)
      : view_(view), request_(request), meter_(meter), response_(response) {}

  // False: the page has ended.
  absl::StatusOr<bool> Add(Fiber& fiber, const std::string& key, VersionFinder find) {
    if (keys_seen_++ == kKeysOfChangedPage() || bytes_read_ >= kBytesOfChangedPage) {
      response_.set_next_key(key);
      return false;
    }
    ASSIGN_OR_RETURN(const std::optional<Revision> changed, find(request_.until()));
    if (!changed || changed->main <= request_.after()) return true;
    ASSIGN_OR_RETURN(const std::optional<Revision> newest, find(INT64_MAX));
    ASSIGN_OR_RETURN(const std::optional<Revision> before, find(request_.after()));
    ChangedKey found;
    found.set_key(key);
    ASSIGN_OR_RETURN(const std::string value,
                     Describe(fiber, key, newest.value_or(*changed), *found.mutable_newest()));
    *found.mutable_changed() = found.newest();
    if (newest != changed)
      RETURN_IF_ERROR(Describe(fiber, key, *changed, *found.mutable_changed()).status());
    for (Revision at = *changed; found.earlier_size() < kEarlierChangesMax;) {
      ASSIGN_OR_RETURN(const std::optional<Revision> earlier, find(at.main - 1));
      if (!earlier || earlier->main <= request_.after()) break;
      at = *earlier;
      RETURN_IF_ERROR(Describe(fiber, key, at, *found.add_earlier()).status());
    }
    if (before) RETURN_IF_ERROR(AddBefore(fiber, *before, value, found));
    if (!meter_.Add(fiber, 2 * kKeyObjectBytes + 2 * found.ByteSizeLong())) return false;
    *response_.add_keys() = std::move(found);
    return true;
  }

 private:
  absl::Status AddBefore(Fiber& fiber, Revision at, const std::string& newest_value,
                         ChangedKey& found) {
    KeyVersion before;
    ASSIGN_OR_RETURN(std::string value, Describe(fiber, found.key(), at, before));
    if (before.is_deletion()) return absl::OkStatus();
    found.set_has_same_value(!found.newest().is_deletion() && value == newest_value);
    found.set_value_before(std::move(value));
    if (before.lease() != 0) {
      ASSIGN_OR_RETURN(const bool has_lease, HasLeaseRow(fiber, view_, before.lease()));
      found.set_lease_has_ended(!has_lease);
    }
    *found.mutable_before() = std::move(before);
    return absl::OkStatus();
  }

  // Returns the version's value.
  absl::StatusOr<std::string> Describe(Fiber& fiber, const std::string& key, Revision at,
                                       KeyVersion& version) {
    std::string row;
    ASSIGN_OR_RETURN(const Change change, ReadChangeOfKey(fiber, view_, key, at, row));
    version.set_revision(at.main);
    version.set_time_ms(change.time_ms);
    version.set_is_deletion(change.is_tombstone);
    version.set_create_revision(change.record.create);
    version.set_lease(change.record.lease);
    bytes_read_ += row.size() + kKeyObjectBytes;
    pacer_.Pass(fiber, row.size());
    return std::string(change.record.value);
  }

  const machine::StoreView& view_;
  const ChangedKeysRequest& request_;
  ResponseMeter& meter_;
  ChangedKeysResponse& response_;
  size_t keys_seen_ = 0;
  size_t bytes_read_ = 0;
  ScanPacer pacer_;
};

}  // namespace

absl::StatusOr<std::string> QueryChangedKeys(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view body, ResponseMeter& meter) {
  ChangedKeysRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return EncodeRefusal(kUnknownCommand);
  if (request.key().empty()) return EncodeRefusal(kEmptyKey);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  if (request.after() > head.revision || request.until() > head.revision)
    return EncodeRefusal(kFutureRevision);
  if (request.after() < 0 || head.IsCompacted(request.after())) return EncodeRefusal(kCompacted);
  ChangedKeysResponse response;
  response.mutable_header()->set_revision(head.revision);
  if (request.until() <= request.after()) return EncodeResponse(response);
  ChangedKeysPage page(view, request, meter, response);
  RETURN_IF_ERROR(VisitHistories(
      fiber, view, KeyRange(request.key(), request.range_end()),
      [&](const std::string& key, VersionFinder find) { return page.Add(fiber, key, find); }));
  return meter.is_exceeded() ? EncodeRefusal(meter.refusal()) : EncodeResponse(response);
}

}  // namespace lockstep::kv
