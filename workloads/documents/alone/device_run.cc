// RunDevices of runs.h. Only a store with a document's newest version changes it, so the end state
// is known.
#include <deque>
#include <set>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/violations.h"
#include "workloads/documents/alone/damaged_store.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class DeviceRun final {
 public:
  explicit DeviceRun(Turns& turns) : turns_(turns) {}

  void Run() {
    const std::string token = hub_.MakeToken();
    for (const char* name : {"a", "b", "c"})
      devices_.emplace_back(turns_, wire_, name, token, "somebody");
    // After a restore, a dropped tombstone or version needs a decision (RunRefusedSyncs).
    if (!restores_) hub_.trim_limit = turns_.Pick({0, 600});
    if (turns_.OneIn(2)) ChangePolicy();
    backup_ = hub_.Rows();
    turns_.Take(60, {{"write", 16, [this] { Write(); }},
                     {"sync", 5, [this] { Sync(turns_.Among(devices_)); }},
                     {"settle", 2, [this] { Settle(); }},
                     {"read", 4, [this] { Read(); }},
                     {"index", 3, [this] { ChangeIndex(); }},
                     {"policy", 1, [this] { ChangePolicy(); }},
                     {"maintenance", 2, [this] { Maintain(); }},
                     {"crash", 1, [this] { turns_.Among(devices_).Crash(); }},
                     {"failed commit", 1, [this] { turns_.Among(devices_).FailCommit(); }},
                     {"lost row", 2, [this] { LoseRow(turns_, turns_.Among(devices_)); }},
                     {"truncated rows", 3,
                      [this] { TruncateRows(turns_, turns_.Among(devices_), ids_[0]); }},
                     {"lost log", 1, [this] { turns_.Among(devices_).LoseLog(); }},
                     {"backup", 1, [this] { backup_ = hub_.Rows(); }},
                     {"restore", 2, [this] { Restore(); }}});
    Settle();
    EraseUser();
  }

 private:
  void Sync(Device& device) {
    if (turns_.has_failed()) return;
    turns_.Same(device.Sync(), "", "outcome of a sync");
    turns_.Same(device.store().state()->state.sync.queued, 0U, "length of the queue after a sync");
    turns_.Same(device.CountDeadLetters(), 0U, "number of dead letters");
  }

  void Write() {
    const int id = turns_.Among(ids_);
    Device& device = *writers_.try_emplace(id, &turns_.Among(devices_)).first->second;
    const int kind = texts_.contains(id) ? turns_.Below(10) : 9;
    if (kind == 0) {
      device.Write(PurgeOp("c", Value(id)));
      purged_.merge(written_[id]);
      texts_.erase(id);
    } else if (kind < 3) {
      device.Delete(id);
      texts_.erase(id);
    } else if (kind == 3) {
      device.Write(UpdateOp("c", {{"_id", id}}, {{"$set", Document{{"used", ++serial_}}}}, false,
                            {.is_bookkeeping = true}));
    } else {
      const std::string word = absl::StrCat("secret", ++serial_, "x");
      written_[id].insert(word);
      device.Put(id, texts_[id] = "note " + word);
    }
  }

  void Settle() {
    for (const int i : {0, 1, 2, 0, 1}) Sync(devices_[i]);
    const auto expect_purged = [this](const AllRows& rows) {
      for (const std::string& word : purged_)
        turns_.Same(RowWith(rows, word), "", "row of a purged document");
    };
    for (Device& device : devices_) {
      turns_.Same(Show(device.Read()), Show(texts_), "documents after all have synced");
      turns_.Ok(VerifyStore(turns_.fiber, *ReadStateRef(device.store().state())));
      expect_purged(device.Rows());
    }
    expect_purged(hub_.Rows());
    writers_.clear();
  }

  // A read that succeeds beside a failing row has the whole answer.
  void Read() {
    Device& device = turns_.Among(devices_);
    Fiber& fiber = turns_.fiber;
    const ReadStateRef state = device.store().state();
    const Texts all = device.Read();
    const Document filter =
        Json(turns_.Pick({"{}", "{'mine': true}", "{'$or': [{'_id': 1}, {'text': {'$gt': 'a'}}]}",
                          "{'$text': {'$search': 'note'}}"}));
    const auto options = turns_.Pick<FindOptions>({{},
                                                   {.sort = {{"text", -1}}},
                                                   {.with_meta = true},
                                                   {.as_of = state->state.sequence},
                                                   {.as_of_ms = device.store().now_ms() + 1000}});
    const Value id = turns_.Among(ids_);
    const auto size = [](const auto& list) -> absl::StatusOr<size_t> {
      return list.ok() ? absl::StatusOr<size_t>(list->size()) : list.status();
    };
    const std::function<absl::StatusOr<size_t>()> reads[] = {
        [&] { return size(FindTexts(fiber, state, filter, options)); },
        [&] { return CountDocuments(fiber, state, "c", filter, 0); },
        [&] { return size(DistinctValues(fiber, state, "c", "text", filter, 0)); },
        [&] { return size(HistoryOf(fiber, *state, "c", id)); },
        [&] { return size(ReadViolations(fiber, *state, "c", 100)); },
        [&] { return size(ReadConflicts(fiber, *state, 100)); },
        [&] { return size(ReadAudit(fiber, *state->view, {})); }};
    for (const auto& read : reads) {
      const absl::StatusOr<size_t> expected = read();
      if (&read < reads + 3 && expected.ok())
        turns_.Same(*expected, all.size(), "number of matches");
      absl::StatusOr<size_t> found;
      device.Insist([&] { return (found = read()).status(); }).IgnoreError();
      turns_.Expect(found == expected, "a failed read changes an answer",
                    absl::StrCat("read ", &read - reads));
    }
    turns_.Ok(device.Insist([&] { return VerifyStore(fiber, *state); }));
  }

  void ChangeIndex() {
    Device& device = turns_.Among(devices_);
    const auto [fields, options] = turns_.Pick<std::pair<Document, IndexOptions>>(
        {{{{"text", "text"}}, {.name = "words"}},
         {{{"mine", 1}}, {.name = "mine"}},
         {{{"text", 1}}, {.name = "text", .unique = true}}});
    const CollectionInfo* const info = device.store().state()->catalog->Find("c");
    if (info == nullptr || info->Index(options.name) == nullptr) {
      device.Write(*CreateIndexOp("c", fields, options));
      return;
    }
    device.Write(IndexOp(turns_.Pick({Operation::Kind::kDropIndex, Operation::Kind::kRebuildIndex}),
                         "c", options.name));
  }

  void ChangePolicy() {
    CollectionPolicy policy{.schema = Json("{'required': ['absent']}"),
                            .schema_warns = true,
                            .merge_fields = turns_.OneIn(2)};
    if (!restores_ && turns_.OneIn(2)) policy.versions_max = 1;
    if (!restores_ && turns_.OneIn(2)) policy.history_ms = 1;
    turns_.Among(devices_).Write(*SetPolicyOp("c", policy));
  }

  void Maintain() {
    Device& device = turns_.Among(devices_);
    const int64_t soon = device.store().now_ms() + 5;
    device.Write(*CreateIndexOp("scraps", {{"until", 1}}, {.expire_after_seconds = 0}));
    device.Write(InsertOp("scraps", {{{"until", Value::Date(soon)}}},
                          {.expires_at_ms = turns_.OneIn(2) ? soon : 0}));
    turns_.fiber.SleepFor(Milliseconds(10));
    for (const Operation::Kind kind : {Operation::Kind::kSweep, Operation::Kind::kTrim})
      device.Write(IndexOp(kind, "", ""));
  }

  void Restore() {
    if (!restores_) return;
    hub_.Load(backup_);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
  }

  void EraseUser() {
    if (turns_.has_failed()) return;
    devices_[0].Put(0, "an unsynced secret");
    hub_.Command("erase-user", {{"tenant", "t"}, {"ns", "somebody"}});
    hub_.Retain();
    for (Device& device : devices_) {
      turns_.Same(device.Sync(), "E_ERASED", "outcome of an erased user's sync");
      turns_.Same(RowWith(device.Rows(), "secret"), "", "row of an erased store");
    }
    turns_.Same(RowWith(hub_.Rows(), "somebody"), "", "row of an erased user");
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  Wire wire_{turns_, hub_};
  std::deque<Device> devices_;
  const bool restores_ = turns_.OneIn(2);
  AllRows backup_;
  std::vector<int> ids_ = {1, 2, 3, 4};
  Texts texts_;
  std::map<int, Device*> writers_;  // since all have synced
  std::map<int, std::set<std::string>> written_;
  std::set<std::string> purged_;
  int serial_ = 0;
};

}  // namespace

void RunDevices(Turns& turns) { DeviceRun(turns).Run(); }

}  // namespace lockstep::docs::alone
