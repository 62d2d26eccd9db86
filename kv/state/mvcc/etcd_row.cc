#include "kv/state/mvcc/etcd_row.h"

#include "framework/base/bytes.h"
#include "kv/state/mvcc/proto_fields.h"

namespace lockstep::kv {
namespace {

constexpr size_t kEtcdKeyBytes = 17;
constexpr char kSeparator = '_';
constexpr char kTombstoneMark = 't';

}  // namespace

std::string EtcdRowKey(Revision revision, bool is_tombstone) {
  std::string out;
  out.reserve(kEtcdKeyBytes + 1);
  base::AppendBigEndian(static_cast<uint64_t>(revision.main), 8, out);
  out.push_back(kSeparator);
  base::AppendBigEndian(static_cast<uint64_t>(revision.sub), 8, out);
  if (is_tombstone) out.push_back(kTombstoneMark);
  return out;
}

std::string EtcdRowValue(const Change& change) {
  const Record record = change.is_tombstone ? Record() : change.record;
  std::string row;
  row.reserve(KeyValueBytes(change.key, record));
  AppendKeyValue(change.key, record, row);
  return row;
}

absl::StatusOr<EtcdRowPlace> DecodeEtcdRowKey(std::string_view bytes) {
  EtcdRowPlace place;
  place.is_tombstone = bytes.size() == kEtcdKeyBytes + 1 && bytes.back() == kTombstoneMark;
  if (place.is_tombstone) bytes.remove_suffix(1);
  if (bytes.size() != kEtcdKeyBytes || bytes[8] != kSeparator) {
    return absl::DataLossError("the key of a row is no revision");
  }
  place.revision.main = static_cast<int64_t>(base::ReadBigEndian(bytes.substr(0, 8)));
  place.revision.sub = static_cast<int64_t>(base::ReadBigEndian(bytes.substr(9)));
  if (place.revision.main <= 0 || place.revision.sub < 0 || place.revision.sub > kSubRevisionMax) {
    return absl::DataLossError("a row has an impossible revision");
  }
  return place;
}

}  // namespace lockstep::kv
