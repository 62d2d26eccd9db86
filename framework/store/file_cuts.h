// Where compactions of the index column begin a new file.
//
// Most rows there are appended (revisions), and a file of such rows alone moves to the next level
// without being rewritten. A file that also has rows of another kind (leases) spans all the keys
// between the two kinds, so that all of those would be rewritten with it.
#ifndef LOCKSTEP_FRAMEWORK_STORE_FILE_CUTS_H_
#define LOCKSTEP_FRAMEWORK_STORE_FILE_CUTS_H_

#include <memory>

namespace rocksdb {
class SstPartitionerFactory;
}

namespace lockstep::store {

// Cuts where the group or the first byte of the key changes, a few times per compaction at most.
std::shared_ptr<rocksdb::SstPartitionerFactory> CutsBetweenKindsOfRows();

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_FILE_CUTS_H_
