// RunTakenIds of runs.h. Bob's token has the filter {mine: true}, and Ann's documents are outside
// it. No store may lose one of her versions, and a purge of Bob's must still reach his stores.
#include <algorithm>
#include <array>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/store/withheld_purge.h"
#include "framework/base/marks.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

constexpr int kId = 1;

class TakenId final {
 public:
  TakenId(Turns& turns, int number)
      : turns_(turns),
        number_(number),
        merges_(turns.OneIn(2)),
        hub_(turns, turns.OneIn(6) ? 4 : 5),
        ann_(turns, wire_, absl::StrCat("ann", number), token_, "n"),
        anns_other_(turns, wire_, absl::StrCat("anns", number), token_, "n"),
        bob_(turns, wire_, absl::StrCat("bob", number), token_, "n"),
        bobs_other_(turns, wire_, absl::StrCat("bobs", number), token_, "n") {
    Limit(bob_, {{"mine", true}});
    if (turns_.OneIn(2)) Limit(bobs_other_, {{"mine", true}});
    for (Device* const device : {&ann_, &anns_other_}) {
      if (turns_.OneIn(2)) Limit(*device, {{"mine", false}});
    }
    for (Device* const device : devices_) {
      device->Write(*SetPolicyOp("c", {.schema = {}, .merge_fields = merges_}));
      Sync(*device);
    }
  }

  void AfterRestore() {
    if (hub_.version() == 5 && turns_.OneIn(3)) EraseEarlierDocument();
    const AllRows backup = hub_.Rows();
    // Either document may be the older one.
    const bool is_bobs_older = turns_.OneIn(3);
    if (is_bobs_older) Put(bob_, "secret");
    Put(ann_, "work");
    Sync(ann_);
    if (turns_.OneIn(2)) Sync(anns_other_);
    if (turns_.OneIn(3)) Put(ann_, "work, edited");
    Restore(backup);
    const bool purges = hub_.version() < 5 || !turns_.OneIn(3);
    if (purges && hub_.version() == 5 && !is_bobs_older && turns_.OneIn(4)) {
      ClaimRepeatedPurge();
      Settle();
      ann_.Put(kId + 1, "after the claim", /*is_mine=*/false);
      return Sync(ann_);
    }
    WriteAsBob();
    if (!purges) {
      if (turns_.OneIn(2)) bob_.Delete(kId);
      Sync(bob_);
      return Settle();
    }
    PurgeAsBob();
    if (hub_.version() < 5) {
      hub_.Upgrade();
    } else if (turns_.OneIn(3)) {
      // Any store that has heard of the purge repeats it, with its own token.
      if (turns_.OneIn(2)) Sync(bobs_other_);
      Restore(backup);
    }
    Settle();
    ExpectPurged();
  }

  // Stores that were told only of a deletion upload it, perhaps before Bob repeats his purge.
  void AfterLostPurge() {
    if (hub_.version() < 5) hub_.Upgrade();
    AllRows backup = hub_.Rows();
    WriteAsBob();
    if (turns_.OneIn(2)) backup = hub_.Rows();
    PurgeAsBob();
    Sync(ann_);
    Restore(backup);
    Settle();
    turns_.Same(bob_.CountDeadLetters(), 0U, "number of dead letters");
    ExpectPurged();
  }

  // A token without filters is the first to repeat Bob's purge.
  void AfterRepetitionByWideToken() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device wide(turns_, wire_, absl::StrCat("wide", number_), token_, "n");
    AllRows backup = hub_.Rows();
    WriteAsBob();
    if (turns_.OneIn(2)) backup = hub_.Rows();
    if (turns_.OneIn(2)) Sync(wide);
    PurgeAsBob();
    Sync(wide);
    Restore(backup);
    Sync(wide);
    Settle();
    ExpectPurged();
  }

  // A token without filters has purged Bob's document. Ann's stores repeat only a part of that.
  void AfterLostWidePurge() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device owner(turns_, wire_, absl::StrCat("owner", number_), token_, "n");
    const AllRows backup = hub_.Rows();
    WriteAsBob();
    Sync(owner);
    Pause();
    owner.Write(PurgeOp("c", Value(kId)));
    Sync(owner);
    std::vector<Device*> informed;
    for (Device* const device : {&ann_, &anns_other_, &bob_}) {
      if (turns_.OneIn(2)) continue;
      Sync(*device);
      informed.push_back(device);
    }
    const bool has_edit = turns_.OneIn(3);
    if (has_edit) EditIfPresent(bobs_other_, "secret, edited");
    Restore(backup);
    bool is_repeated = false;
    const int first = turns_.Below(devices_.size());
    for (int i = 0; i < 4; ++i) {
      Device& device = *devices_[(first + i) % devices_.size()];
      device.sync.missing = MissingAtHub::kUpload;
      Sync(device);
      // The hub refuses a purge that would erase a later edit.
      if (has_edit && &device == &bobs_other_ && !is_repeated) return;
      is_repeated = is_repeated || std::ranges::contains(informed, &device);
    }
    Sync(owner);
    turns_.Same(Show(owner.Read()), "", "documents of the store that has purged");
    turns_.Same(owner.CountDeadLetters(), 0U, "number of dead letters");
    for (Device* const device : devices_) Sync(*device);
    ExpectNoSecret();
  }

  // The id is inserted at the restored hub before another user's store repeats a part of the purge.
  void AfterInsertionAtRestoredHub() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device owner(turns_, wire_, absl::StrCat("owner", number_), token_, "n");
    Device narrow(turns_, wire_, absl::StrCat("narrow", number_), token_, "n");
    Device fresh(turns_, wire_, absl::StrCat("fresh", number_), token_, "n");
    Limit(narrow, {{"mine", false}});
    const AllRows backup = hub_.Rows();
    WriteAsBob();
    Sync(owner);
    Pause();
    owner.Write(PurgeOp("c", Value(kId)));
    Sync(owner);
    Sync(narrow);
    Restore(backup);
    Pause();
    fresh.Put(kId, "anew");
    Sync(fresh);
    Sync(narrow);
    bob_.sync.missing = MissingAtHub::kUpload;
    Sync(bob_);
    turns_.Same(RowWith(hub_.Rows(), "secret"), "", "row of a purged document at the hub");
    turns_.Expect(Shows(bob_, "anew"), "a purged document replaces a later one");
  }

  // Ann has taken the id since Bob's purge, and her upload may precede his repetition.
  void AfterReuse() {
    if (hub_.version() < 5) hub_.Upgrade();
    AllRows backup = hub_.Rows();
    WriteAsBob();
    if (turns_.OneIn(3)) {
      bob_.Delete(kId);
      Sync(bob_);
      backup = hub_.Rows();
    }
    PurgeAsBob();
    Sync(ann_);
    Put(ann_, "work");
    Sync(ann_);
    // This takes the purge's tombstone out of Bob's store.
    if (turns_.OneIn(2)) Sync(bob_);
    Restore(backup);
    Settle();
    turns_.Expect(Shows(ann_, "work"), "a repeated purge hides another's document");
    // An upload of the secret may have been merged with her document. The purge then says so.
    const bool may_be_merged = merges_ && bobs_other_.sync.scope.filter.empty();
    if (may_be_merged) return ExpectPurged();
    ExpectNoSecret();
  }

  // The hub withholds the purge from a store of 0.5.0, which hears of it after its upgrade.
  void AfterUpgradeOfStore() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device old(turns_, wire_, absl::StrCat("old", number_), token_, "n");
    WriteAsBob();
    SyncAsOld(old);
    PurgeAsBob();
    const bool has_edit = turns_.OneIn(2);
    if (has_edit) EditIfPresent(old, "secret, edited");
    if (has_edit || turns_.OneIn(2)) SyncAsOld(old);
    for (const char* text : {"first of the new", "second of the new"}) {
      Put(bob_, text);
      Sync(bob_);
      SyncAsOld(old);
    }
    Pause();
    old.Put(kId, "unpushed");
    turns_.OneIn(2) ? bob_.Delete(kId) : Put(bob_, "third of the new");
    Sync(bob_);
    if (turns_.OneIn(2)) PullOnly(old);
    Sync(old);
    turns_.Same(RowWith(old.Rows(), "secret"), "", "row of a purged document");
    turns_.Expect(!RowWith(old.Rows(), "first of the new").empty(),
                  "a late purge erases the history of a new document");
    turns_.Expect(!RowWith(hub_.Rows(), "unpushed").empty(), "a late purge erases an edit");
  }

  // Nothing changes the id after the upgrade, so the store must ask for what it has missed.
  void AfterQuietUpgradeOfStore() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device old(turns_, wire_, absl::StrCat("old", number_), token_, "n");
    // It may have run this release before.
    if (turns_.OneIn(2)) Sync(old);
    WriteAsBob();
    SyncAsOld(old);
    PurgeAsBob();
    SyncAsOld(old);
    turns_.Expect(!RowWith(old.Rows(), "secret").empty(), "an old store hears of the purge");
    if (turns_.OneIn(2)) old.Put(kId + 1, "unpushed");
    if (turns_.OneIn(3)) old.Crash();
    Sync(old);
    turns_.Same(RowWith(old.Rows(), "secret"), "", "row of a purged document");
    turns_.Same(old.CountDeadLetters(), 0U, "number of dead letters");
    if (turns_.OneIn(2)) old.Crash();
    Sync(old);
    turns_.Same(old.synced.reconciled, 0U, "number of further reconciliations");
  }

  // The store has pulled Bob's document with a wider token, and has Ann's when he purges it.
  void AfterNarrowingOfToken() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device passed(turns_, wire_, absl::StrCat("passed", number_), token_, "n");
    passed.Put(kId + 1, "the first push", /*is_mine=*/false);
    Put(ann_, "work");
    Sync(ann_);
    Sync(passed);
    ann_.Delete(kId);
    for (Device* const device : devices_) Sync(*device);
    Sync(passed);
    TrimHistory();
    WriteAsBob();
    Sync(passed);
    Limit(passed, {{"mine", false}});
    if (turns_.OneIn(2)) Sync(passed);
    const bool has_mistake = turns_.OneIn(2);
    if (has_mistake) {
      // Ann's store writes outside its filter, and her only copy is a dead letter or queued.
      Sync(passed);
      Pause();
      passed.Put(kId, "mistake");
      if (turns_.OneIn(2)) Sync(passed);
    }
    PurgeAsBob();
    if (has_mistake && turns_.OneIn(2)) {
      const std::string token = passed.sync.hub.token;
      passed.sync.hub.token = hub_.MakeToken(
          {{"perms", Value::Array({"pull"})}, {"filters", Value::Array({last_filter_id_})}});
      passed.Sync();  // it fails if the mistake is still queued
      passed.sync.hub.token = token;
    }
    Sync(passed);
    if (turns_.OneIn(2)) passed.Crash();
    turns_.Same(RowWith(passed.Rows(), "secret"), "", "row of a purged document");
    turns_.Expect(!RowWith(passed.Rows(), "work").empty(),
                  "a withheld purge erases the history of the store's own user");
    // One copy is the dead letter, and one is in the history.
    turns_.Same(CountRowsWith(passed, "mistake"), has_mistake ? 2 : 0,
                "number of copies of a write that no hub has");
    // The hub repeats the purge with the id's next change.
    Put(bob_, "anew");
    Sync(bob_);
    Sync(passed);
    turns_.Same(CountRowsWith(passed, kWithheldPurgeField), 1, "number of logged purges");
  }

  // A wide token has pushed Bob's document from a store whose filter has always been Ann's.
  void AfterNarrowingUnderOneFilter() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device passed(turns_, wire_, absl::StrCat("passed", number_), token_, "n");
    passed.sync.scope.filter = {{"mine", false}};
    const bool is_synced = turns_.OneIn(2);
    if (is_synced) Sync(passed);
    passed.Put(kId, "secret");
    // What is deleted before the first sync reaches no hub, so Bob could not purge it.
    if (is_synced && turns_.OneIn(2)) passed.Delete(kId);
    Sync(passed);
    Limit(passed, {{"mine", false}});
    Sync(bob_);
    PurgeAsBob();
    Sync(passed);
    turns_.Same(RowWith(passed.Rows(), "secret"), "", "row of a purged document");
  }

  // The store ran release 0.5.0 when its edit came too late, and its token is narrowed afterwards.
  void AfterNarrowingWithDeadLetter() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device passed(turns_, wire_, absl::StrCat("passed", number_), token_, "n");
    WriteAsBob();
    Sync(passed);
    PurgeAsBob();
    EditIfPresent(passed, "secret, edited");
    SyncAsOld(passed);
    turns_.Same(passed.CountDeadLetters(), 1U, "number of dead letters");
    Limit(passed, {{"mine", false}});
    Sync(passed);
    turns_.Same(RowWith(passed.Rows(), "secret"), "", "row of a purged document");
  }

  // The store has noted Bob's purge in place of an earlier erasure, which the hub now names again.
  void AfterUpgradeOfOwnStore() {
    if (hub_.version() < 5) hub_.Upgrade();
    Device old(turns_, wire_, absl::StrCat("old", number_), token_, "n");
    Limit(old, {{"mine", true}});
    EraseEarlierDocument();
    WriteAsBob();
    SyncAsOld(old);
    PurgeAsBob();
    SyncAsOld(old);
    for (const char* text : {"first of the new", "second of the new"}) {
      Put(bob_, text);
      Sync(bob_);
      SyncAsOld(old);
    }
    Sync(old);
    turns_.Same(RowWith(old.Rows(), "secret"), "", "row of a purged document");
    turns_.Expect(!RowWith(old.Rows(), "first of the new").empty(),
                  "an earlier erasure erases the history of a new document");
  }

  // A version that is newer than the purge does not make the purge late.
  void BesideNewerVersion() {
    if (hub_.version() < 5) hub_.Upgrade();
    WriteAsBob();
    Sync(bobs_other_);
    Pause();
    bob_.Write(PurgeOp("c", Value(kId)));
    EditIfPresent(bobs_other_, "secret, edited");
    Sync(bobs_other_);
    const bool has_unpushed = turns_.OneIn(2);
    if (has_unpushed) EditIfPresent(bobs_other_, "secret, unpushed");
    Sync(bob_);
    Put(bob_, "anew");
    Sync(bob_);
    if (has_unpushed && bobs_other_.sync.scope.filter.empty()) {
      PullOnly(bobs_other_);
      turns_.Same(RowWith(bobs_other_.Rows(), "secret"), "", "row of a purged document");
    }
    Settle();
    ExpectNoSecret();
  }

  // The hub has never had Ann's document.
  void BesideUnpushedInsertion() {
    if (hub_.version() < 5) hub_.Upgrade();
    if (turns_.OneIn(3)) EraseEarlierDocument();
    Put(ann_, "work");
    if (turns_.OneIn(2)) Put(ann_, "work, edited");
    WriteAsBob();
    PurgeAsBob();
    if (turns_.OneIn(2)) PullOnly(ann_);
    Settle();
    ExpectPurged();
  }

  // Only the stores' histories show that the id was Ann's.
  void AfterTrimming() {
    if (hub_.version() < 5) hub_.Upgrade();
    Put(ann_, "work");
    for (Device* const device : devices_) Sync(*device);
    ann_.Delete(kId);
    for (Device* const device : devices_) Sync(*device);
    TrimHistory();
    WriteAsBob();
    PurgeAsBob();
    Settle();
    turns_.Same(bob_.CountDeadLetters(), 0U, "number of dead letters");
    ExpectPurged();
  }

 private:
  void Limit(Device& device, const Document& filter) {
    const Document made = hub_.Granted(
        hub_.Post(token_, "/v1/filters", {{"tenant", "t"}, {"ns", "n"}, {"filter", filter}}));
    last_filter_id_ = TextAt(made, "id");
    device.sync.hub.token = hub_.MakeToken({{"filters", Value::Array({last_filter_id_})}});
    device.sync.scope.filter = filter;
  }

  void Sync(Device& device) { turns_.Same(device.Sync(), "", "outcome of a sync"); }

  void SyncAsOld(Device& device) {
    wire_.hides_filtered_purges = true;
    Sync(device);
    wire_.hides_filtered_purges = false;
  }

  // The store hears of a purge before it hears the verdicts of its queued changes.
  void PullOnly(Device& device) {
    const std::string token =
        std::exchange(device.sync.hub.token, hub_.MakeToken({{"perms", Value::Array({"pull"})}}));
    turns_.Same(device.Sync(), "E_FORBIDDEN", "outcome of a sync that cannot push");
    device.sync.hub.token = token;
  }

  void EditIfPresent(Device& device, const std::string& text) {
    Pause();
    if (device.Read().contains(kId)) device.Put(kId, text);
  }

  void Pause() {
    turns_.fiber.SleepFor(Milliseconds(5));
    hub_.now_ms = turns_.environment.clock.Wall().ns / 1'000'000;
  }

  void Put(Device& device, const std::string& text) {
    Pause();
    device.Put(kId, text, /*is_mine=*/&device == &bob_);
  }

  void Restore(const AllRows& backup) {
    hub_.Load(backup);
    Pause();
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
  }

  void TrimHistory() {
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/retention", {{"history_ms", 1}}));
    Pause();
    hub_.Retain();
  }

  // Ann's other store may not hear of it before Bob's purge has replaced it at the hub.
  void EraseEarlierDocument() {
    Put(ann_, "draft");
    Sync(ann_);
    Sync(anns_other_);
    Pause();
    if (turns_.OneIn(2)) {
      ann_.Write(PurgeOp("c", Value(kId)));
    } else {
      hub_.Granted(hub_.Post(token_, "/v1/erase",
                             {{"tenant", "t"}, {"ns", "n"}, {"coll", "c"}, {"id", kId}}));
    }
    Sync(ann_);
    Sync(bob_);
  }

  void WriteAsBob() {
    for (int left = turns_.Pick({1, 1, 3}); left > 0; --left) {
      Put(bob_, absl::StrCat("secret ", left));
      Sync(bob_);
    }
    if (turns_.OneIn(3)) TrimHistory();
    if (turns_.OneIn(2)) Sync(bobs_other_);
  }

  void PurgeAsBob() {
    Pause();
    bob_.Write(PurgeOp("c", Value(kId)));
    if (hub_.version() < 5) bob_.Sync();  // it may end with E_UPGRADE
    Sync(bob_);
  }

  // The client is no store, and its clock may be wrong either way.
  void ClaimRepeatedPurge() {
    const uint64_t node = uint64_t{7} << 32;
    const Revision rev{static_cast<uint64_t>(hub_.now_ms + turns_.Pick({-60'000, 0, 60'000})), 0,
                       node};
    PushChange change{1, "c", kId, {{rev, true, 0, 0, ""}, {}, {kPurgeMark, MarkOfErasure(rev)}}};
    const Revision last{kRevisionMsMax, UINT16_MAX, node};
    if (turns_.OneIn(2)) change.merge = Document{{kNewestErasedField, last.ToText()}};
    hub_.Granted(hub_.Post(bob_.sync.hub.token, "/v1/push",
                           Encode(PushRequest{"t", "n", node, 0, 0, 0, {change}})));
  }

  static int CountRowsWith(Device& device, const char* word) {
    int count = 0;
    for (const auto& [column, row] : device.Rows())
      count += absl::StrContains(row.value, word) ? 1 : 0;
    return count;
  }

  static bool Shows(Device& device, const char* word) {
    return absl::StrContains(Show(device.Read()), word);
  }

  // Unless its own user purges, a store keeps each version of Ann's. One that no longer shows is at
  // the hub, or in a dead letter.
  void SyncAndKeepWork(Device& device) {
    const bool had_work = !RowWith(device.Rows(), "work").empty();
    const bool showed_work = Shows(device, "work");
    std::string outcome = device.Sync();
    if (outcome == "E_SYNCED") {
      marks::Reach({"sync.taken_id_refused"});
      turns_.Same(Shows(device, "work"), showed_work, "presence of a document after E_SYNCED");
      device.sync.missing = &device == &bobs_other_ ? MissingAtHub::kDrop : MissingAtHub::kUpload;
      outcome = device.Sync();
      device.sync.missing = MissingAtHub::kRefuse;
    }
    // A filtered token cannot upload over Bob's live document.
    const bool is_blocked = outcome == "E_SYNCED" && !device.sync.scope.filter.empty();
    if (!is_blocked) turns_.Same(outcome, "", "outcome of a sync");
    turns_.Expect(!had_work || !RowWith(device.Rows(), "work").empty(),
                  "a filtered token erases another's document");
    if (!showed_work || Shows(device, "work") || !RowWith(hub_.Rows(), "work").empty()) return;
    const auto letters =
        turns_.Must(ReadRejected(turns_.fiber, *ReadStateRef(device.store().state()), SIZE_MAX));
    const auto has_work = [](const RejectedChange& letter) {
      return absl::StrContains(letter.mutation.document, "work");
    };
    turns_.Expect(std::ranges::any_of(letters, has_work), "another's document is lost silently");
  }

  void Settle() {
    const int first = turns_.Below(devices_.size());
    const int stride = turns_.Pick({1, 3});
    for (int i = 0; i < 8; ++i) SyncAndKeepWork(*devices_[(first + i * stride) % devices_.size()]);
    turns_.Same(RowWith(anns_other_.Rows(), "draft"), "",
                "row of a document that was erased before");
    ExpectBobsPurgesFiltered();
  }

  // Whichever token repeats his purge, it must erase no more than it first did.
  void ExpectBobsPurgesFiltered() {
    PullRequest request;
    request.tenant = "t";
    request.space = "n";
    request.wants_filtered_purges = true;
    const Document page = hub_.Granted(hub_.Post(token_, "/v1/pull", Encode(request)));
    for (const PulledChange& change : turns_.Must(DecodePullAnswer(page.view())).changes) {
      turns_.Expect(
          change.heads.erased.none() || StoreOf(change.heads.erased.node) != bobs_first_store_,
          "a filtered purge has lost its filters");
    }
  }

  void ExpectPurged() {
    // A purge that meets Ann's upload only deletes, and says so.
    for (Device* const device : devices_) {
      for (const RejectedChange& letter : turns_.Must(
               ReadRejected(turns_.fiber, *ReadStateRef(device->store().state()), SIZE_MAX))) {
        if (IsPurge(EditOf(letter.mutation))) return;
      }
    }
    ExpectNoSecret();
  }

  void ExpectNoSecret() {
    marks::Reach({"sync.taken_id_purged"});
    turns_.Same(RowWith(hub_.Rows(), "secret"), "", "row of a purged document at the hub");
    for (Device* const device : devices_)
      turns_.Same(RowWith(device->Rows(), "secret"), "", "row of a purged document");
  }

  Turns& turns_;
  const int number_;
  const bool merges_;
  LoneHub hub_;
  Wire wire_{turns_, hub_};
  const std::string token_ = hub_.MakeToken();
  std::string last_filter_id_;
  Device ann_;
  Device anns_other_;
  Device bob_;
  Device bobs_other_;
  // A store takes a new id when it joins a restored hub.
  const uint64_t bobs_first_store_ = StoreOf(bob_.store().state()->state.node);
  const std::array<Device*, 4> devices_{&ann_, &anns_other_, &bob_, &bobs_other_};
};

}  // namespace

void RunTakenIds(Turns& turns) {
  int number = 0;
  turns.Take(4,
             {{"freed id", 4, [&] { TakenId(turns, ++number).AfterRestore(); }},
              {"unpushed id", 1, [&] { TakenId(turns, ++number).BesideUnpushedInsertion(); }},
              {"lost purge", 1, [&] { TakenId(turns, ++number).AfterLostPurge(); }},
              {"lost wide purge", 2, [&] { TakenId(turns, ++number).AfterLostWidePurge(); }},
              {"new id", 1, [&] { TakenId(turns, ++number).AfterInsertionAtRestoredHub(); }},
              {"reused id", 2, [&] { TakenId(turns, ++number).AfterReuse(); }},
              {"late purge", 1, [&] { TakenId(turns, ++number).AfterUpgradeOfStore(); }},
              {"missed purge", 1, [&] { TakenId(turns, ++number).AfterQuietUpgradeOfStore(); }},
              {"narrowed token", 2, [&] { TakenId(turns, ++number).AfterNarrowingOfToken(); }},
              {"same filter", 1, [&] { TakenId(turns, ++number).AfterNarrowingUnderOneFilter(); }},
              {"late letter", 1, [&] { TakenId(turns, ++number).AfterNarrowingWithDeadLetter(); }},
              {"noted purge", 1, [&] { TakenId(turns, ++number).AfterUpgradeOfOwnStore(); }},
              {"overtaken purge", 1, [&] { TakenId(turns, ++number).BesideNewerVersion(); }},
              {"trimmed id", 1, [&] { TakenId(turns, ++number).AfterTrimming(); }}});
  turns.Take(1,
             {{"wide token", 1, [&] { TakenId(turns, ++number).AfterRepetitionByWideToken(); }}});
}

}  // namespace lockstep::docs::alone
