// For the audit log: the revision that a call has made.
#ifndef LOCKSTEP_KV_API_MADE_REVISION_H_
#define LOCKSTEP_KV_API_MADE_REVISION_H_

#include <cstdint>

#include "framework/access/call.h"

namespace lockstep::kv {

// Of a put, deletion or transaction that has succeeded; the stamp of a commit to the partitions.
// 0 for other calls, and for one that changed no key: its header has another call's revision.
int64_t RevisionMadeBy(const access::Call& call);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_MADE_REVISION_H_
