// BlockingStore: documents for ordinary threads.
//
// The store runs on a thread of its own. Reads happen on the caller's thread, against the newest
// state that was published; writes queue to the store's loop, which makes many of them durable at a
// time. There is no lock to wait for, and no "database is locked".
//
// Many processes may open one directory. The first is the host; the others are guests, whose calls
// go through a socket, and one of which takes over when the host ends (docs/sharing.md).
#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_BLOCKING_STORE_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_BLOCKING_STORE_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/crypto/keyring.h"
#include "docs-memory/share/resuming_cursor.h"
#include "docs-memory/share/sync_target.h"
#include "docs-memory/store/collection.h"

namespace lockstep::docs {

class BlockingStore;
class StoreCore;
class VectorIndexes;

// Walks over what a find returned, as of one instant. For one thread at a time; goes before its
// store.
class BlockingCursor final {
 public:
  BlockingCursor(BlockingStore& store, share::ResumingCursor cursor)
      : store_(&store), cursor_(std::move(cursor)) {}
  // Over the results of a pipeline, which have no metadata.
  BlockingCursor(BlockingStore& store, std::unique_ptr<DocumentStream> results)
      : store_(&store), results_(std::move(results)) {}
  // Nothing at the end.
  absl::StatusOr<std::optional<StoredDocument>> Next();
  absl::StatusOr<std::vector<Document>> All();

 private:
  absl::StatusOr<std::optional<StoredDocument>> Pull(Fiber& fiber);

  BlockingStore* store_;
  // One of the two is set.
  std::optional<share::ResumingCursor> cursor_;
  std::unique_ptr<DocumentStream> results_;
};

// Changes of documents, in order. For one thread at a time; goes before its store.
class BlockingWatch final {
 public:
  BlockingWatch(BlockingStore& store, std::string collection, Sequence after,
                const WatchOptions& options)
      : store_(&store), query_(QueryOf(std::move(collection), options)), after_(after) {}
  // A watch that could not start: Next returns the failure.
  BlockingWatch(BlockingStore& store, const absl::Status& failure)
      : store_(&store), query_(failure), after_(0) {}
  // The next change; nothing after so long, whatever else changes meanwhile. E_QUERY,
  // E_HISTORY_TRUNCATED.
  absl::StatusOr<std::optional<ChangeEvent>> Next(std::chrono::milliseconds wait);
  Sequence position() const { return after_; }

 private:
  BlockingStore* store_;
  const absl::StatusOr<ChangeQuery> query_;
  Sequence after_;
};

// A value; may be used by any thread. The calls are those of Collection.
class BlockingCollection final {
 public:
  BlockingCollection(BlockingStore& store, std::string name)
      : store_(&store), name_(std::move(name)) {}

  absl::StatusOr<WriteResult> InsertOne(const Document& document, const WriteOptions& options = {});
  absl::StatusOr<WriteResult> InsertMany(std::vector<Document> documents,
                                         const WriteOptions& options = {});
  absl::StatusOr<WriteResult> UpdateOne(const Document& filter, const Document& update,
                                        const WriteOptions& options = {});
  absl::StatusOr<WriteResult> UpdateMany(const Document& filter, const Document& update,
                                         const WriteOptions& options = {});
  absl::StatusOr<WriteResult> ReplaceOne(const Document& filter, const Document& replacement,
                                         const WriteOptions& options = {});
  absl::StatusOr<WriteResult> DeleteOne(const Document& filter, const WriteOptions& options = {});
  absl::StatusOr<WriteResult> DeleteMany(const Document& filter, const WriteOptions& options = {});

  absl::StatusOr<std::optional<Document>> FindOneAndUpdate(const Document& filter,
                                                           const Document& update,
                                                           const WriteOptions& options = {});
  absl::StatusOr<std::optional<Document>> FindOneAndReplace(const Document& filter,
                                                            const Document& replacement,
                                                            const WriteOptions& options = {});
  absl::StatusOr<std::optional<Document>> FindOneAndDelete(const Document& filter,
                                                           const WriteOptions& options = {});

  absl::StatusOr<WriteResult> Purge(ValueRef id);
  absl::StatusOr<WriteResult> Restore(ValueRef id, const Revision& rev);

  absl::StatusOr<std::optional<StoredDocument>> Get(ValueRef id) const;
  absl::StatusOr<std::optional<StoredDocument>> FindOne(const Document& filter,
                                                        FindOptions options = {}) const;
  absl::StatusOr<BlockingCursor> Find(const Document& filter,
                                      const FindOptions& options = {}) const;
  // Runs a pipeline on one snapshot of the store (docs/aggregation.md). Syntax errors are returned
  // here; errors that depend on the documents come from the cursor.
  absl::StatusOr<BlockingCursor> Aggregate(const std::vector<Document>& stages,
                                           const PipelineLimits& limits = {}) const;
  absl::StatusOr<uint64_t> Count(const Document& filter = {}) const;
  absl::StatusOr<std::vector<Value>> Distinct(const std::string& field,
                                              const Document& filter = {}) const;
  absl::StatusOr<Document> Explain(const Document& filter, const FindOptions& options = {}) const;
  absl::StatusOr<std::vector<ChangeEvent>> History(ValueRef id) const;
  absl::StatusOr<Document> Diff(ValueRef id, const Revision& from, const Revision& to) const;
  absl::StatusOr<std::vector<Violation>> Violations(size_t count_max = 100) const;
  BlockingWatch WatchFromNow(const WatchOptions& options = {}) const;
  // Goes on where another watch was (BlockingWatch::position), also in another process.
  BlockingWatch WatchAfter(Sequence sequence, const WatchOptions& options = {}) const;
  // Returns when the index is ready. E_UNIQUE: documents that are there violate it. `progress`
  // hears now and then of about how many documents are in it.
  absl::Status CreateIndex(const Document& fields, const IndexOptions& options = {},
                           const std::function<void(uint64_t)>& progress = {});
  absl::Status DropIndex(const std::string& name);
  // Makes it anew. Returns as CreateIndex.
  absl::Status RebuildIndex(const std::string& name,
                            const std::function<void(uint64_t)>& progress = {});
  absl::Status SetPolicy(const CollectionPolicy& policy);
  CollectionPolicy policy() const;

 private:
  absl::Status AwaitIndex(const std::string& index, Sequence since,
                          const std::function<void(uint64_t)>& progress) const;

  BlockingStore* store_;
  std::string name_;
};

struct BlockingOptions final {
  StoreOptions store;
  // Seals a new store; opens a sealed one. (docs-memory/crypto)
  std::optional<std::string> passphrase = {};
  ScryptCost passphrase_cost = {};
  size_t cache_bytes = size_t{64} << 20;      // of blocks of files that were read
  size_t row_cache_bytes = size_t{16} << 20;  // of rows that indexes led to
  bool log_to_stderr = false;                 // structured lines, warnings and worse
  bool ignores_log = false;                   // of ReadOffline: what was not flushed is left out
  // How long a call waits for another process that has the store and does not answer.
  std::chrono::milliseconds busy_timeout = std::chrono::seconds(30);
  // Called on some thread after RocksDB was opened: in Open, or at a takeover.
  std::function<void()> on_rows_opened = {};
};

// Owns its thread. Any thread may use it.
class BlockingStore final {
 public:
  // Opens the store in `directory`, or creates it. E_BAD_PASSPHRASE, E_VERSION. E_STORE_IN_USE,
  // also of a guest's later calls: a process has it open and did not answer within `busy_timeout`.
  static absl::StatusOr<std::unique_ptr<BlockingStore>> Open(const std::string& directory,
                                                             const BlockingOptions& options = {});
  // What is written from now on is sealed with a new key, and what there is is written anew; keys
  // that nothing needs any more are forgotten. A power loss at any time leaves a store that opens.
  // Takes as long as reading and writing all of it; `progress` hears now and then, on some thread,
  // of so many bytes of so many.
  static absl::Status Rekey(const std::string& directory, const BlockingOptions& options,
                            const std::function<void(uint64_t, uint64_t)>& progress = {});
  // The same keys behind another passphrase.
  static absl::Status ChangePassphrase(const std::string& directory, const BlockingOptions& options,
                                       const std::string& new_passphrase);
  BlockingStore(const BlockingStore&) = delete;
  BlockingStore& operator=(const BlockingStore&) = delete;
  // Closes. REQUIRES: no call is under way, no cursor and no watch is left.
  ~BlockingStore();

  BlockingCollection collection(std::string name) { return {*this, std::move(name)}; }
  // All of it or nothing of it, unless `mode` says otherwise.
  absl::StatusOr<WriteResult> WriteBatch(std::vector<Operation> operations,
                                         Durability durability = Durability::kSync,
                                         BatchMode mode = BatchMode::kAtomic);
  absl::StatusOr<WriteResult> Write(Operation operation);
  // Everything that was written, also asynchronously, is durable.
  absl::Status Sync();
  // Runs `call` on the store's thread, where the API of fibers is. In a guest it gets a
  // share::GuestStore.
  absl::StatusOr<WriteResult> OnStore(
      std::function<absl::StatusOr<WriteResult>(Fiber&, Store&)> call);
  // What readers see now; stays as it is. In a guest it blocks, and reads of it fail with
  // E_HOST_CHANGED after a takeover.
  absl::StatusOr<ReadStateRef> Newest() const;
  // Newest, for use inside Retrying, which reports its failure. The state is empty then.
  ReadStateRef state() const;
  // Runs `work` on this thread, and again if it fails with E_HOST_CHANGED before it has written.
  absl::Status Retrying(absl::FunctionRef<absl::Status()> work) const;
  // Whether this handle has the files open. Once true, it stays true.
  bool is_host() const;
  int64_t now_ms() const;
  // The clock of timeouts.
  std::chrono::steady_clock::time_point steady_now() const;
  // Runs `read` in a fiber on the calling thread.
  void Read(absl::FunctionRef<void(Fiber&)> read) const;
  // Until readers may see more than `sequence`, or so long; false then.
  bool WaitForChange(Sequence sequence, std::chrono::milliseconds wait) const;
  // From now on nobody waits for a change, nor for an index (E_CLOSED). For who closes the store
  // while other threads use it.
  void EndWaits();
  bool waits_ended() const;
  StoreStatus status() const;
  // For Prometheus; whoever has a port for it serves it.
  std::string Metrics() const;

  // Pushes and pulls until nothing is left. Errors as Syncer::Once.
  absl::StatusOr<SyncReport> SyncOnce(const SyncTarget& target);
  // Syncs in the background until StopSync or Close, also through takeovers and while the hub is
  // away. INVALID_ARGUMENT: the target cannot be used.
  absl::Status StartSync(const SyncTarget& target);
  // False: this handle had not started one.
  bool StopSync();
  // Of the sync that is running, whichever handle started it.
  absl::StatusOr<SyncReport> SyncProgress() const;

  // Makes everything durable and the next Open fast; writes are refused from now on. Destroy the
  // store soon: until then a host keeps the files, and other processes wait.
  absl::Status Close();

 private:
  friend class BlockingCollection;
  friend class StoreCore;
  VectorIndexes* vectors() const;  // REQUIRES: is_host()

  class Core;
  explicit BlockingStore(std::unique_ptr<StoreCore> core);
  std::unique_ptr<StoreCore> core_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_BLOCKING_STORE_H_
