// TransactionRun of runs.h.
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/aggregation.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

class TransactionWorkload final : public StoreWorkload {
 public:
  using StoreWorkload::StoreWorkload;

  absl::Status Recover(Fiber& fiber, Store& store) override { return CheckSnapshot(fiber, store); }
  absl::Status TakeTurn(Fiber& fiber, Store& store, int /*client*/) override {
    return random_.Below(20) == 0 ? CheckSnapshot(fiber, store) : Transact(fiber, store);
  }

 private:
  // A slot is a document that holds the number of the transaction that wrote it.
  static constexpr size_t kSlots = 6;
  static constexpr int64_t kAbsent = -1;
  using Slots = std::array<int64_t, kSlots>;

  struct Attempt final {
    std::vector<std::pair<size_t, int64_t>> reads;
    std::vector<std::pair<size_t, int64_t>> writes;
    bool is_refused = false;
  };

  static std::string CollectionOf(size_t slot) { return slot % 2 == 0 ? "even" : "odd"; }
  static Value IdOf(size_t slot) { return static_cast<int64_t>(slot); }

  absl::StatusOr<Operation> Read(Fiber& fiber, Store& store, Attempt& attempt) {
    const size_t slot = random_.Below(kSlots);
    ASSIGN_OR_RETURN(const auto found,
                     Collection(store, CollectionOf(slot)).Get(fiber, IdOf(slot)));
    attempt.reads.emplace_back(slot, found ? found->document.Find("by")->int64() : kAbsent);
    fiber.SleepFor(Milliseconds(1));
    return ExpectOp(CollectionOf(slot), IdOf(slot),
                    found ? std::optional(found->meta.rev) : std::nullopt);
  }

  Operation Write(int64_t number, Attempt& attempt) {
    const size_t slot = random_.Below(kSlots);
    const bool deletes = random_.Below(3) == 0;
    attempt.writes.emplace_back(slot, deletes ? kAbsent : number);
    const Document filter{{"_id", IdOf(slot)}};
    if (deletes) return DeleteOp(CollectionOf(slot), filter, /*many=*/false);
    return ReplaceOp(CollectionOf(slot), filter, {{"by", number}}, {.upsert = true});
  }

  absl::Status Transact(Fiber& fiber, Store& store) {
    const int64_t number = std::ssize(attempts_);
    Attempt& attempt = attempts_[number];
    std::vector<Operation> operations(2);
    for (Operation& read : operations) {
      ASSIGN_OR_RETURN(read, Read(fiber, store, attempt));
    }
    const Operation entry = InsertOp("journal", {Document{{"_id", number}}});
    operations.insert(operations.end(), {Write(number, attempt), entry, Write(number, attempt)});
    const bool is_doomed = random_.Below(10) == 0;
    if (is_doomed) operations.push_back(entry);
    const Durability durability = random_.Below(4) == 0 ? Durability::kAsync : Durability::kSync;
    const absl::Status status = store.WriteBatch(fiber, std::move(operations), durability).status();
    if (status.ok() && durability == Durability::kSync) durable_.insert(number);
    attempt.is_refused =
        Is(status, ErrorCode::kRevMismatch) || (is_doomed && Is(status, ErrorCode::kDuplicateId));
    return attempt.is_refused ? absl::OkStatus() : status;
  }

  absl::StatusOr<Slots> Replay(const std::vector<StoredDocument>& journal,
                               std::set<int64_t> required) {
    std::map<Sequence, int64_t> order;
    for (const StoredDocument& entry : journal)
      order[entry.meta.sequence] = entry.document.Find("_id")->int64();
    Slots slots;
    slots.fill(kAbsent);
    for (const auto& [sequence, number] : order) {
      const Attempt& attempt = attempts_.at(number);
      if (attempt.is_refused)
        return absl::InternalError(absl::StrCat("transaction ", number, " was refused, but wrote"));
      for (const auto& [slot, seen] : attempt.reads) {
        if (slots[slot] != seen)
          return absl::InternalError(
              absl::StrCat("transaction ", number, " committed a stale read"));
      }
      for (const auto& [slot, written] : attempt.writes) slots[slot] = written;
      required.erase(number);
      marks::Reach(kMarkCompared);
    }
    if (required.empty()) return slots;
    return absl::InternalError(
        absl::StrCat("acknowledged transaction ", *required.begin(), " is lost"));
  }

  // Reads both collections with one pipeline, which pauses while others commit.
  static absl::StatusOr<Slots> ReadSlots(Fiber& fiber, ReadStateRef state) {
    const Value all = Value::Array({});
    const std::vector<Document> stages = {
        Document{{"$facet", Document{{"even", all}}}},
        Document{{"$lookup", Document{{"from", "odd"}, {"pipeline", all}, {"as", "odd"}}}},
        Document{{"$set", Document{{"slot", Document{{"$concatArrays",
                                                      Value::Array({"$even", "$odd"})}}}}}},
        Document{{"$unwind", "$slot"}}, Document{{"$replaceWith", "$slot"}}};
    ASSIGN_OR_RETURN(const auto results, Aggregate(std::move(state), "even", stages, 0));
    Slots slots;
    for (slots.fill(kAbsent);;) {
      fiber.SleepFor(Milliseconds(1));
      ASSIGN_OR_RETURN(const auto slot, results->Next(fiber));
      if (!slot) return slots;
      slots.at(static_cast<size_t>(slot->Find("_id")->int64())) = slot->Find("by")->int64();
    }
  }

  absl::Status CheckSnapshot(Fiber& fiber, Store& store) {
    std::set<int64_t> required = durable_;
    ReadStateRef state = store.state();
    ASSIGN_OR_RETURN(const auto journal, FindAllIn(fiber, state, "journal"));
    ASSIGN_OR_RETURN(const Slots replayed, Replay(journal, std::move(required)));
    ASSIGN_OR_RETURN(const Slots stored, ReadSlots(fiber, std::move(state)));
    if (stored == replayed) return absl::OkStatus();
    return absl::InternalError("the documents are not what the committed transactions wrote");
  }

  std::map<int64_t, Attempt> attempts_;
  std::set<int64_t> durable_;
};

}  // namespace

sim::RunOptions TransactionRun(bool operator_mistakes) {
  return sim::DirectedBy<TransactionWorkload>("documents", PowerLossProfile(), operator_mistakes);
}

}  // namespace lockstep::docs
