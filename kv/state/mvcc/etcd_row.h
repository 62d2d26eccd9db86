// The rows in which etcd stores versions of keys: HashKV is their checksum, and snapshots hold
// them.
//
//   main:8 '_' sub:8, and 't' for a tombstone -> mvccpb.KeyValue; a tombstone's has the key alone
//
// Integers are big-endian.
#ifndef LOCKSTEP_KV_STATE_MVCC_ETCD_ROW_H_
#define LOCKSTEP_KV_STATE_MVCC_ETCD_ROW_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/revision.h"

namespace lockstep::kv {

// The bucket that they are in.
inline constexpr std::string_view kEtcdKeyBucket = "key";

std::string EtcdRowKey(Revision revision, bool is_tombstone);
std::string EtcdRowValue(const Change& change);

struct EtcdRowPlace final {
  Revision revision;
  bool is_tombstone = false;
};
// DATA_LOSS for bytes that are no such key, or a revision that nobody has.
absl::StatusOr<EtcdRowPlace> DecodeEtcdRowKey(std::string_view bytes);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_ETCD_ROW_H_
