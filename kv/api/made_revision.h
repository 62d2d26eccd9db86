// For the audit log: the revision that a call has made.
#ifndef LOCKSTEP_KV_API_MADE_REVISION_H_
#define LOCKSTEP_KV_API_MADE_REVISION_H_

#include <cstdint>

#include "framework/access/call.h"

namespace lockstep::kv {

// Of a put, deletion, transaction or lease revocation that has succeeded; the stamp of a commit to
// the partitions. 0 for other calls, and for one that changed no key: its header has another call's
// revision. Removes kDeletedKeysField from the response.
int64_t TakeRevisionMadeBy(const access::Call& call);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_MADE_REVISION_H_
