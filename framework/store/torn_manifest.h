// The end of a manifest that a power loss has torn.
//
// A file system may make the new size of a file durable before its bytes, so a torn record can end
// in zeros. RocksDB ignores a record that is cut off, but takes one with zeros for corruption.
// Nothing relies on a record before its fsync, and the log has all that it would have added.
#ifndef LOCKSTEP_FRAMEWORK_STORE_TORN_MANIFEST_H_
#define LOCKSTEP_FRAMEWORK_STORE_TORN_MANIFEST_H_

#include <memory>
#include <string_view>

namespace rocksdb {
class FSSequentialFile;
}

namespace lockstep::store {

// Cuts off the first bad record if only zeros follow its beginning, and they can account for its
// checksum. Any other manifest is returned whole.
std::string_view WithoutTornEnd(std::string_view manifest);

// The same for a file, which the first read loads.
std::unique_ptr<rocksdb::FSSequentialFile> WithoutTornEnd(
    std::unique_ptr<rocksdb::FSSequentialFile> manifest);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_TORN_MANIFEST_H_
