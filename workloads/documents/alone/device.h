// A store whose reads fail, and the wire to its hub.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_DEVICE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_DEVICE_H_

#include <map>
#include <memory>
#include <string>

#include "docs-memory/store/collection.h"
#include "docs-memory/sync/syncer.h"
#include "framework/edge/http/http_server.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/faulty_rows.h"

namespace lockstep::docs::alone {

// Serves a LoneHub on the host's own network.
class Wire final : private edge::HttpHandler {
 public:
  static constexpr char kAddress[] = "host:2379";

  Wire(Turns& turns, LoneHub& hub);

  int answers_to_fault = 0;  // that answer is malformed, or replaced with a passing error
  int faults = 0;
  // Pulls do not ask for filtered purges, like those of release 0.5.0.
  bool hides_filtered_purges = false;

 private:
  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return hub_.handler().Refuse(refusal);
  }

  Turns& turns_;
  LoneHub& hub_;
  const std::unique_ptr<runtime::Listener> listener_;
  edge::HttpServer server_;
  fiber::Scope serving_;
};

// The field `text` of the documents in the collection "c", by id.
using Texts = std::map<int, std::string>;
std::string Show(const Texts& texts);
absl::StatusOr<Texts> FindTexts(Fiber& fiber, const ReadStateRef& state,
                                const Document& filter = {}, const FindOptions& options = {});

class Device final {
 public:
  Device(Turns& turns, Wire& wire, std::string directory, const std::string& token,
         const std::string& space);

  Store& store() { return *store_; }
  // Each attempt meets a later failing read, until one meets none or succeeds. Returns its result.
  absl::Status Insist(absl::FunctionRef<absl::Status()> attempt);
  // A failed attempt must change no document.
  WriteResult Write(const Operation& operation);
  void Put(int id, const std::string& text, bool is_mine = true);
  void Delete(int id) { Write(DeleteOp("c", {{"_id", id}}, false)); }
  // The code of the failure, or "".
  std::string Sync();
  // The rows lose what was written since the last opening, which the log then replays.
  void Crash();
  // After a failed commit the store only reads, until it is opened again.
  void FailCommit();
  void FailFlushes(bool fails) { rows_.flushes_fail = fails; }
  // The store then opens only once the operator has accepted that.
  void LoseLog();
  Texts Read();
  AllRows Rows() { return ReadAllRows(turns_.fiber, *store_->state()->view); }
  size_t CountDeadLetters();

  SyncOptions sync;
  SyncStatus synced;  // by the last attempt

 private:
  Turns& turns_;
  Wire& wire_;
  StoreOptions options_;
  store::MemoryStore memory_;
  FaultyRows rows_{memory_};
  AllRows flushed_;
  std::unique_ptr<Store> store_;
};

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_DEVICE_H_
