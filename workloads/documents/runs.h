// The simulations of the document store, for sim::RunSeed. They count what they did in marks.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_RUNS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_RUNS_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::docs {

// One store under power losses. After every restart: every acknowledged write is there, every
// unacknowledged one is there wholly or not at all, indexes hold what the documents say, the oplog
// has no gap, revisions rise, and a snapshot shows what was there when it was taken.
sim::RunOptions StoreRun();

// Clients read, write and delete a few shared documents. Each transaction also adds itself to a
// journal. The oracle replays the journal serially: every read must have seen the latest write, the
// documents must be what the replay gives, acknowledged transactions must be in the journal and
// refused ones not. A pipeline that joins the collections must see one snapshot.
sim::RunOptions TransactionRun(bool operator_mistakes = false);

// Clients insert, move, pull, delete, purge and expire vectors, while the index follows with a
// delay. After a power loss it is restored from a saved graph that may be behind the rows or ahead
// of them. Searches on old and new snapshots must return what an exact search does: the vectors are
// so few and so short that the graph itself misses none.
sim::RunOptions VectorRun(bool operator_mistakes = false);

// Each client has a collection with four ids and one index name. It deletes, purges and inserts
// these ids, gives the index ever new definitions, and drops the collection, under power losses.
// The oracle compares scans, indexed finds, refusals and histories with a model, so nothing of a
// name's earlier use may show.
sim::RunOptions NamesRun(bool operator_mistakes = false);

// Processes that share a store are killed, exit and stall, and the power fails.
sim::RunOptions ShareRun();

// Agent memory in two stores that write and one that only syncs. After each restart, a store has
// its acknowledged memories and their links are whole. After sync this holds in every store, no use
// is lost, no result is out of scope, and all stores have the same ranking inputs and results.
sim::RunOptions MemoryRun();

// The stored recall index under power losses, purges, corruption, failed reads and lives without a
// saver. In any scope and snapshot it must equal an index that is built from the documents, and no
// word of a purged or long forgotten memory may be readable in it.
sim::RunOptions MemoryIndexRun(bool operator_mistakes = false);

// A store's clock jumps beyond its document's expiry and history, with or without a restart, and is
// then corrected. The document and all its versions must still be there.
sim::RunOptions ClockJumpRun();

// Each clock of a hub is months ahead for a moment, and then all are. One clock does not move the
// hub's time, the time returns with the clocks, and no document expires early.
sim::RunOptions HubClocksRun();

// Turning either off must make the oracle fail.
struct DevicesOptions final {
  bool marks_bookkeeping = true;
  bool filters_token = true;
};

// Two devices with full access, one with a filtered token and one that cannot push. Each document
// has one author, and every device does bookkeeping on all that it sees. First syncs are mistyped.
// With most seeds, the filtered device alternates between a narrow and a wide token and filter.
// No sync with the right scope is refused. In the end every device has the authors' last writes and
// no conflict, and only writes outside a token's filter are dead letters. An edit in time
// keeps a document that expires on another device.
sim::RunOptions DevicesRun(const DevicesOptions& options = {});

// Three devices with wrong clocks edit and forget the same memories, and a fourth only pulls. The
// hub keeps hardly any history. In the end all have the same versions. No acknowledged edit is lost
// or undone, a vector belongs to its text, and only edits of one field conflict.
sim::RunOptions MergeRun();

// A hub with faults accepts JWTs, whose key server is often away. One user is erased while both of
// his devices write, one has her token revoked by its id, and one fills his quota. No sync of the
// first two succeeds after the hub's acknowledgement, and no other user is refused or loses a
// write. In the end no file of the hub, or of a device that ever synced, has the erased user's
// text. A restore of an earlier backup does not bring the revoked token back. That backup is also
// restored twice (restored_hubs.h). No subject opens a shared namespace or another user's.
sim::RunOptions UsersRun();

struct SyncRunOptions final {
  // Clients of the JSON API write beside the stores (hub_writer.h), and indexes are synced.
  bool hub_writers = false;
  // The hub's nodes get those of sim/cluster/operator_mistakes.h. Stores restart with other flags,
  // are synced with the wrong namespace, get clocks that are years off, and drop their collection.
  bool operator_mistakes = false;
};

// The seed chooses the situation: restores, copies, damage and so on. Adding a multiple of this
// keeps that, and draws the writes, the faults and their timing again.
inline constexpr uint64_t kSyncVariantStep = uint64_t{1} << 40;

// Synced stores with power losses, wrong clocks and cut links, and a hub of three nodes with faults
// of its own. After healing: queues are empty; every store of a tenant has what the hub has, heads
// and bodies; every acknowledged write is at the hub or a dead letter; the heads are what nothing
// has replaced; what was deleted and purged stays away; the hub deletes only what has ended; no
// document of one tenant is at another's, none is where a filter keeps it away; no document went
// back or vanished at any store, even if the hub was restored or wiped; a listener to events was
// told all of it; and the hub's replicas are equal.
sim::RunOptions SyncRun(const SyncRunOptions& options = {});

// These two are in the target lockstep_docs_reference_sim.
namespace reference {

// All features of one store against a reference model, through crashes, changed options, key
// rotation and a nearly full disk.
sim::RunOptions StoreModelRun();

// A hub's HTTP routes and a shared store that syncs with it, against the reference model. The
// store's host is killed and its directory wiped. The hub has no faults.
sim::RunOptions HubModelRun();

}  // namespace reference
}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_RUNS_H_
