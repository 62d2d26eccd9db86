// MemoryIndexRun of runs.h.
#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/browse.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/index_saver.h"
#include "docs-memory/memory/indexes.h"
#include "docs-memory/memory/recall.h"
#include "docs-memory/memory/saved_indexes.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/memory_index_oracle.h"
#include "workloads/documents/recall_models.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

// One chosen Get fails.
class FlakyGets final : public machine::StoreView {
 public:
  FlakyGets(ReadStateRef state, int good) : state_(std::move(state)), left_(good) {}

  bool has_failed() const { return left_ < 0; }
  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    if (left_-- == 0) return absl::UnavailableError("injected");
    return state_->view->Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return state_->view->NewIterator(column);
  }

 private:
  const ReadStateRef state_;
  mutable int left_;
};

class MemoryIndexWorkload final : public StoreWorkload {
 public:
  MemoryIndexWorkload(sim::Stage& stage, bool operator_mistakes)
      : StoreWorkload(stage, operator_mistakes) {
    think_max_ = Milliseconds(30);
    if (OneIn(2)) store_options_.history_ms = 20;
  }

  absl::Status Recover(Fiber& fiber, Store& store) override {
    saver_.reset();
    history_.newest_read = 0;
    cache_ = memory::NewIndexCache();
    return CheckStoredIndex(fiber, {store.state(), kNotes, {}, store.now_ms(), cache_},
                            memory::Owners::kOfScope, history_);
  }

  absl::Status Prepare(Fiber& fiber, Store& store, int client) override {
    if (client != 0) return absl::OkStatus();
    RETURN_IF_ERROR(memory::EnsureIndexes(fiber, store, kNotes));
    // Without a saver, the store does what release 0.5.0 does.
    if (OneIn(4)) return absl::OkStatus();
    RETURN_IF_ERROR(saver_.emplace(store, store_options_).Start(fiber));
    ASSIGN_OR_RETURN(const uint64_t count,
                     CountDocuments(fiber, store.state(), kNotes, {}, store.now_ms()));
    // They are no memories, but make the collection large enough to get an index.
    if (count < kFillers)
      RETURN_IF_ERROR(
          store
              .Write(fiber, InsertOp(kNotes, std::vector<Document>(kFillers, {{"user", "nobody"}})))
              .status());
    if (OneIn(2)) RETURN_IF_ERROR(CheckSavedAfterBulk(fiber, store));
    return SaveAndCheck(fiber, store);
  }

  absl::Status TakeTurn(Fiber& fiber, Store& store, int client) override {
    if (client == 0) return Maintain(fiber, store);
    const ReadStateRef before = store.state();
    std::vector<Operation> writes(1 + random_.Below(OneIn(8) ? ids_ : 3));
    for (Operation& write : writes) write = DrawWrite(store.now_ms());
    RETURN_IF_ERROR(
        store
            .WriteBatch(fiber, std::move(writes), OneIn(2) ? Durability::kSync : Durability::kAsync)
            .status());
    if (purges_ && OneIn(30)) return Purge(fiber, store);
    if (purges_ && OneIn(30)) return PurgeAbsent(fiber, store);
    if (OneIn(2)) return absl::OkStatus();
    return Read(fiber, OneIn(4) ? before : store.state(), store.now_ms());
  }

 private:
  using Occasion = memory::IndexSaver::Occasion;
  static constexpr char kNotes[] = "notes";
  static constexpr Sequence kClosingLagMax = 32;
  static constexpr size_t kFillers = 256;

  bool OneIn(uint64_t count) { return random_.Below(count) == 0; }
  int64_t Below(uint64_t bound) { return static_cast<int64_t>(random_.Below(bound)); }
  std::string DrawName() { return OneIn(4) ? "Bob" : "Ann"; }

  std::string DrawWords() {
    std::string text;
    for (int64_t left = 1 + Below(4); left > 0; --left)
      text.append(kIndexedWords[Below(std::size(kIndexedWords))]).append(" ");
    return text;
  }

  Operation DrawWrite(int64_t now_ms) {
    const Document id{{"_id", Below(ids_)}};
    if (OneIn(8)) return DeleteOp(kNotes, id, /*many=*/false);
    DocumentBuilder fields;
    if (!OneIn(16)) fields.Add("text", DrawWords());
    for (const char* name : {"user", "agent", "thread", "author"}) {
      if (!OneIn(4)) fields.Add(name, DrawName());
    }
    if (!OneIn(4)) fields.Add("at", Value::Date((Below(6) - 1) * memory::kDayMs / 2));
    for (const char* name : {"importance", "trust", "position"}) {
      if (OneIn(3)) fields.Add(name, Below(3) - 1);
    }
    if (OneIn(8)) fields.Add("key", DrawName());
    if (OneIn(8)) fields.Add("tier", memory::TierName(memory::kTiers[Below(3)]));
    if (OneIn(8)) fields.Add("ends", Value::Date(now_ms + Below(200)));
    const int64_t expires_ms = OneIn(10) ? now_ms + 1 + Below(200) : 0;
    return ReplaceOp(OneIn(10) ? "other" : kNotes, id, fields.Build(),
                     {.expires_at_ms = expires_ms, .upsert = true});
  }

  absl::Status Maintain(Fiber& fiber, Store& store) {
    RETURN_IF_ERROR(CheckNamedDate(random_));
    RETURN_IF_ERROR(CheckContradiction(random_));
    RETURN_IF_ERROR(CheckImportWarnings(random_));
    if (OneIn(4)) return CheckRecallScores(fiber, store, random_);
    if (OneIn(40)) {
      if (store.state()->catalog->Find(kNotes)->Index("ends") != nullptr)
        return store.Write(fiber, IndexOp(Operation::Kind::kDropIndex, kNotes, "ends")).status();
      return Collection(store, kNotes)
          .CreateIndex(fiber, {{"ends", 1}}, {.name = "ends", .expire_after_seconds = 0});
    }
    if (corrupts_ && OneIn(10)) return Corrupt(fiber, store);
    if (memory::TakeCorruption(*cache_)) {
      if (!history_.has_corrupted)
        return absl::InternalError("an intact recall index counts as corrupt");
      RETURN_IF_ERROR(memory::DiscardSavedIndexes(fiber, store));
    }
    if (!saver_) return absl::OkStatus();
    if (OneIn(40)) return Forget(fiber, store);
    return OneIn(2) ? SaveAndCheck(fiber, store) : saver_->Save(fiber, Occasion::kMaintenance);
  }

  // Maintenance alone makes an index, once the writes have calmed down.
  absl::Status CheckSavedAfterBulk(Fiber& fiber, Store& store) {
    constexpr Sequence kCalmChangesMax = 16;
    const int purges_before = purges_ended_;
    Sequence last = store.state()->state.sequence;
    for (int calm = 0; calm < 6; ++calm) {
      const Sequence sequence = store.state()->state.sequence;
      if (sequence > last + kCalmChangesMax) calm = 0;
      last = sequence;
      RETURN_IF_ERROR(saver_->Save(fiber, Occasion::kMaintenance));
    }
    ASSIGN_OR_RETURN(const auto root,
                     memory::SavedIndexes::ReadRoot(fiber, *ReadStateRef(store.state())));
    if (!memory::SavedIndexes(root).manifest.empty()) return absl::OkStatus();
    if (purges_begun_ == purges_before)
      return absl::InternalError("maintenance saves no recall index");
    marks::Reach({"exemption.purge_during_index_save"});
    return absl::OkStatus();
  }

  // The index is then nearly current, and no other pages are left.
  absl::Status SaveAndCheck(Fiber& fiber, Store& store) {
    const Sequence wanted = store.state()->state.sequence;
    const int purges_before = purges_ended_;
    const std::string purged = last_purged_;
    RETURN_IF_ERROR(saver_->Save(fiber, Occasion::kClosing));
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the copy pins the state
    const ReadStateRef state = store.state();
    if (purges_begun_ != purges_before) {
      marks::Reach({"exemption.purge_during_index_save"});
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(const auto root, memory::SavedIndexes::ReadRoot(fiber, *state));
    const memory::SavedIndexes all(root);
    const auto* const saved = all.Find(*state, *state->catalog->Find(kNotes));
    if (saved == nullptr || saved->sequence + kClosingLagMax < wanted)
      return absl::InternalError("the recall index was not saved");
    ASSIGN_OR_RETURN(const auto rows, ReadIndexRows(fiber, *state));
    for (const machine::Row& row : rows) {
      if (std::ranges::count(saved->segments, FromBigEndian(row.key.substr(4, 8))) == 0)
        return absl::InternalError("a page of an unused segment is left");
    }
    RETURN_IF_ERROR(CheckGone(fiber, state, purged));
    if (!history_.has_corrupted) return memory::VerifySavedIndexes(fiber, *state);
    return absl::OkStatus();
  }

  absl::Status Corrupt(Fiber& fiber, Store& store) {
    ASSIGN_OR_RETURN(const auto rows, ReadIndexRows(fiber, *ReadStateRef(store.state())));
    if (rows.empty()) return absl::OkStatus();
    history_.has_corrupted = true;
    Change::Write write{machine::Column::kIndex, rows[random_.Below(rows.size())].key,
                        std::nullopt};
    if (OneIn(2)) write.value = rows[random_.Below(rows.size())].value;
    if (OneIn(8)) write = {machine::Column::kSystem, memory::kIndexManifestKey, DrawWords()};
    return dynamic_cast<DerivedRows&>(store).WriteDerived(fiber, {write});
  }

  // Returns its id, which is also a word that no other memory has.
  absl::StatusOr<std::string> WriteSecret(Fiber& fiber, Store& store) {
    std::string word = absl::StrCat("secret", ++secrets_);
    RETURN_IF_ERROR(
        store.Write(fiber, InsertOp(kNotes, {{{"_id", word}, {"text", word}}})).status());
    return word;
  }

  static absl::Status CheckGone(Fiber& fiber, ReadStateRef state, const std::string& word) {
    ASSIGN_OR_RETURN(const bool is_readable, IsTermReadable(fiber, *state, word));
    return is_readable ? absl::InternalError("the recall index still has " + word)
                       : absl::OkStatus();
  }

  absl::Status Purge(Fiber& fiber, Store& store) {
    ASSIGN_OR_RETURN(const std::string word, WriteSecret(fiber, store));
    fiber.SleepFor(Milliseconds(Below(100)));
    ASSIGN_OR_RETURN(const bool was_saved,
                     IsTermReadable(fiber, *ReadStateRef(store.state()), word));
    marks::Sometimes(was_saved, {"memory.saved_word_purged"});
    ++purges_begun_;
    RETURN_IF_ERROR(store.Write(fiber, PurgeOp(kNotes, Value(word))).status());
    ++purges_ended_;
    last_purged_ = word;
    RETURN_IF_ERROR(CheckGone(fiber, store.state(), word));
    fiber.SleepFor(Milliseconds(20));  // a save that began earlier may end
    return CheckGone(fiber, store.state(), word);
  }

  // It restores the secret, which must not undo a purge beside it.
  absl::Status PurgeAbsent(Fiber& fiber, Store& store) {
    ++purges_begun_;
    RETURN_IF_ERROR(store.Write(fiber, PurgeOp(kNotes, Value("absent"))).status());
    ++purges_ended_;
    return absl::OkStatus();
  }

  absl::Status Forget(Fiber& fiber, Store& store) {
    ASSIGN_OR_RETURN(const std::string word, WriteSecret(fiber, store));
    const int64_t history_ms = std::max(store_options_.history_ms, memory::kDayMs);
    node_.clock().StepWall(Milliseconds(3 * history_ms));
    RETURN_IF_ERROR(SaveAndCheck(fiber, store));
    RETURN_IF_ERROR(store.Write(fiber, DeleteOp(kNotes, {{"_id", word}}, /*many=*/false)).status());
    // These make a save due on the way, which must not prolong the word's time.
    RETURN_IF_ERROR(
        store.Write(fiber, InsertOp("other", std::vector<Document>(kClosingLagMax))).status());
    for (int step = 0; step < 2; ++step) {
      node_.clock().StepWall(Milliseconds(history_ms * 3 / 4));
      RETURN_IF_ERROR(SaveAndCheck(fiber, store));
    }
    return CheckGone(fiber, store.state(), word);
  }

  void BeforePowerLoss() override { purges_ended_ = purges_begun_; }

  absl::Status Read(Fiber& fiber, ReadStateRef state, int64_t now_ms) {
    if (OneIn(8)) cache_ = memory::NewIndexCache(OneIn(3) ? 0 : size_t{1} << 20);
    history_.newest_read = std::max(history_.newest_read, state->state.sequence);
    memory::MemoryView view{std::move(state), kNotes, {}, now_ms, cache_};
    if (!OneIn(3)) view.scope.user = DrawName();
    if (OneIn(3)) view.scope.agent = DrawName();
    if (OneIn(3) && memory::HasIndexes(*view.state, kNotes)) return CompareAnswers(fiber, view);
    const bool is_without_user = view.scope.user.empty() && OneIn(3);
    return CheckStoredIndex(
        fiber, view, is_without_user ? memory::Owners::kWithoutUser : memory::Owners::kOfScope,
        history_);
  }

  // A failed read fails its call, and leaves nothing wrong in the cache.
  absl::Status CompareAnswers(Fiber& fiber, const memory::MemoryView& view) {
    const std::string query = OneIn(6) ? "" : DrawWords();
    const auto ask = [&](const memory::MemoryView& asked) -> absl::StatusOr<std::string> {
      ASSIGN_OR_RETURN(
          const auto recalled,
          memory::Recall(fiber, asked,
                         {.query = query, .budget = {3}, .now_ms = 2 * memory::kDayMs}));
      ASSIGN_OR_RETURN(
          const auto found,
          memory::SearchMemories(fiber, asked, {.search = query + "teac*", .budget = {3}}));
      return ToJson(recalled.reply) + ToJson(found);
    };
    const auto rows = std::make_shared<FlakyGets>(view.state, static_cast<int>(Below(40)));
    memory::MemoryView flaky = view;
    flaky.state =
        std::make_shared<ReadState>(ReadState{rows, view.state->catalog, view.state->state});
    const bool is_answered = ask(flaky).ok();
    if (is_answered == rows->has_failed())
      return absl::InternalError("a recall does not fail with its read");
    ASSIGN_OR_RETURN(const auto fresh, WithFreshIndex(fiber, view));
    ASSIGN_OR_RETURN(const std::string expected, ask(fresh));
    ASSIGN_OR_RETURN(const std::string answer, ask(view));
    stage_.world().Note({}, base::Checksum64(answer));
    if (history_.newest_read > view.state->state.sequence) {
      marks::Reach({"exemption.recall_cache_ahead"});
      return absl::OkStatus();
    }
    return answer == expected ? absl::OkStatus()
                              : absl::InternalError("the recall index answers " + answer +
                                                    " instead of " + expected);
  }

  const uint64_t ids_ = uint64_t{8} << random_.Below(4);
  const bool purges_ = OneIn(2);
  const bool corrupts_ = OneIn(3);
  IndexHistory history_;
  int secrets_ = 0;
  std::string last_purged_ = "nothing";
  int purges_begun_ = 0;
  int purges_ended_ = 0;
  std::optional<memory::IndexSaver> saver_;
  std::shared_ptr<memory::IndexCache> cache_;
};

}  // namespace

sim::RunOptions MemoryIndexRun(bool operator_mistakes) {
  return sim::DirectedBy<MemoryIndexWorkload>(
      "recall index", sim::WithSmallLimits(PowerLossProfile()), operator_mistakes);
}

}  // namespace lockstep::docs
