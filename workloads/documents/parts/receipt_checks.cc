// Forwarded writes, repeated at any time, against a list of what became of each.
#include <algorithm>
#include <string>
#include <vector>

#include "docs-memory/store/receipts.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

class ReceiptTrial final {
 public:
  explicit ReceiptTrial(Rig& rig) : rig_(rig) {}

  void Check() {
    store_.Write(InsertOp("c", {{{"_id", 1}, {"n", 0}}}));
    SendNew();
    for (int turn = 0; turn < 24; ++turn) {
      const size_t choice = trial_.Below(8);
      if (choice == 0) Purge();
      if (choice == 1) Expire();
      if (choice > 5) SendNew();
      const Sent& sent = sent_[sent_.size() - 1 - trial_.Below(std::min<size_t>(4, sent_.size()))];
      trial_.Same("answer to a retry", Send(sent.write), sent.answer);
    }
    trial_.Same("counter", store_.Find(Document())["0"]["n"], Term::Narrow(std::ssize(sent_)));
    const StoreCounters counters = store_.store().status().counters;
    trial_.Expect(counters.modified == sent_.size() && counters.inserted == 1 + purges_ &&
                      counters.deleted == purges_ && counters.refused == 0,
                  "the store miscounts its writes");
    trial_.Same("number of audit records", static_cast<int64_t>(store_.state()->state.audit.count),
                std::ranges::count_if(sent_, [](const Sent& sent) { return sent.write.audit; }));
  }

 private:
  struct Sent final {
    ForwardedWrite write;
    bool has_document = false;
    Term answer;
  };

  Term Send(const ForwardedWrite& write, bool with_failures = true) {
    const auto send = [&]() -> Term {
      return store_.store().WriteOnce(rig_.fiber, write,
                                      [this](const auto&) { return std::to_string(++answers_); });
    };
    return with_failures ? store_.Insist(send) : send();
  }

  void Forget(absl::FunctionRef<bool(const Sent&)> is_gone) {
    for (Sent& sent : sent_) {
      if (is_gone(sent)) sent.answer = Term::Refusal("E_OUTCOME_UNKNOWN");
    }
  }

  // The first attempt may have been lost on its way.
  void SendNew() {
    Sent sent;
    sent.has_document = trial_.OneIn(2);
    const Operation update = UpdateOp("c", {{"_id", 1}}, {{"$inc", Document{{"n", 1}}}}, false);
    const WriteId id{1 + trial_.Below(2), static_cast<uint32_t>(trial_.Below(2)), sent_.size() + 1,
                     std::ssize(sent_)};
    sent.write.id = id;
    sent.write.operations = {sent.has_document ? FindAnd(update) : update};
    sent.write.audit = trial_.OneIn(2);
    sent.write.is_retry = trial_.OneIn(2);
    sent.answer = std::to_string(sent_.size() + 1);
    trial_.Same("answer to a write", Send(sent.write, false), sent.answer);
    sent.write.is_retry = true;
    Forget([&](const Sent& old) {
      return old.write.id.sender == id.sender && old.write.id.slot == id.slot;
    });
    sent_.push_back(sent);
  }

  void Purge() {
    store_.Write(InsertOp("c", {Document{{"_id", 2}}}));
    store_.Write(PurgeOp("c", Value(2)));
    ++purges_;
    Forget([](const Sent& sent) { return sent.has_document; });
  }

  void Expire() {
    const int64_t before_ms = std::ssize(sent_) - rig_.Below(3);
    trial_.Same("expiry of receipts", store_.Insist([&] {
      return Term::Of(store_.store().ExpireReceipts(rig_.fiber, before_ms));
    }),
                true);
    Forget([&](const Sent& sent) { return sent.write.id.sent_ms < before_ms; });
  }

  Rig& rig_;
  Trial& trial_ = rig_.trial;
  ScratchStore store_{rig_};
  std::vector<Sent> sent_;
  uint64_t purges_ = 0;
  int answers_ = 0;
};

}  // namespace

void CheckReceipts(Rig& rig) { ReceiptTrial(rig).Check(); }

}  // namespace lockstep::docs::queries
