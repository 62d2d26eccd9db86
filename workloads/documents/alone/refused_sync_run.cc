// RunRefusedSyncs of runs.h. Each turn has a new hub and a new store.
#include "absl/strings/str_cat.h"
#include "docs-memory/store/sync_reader.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class RefusedSync final {
 public:
  RefusedSync(Turns& turns, int number, uint32_t hub_version = 5)
      : turns_(turns),
        hub_(turns, hub_version),
        name_(absl::StrCat("store", number)),
        device_(turns, wire_, name_, token_, "n") {}

  void FillQuota() {
    HubServiceOptions options;
    int64_t& limit = *turns_.Pick(
        {&options.space_bytes_max, &options.tenant_bytes_max, &options.limits.quota_bytes});
    limit = &limit == &options.limits.quota_bytes ? 9000 : 4500;
    hub_.Serve(options);
    hub_.trim_limit = 1;
    for (int id = 1; id <= 3; ++id) {
      Put(id, 1500);
      ExpectSynced();
    }
    const Texts full = texts_;
    Put(4, 600);
    ExpectRefused("E_QUOTA", full);
    const int gone = turns_.Pick({1, 4});
    for (int edits = gone == 1 ? turns_.Below(3) : 0; edits > 0; --edits) Put(4, 600 + edits);
    device_.Write(turns_.OneIn(3) ? PurgeOp("c", Value(gone))
                                  : DeleteOp("c", {{"_id", gone}}, false));
    texts_.erase(gone);
    ExpectSynced();
  }

  // No limit may keep a secret at the hub, however much is queued before its purge.
  void PurgeBehindRefusedChanges() {
    const bool is_quota = !turns_.OneIn(4);
    HubServiceOptions options;
    (is_quota ? options.space_bytes_max : options.limits.request_bytes) = 4500;
    hub_.Serve(options);
    const uint64_t node = device_.store().state()->state.node;
    device_.Put(1, texts_[1] = "a secret");
    ExpectSynced();
    texts_.clear();
    if (turns_.OneIn(2)) {
      // As after a lost answer, the hub has a change that is still queued.
      Put(2, is_quota ? 5000 : 10);
      device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"push"})}});
      Syncer syncer(device_.store(), turns_.environment, turns_.environment.network, device_.sync);
      turns_.Expect(!syncer.Once(turns_.fiber).ok(), "a token pulls without the permission");
      device_.sync.hub.token = token_;
    }
    const Texts pushed = texts_;
    // Beyond twice the quota and its margin, unless the quota is used up already.
    Put(3, is_quota && pushed.contains(2) ? 600 : 80'000);
    if (turns_.OneIn(2)) device_.Put(1, "a secret, edited");
    if (turns_.OneIn(2)) Put(4, 10);
    for (int purges = turns_.Pick({1, 2}); purges > 0; --purges)
      device_.Write(PurgeOp("c", Value(1)));
    if (turns_.OneIn(2)) Put(turns_.Pick({1, 4}), 20);
    if (turns_.OneIn(3)) {
      device_.sync.hub.token = hub_.MakeToken({{"rate", turns_.Pick({1, 2})}});
      device_.sync.timeout = Seconds(60);
    }
    ExpectRefused(is_quota ? "E_QUOTA" : "E_TOO_LARGE", pushed);
    turns_.Same(RowWith(hub_.Rows(), "secret"), "", "row of a purged document");
    hub_.Serve();
    device_.sync.hub.token = token_;
    ExpectSynced();
    turns_.Same(device_.CountDeadLetters(), 0U, "number of dead letters");
    turns_.Expect(device_.store().state()->state.node == node, "a purge makes the store rejoin");
  }

  // Release 0.5.0 does not replay a reordering, so no number may leave the queue before a flush.
  void ReorderWithoutFlush() {
    HubServiceOptions options;
    options.space_bytes_max = 4500;
    hub_.Serve(options);
    device_.Put(1, texts_[1] = "a secret");
    ExpectSynced();
    texts_.clear();
    Put(2, 80'000);
    device_.Write(PurgeOp("c", Value(1)));
    device_.FailFlushes(true);
    for (int crashes = turns_.Below(2); crashes >= 0; --crashes) {
      turns_.Expect(!device_.Sync().empty(), "a sync succeeds beyond the quota");
      turns_.Same(device_.store().state()->state.sync.queued, 2U,
                  "length of a reordered queue that is only in the log");
      if (crashes > 0) device_.Crash();
    }
    device_.FailFlushes(false);
    ExpectRefused("E_QUOTA", {});
    hub_.Serve();
    ExpectSynced();
  }

  // Neither one push nor one call takes a user far beyond the quota.
  void ExceedQuotaAtOnce() {
    HubServiceOptions options;
    options.space_bytes_max = 100'000;
    hub_.Serve(options);
    const auto put = [this](int id, size_t bytes) {
      const Document document{{"_id", id}, {"text", std::string(bytes, 'x')}};
      return OutcomeOf(
          hub_.Post(token_, "/v1/put", {{"ns", "n"}, {"coll", "d"}, {"doc", document}}));
    };
    turns_.Same(put(1, 200'000), "507 E_QUOTA", "answer to a write of twice the quota");
    for (int i = 0; i < 2; ++i)
      turns_.Same(put(1, 90'000), "200", "answer to a write that leaves room");
    turns_.Same(put(1, 0), "200", "answer to a write that frees room");
    for (int id = 0; id < 12; ++id) Put(id, 20'000);
    turns_.Same(device_.Sync(), "E_QUOTA", "outcome of a sync");
    const int64_t used = NumberAt(hub_.Read("usage", {{"owner", "t"}}), "bytes");
    turns_.Expect(used >= 100'000 && used <= 170'000, "a push stops far from the quota",
                  absl::StrCat(used));
  }

  // Another store purges a document that this one has changed or inserted, and cannot push.
  void MeetPurge() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    const bool inserts = turns_.OneIn(3);
    ExpectSynced();
    if (inserts) device_.Put(1, "a secret");
    turns_.fiber.SleepFor(Milliseconds(2));
    other.Put(1, "a secret");
    turns_.Same(other.Sync(), "", "outcome of a sync");
    const auto edit = [this] {
      device_.Write(UpdateOp("c", {{"_id", 1}}, Json("{'$inc': {'n': 1}}"), false));
    };
    if (!inserts) turns_.Same(device_.Sync(), "", "outcome of a sync");
    if (turns_.OneIn(2)) edit();
    if (!inserts && turns_.OneIn(3)) hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    turns_.fiber.SleepFor(Milliseconds(2));
    other.Write(PurgeOp("c", Value(1)));
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.fiber.SleepFor(Milliseconds(2));
    edit();
    if (!inserts) {
      device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"pull"})}});
      if (turns_.OneIn(3)) device_.sync.scope.filter = {{"mine", true}};
      ExpectOutcome("E_FORBIDDEN", {});
      turns_.Same(RowWith(device_.Rows(), "secret"), "", "row of a purged document");
      // A new document with that id is no edit of the purged one.
      const int writer = turns_.Below(3);
      if (writer == 0) {
        other.Put(1, texts_[1] = "anew");
        turns_.Same(other.Sync(), "", "outcome of a sync");
        ExpectOutcome("E_FORBIDDEN", texts_);
      } else if (writer == 1) {
        device_.Put(1, "a draft");
        Put(1, 10);
      }
      device_.sync.hub.token = token_;
    }
    ExpectSynced();
    turns_.Same(!RowWith(device_.Rows(), "a draft").empty(),
                texts_.contains(1) && texts_[1] != "anew", "presence of a new document's history");
    turns_.Expect(device_.CountDeadLetters() > 0, "an erased change leaves no dead letter");
    for (const AllRows& rows : {hub_.Rows(), device_.Rows()})
      turns_.Same(RowWith(rows, "secret"), "", "row of a purged document");
  }

  // This store knows of the deletion, but not of the purge that followed it.
  void InsertAfterUnknownPurge() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    other.Put(1, "a secret");
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.Same(device_.Sync(), "", "outcome of a sync");
    const Revision secret =
        turns_.Must(ReadHeads(turns_.fiber, *device_.store().state(), "c", Value(1))).all.at(0).rev;
    device_.Delete(1);
    if (turns_.OneIn(2)) ExpectSynced();
    other.Write(PurgeOp("c", Value(1)));
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.fiber.SleepFor(Milliseconds(2));
    if (turns_.OneIn(2)) {
      Put(1, 10);
      return ExpectSynced();
    }
    if (turns_.OneIn(2)) Put(1, 10);
    Collection notes(device_.store(), "c");
    turns_.Must(notes.Restore(turns_.fiber, Value(1), secret));
    ExpectSynced();
    for (const AllRows& rows : {hub_.Rows(), device_.Rows()})
      turns_.Same(RowWith(rows, "secret"), "", "row of a purged document");
  }

  // Before its upgrade, a hub takes an insertion that is older than an erasure.
  void EditInsertionThatFollowedErasure() {
    const Document put = Json("{'ns': 'n', 'coll': 'c', 'doc': {'_id': 1, 'text': 'theirs'}}");
    ExpectSynced();
    device_.Put(1, "an insertion");
    turns_.fiber.SleepFor(Milliseconds(10));
    hub_.now_ms = device_.store().now_ms();
    hub_.Granted(hub_.Post(token_, "/v1/put", put));
    hub_.Granted(
        hub_.Post(token_, "/v1/erase", Json("{'tenant': 't', 'ns': 'n', 'coll': 'c', 'id': 1}")));
    device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"push"})}});
    const absl::Status pushed =
        Syncer(device_.store(), turns_.environment, turns_.environment.network, device_.sync)
            .Once(turns_.fiber);
    turns_.Expect(!pushed.ok() && !RowWith(hub_.Rows(), "an insertion").empty(),
                  "a sync that cannot pull does not push");
    // Once it is replaced, a pull does not show that the insertion has arrived.
    Device other(turns_, wire_, name_ + "other", token_, "n");
    turns_.Same(other.Sync(), "", "outcome of a sync");
    const Heads heads =
        turns_.Must(ReadHeads(turns_.fiber, *device_.store().state(), "c", Value(1)));
    other.Write(
        InsertOp("c", {{{"_id", 1}, {"text", "anew"}}}, {.resolves = {heads.all.at(0).rev}}));
    turns_.Same(other.Sync(), "", "outcome of a sync");
    device_.Put(1, "an edit");
    device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"pull"})}});
    turns_.Same(device_.Sync(), "E_FORBIDDEN", "outcome of a sync that cannot push");
    device_.sync.hub.token = token_;
    turns_.Same(device_.Sync(), "", "outcome of a sync");
    turns_.Expect(device_.CountDeadLetters() > 0 || !RowWith(hub_.Rows(), "an edit").empty(),
                  "an edit is lost without a dead letter");
  }

  void MeetErasureAsReader() {
    hub_.Granted(
        hub_.Post(token_, "/v1/put",
                  Json("{'ns': 'n', 'coll': 'c', 'doc': {'_id': 1, 'text': 'a secret'}}")));
    texts_[1] = "a secret";
    device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"pull"})}});
    ExpectSynced();
    hub_.Granted(
        hub_.Post(LoneHub::kAdmin, "/v1/tokens/revoke", {{"token", device_.sync.hub.token}}));
    hub_.Post(LoneHub::kAdmin, "/v1/users/erase", {{"tenant", "t"}, {"ns", "n"}, {"wait_ms", 0}});
    turns_.Same(device_.Sync(), "E_ERASED", "outcome of an erased user's sync");
    turns_.Same(RowWith(device_.Rows(), "secret"), "", "row of an erased user");
  }

  // A merge would copy the edit into each version of the conflict.
  void GrowConflict() {
    HubServiceOptions options;
    options.space_bytes_max = 100'000;
    hub_.Serve(options);
    Device other(turns_, wire_, name_ + "other", token_, "n");
    Put(1, 1);
    for (Device* const device : {&device_, &other}) {
      device->Write(*SetPolicyOp("c", {.schema = {}, .merge_fields = true}));
      turns_.Same(device->Sync(), "", "outcome of a sync");
    }
    device_.Put(1, "one");
    other.Put(1, "other");
    for (Device* const device : {&device_, &other, &device_})
      turns_.Same(device->Sync(), "", "outcome of a sync");
    device_.Write(UpdateOp("c", {{"_id", 1}},
                           {{"$set", Document{{"large", std::string(90'000, 'x')}}}}, false));
    turns_.Same(device_.Sync(), "E_QUOTA", "outcome of a sync that would double a write");
    hub_.Granted(
        hub_.Post(token_, "/v1/delete", Json("{'ns': 'n', 'coll': 'c', 'filter': {'_id': 1}}")));
    const Document left =
        hub_.Granted(hub_.Get(token_, "/v1/docs/c/1", {{"tenant", "t"}, {"ns", "n"}}));
    turns_.Same(ListAt(left, "heads").size(), 1U, "number of versions after a deletion");
  }

  void ExceedRequestSize() {
    HubServiceOptions options;
    options.limits.request_bytes = 1500;
    hub_.Serve(options);
    ExpectSynced();
    for (int id = turns_.Below(6); id > 0; --id) Put(id, 500);
    const Texts small = texts_;
    Put(7, 1500);
    Put(8, 10);
    ExpectRefused("E_TOO_LARGE", small);
    if (turns_.OneIn(2)) {
      hub_.Serve();
    } else {
      device_.Delete(7);
      texts_.erase(7);
    }
    ExpectSynced();
  }

  void BringDocumentsOutsideFilter() {
    const Document filter{{"mine", true}};
    const std::string id = RegisterFilter();
    const bool was_synced = turns_.OneIn(3);
    if (was_synced) ExpectSynced();
    device_.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({id})}});
    if (turns_.OneIn(2)) Put(1, 10);
    device_.Put(2, texts_[2] = "another's", /*is_mine=*/false);
    ExpectRefused("E_FORBIDDEN", {});
    device_.sync.scope.filter = filter;
    ExpectRefused("E_FORBIDDEN", {});
    if (was_synced || turns_.OneIn(2)) {
      device_.sync.hub.token = token_;
      device_.sync.scope.filter = {};
    } else {
      device_.Delete(2);
      texts_.erase(2);
      if (turns_.OneIn(2)) device_.sync.scope = {"t", "n", {}, {}, turns_.Must(FromHex("id", id))};
    }
    ExpectSynced();
    device_.Put(3, "a secret");
    turns_.Same(device_.Sync(), "", "outcome of a sync");
    device_.Write(PurgeOp("c", Value(3)));
    ExpectSynced();
    turns_.Same(RowWith(hub_.Rows(), "secret"), "", "row of a purged document");
  }

  // The store has never had the document, and perhaps not even its collection.
  void PurgeUnknownDocument() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    ExpectSynced();
    const bool is_inserted_later = turns_.OneIn(2);
    for (int purges = is_inserted_later ? turns_.Pick({1, 2}) : 0; purges > 0; --purges)
      device_.Write(PurgeOp("c", Value(1)));
    turns_.fiber.SleepFor(Milliseconds(2));
    other.Put(1, is_inserted_later ? texts_[1] = "anew" : "a secret");
    if (!is_inserted_later && turns_.OneIn(2)) other.Delete(1);
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.fiber.SleepFor(Milliseconds(2));
    if (!is_inserted_later) device_.Write(PurgeOp("c", Value(1)));
    ExpectSynced();
    turns_.Same(device_.CountDeadLetters() > 0, is_inserted_later, "presence of a dead letter");
    turns_.Same(RowWith(hub_.Rows(), "secret"), "", "row of a purged document");
    if (is_inserted_later) return;
    turns_.Expect(device_.Write(PurgeOp("c", Value(1))).deleted == 0,
                  "a repeated purge counts a document");
  }

  void PurgeInMistypedCollection() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    for (Device* const device : {&device_, &other})
      turns_.Same(device->Sync(), "", "outcome of a sync");
    turns_.Expect(device_.Write(PurgeOp("typo", Value(1))).deleted == 0,
                  "a purge counts a document that never was");
    for (Device* const device : {&device_, &other}) {
      turns_.Same(device->Sync(), "", "outcome of a sync");
      Collection typo(device->store(), "typo");
      turns_.Expect(typo.policy().is_dropped, "a purge lists a collection");
    }
  }

  // The hub keeps no version of the document, or also one that is another user's.
  void PurgeBeyondFilter() {
    if (turns_.OneIn(2)) {
      Device other(turns_, wire_, name_ + "other", token_, "n");
      for (const bool is_mine : {false, true}) {
        other.Put(1, "handed over", is_mine);
        turns_.Same(other.Sync(), "", "outcome of a sync");
      }
    }
    device_.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({RegisterFilter()})}});
    device_.sync.scope.filter = {{"mine", true}};
    turns_.Same(device_.Sync(), "", "outcome of a sync");
    turns_.fiber.SleepFor(Milliseconds(2));
    device_.Write(PurgeOp("c", Value(1)));
    if (turns_.OneIn(2)) Put(turns_.Pick({1, 2}), 10);
    if (turns_.OneIn(2)) {
      // As after a lost answer, the store forgets the verdict. Under a new identity it gets
      // another.
      SyncOptions options = device_.sync;
      options.hub.token = hub_.MakeToken(
          {{"perms", Value::Array({"push"})}, {"filters", Value::Array({RegisterFilter()})}});
      Syncer syncer(device_.store(), turns_.environment, turns_.environment.network, options);
      turns_.Expect(!syncer.Once(turns_.fiber).ok(), "a token pulls without the permission");
      Operation rejoin;
      rejoin.kind = Operation::Kind::kSyncRejoin;
      device_.Write(rejoin);
    }
    ExpectSynced();
    const auto letters =
        turns_.Must(ReadRejected(turns_.fiber, *ReadStateRef(device_.store().state()), SIZE_MAX));
    turns_.Expect(letters.size() == 1 && letters[0].why.code == "E_FORBIDDEN",
                  "a purge that only deletes leaves no dead letter");
  }

  // The hub would refuse this purge, but a restore has taken the versions that show why.
  void PurgeOthersDocumentAtRestoredHub() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    device_.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({RegisterFilter()})}});
    device_.sync.scope.filter = {{"mine", true}};
    const AllRows backup = hub_.Rows();
    other.Put(1, "another's work", /*is_mine=*/false);
    for (Device* const device : {&other, &device_})
      turns_.Same(device->Sync(), "", "outcome of a sync");
    turns_.fiber.SleepFor(Milliseconds(2));
    for (int purges = turns_.Pick({1, 2}); purges > 0; --purges)
      device_.Write(PurgeOp("c", Value(1)));
    hub_.Load(backup);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    device_.Sync();
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.Expect(!RowWith(other.Rows(), "another's work").empty(),
                  "a filtered token erases another's document");
  }

  // The restore has freed the id of another user's document.
  void PurgeReusedIdAtRestoredHub() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    device_.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({RegisterFilter()})}});
    device_.sync.scope.filter = {{"mine", true}};
    const AllRows backup = hub_.Rows();
    Texts theirs{{1, "another's work"}};
    other.Put(1, theirs[1], /*is_mine=*/false);
    turns_.Same(other.Sync(), "", "outcome of a sync");
    if (turns_.OneIn(2)) other.Put(1, theirs[1] = "another's edit", /*is_mine=*/false);
    hub_.Load(backup);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    ExpectSynced();
    turns_.fiber.SleepFor(Milliseconds(2));
    for (int purges = turns_.Pick({1, 2}); purges > 0; --purges) {
      device_.Put(1, "a secret");
      if (turns_.OneIn(2)) turns_.Same(device_.Sync(), "", "outcome of a sync");
      device_.Write(PurgeOp("c", Value(1)));
      ExpectSynced();
    }
    turns_.Same(other.Sync(), "E_SYNCED", "outcome of a sync after another's purge");
    turns_.Same(Show(other.Read()), Show(theirs), "documents after another's purge");
    const bool uploads = !turns_.OneIn(3);
    other.sync.missing = uploads ? MissingAtHub::kUpload : MissingAtHub::kDrop;
    if (!uploads) theirs.clear();
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.Same(Show(other.Read()), Show(theirs), "documents after the user's choice");
    ExpectOutcome("", theirs);
    turns_.Same(RowWith(hub_.Rows(), "secret"), "", "row of a purged document");
  }

  // The hub takes the purge as a deletion, and does not note the filters of its token.
  void PurgeWithFilterBeforeUpgrade() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    hub_.Granted(hub_.Post(token_, "/v1/filters",
                           Json("{'tenant': 't', 'ns': 'n', 'filter': {'mine': false}}")));
    device_.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({RegisterFilter()})}});
    device_.sync.scope.filter = {{"mine", true}};
    other.Put(1, "another's work", /*is_mine=*/false);
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.OneIn(2) ? other.Delete(1) : other.Put(1, "handed over");
    other.Put(2, "a secret");
    for (Device* const device : {&other, &device_})
      turns_.Same(device->Sync(), "", "outcome of a sync");
    turns_.fiber.SleepFor(Milliseconds(2));
    if (turns_.OneIn(2)) device_.Delete(2);
    for (const int id : {1, 2}) device_.Write(PurgeOp("c", Value(id)));
    // A sync may end with E_UPGRADE for each purge.
    for (int i = 0; i < 2; ++i) device_.Sync();
    ExpectSynced();
    hub_.Upgrade();
    turns_.Same(other.Sync(), "", "outcome of a sync");
    for (const AllRows& rows : {hub_.Rows(), other.Rows()}) {
      turns_.Same(RowWith(rows, "secret"), "", "row of a purged document");
      turns_.Expect(!RowWith(rows, "another's work").empty(),
                    "the upgrade erases another's history");
    }
  }

  // The restored hub has no version that shows the document to be this token's.
  void RepeatPurgeWithFilteredToken() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    device_.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({RegisterFilter()})}});
    device_.sync.scope.filter = {{"mine", true}};
    const AllRows backup = hub_.Rows();
    device_.Put(1, "a secret");
    if (turns_.OneIn(3)) {
      device_.Write(PurgeOp("c", Value(1)));
      return ExpectSynced();
    }
    for (Device* const device : {&device_, &other})
      turns_.Same(device->Sync(), "", "outcome of a sync");
    device_.Write(PurgeOp("c", Value(1)));
    ExpectSynced();
    hub_.Load(backup);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    ExpectSynced();
    turns_.Same(other.Sync(), "", "outcome of a sync");
    for (const AllRows& rows : {hub_.Rows(), other.Rows()})
      turns_.Same(RowWith(rows, "secret"), "", "row of a purged document");
  }

  // A restore names the version that it repeats, but decides no conflict with it.
  void RestoreBesideEdit() {
    Device other(turns_, wire_, name_ + "other", token_, "n");
    for (Device* const device : {&device_, &other})
      device->Write(*SetPolicyOp("c", {.schema = {}, .merge_fields = true}));
    Put(1, turns_.Pick({1, 3}));
    const Revision first =
        turns_.Must(ReadHeads(turns_.fiber, *device_.store().state(), "c", Value(1))).all.at(0).rev;
    ExpectSynced();
    device_.Delete(1);
    device_.Put(1, "xx");
    for (Device* const device : {&device_, &other})
      turns_.Same(device->Sync(), "", "outcome of a sync");
    other.Write(UpdateOp("c", {{"_id", 1}}, Json("{'$inc': {'n': 1}}"), false));
    turns_.Same(other.Sync(), "", "outcome of a sync");
    turns_.Must(Collection(device_.store(), "c").Restore(turns_.fiber, Value(1), first));
    ExpectSynced();
    const Heads heads =
        turns_.Must(ReadHeads(turns_.fiber, *device_.store().state(), "c", Value(1)));
    turns_.Same(heads.all.size(), 1U, "number of versions after a merge");
  }

  // An upload does not name the reader's version if the uploader never pulled that. A write at the
  // restored hub cannot have replaced it.
  void ReadOnAfterRestore() {
    Device writer(turns_, wire_, name_ + "writer", token_, "n");
    device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"pull"})}});
    const auto put = [this](const char* text) {
      const Document document{{"_id", 1}, {"text", texts_[1] = text}};
      turns_.fiber.SleepFor(Milliseconds(10));  // each sync sets the hub's clock to this one
      hub_.now_ms += 10;
      hub_.Granted(hub_.Post(token_, "/v1/put", {{"ns", "n"}, {"coll", "c"}, {"doc", document}}));
    };
    put("first");
    turns_.Same(writer.Sync(), "", "outcome of a sync");
    ExpectOutcome("", texts_);
    const AllRows backup = hub_.Rows();
    put("second");
    if (turns_.OneIn(3)) {
      hub_.Granted(
          hub_.Post(token_, "/v1/delete", Json("{'ns': 'n', 'coll': 'c', 'filter': {'_id': 1}}")));
      texts_.clear();
    }
    ExpectOutcome("", texts_);
    const Texts lost = texts_;
    put("third");
    turns_.Same(writer.Sync(), "", "outcome of a sync");
    hub_.Load(backup);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    if (turns_.OneIn(2)) {
      put("fourth");
      turns_.Same(device_.Sync(), "E_SYNCED", "outcome of a reader's sync before the upload");
      turns_.Same(Show(device_.Read()), Show(lost), "documents of a reader before the upload");
    }
    turns_.Same(writer.Sync(), "", "outcome of an upload");
    turns_.Same(device_.Sync(), "", "outcome of a reader's sync");
    turns_.Same(Show(device_.Read()), Show(texts_), "documents of a reader");
  }

  void MeetRestoredHub() {
    Put(1, 10);
    ExpectSynced();
    const Texts old = texts_;
    const AllRows backup = hub_.Rows();
    Put(2, 10);
    ExpectSynced();
    hub_.Load(backup);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    const bool may_push = turns_.OneIn(2);
    if (may_push) {
      // The hub drops a tombstone that is newer than the lost document.
      hub_.Granted(
          hub_.Post(LoneHub::kAdmin, "/v1/retention", {{"tombstones_ms", 1}, {"node_ttl_ms", 1}}));
      hub_.now_ms += 10;
      hub_.Granted(hub_.Post(token_, "/v1/put", Json("{'ns': 'n', 'coll': 'd', 'doc': {}}")));
      hub_.Granted(hub_.Post(token_, "/v1/delete",
                             Json("{'ns': 'n', 'coll': 'd', 'filter': {}, 'all': true}")));
      hub_.now_ms += 10;
      hub_.Retain();
    } else {
      device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"pull"})}});
    }
    ExpectRefused("E_SYNCED", old);
    const bool uploads = may_push && turns_.OneIn(2);
    device_.sync.missing = uploads ? MissingAtHub::kUpload : MissingAtHub::kDrop;
    if (!uploads) texts_ = old;
    ExpectSynced();
  }

  void MeetOtherIndex() {
    hub_.Granted(hub_.Post(token_, "/v1/catalog",
                           Json("{'tenant': 't', 'ns': 'n', 'changes': [{'coll': 'c', 'index': "
                                "'i', 'spec': {'fields': {'text': 'text'}}}]}")));
    // A collection has one text index.
    const std::string name = turns_.Pick({"i", "j"});
    device_.sync.hub.token = hub_.MakeToken({{"perms", Value::Array({"pull"})}});
    device_.Write(*CreateIndexOp("c", {{"other", "text"}}, {.name = name}));
    ExpectSynced();
    turns_.Same(device_.synced.not_synced.size(), name == "i" ? 1U : 2U,
                "number of unsynced indexes");
    device_.Write(IndexOp(Operation::Kind::kDropIndex, "c", name));
    ExpectSynced();
    const auto indexes = Collection(device_.store(), "c").Indexes();
    turns_.Expect(
        device_.synced.not_synced.empty() && indexes.size() == 1 && indexes[0].Key().Find("text"),
        "a store does not adopt the hub's index");
  }

  // A store must keep its working scope if the hub refuses another one.
  void ChangeScope() {
    const std::string filtered = hub_.MakeToken({{"filters", Value::Array({RegisterFilter()})}});
    const std::string push_only = hub_.MakeToken({{"perms", Value::Array({"push"})}});
    const auto stored = [this] { return *device_.store().state()->state.sync.scope; };
    Put(1, 10);
    ExpectSynced();
    for (int id = 2; id < 7 && !turns_.has_failed(); ++id) {
      const SyncScope before = stored();
      const std::string token = device_.sync.hub.token = turns_.Pick({token_, filtered, push_only});
      SyncScope& scope = device_.sync.scope = {"t", "n", {}, {}};
      const int kind = turns_.Below(3);
      if (kind == 1) scope.filter = {{"mine", true}};
      if (kind == 2) scope.filter_id = 77;  // not registered
      if (turns_.OneIn(3)) Put(id, 10);
      const bool is_allowed = token == token_ ? kind != 2 : token == filtered && kind == 1;
      turns_.Same(device_.Sync().empty(), is_allowed, "success of a sync");
      turns_.Expect(stored() == (is_allowed ? scope : before), "a store has the wrong scope");
      turns_.Same(Show(device_.Read()), Show(texts_), "documents after a change of scope");
      if (is_allowed) ExpectIdleSync();
    }
  }

 private:
  // A device polls for years, so a sync without news must not write.
  void ExpectIdleSync() {
    Syncer syncer(device_.store(), turns_.environment, turns_.environment.network, device_.sync);
    const Sequence before = device_.store().state()->state.sequence;
    turns_.Ok(syncer.Once(turns_.fiber));
    turns_.Same(device_.store().state()->state.sequence, before, "sequence after an idle sync");
  }

  void Put(int id, size_t bytes) { device_.Put(id, texts_[id] = std::string(bytes, 'x')); }

  std::string RegisterFilter() {
    const Document request = Json("{'tenant': 't', 'ns': 'n', 'filter': {'mine': true}}");
    return TextAt(hub_.Granted(hub_.Post(token_, "/v1/filters", request)), "id");
  }

  void ExpectOutcome(const char* code, const Texts& at_hub) {
    turns_.Same(device_.Sync(), code, "outcome of a sync");
    turns_.Same(Show(device_.Read()), Show(texts_), "documents after a sync");
    Texts found;
    for (const Document& one :
         ListAt(hub_.Granted(
                    hub_.Post(token_, "/v1/find", Json("{'ns': 'n', 'coll': 'c', 'filter': {}}"))),
                "documents"))
      found[static_cast<int>(NumberAt(one, "id"))] = TextAt(Inner(one, "doc"), "text");
    turns_.Expect(found == at_hub, "the hub has other documents", code);
  }

  void ExpectRefused(const char* code, const Texts& at_hub) {
    ExpectOutcome(code, at_hub);
    turns_.Same(device_.CountDeadLetters(), 0U, "number of dead letters");
  }

  void ExpectSynced() {
    ExpectOutcome("", texts_);
    turns_.Same(device_.store().state()->state.sync.queued, 0U, "length of the queue after a sync");
  }

  Turns& turns_;
  LoneHub hub_;
  Wire wire_{turns_, hub_};
  const std::string token_ = hub_.MakeToken();
  const std::string name_;
  Device device_;
  Texts texts_;
};

}  // namespace

void RunRefusedSyncs(Turns& turns) {
  int number = 0;
  turns.Take(
      10,
      {{"quota", 2, [&] { RefusedSync(turns, ++number).FillQuota(); }},
       {"quota at once", 1, [&] { RefusedSync(turns, ++number).ExceedQuotaAtOnce(); }},
       {"purge behind a limit", 2,
        [&] { RefusedSync(turns, ++number).PurgeBehindRefusedChanges(); }},
       {"unflushed reordering", 1, [&] { RefusedSync(turns, ++number).ReorderWithoutFlush(); }},
       {"filtered purge before the upgrade", 1,
        [&] { RefusedSync(turns, ++number, 4).PurgeWithFilterBeforeUpgrade(); }},
       {"purge after a typo", 1, [&] { RefusedSync(turns, ++number).PurgeInMistypedCollection(); }},
       {"purge beyond a filter", 1, [&] { RefusedSync(turns, ++number).PurgeBeyondFilter(); }},
       {"growing conflict", 1, [&] { RefusedSync(turns, ++number).GrowConflict(); }},
       {"purge", 2, [&] { RefusedSync(turns, ++number).MeetPurge(); }},
       {"insertion after a purge", 1,
        [&] { RefusedSync(turns, ++number).InsertAfterUnknownPurge(); }},
       {"purge of an unknown id", 1, [&] { RefusedSync(turns, ++number).PurgeUnknownDocument(); }},
       {"filtered purge", 1, [&] { RefusedSync(turns, ++number).RepeatPurgeWithFilteredToken(); }},
       {"purge of another's document", 1,
        [&] { RefusedSync(turns, ++number).PurgeOthersDocumentAtRestoredHub(); }},
       {"purge of a reused id", 1,
        [&] { RefusedSync(turns, ++number).PurgeReusedIdAtRestoredHub(); }},
       {"restored version", 1, [&] { RefusedSync(turns, ++number).RestoreBesideEdit(); }},
       {"edit after an erasure", 1,
        [&] { RefusedSync(turns, ++number, 4).EditInsertionThatFollowedErasure(); }},
       {"erased reader", 1, [&] { RefusedSync(turns, ++number).MeetErasureAsReader(); }},
       {"request size", 1, [&] { RefusedSync(turns, ++number).ExceedRequestSize(); }},
       {"filter", 2, [&] { RefusedSync(turns, ++number).BringDocumentsOutsideFilter(); }},
       {"reader after a restore", 1, [&] { RefusedSync(turns, ++number).ReadOnAfterRestore(); }},
       {"restore", 2, [&] { RefusedSync(turns, ++number).MeetRestoredHub(); }},
       {"index", 1, [&] { RefusedSync(turns, ++number).MeetOtherIndex(); }}});
  turns.Take(2, {{"scope", 1, [&] { RefusedSync(turns, ++number).ChangeScope(); }}});
}

}  // namespace lockstep::docs::alone
