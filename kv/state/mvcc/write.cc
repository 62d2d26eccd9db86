#include "kv/state/mvcc/write.h"

#include <google/protobuf/io/coded_stream.h>

#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/mvcc/range.h"
#include "kv/state/mvcc/value_reader.h"

namespace lockstep::kv {
namespace {

// Reads the value only if the response has room for it. `add` returns the message to fill.
absl::Status AddPreviousKv(Fiber& fiber, const machine::StoreView& view, std::string_view key,
                           const Record& previous, ResponseMeter* meter,
                           absl::FunctionRef<mvccpb::KeyValue*()> add) {
  const size_t bytes = ObjectBytes(key, previous.value) + previous.unread_bytes;
  if (!MayGrow(fiber, meter, bytes)) return absl::OkStatus();
  std::string buffer;
  ASSIGN_OR_RETURN(const Record whole, WithValue(fiber, view, key, previous, buffer));
  FillKeyValue(key, whole, *add());
  return absl::OkStatus();
}

}  // namespace

std::optional<std::string_view> ParsePut(std::string_view bytes,
                                         etcdserverpb::PutRequest& request) {
  using google::protobuf::io::CodedInputStream;
  const auto size = static_cast<int>(bytes.size());
  CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), size);
  const auto take = [&](int field, std::string_view& out) {
    constexpr int kHeaderBytesMax = 5;  // protobuf refuses some longer ones
    const int start = in.CurrentPosition();
    int length = 0;
    if (!in.ExpectTag(static_cast<uint8_t>(BytesTag(field))) || !in.ReadVarintSizeAsInt(&length))
      return false;
    out = bytes.substr(static_cast<size_t>(in.CurrentPosition()), static_cast<size_t>(length));
    return in.CurrentPosition() - start <= kHeaderBytesMax && in.Skip(length);
  };
  // Protobuf would copy the value. Most puts have only a key, a value and perhaps a lease.
  std::string_view key;
  std::string_view value;
  uint64_t lease = 0;
  if (take(1, key) && take(2, value) && (!in.ExpectTag(NumberTag(3)) || in.ReadVarint64(&lease)) &&
      in.CurrentPosition() == size) {
    request.set_key(key.data(), key.size());
    request.set_lease(static_cast<int64_t>(lease));
    return value;
  }
  if (!request.ParseFromArray(bytes.data(), size)) return std::nullopt;
  return request.value();
}

absl::StatusOr<Verdict> CheckPutAgainst(Fiber& fiber, const machine::StoreView& view,
                                        const Leases& leases,
                                        const etcdserverpb::PutRequest& request) {
  if (request.lease() != 0 && !leases.Has(request.lease())) return &kLeaseNotFound;
  if (request.ignore_value() || request.ignore_lease()) {
    ASSIGN_OR_RETURN(const auto row, GetNewestRow(fiber, view, request.key()));
    if (!row.has_value()) return &kKeyNotFound;
  }
  return nullptr;
}

absl::Status ExecutePut(Fiber& fiber, Changes& changes, const etcdserverpb::PutRequest& request,
                        etcdserverpb::PutResponse& response, ResponseMeter* meter,
                        std::optional<std::string_view> parsed_value) {
  const Changes::NewValue value{.value = parsed_value.value_or(request.value()),
                                .lease = request.lease(),
                                .keep_value = request.ignore_value(),
                                .keep_lease = request.ignore_lease(),
                                .tell_previous = request.prev_kv()};
  const auto on_previous = [&](std::string_view key, const Record& previous) {
    return AddPreviousKv(fiber, changes.store(), key, previous, meter,
                         [&] { return response.mutable_prev_kv(); });
  };
  RETURN_IF_ERROR(changes.Put(fiber, request.key(), value, on_previous));
  response.mutable_header()->set_revision(changes.head().revision);
  return absl::OkStatus();
}

absl::Status ExecuteDeleteRange(Fiber& fiber, Changes& changes,
                                const etcdserverpb::DeleteRangeRequest& request,
                                etcdserverpb::DeleteRangeResponse& response, ResponseMeter* meter) {
  const KeyRange range(request.key(), request.range_end());
  const auto on_previous = [&](std::string_view key, const Record& previous) {
    if (!request.prev_kv()) return absl::OkStatus();
    return AddPreviousKv(fiber, changes.store(), key, previous, meter,
                         [&] { return response.add_prev_kvs(); });
  };
  ASSIGN_OR_RETURN(const int64_t deleted, changes.Delete(fiber, range, on_previous));
  response.set_deleted(deleted);
  response.mutable_header()->set_revision(changes.head().revision);
  return absl::OkStatus();
}

}  // namespace lockstep::kv
