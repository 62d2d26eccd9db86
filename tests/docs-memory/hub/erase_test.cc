// A document that is not to have been.
#include "tests/docs-memory/hub/hub_fixture.h"

namespace lockstep::docs {
namespace {

class HubEraseTest : public HubMachineTest {
 protected:
  HubReply Erase(Fiber& fiber, const std::string& id, const std::string& token = "ann's") {
    HubCall call;
    call.what = "erase";
    call.token_hash = TokenHash(token);
    call.body = Document{{"tenant", "ann"}, {"ns", "notes"}, {"coll", "c"}, {"id", Value(id)}};
    return Apply(fiber, call);
  }
  // Whether any row says it.
  bool IsAnywhere(Fiber& fiber, std::string_view text) {
    const auto view = group_->Snapshot();
    for (const machine::Column column : {machine::Column::kSystem, machine::Column::kPrimary,
                                         machine::Column::kIndex, machine::Column::kHistory}) {
      const auto rows = view->NewIterator(column);
      for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
        if (rows->value().find(text) != std::string_view::npos) return true;
      }
    }
    return false;
  }
  static PushChange Told(uint64_t number, uint64_t ms, Revision base = {}) {
    PushChange change = Put(number, "a", ms, base);
    change.edit.head.document = Document{{"_id", "a"}, {"t", "confided"}}.bytes();
    return change;
  }
};

TEST_F(HubEraseTest, LeavesNothingButThatThereWasADocument) {
  Run([this](Fiber& fiber) {
    Push(fiber, RequestOf({Told(1, 10), Told(2, 20, {10, 0, 5}), Told(3, 15, {10, 0, 5}),
                           Put(4, "b", 30)}));
    ASSERT_TRUE(IsAnywhere(fiber, "confided"));
    EXPECT_EQ(CodeOf(Erase(fiber, "a", "bob's")), "E_TENANT");
    EXPECT_EQ(CodeOf(Erase(fiber, "z")), "E_NOT_FOUND");
    EXPECT_EQ(Erase(fiber, "a").status, 200);
    EXPECT_FALSE(IsAnywhere(fiber, "confided"));
    const auto page = DecodePullAnswer(Pull(fiber, All()).body.view());
    ASSERT_TRUE(page.ok() && page->changes.size() == 2);
    const Heads& heads = page->changes[1].heads;
    ASSERT_EQ(heads.all.size(), 1u);
    EXPECT_TRUE(heads.all[0].deleted);
    EXPECT_EQ(heads.erased, heads.all[0].rev);
  });
}

TEST_F(HubEraseTest, RefusesWhatWasMadeOfItHoweverLate) {
  Run([this](Fiber& fiber) {
    Push(fiber, RequestOf({Told(1, 10), Told(2, 20, {10, 0, 5})}));
    Erase(fiber, "a");
    const auto late = static_cast<uint64_t>(kNowMs) + 50;
    EXPECT_EQ(VerdictsOf(Push(fiber, RequestOf({Told(3, late, {20, 0, 5})}))), "3:rejected@0");
    EXPECT_FALSE(IsAnywhere(fiber, "confided"));
    // Whoever knows that it is gone may begin anew.
    const auto page = DecodePullAnswer(Pull(fiber, All()).body.view());
    const Revision gone = page->changes[0].heads.all[0].rev;
    EXPECT_EQ(VerdictsOf(Push(fiber, RequestOf({Put(4, "a", late + 1, gone)}))), "4:applied@4");
  });
}

// Whoever was away for longer than tombstones are kept has the document still, and may have changed
// it since.
TEST_F(HubEraseTest, IsToldForEver) {
  Run([this](Fiber& fiber) {
    HubCall policy;
    policy.what = "policy";
    policy.body = Document{{"tombstones_ms", Value(int64_t{1000})},
                           {"node_ttl_ms", Value(int64_t{1000})},
                           {"history_ms", Value(int64_t{1000})}};
    ASSERT_EQ(Apply(fiber, policy).status, 200);
    Push(fiber, RequestOf({Told(1, 10)}));
    Erase(fiber, "a");
    now_ms_ += 100'000;
    Retain(fiber);
    const auto page = DecodePullAnswer(Pull(fiber, All()).body.view());
    ASSERT_TRUE(page.ok() && page->changes.size() == 1);
    const Revision gone = page->changes[0].heads.erased;
    const auto late = static_cast<uint64_t>(now_ms_);
    EXPECT_EQ(VerdictsOf(Push(fiber, RequestOf({Told(2, late, {10, 0, 5})}))), "2:rejected@0");
    // Also once the document has begun anew, and of who sees none of that.
    Push(fiber, RequestOf({Put(3, "a", late + 1, gone)}));
    PullRequest filtered = All();
    filtered.filter = Document{{"ms", "never"}};
    for (const PullRequest& request : {All(), filtered}) {
      const auto again = DecodePullAnswer(Pull(fiber, request).body.view());
      ASSERT_TRUE(again.ok() && again->changes.size() == 1);
      EXPECT_EQ(again->changes[0].heads.erased, gone);
    }
  });
}

}  // namespace
}  // namespace lockstep::docs
