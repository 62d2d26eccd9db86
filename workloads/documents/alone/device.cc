#include "workloads/documents/alone/device.h"

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/store/offline.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/marks.h"
#include "framework/log/log_names.h"

namespace lockstep::docs::alone {
namespace {

// Several readers answer questions about the queue from other rows, or from a part of it.
void CompareWithWholeQueue(Turns& turns, const ReadState& state) {
  Fiber& fiber = turns.fiber;
  const auto queue = turns.Must(ReadQueue(fiber, state, 0, state.state.sync.queued + 1, SIZE_MAX));
  if (!turns.Same(queue.size(), state.state.sync.queued, "length of the queue")) return;
  turns.Same(turns.Must(ReadSyncFacts(fiber, state)).oldest_queued_ms,
             queue.empty() ? 0 : queue[0].mutation.time_ms, "time of the oldest queued change");
  if (queue.empty()) return;
  turns.Same(turns.Must(FirstQueued(fiber, state)), queue[0].number, "first queued number");
  std::map<std::pair<uint32_t, std::string>, Revision> purges;
  uint64_t last_purge = 0;
  for (const auto& [number, mutation] : queue) {
    Revision& purge = purges[{mutation.collection, KeyOf(mutation.id)}];
    if (!IsPurge(EditOf(mutation))) continue;
    purge = mutation.rev;
    last_purge = number;
  }
  for (const auto& [document, purge] : purges) {
    turns.Same(turns.Must(ReadLastQueuedPurge(fiber, *state.view, document.first, document.second))
                   .ToText(),
               purge.ToText(), "last queued purge");
  }
  for (const uint64_t from : {last_purge, last_purge + 1}) {
    turns.Same(turns.Must(HasQueuedPurge(fiber, *state.view, from)),
               last_purge > 0 && from == last_purge, "presence of a queued purge");
  }
}

}  // namespace

Wire::Wire(Turns& turns, LoneHub& hub)
    : turns_(turns),
      hub_(hub),
      listener_(turns.environment.network.Listen(kAddress).value()),
      server_(turns.environment.scheduler, turns.environment.trace, *this),
      serving_(turns.environment.scheduler) {
  serving_.Spawn("hub", [this](Fiber& fiber) { server_.Serve(fiber, *listener_); });
}

edge::HttpResponse Wire::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  hub_.now_ms = turns_.environment.clock.Wall().ns / 1'000'000;
  // A store repeats in BSON what the hub cannot read, which would hide a wrong type.
  turns_.Expect(request.headers.Find("Content-Type") == kBsonType ? ParseDocument(request.body).ok()
                                                                  : request.body.starts_with('{'),
                "a request does not have its content type", request.target);
  edge::HttpRequest sent = request;
  // The hub ignores an unknown field. A name of the same length keeps the BSON valid.
  if (hides_filtered_purges)
    absl::StrReplaceAll({{"filtered_purges", "unknown_purpose"}}, &sent.body);
  edge::HttpResponse response = hub_.handler().Handle(fiber, sent);
  turns_.Note(response.body);
  if (--answers_to_fault != 0) return response;
  ++faults;
  const std::string_view type = response.headers.Find("Content-Type").value_or("");
  Document body =
      WithJunk(turns_, turns_.Must(ParseEnvelope(response.body, type)), Value::MinKey());
  if (turns_.OneIn(3)) {
    const std::string code = turns_.Pick({"E_NO_LEADER", "E_DAMAGED", "E_RATE"});
    response.status = code == "E_RATE" ? 429 : 503;
    body = Fail(response.status, code, "injected", true).body;
  }
  response.body = type == kBsonType ? body.bytes() : RenderJson(body);
  if (turns_.OneIn(8)) response.body.resize(turns_.Below(response.body.size()));
  return response;
}

std::string Show(const Texts& texts) {
  return absl::StrJoin(texts, ", ", absl::PairFormatter("="));
}

absl::StatusOr<Texts> FindTexts(Fiber& fiber, const ReadStateRef& state, const Document& filter,
                                const FindOptions& options) {
  ASSIGN_OR_RETURN(const auto cursor, Cursor::Open(fiber, state, "c", filter, options, 0));
  for (Texts texts;;) {
    ASSIGN_OR_RETURN(const auto found, cursor->Next(fiber));
    if (!found) return texts;
    texts[static_cast<int>(NumberAt(found->document, "_id"))] += TextAt(found->document, "text");
  }
}

Device::Device(Turns& turns, Wire& wire, std::string directory, const std::string& token,
               const std::string& space)
    : turns_(turns), wire_(wire) {
  sync.hub = {{Wire::kAddress}, token, turns.OneIn(4)};
  sync.scope.tenant = "t";
  sync.scope.space = space;
  sync.push_count = turns.Pick({1, 3, 100});
  sync.pull_count = turns.Pick({1, 3, 100});
  options_.directory = std::move(directory);
  options_.log_segment_bytes = 65'536;
  options_.maintenance_interval = Seconds(1'000'000);
  options_.audit = turns.OneIn(3);
  store_ = Store::Open(turns.fiber, turns.environment, rows_, options_).value();
}

absl::Status Device::Insist(absl::FunctionRef<absl::Status()> attempt) {
  for (int good = turns_.Below(6);; good += 1 + turns_.Below(good + 2)) {
    rows_.failing_read = rows_.reads + 1 + good;
    absl::Status status = attempt();
    const bool has_failed = rows_.reads >= std::exchange(rows_.failing_read, 0);
    if (status.ok() || !has_failed || turns_.has_failed()) return status;
    marks::Reach({"exemption.docs_failed_read"});
  }
}

WriteResult Device::Write(const Operation& operation) {
  const Texts before = Read();
  absl::StatusOr<WriteResult> result;
  turns_.Ok(Insist([&] {
    result = store_->Write(turns_.fiber, operation);
    if (result.status() == FaultyRows::Fault())
      turns_.Same(Show(Read()), Show(before), "documents after a failed write");
    return result.status();
  }));
  return std::move(result).value_or(WriteResult());
}

void Device::Put(int id, const std::string& text, bool is_mine) {
  Write(ReplaceOp("c", {{"_id", id}}, {{"text", text}, {"mine", is_mine}}, {.upsert = true}));
}

std::string Device::Sync() {
  CompareWithWholeQueue(turns_, *ReadStateRef(store_->state()));
  const auto once = [this] {
    Syncer syncer(*store_, turns_.environment, turns_.environment.network, sync);
    absl::Status status = syncer.CheckAccess(turns_.fiber);
    if (status.ok()) status = syncer.Once(turns_.fiber);
    synced = syncer.status();
    return status;
  };
  const int faults = wire_.faults;
  wire_.answers_to_fault = turns_.Below(8);
  absl::Status status = turns_.OneIn(2) ? Insist(once) : once();
  wire_.answers_to_fault = 0;
  if (wire_.faults > faults) {
    marks::Reach({"exemption.docs_spoiled_answer"});
    status = once();
  }
  turns_.Ok(VerifySync(turns_.fiber, *ReadStateRef(store_->state())));
  return CodeOf(status).empty() ? std::string(status.message()) : std::string(CodeOf(status));
}

void Device::Crash() {
  Fiber& fiber = turns_.fiber;
  if (store_->status().health.ok()) turns_.Ok(store_->Sync(fiber));
  const Texts before = Read();
  store_.reset();
  ReplaceAllRows(fiber, *memory_.Group(kStoreGroup), flushed_);
  turns_.Ok(Insist([&]() -> absl::Status {
    ASSIGN_OR_RETURN(const auto offline,
                     OfflineStore::Open(fiber, turns_.environment, rows_, options_));
    ASSIGN_OR_RETURN(const Texts texts, FindTexts(fiber, offline->state()));
    turns_.Same(Show(texts), Show(before), "documents of a closed store");
    return absl::OkStatus();
  }));
  CHECK_OK(Insist([&]() -> absl::Status {
    ASSIGN_OR_RETURN(store_, Store::Open(fiber, turns_.environment, rows_, options_));
    return absl::OkStatus();
  }));
  turns_.Same(Show(Read()), Show(before), "documents after a replay");
  flushed_ = Rows();
}

void Device::FailCommit() {
  turns_.Ok(store_->Sync(turns_.fiber));
  for (const bool fails : {true, false}) {
    rows_.commits_fail = fails;
    const absl::Status status =
        store_->Write(turns_.fiber, InsertOp("scraps", {Document()})).status();
    turns_.Same(CodeOf(status), "E_READ_ONLY", "outcome of a write after a failed commit");
  }
  turns_.Expect(!store_->Close(turns_.fiber).ok(), "a failed store closes without an error");
  Crash();
}

void Device::LoseLog() {
  Fiber& fiber = turns_.fiber;
  runtime::Disk& disk = turns_.environment.disk;
  const Texts before = Read();
  rows_.flushes_fail = turns_.OneIn(2);
  turns_.Same(store_->RenewLog(fiber).ok(), !rows_.flushes_fail, "outcome of renewing the log");
  turns_.Same(store_->Close(fiber).ok(), !rows_.flushes_fail, "outcome of closing");
  rows_.flushes_fail = false;
  store_.reset();
  flushed_ = ReadAllRows(fiber, *memory_.Group(kStoreGroup)->Snapshot());
  const std::string log = options_.directory + "/log/";
  const bool keeps_sync_mark = turns_.OneIn(2);
  for (const std::string& name : turns_.Must(disk.List(fiber, options_.directory + "/log"))) {
    if (!keeps_sync_mark || replica::SequenceOf(name)) turns_.Ok(disk.Remove(fiber, log + name));
  }
  const auto read = [&] {
    return OfflineStore::Open(fiber, turns_.environment, rows_, options_).status();
  };
  const auto open = [&] { return Store::Open(fiber, turns_.environment, rows_, options_); };
  turns_.Expect(absl::IsDataLoss(read()) && absl::IsDataLoss(open().status()),
                "a store opens without its log");
  turns_.Ok(disk.Open(fiber, options_.directory + "/ACCEPT_LOG_LOSS", runtime::OpenMode::kCreate)
                .status());
  turns_.Ok(read());
  store_ = open().value();
  turns_.Same(Show(Read()), Show(before), "documents after the loss of the log");
}

Texts Device::Read() { return turns_.Must(FindTexts(turns_.fiber, store_->state())); }

size_t Device::CountDeadLetters() {
  return turns_.Must(ReadRejected(turns_.fiber, *ReadStateRef(store_->state()), SIZE_MAX)).size();
}

}  // namespace lockstep::docs::alone
