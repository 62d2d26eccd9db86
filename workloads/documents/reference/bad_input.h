// Invalid calls and their error codes. They use a collection that the model does not cover.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_BAD_INPUT_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_BAD_INPUT_H_

#include "workloads/documents/reference/generator.h"

namespace lockstep::docs::reference {

// The value that StoreOptions::synced_bytes_max must have.
inline constexpr size_t kSyncedBytesMax = 1000;

// Creates that collection, unless it is there. With `is_synced` it is synced, and gets expired
// documents, which wait for a hub that never comes and are in the way of every sweep.
absl::Status PrepareFixedCollection(Fiber& fiber, Store& store, bool is_synced);

// Makes some invalid calls. Each must fail with its code, and change no document.
absl::Status CheckBadInput(Fiber& fiber, Store& store, Generator& draw);

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_BAD_INPUT_H_
