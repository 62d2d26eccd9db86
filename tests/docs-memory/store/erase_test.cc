// What the hub has erased, stores forget.
#include <gtest/gtest.h>

#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/store/derived_rows.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/withheld_purge.h"
#include "tests/docs-memory/store/synced.h"

namespace lockstep::docs {
namespace {

bool IsAnywhere(Fiber& fiber, const Store& store, std::string_view text) {
  for (const machine::Column column :
       {machine::Column::kPrimary, machine::Column::kIndex, machine::Column::kHistory}) {
    const auto rows = store.state()->view->NewIterator(column);
    for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
      if (rows->value().find(text) != std::string_view::npos) return true;
    }
  }
  return false;
}

// The store has three versions of a document, and is told of what came then.
PulledDocument PullVersions(Fiber& fiber, Store& store, std::string_view text) {
  MustEnable(fiber, store);
  PulledDocument pulled;
  pulled.collection = "c";
  pulled.id = Value("a");
  Head head;
  for (uint64_t ms = 1; ms <= 3; ++ms) {
    head.rev = {ms, 0, 9};
    head.document = Document{{"_id", "a"}, {"t", Value(text)}}.bytes();
    pulled.heads.all = {head};
    pulled.heads.sequence = ms;
    MustApply(fiber, store, {.documents = {pulled}});
  }
  EXPECT_TRUE(IsAnywhere(fiber, store, text));
  head.rev.ms = 4;
  head.document.clear();
  head.deleted = true;
  pulled.heads.all = {head};
  pulled.heads.erased = head.rev;
  pulled.heads.sequence = 4;
  return pulled;
}

TEST(SyncedStore, ForgetsWhatADocumentWasWhenItIsErased) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    const PulledDocument pulled = PullVersions(fiber, store, "confided");
    for (int time = 0; time < 2; ++time) {
      MustApply(fiber, store, {.documents = {pulled}});
      EXPECT_FALSE(IsAnywhere(fiber, store, "confided"));
      EXPECT_EQ(IdsOf(fiber, store, "{}"), "");
    }
  });
  device.LosePower();
  device.Live([](Fiber& fiber, Store& store) {
    EXPECT_FALSE(IsAnywhere(fiber, store, "confided"));
    EXPECT_TRUE(VerifyStore(fiber, *store.state()).ok());
  });
}

// As a hub reports it if the token had this filter.
void LimitErasure(PulledDocument& pulled, const Document& filter) {
  pulled.filtered_purges = {{std::exchange(pulled.heads.erased, Revision()), {filter}}};
}

// The saved recall index has the words of a memory, and receipts may have whole documents.
TEST(SyncedStore, DestroysTheSecretOfDerivedRowsInEveryErasure) {
  for (const bool is_filtered : {false, true}) {
    Device device;
    device.Live([&](Fiber& fiber, Store& store) {
      const auto secret = [&] {
        return DerivedSecretIn(
            *store.state()->view->Get(fiber, machine::Column::kSystem, DerivedSecretKey()));
      };
      PulledDocument pulled = PullVersions(fiber, store, "confided");
      if (is_filtered) LimitErasure(pulled, {{"t", "confided"}});
      auto& derived = dynamic_cast<DerivedRows&>(store);
      ASSERT_TRUE(derived.WriteDerived(fiber, RowsOfDerivedSecret("key")).ok());
      ASSERT_EQ(secret(), "key");
      MustApply(fiber, store, {.documents = {pulled}});
      EXPECT_EQ(secret(), "") << "filtered: " << is_filtered;
    });
  }
}

// As a hub reports it to a token with this filter, which is another user's.
void WithholdErasure(PulledDocument& pulled, const Document& token_filter) {
  pulled.withheld_purge = {std::exchange(pulled.heads.erased, Revision()), {token_filter}};
}

TEST(SyncedStore, ErasesWhatItsTokenDoesNotReachInAWithheldPurge) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    PulledDocument purge = PullVersions(fiber, store, "kept");
    const Sequence while_kept = store.state()->state.sequence;
    PulledDocument moved = purge;
    const Document bobs{{"_id", "a"}, {"t", "confided"}};
    moved.heads = Heads();
    moved.heads.all = {{.rev = {3, 1, 9}, .document = bobs.bytes()}};
    MustApply(fiber, store, {.documents = {moved}});
    const Sequence while_confided = store.state()->state.sequence;
    ASSERT_TRUE(
        dynamic_cast<DerivedRows&>(store).WriteDerived(fiber, RowsOfDerivedSecret("key")).ok());
    WithholdErasure(purge, {{"t", "kept"}});
    MustApply(fiber, store, {.documents = {purge}});
    EXPECT_NE(IdsOf(fiber, store, "{}", {.as_of = while_kept}), "");
    EXPECT_EQ(IdsOf(fiber, store, "{}", {.as_of = while_confided}), "");
    const auto secret =
        store.state()->view->Get(fiber, machine::Column::kSystem, DerivedSecretKey());
    EXPECT_EQ(DerivedSecretIn(*secret), "");
  });
  device.LosePower();
  device.Live([](Fiber& fiber, Store& store) {
    EXPECT_FALSE(IsAnywhere(fiber, store, "confided"));
    EXPECT_TRUE(IsAnywhere(fiber, store, "kept"));
  });
}

TEST(SyncedStore, ForgetsItsWithheldPurgesWhenItPullsEverythingAgain) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    PulledDocument purge = PullVersions(fiber, store, "confided");
    WithholdErasure(purge, {{"t", "other"}});
    MustApply(fiber, store, {.documents = {purge}});
    const auto done = [&] {
      const ReadStateRef& read = store.state();
      return *ReadWithheldPurge(fiber, *read->view, read->catalog->Find("c")->id, KeyOf(purge.id));
    };
    EXPECT_EQ(done(), purge.heads.winner()->rev);
    MustApply(fiber, store, {.progress = SyncProgress{.reconciling = true, .restarts = true}});
    EXPECT_TRUE(done().none());
  });
}

TEST(SyncedStore, KeepsAVersionIfItCannotParseItsTokensFilter) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    PulledDocument purge = PullVersions(fiber, store, "kept");
    WithholdErasure(purge, {{"t", Document{{"$ofALaterRelease", 1}}}});
    MustApply(fiber, store, {.documents = {purge}});
    EXPECT_TRUE(IsAnywhere(fiber, store, "kept"));
  });
}

TEST(SyncedStore, ShowsNoOlderVersionInPlaceOfAPurgedOne) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    PulledDocument purge = PullVersions(fiber, store, "kept");
    const Sequence while_kept = store.state()->state.sequence;
    PulledDocument moved;
    moved.collection = "c";
    moved.id = Value("a");
    const Document bobs{{"_id", "a"}, {"user", "bob"}, {"t", "confided"}};
    moved.heads.all = {{.rev = {3, 1, 9}, .document = bobs.bytes()}};
    MustApply(fiber, store, {.documents = {moved}});
    const Sequence while_confided = store.state()->state.sequence;
    LimitErasure(purge, {{"user", "bob"}});
    MustApply(fiber, store, {.documents = {purge}});
    EXPECT_NE(IdsOf(fiber, store, "{}", {.as_of = while_kept}), "");
    EXPECT_EQ(IdsOf(fiber, store, "{}", {.as_of = while_confided}), "");
    EXPECT_FALSE(IsAnywhere(fiber, store, "confided"));
    EXPECT_TRUE(VerifyStore(fiber, *store.state()).ok());
  });
}

// It was away when that happened, and hears of what the document has become since.
TEST(SyncedStore, ForgetsTheFormerLifeOfADocumentOnce) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    PulledDocument pulled = PullVersions(fiber, store, "confided");
    for (uint64_t ms = 5; ms <= 6; ++ms) {
      Head& head = pulled.heads.all[0];
      head.rev = {ms, 0, 9};
      head.deleted = false;
      head.document = Document{{"_id", "a"}, {"t", Value(ms == 5 ? "anew" : "now")}}.bytes();
      pulled.heads.sequence = ms;
      MustApply(fiber, store, {.documents = {pulled}});
      EXPECT_FALSE(IsAnywhere(fiber, store, "confided"));
    }
    EXPECT_TRUE(IsAnywhere(fiber, store, "anew")) << "that is its history now";
    pulled.kind = PulledDocument::Kind::kRemove;
    pulled.heads.all.clear();
    pulled.heads.erased = {9, 0, 0};
    MustApply(fiber, store, {.documents = {pulled}});
    EXPECT_FALSE(IsAnywhere(fiber, store, "anew"));
  });
}

// What was made of it here stays in the dead letter, for somebody to look at.
TEST(SyncedStore, KeepsRefusedEditsOfAnErasedDocumentWithoutTheirBodies) {
  Device device;
  device.Live([](Fiber& fiber, Store& store) {
    const PulledDocument pulled = PullVersions(fiber, store, "confided");
    Collection c(store, "c");
    const Document own{{"_id", "a"}, {"t", "made of it"}};
    ASSERT_TRUE(c.ReplaceOne(fiber, Document{{"_id", "a"}}, own).ok());
    ASSERT_TRUE(c.UpdateOne(fiber, {}, Document{{"$set", Value(Document{{"n", "1"}})}}).ok());
    MustApply(fiber, store, {.documents = {pulled}});
    EXPECT_EQ(IdsOf(fiber, store, "{}"), "") << "the store does not wait for the hub's verdict";
    MustApply(fiber, store, {.rejections = {{1, "E_DELETED", ""}, {2, "E_DELETED", ""}}});
    EXPECT_EQ(IdsOf(fiber, store, "{}"), "");
    const auto rows = store.state()->view->NewIterator(machine::Column::kHistory);
    for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
      EXPECT_EQ(rows->value().find("made of it"), std::string_view::npos);
    }
    EXPECT_EQ(ReadRejected(fiber, *store.state(), 9)->size(), 2u);
  });
}

}  // namespace
}  // namespace lockstep::docs
