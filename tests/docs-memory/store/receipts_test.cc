// A forwarded write is applied at most once, with its sender's options.
#include "docs-memory/store/receipts.h"

#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

class ForwardedWrites : public CheckedStore {
 protected:
  static ForwardedWrite Increment(const WriteId& id, bool is_retry = false) {
    ForwardedWrite write;
    write.id = id;
    write.is_retry = is_retry;
    write.operations = {
        UpdateOp("c", Id(1), Json(R"({"$inc": {"n": 1}})"), false, {.upsert = true})};
    return write;
  }
  absl::StatusOr<std::string> Forward(const ForwardedWrite& write) {
    return store_->WriteOnce(fiber(), write, [](const absl::StatusOr<WriteResult>& result) {
      return result.ok() ? std::to_string(result->sequence) : std::string(CodeOf(result.status()));
    });
  }
  // The sequence that the write got, or the code of its error.
  std::string Send(const ForwardedWrite& write) {
    const auto answer = Forward(write);
    return answer.ok() ? *answer : std::string(CodeOf(answer.status()));
  }
  RowMap Kept() { return Rows(Column::kSystem, "docs.receipt."); }
};

TEST_F(ForwardedWrites, ARetryGetsTheFirstAnswer) {
  Live([&] {
    EXPECT_EQ(Send(Increment({7, 0, 1, 0}, true)), "2");
    EXPECT_EQ(Send(Increment({7, 1, 2, 0})), "3");
    LoseRows();
    CHECK_OK(Reopen());
    EXPECT_EQ(Send(Increment({7, 0, 1, 0}, true)), "2");
    EXPECT_EQ(Send(Increment({7, 0, 3, 0})), "4");
    EXPECT_EQ(Send(Increment({7, 0, 1, 0}, true)), "E_OUTCOME_UNKNOWN");
    EXPECT_EQ(Ids(R"({"n": 3})"), "1");
    const std::string key = Kept().begin()->first;
    LossWith(Column::kSystem, key, std::string(15, 'x'), [&](const ReadStateRef&) {
      return Forward(Increment({7, 0, 3, 0})).status();
    });
    LossWith(Column::kSystem, key, std::string(15, 'x'),
             [&](const ReadStateRef&) { return store_->ExpireReceipts(fiber(), 1); });
    for (int attempt = 0; attempt < 2; ++attempt)
      EXPECT_EQ(store_->WriteOnce(fiber(), Increment({8, 0, 1, 0}), [](const auto&) { return ""; })
                    .value(),
                "");
  });
}

TEST_F(ForwardedWrites, ARetryIsRefusedIfItsReceiptMayHaveExpired) {
  Live([&] {
    Send(Increment({7, 0, 1, 20}));
    Send(Increment({7, 1, 2, 10}));
    Send(Increment({7, 2, 3, 30}));
    const uint64_t syncs = store_->status().log_syncs;
    CHECK_OK(store_->ExpireReceipts(fiber(), 10));
    EXPECT_EQ(store_->status().log_syncs, syncs);
    FailEachRead([&] { return store_->ExpireReceipts(fiber(), 30); });
    EXPECT_EQ(Kept().size(), 1u);
    EXPECT_EQ(Send(Increment({7, 0, 1, 20}, true)), "E_OUTCOME_UNKNOWN");
    EXPECT_EQ(Send(Increment({7, 2, 3, 30}, true)), "4");
    EXPECT_EQ(Send(Increment({8, 0, 1, 21}, true)), "5");
    EXPECT_EQ(Send(Increment({9, 0, 1, 20})), "6");
  });
}

TEST_F(ForwardedWrites, TheSendersOptionsApplyToItsWriteAlone) {
  Live([&] {
    EXPECT_EQ(Send({}), "E_BATCH");
    ForwardedWrite write = Increment({7, 0, 1, 0});
    write.rules.bytes_max = 10;
    EXPECT_EQ(Send(write), "E_DOC_TOO_LARGE");
    EXPECT_TRUE(Kept().empty());
    write.rules = {};
    write.audit = true;
    write.versions_max = 1;
    write.batch = BatchMode::kAtomic;
    write.operations = std::vector(10, write.operations[0]);
    Send(write);
    EXPECT_EQ(Ids(R"({"n": 10})"), "1");
    EXPECT_EQ(History(1).size(), 1u);
    Insert(R"({"_id": 2})");
    EXPECT_EQ(state().state.audit.count, 1u);
    device_.options.audit = true;
    CHECK_OK(Reopen());
    Send(Increment({7, 0, 2, 0}));
    EXPECT_EQ(state().state.audit.count, 2u);
  });
}

}  // namespace
}  // namespace lockstep::docs
