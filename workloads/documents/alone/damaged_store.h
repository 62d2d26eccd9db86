// Damages a copy of a store's rows. Reads and writes must then report the damage, or act as on an
// intact copy.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_DAMAGED_STORE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_DAMAGED_STORE_H_

#include "workloads/documents/alone/device.h"

namespace lockstep::docs::alone {

// One row is lost. Unless VerifyStore reports that, finds still work.
void LoseRow(Turns& turns, Device& device);
// Rows of one kind are truncated.
void TruncateRows(Turns& turns, Device& device, int id);

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_DAMAGED_STORE_H_
