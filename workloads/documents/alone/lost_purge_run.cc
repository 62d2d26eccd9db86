// RunLostPurges of runs.h. A write after the purge stays or becomes a dead letter. The purged text
// goes, unless such a write came first and the purge has become a dead letter.
#include <deque>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/store/document_past.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/marks.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class LostPurgeRun final {
 public:
  explicit LostPurgeRun(Turns& turns) : turns_(turns) {}

  void Run() {
    const bool merges = turns_.OneIn(2);
    for (const char* name : {"a", "b", "c"}) {
      devices_.emplace_back(turns_, wire_, name, token_, "n")
          .Write(*SetPolicyOp("c", {.schema = {}, .merge_fields = merges}));
    }
    turns_.Take(3, {{"write after the restore", 4, [this] { WriteAfterRestore(); }},
                    {"write before the restore", 2, [this] { WriteBeforeRestore(); }},
                    {"write between restores", 1, [this] { WriteBetweenRestores(); }},
                    {"edit of a new life", 1, [this] { EditNewLife(); }},
                    {"rival edits of a new life", 1, [this] { EditNewLifeTwice(); }},
                    {"write after two purges", 1, [this] { WriteAfterTwoPurges(); }}});
  }

 private:
  std::string Word(const char* kind) const { return absl::StrCat(kind, " of ", id_, "."); }
  void Sync(Device& device) { turns_.Same(device.Sync(), "", "outcome of a sync"); }

  void Pause() {
    turns_.fiber.SleepFor(Milliseconds(turns_.OneIn(8) ? 130'000 : 5));
    hub_.now_ms = turns_.environment.clock.Wall().ns / 1'000'000;
  }

  void Settle() {
    const int first = turns_.Below(3);
    for (int i = 0; i < 5; ++i) Sync(devices_[(first + i) % 3]);
    for (Device& device : devices_)
      turns_.Same(Show(device.Read()), Show(devices_[0].Read()), "documents after all have synced");
  }

  // The first device purges a new id, and has yet to sync.
  void WriteAndPurge() {
    ++id_;
    backup_ = hub_.Rows();
    for (int left = 1 + turns_.Below(2); left > 0; --left) {
      Device& writer = turns_.Among(devices_);
      Sync(writer);
      writer.Put(id_, absl::StrCat(Word("secret"), left));
      Sync(writer);
      if (turns_.OneIn(2)) backup_ = hub_.Rows();
    }
    Sync(devices_[0]);
    Pause();
    devices_[0].Write(PurgeOp("c", Value(id_)));
    Pause();
  }

  void Restore() {
    hub_.Load(backup_);
    Pause();
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
  }

  void WriteAtHub() {
    const Document document{{"_id", id_}, {"text", Word("later")}};
    hub_.Granted(hub_.Post(token_, "/v1/put", {{"ns", "n"}, {"coll", "c"}, {"doc", document}}));
  }

  void WriteWithSlowClock(const char* word) {
    const uint64_t node = static_cast<uint64_t>(id_) << 32;
    // The pusher itself, the store that it was before it rejoined, or a copy of the purging one.
    const uint64_t author =
        turns_.Pick<uint64_t>({node, node << 16, StoreOf(devices_[0].store().state()->state.node)});
    const auto version = [&](int64_t age_ms, const char* kind) {
      const Revision rev{static_cast<uint64_t>(hub_.now_ms - age_ms), 0, author};
      return Head{rev, false, 0, 0, Document{{"_id", id_}, {"text", Word(kind)}}.bytes()};
    };
    PushChange change{1, "c", id_, {version(3'600'000, word), {}, {}}};
    if (turns_.OneIn(2)) {
      // The hub merges it, and the quota leaves only the result.
      const Head base = version(3'600'001, "base");
      change.edit.base = base.rev;
      change.merge = MakeMergeRequest(MergeRules::kFields, base, change.edit.head);
      hub_.trim_limit = 1;
    }
    hub_.Granted(
        hub_.Post(token_, "/v1/push", Encode(PushRequest{"t", "n", node, 0, 0, 0, {change}})));
    hub_.trim_limit = 0;
  }

  void WriteAfterRestore() {
    WriteAndPurge();
    // Otherwise it stays queued, as it does if the hub's answer is lost.
    if (!turns_.OneIn(3)) Sync(devices_[0]);
    if (turns_.OneIn(2)) Sync(devices_[1]);
    Restore();
    const int writer = turns_.Below(4);
    if (writer == 0) WriteAtHub();
    if (writer == 1) WriteWithSlowClock("later");
    if (writer > 1) devices_[writer - 1].Put(id_, Word("later"));
    Settle();
    turns_.Expect(!RowWith(hub_.Rows(), Word("later")).empty() ||
                      (writer > 1 && FindDeadLetter(false) != nullptr),
                  "a repeated purge erases a later write");
    FinishPurge();
  }

  void FinishPurge() {
    if (Device* const refused = FindDeadLetter(true)) {
      marks::Reach({"hub.repeated_purge_refused"});
      refused->Write(PurgeOp("c", Value(id_)));
      Settle();
    }
    ExpectPurged();
  }

  void WriteBeforeRestore() {
    WriteAndPurge();
    Sync(devices_[0]);
    Device& writer = turns_.Among(devices_);
    // A store that never had the document inserts it beside the tombstone.
    if (writer.Read().contains(id_) || turns_.OneIn(2)) Sync(writer);
    writer.Put(id_, Word("later"));
    Sync(writer);
    if (turns_.OneIn(2)) Settle();
    Restore();
    const bool has_rival = turns_.OneIn(3);
    if (has_rival) WriteWithSlowClock("rival");
    Settle();
    if (!has_rival) return ExpectOnlyLaterWrite();
    ExpectBothWrites();
    FinishPurge();
  }

  // The only store with the later write cannot tell whether the purge had covered it.
  void WriteBetweenRestores() {
    WriteAndPurge();
    Sync(devices_[0]);
    Restore();
    Device& witness = devices_[1];
    Sync(witness);
    WriteAtHub();
    Sync(witness);
    Restore();
    Sync(devices_[0]);
    ExpectUploadOnRequest(witness);
  }

  // The purges reach the hub against the order of their revisions, and the backup has only one.
  void WriteAfterTwoPurges() {
    WriteAndPurge();
    Device& writer = devices_[1];
    Sync(writer);
    writer.Write(PurgeOp("c", Value(id_)));
    Sync(writer);
    backup_ = hub_.Rows();
    const Revision in_backup = LastErasureAt(writer);
    Settle();
    writer.Put(id_, Word("later"));
    Sync(writer);
    Restore();
    if (LastErasureAt(writer) < in_backup) return ExpectUploadOnRequest(writer);
    // The hub skips the older purge of a store that has copies, so nothing is in doubt.
    Settle();
    ExpectOnlyLaterWrite();
  }

  // The purging store writes the id again before it syncs. The restore loses another's edit of
  // that.
  void EditNewLife() {
    WriteAndPurge();
    devices_[0].Put(id_, Word("anew"));
    Settle();
    backup_ = hub_.Rows();
    devices_[1].Put(id_, Word("later"));
    Settle();
    Restore();
    Sync(devices_[0]);
    Settle();
    ExpectOnlyLaterWrite();
  }

  // The restore loses an edit of a document whose id was once purged. A rival edit arrives first.
  void EditNewLifeTwice() {
    WriteAndPurge();
    Settle();
    devices_[0].Put(id_, Word("anew"));
    Settle();
    backup_ = hub_.Rows();
    devices_[1].Put(id_, Word("later"));
    Sync(devices_[1]);
    Restore();
    devices_[2].Put(id_, Word("rival"));
    Sync(devices_[2]);
    Settle();
    ExpectBothWrites();
    ExpectPurged();
  }

  void ExpectBothWrites() {
    const Document heads = hub_.Granted(
        hub_.Get(token_, absl::StrCat("/v1/docs/c/", id_), {{"tenant", "t"}, {"ns", "n"}}));
    for (const char* word : {"later", "rival"})
      turns_.Expect(absl::StrContains(heads.bytes(), Word(word)), "a restore costs a write");
  }

  Revision LastErasureAt(Device& device) {
    const ReadStateRef state = device.store().state();
    const CollectionInfo& collection = *state->catalog->Find("c");
    return turns_.Must(ReadDocumentPast(turns_.fiber, *state, collection, Value(id_))).erased;
  }

  void ExpectUploadOnRequest(Device& witness) {
    turns_.Same(witness.Sync(), "E_SYNCED", "outcome of a sync with a write that the hub lacks");
    witness.sync.missing = MissingAtHub::kUpload;
    Sync(witness);
    witness.sync.missing = MissingAtHub::kRefuse;
    Settle();
    ExpectOnlyLaterWrite();
  }

  Device* FindDeadLetter(bool is_purge) {
    for (Device& device : devices_) {
      const ReadStateRef state = device.store().state();
      for (const RejectedChange& letter :
           turns_.Must(ReadRejected(turns_.fiber, *state, SIZE_MAX))) {
        if (NumberAt(Document{{"id", letter.mutation.id}}, "id") == id_ &&
            IsPurge(EditOf(letter.mutation)) == is_purge)
          return &device;
      }
    }
    return nullptr;
  }

  void ExpectOnlyLaterWrite() {
    turns_.Same(devices_[0].Read()[id_], Word("later"), "text after a repeated purge");
    turns_.Expect(FindDeadLetter(true) == nullptr, "a purge is refused without cause");
    ExpectPurged();
  }

  void ExpectPurged() {
    turns_.Same(RowWith(hub_.Rows(), Word("secret")), "", "row of a purged document at the hub");
    for (Device& device : devices_)
      turns_.Same(RowWith(device.Rows(), Word("secret")), "", "row of a purged document");
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  Wire wire_{turns_, hub_};
  const std::string token_ = hub_.MakeToken();
  std::deque<Device> devices_;
  AllRows backup_;
  int id_ = 0;
};

}  // namespace

void RunLostPurges(Turns& turns) { LostPurgeRun(turns).Run(); }

}  // namespace lockstep::docs::alone
