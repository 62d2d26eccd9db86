// StoreRun of runs.h.
#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/crypto/keyring.h"
#include "docs-memory/store/collection.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/documents/model.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/sealed_disk.h"
#include "workloads/documents/simulated_rows.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

constexpr char kCollection[] = "facts";
constexpr uint64_t kDocumentsPerClient = 6;
// Part of every id, and so of keys of rows.
constexpr char kSecret[] = "-remembers-";
constexpr char kKeys[] = "KEYS";
constexpr ScryptCost kCheapScrypt{16, 1, 1};

class FactsWorkload final : public StoreWorkload {
 public:
  explicit FactsWorkload(sim::Stage& stage) : StoreWorkload(stage, /*operator_mistakes=*/false) {
    store_options_.maintenance_interval = Milliseconds(20);
    store_options_.eager_flush = true;
    store_options_.log_segment_bytes = uint64_t{64} << 10;
    think_max_ = Milliseconds(5);
  }

 private:
  void BeforePowerLoss() override {
    if (sealed_) stage_.Fail(sealed_disk_.Check(node_));
    latest_ms_ = std::max(latest_ms_, node_.clock().Wall().ns / 1'000'000);
    // Clocks are wrong after a battery was empty, say.
    if (stage_.Happens("nemesis.store_clock_step", random_.Below(3) == 0))
      node_.clock().StepWall(-Seconds(static_cast<int64_t>(random_.Below(100))));
  }

  std::string IdOf(int client, uint64_t n) const { return absl::StrCat("c", client, kSecret, n); }

  // Rotates keys and passphrase, now and then, and finds out which passphrase it is: the power may
  // have failed while it was changed.
  absl::Status OpenKeys(Fiber& fiber, runtime::Environment& environment) {
    if (!sealed_) return absl::OkStatus();
    const std::string wrong = absl::StrCat(passphrases_.back(), "x");
    for (const std::string& passphrase : std::vector<std::string>(passphrases_)) {
      auto keys =
          Keyring::ForStore(fiber, environment, kKeys, passphrase, /*exists=*/false, kCheapScrypt);
      if (sim::Exempts(Is(keys.status(), ErrorCode::kBadPassphrase) && passphrases_.size() > 1,
                       {"exemption.passphrase_change_interrupted"}))
        continue;
      RETURN_IF_ERROR(keys.status());
      passphrases_ = {passphrase};
      keys_ = *std::move(keys);
      break;
    }
    if (keys_ == nullptr) return absl::InternalError("neither the old nor the new passphrase fits");
    if (!Is(Keyring::Open(fiber, environment, kKeys, wrong).status(), ErrorCode::kBadPassphrase))
      return absl::InternalError("any passphrase fits");
    return Rotate(fiber, environment);
  }

  absl::Status Rotate(Fiber& fiber, runtime::Environment& environment) {
    const std::string passphrase = passphrases_.back();
    if (random_.Below(3) == 0)
      RETURN_IF_ERROR(Keyring::AddKey(fiber, environment, kKeys, passphrase));
    if (random_.Below(3) == 0) {
      std::set<uint32_t> in_use;
      store_options_.cipher = keys_.get();
      const auto of_log = Store::KeysOfLog(fiber, environment, store_options_);
      if (of_log.ok()) in_use = *of_log;
      if (!of_log.ok() && !absl::IsNotFound(of_log.status())) return of_log.status();
      const auto of_rows = sim::KeysOfRocksOn(node_, environment, "rows");
      if (of_rows.ok()) in_use.insert(of_rows->begin(), of_rows->end());
      if (of_rows.ok() && of_log.ok())
        RETURN_IF_ERROR(Keyring::DropKeys(fiber, environment, kKeys, passphrase, in_use));
    }
    if (random_.Below(4) == 0) {
      const std::string next = absl::StrCat(passphrase, random_.Below(10));
      passphrases_.push_back(next);
      RETURN_IF_ERROR(Keyring::ChangePassphrase(fiber, environment, kKeys, passphrase, next));
      passphrases_ = {next};
    }
    ASSIGN_OR_RETURN(keys_, Keyring::Open(fiber, environment, kKeys, passphrases_.back()));
    return absl::OkStatus();
  }

  Rows OpenRows(Fiber& fiber, runtime::Environment& environment) override {
    keys_.reset();
    RETURN_IF_ERROR(OpenKeys(fiber, environment));
    store_options_.cipher = keys_.get();
    // Rewriting the files at each purge is slow, and leaves little log to recover from.
    const auto open = stage_.seed() % 8 == 7 ? OpenRewritableRows : OpenSimulatedRows;
    return open(fiber, environment, node_, "rows", keys_.get());
  }

  // The results of a find, by client.
  static absl::StatusOr<std::vector<Facts>> FindFacts(Fiber& fiber, Store& store,
                                                      const Document& filter,
                                                      const FindOptions& options = {}) {
    ASSIGN_OR_RETURN(const auto all,
                     FindAllIn(fiber, store.state(), kCollection, filter, options, store.now_ms()));
    std::vector<Facts> found(kClients);
    for (const StoredDocument& one : all) {
      const std::string id(one.document.Find("_id")->string());
      const auto fact = FromDocument(one.document);
      if (!fact) return absl::InternalError("not what anybody wrote: " + ToJson(one.document));
      found.at(static_cast<size_t>(id[1] - '0'))[id] = *fact;
    }
    return found;
  }

  // Everything must be as somebody was told, or as somebody may have asked.
  absl::Status Recover(Fiber& fiber, Store& store) override {
    latest_ms_ = std::max(latest_ms_, store.now_ms());
    RETURN_IF_ERROR(VerifyStore(fiber, *store.state()));
    ASSIGN_OR_RETURN(const auto found, FindFacts(fiber, store, {}, {.hint = "$natural"}));
    for (size_t client = 0; client < models_.size(); ++client) {
      for (const auto& [id, fact] : found[client]) RETURN_IF_ERROR(CheckHistory(fiber, store, id));
      const std::string described = models_[client].Describe(found[client]);
      if (!models_[client].Settle(found[client]))
        return absl::InternalError("wrong documents: " + described);
    }
    for (int client = 0; client < kClients; ++client)
      RETURN_IF_ERROR(CheckSnapshot(fiber, store, client));
    return absl::OkStatus();
  }

  // Versions go from the oldest on, and only where a later one is old enough, too.
  absl::Status CheckHistory(Fiber& fiber, Store& store, const std::string& id) {
    marks::Reach(kMarkCompared);
    ASSIGN_OR_RETURN(const auto versions, Collection(store, kCollection).History(fiber, Value(id)));
    if (versions.empty()) return absl::InternalError("no history: " + id);
    for (size_t i = 1; i < versions.size(); ++i) {
      if (versions[i].base != versions[i - 1].rev)
        return absl::InternalError("a version in the middle of a history is gone: " + id);
    }
    const ChangeEvent& oldest = versions.front();
    if (oldest.base.none() || oldest.time_ms <= latest_ms_ - history_ms_) return absl::OkStatus();
    return absl::InternalError("a history begins too late: " + id);
  }

  absl::Status Prepare(Fiber& fiber, Store& store, int client) override {
    if (client == 0) {
      Collection facts(store, kCollection);
      RETURN_IF_ERROR(facts.SetPolicy(fiber, {.history_ms = history_ms_}));
      for (const char* field : {"topic", "tags"})
        RETURN_IF_ERROR(facts.CreateIndex(fiber, Document{{field, 1}, {"count", -1}}));
      RETURN_IF_ERROR(facts.CreateIndex(fiber, Document{{"words", Value("text")}}));
      const IndexOptions some{.name = "some", .only = Document{{"topic", Value(2)}}};
      RETURN_IF_ERROR(facts.CreateIndex(fiber, Document{{"count", Value(1)}}, some));
    }
    return DropStrayNames(fiber, store, client);
  }

  // Names that a client has given and not heard of again.
  absl::Status DropStrayNames(Fiber& fiber, Store& store, int client) {
    const auto& named = snapshots_[static_cast<size_t>(client)];
    const CatalogRef catalog = store.state()->catalog;
    for (const auto& [name, sequence] : catalog->snapshots) {
      if (name[1] - '0' != client || (named && named->name == name)) continue;
      RETURN_IF_ERROR(store.Write(fiber, DropSnapshotOp(name)).status());
    }
    return absl::OkStatus();
  }

  // A client's documents as they are now stay readable, until it names others.
  absl::Status TakeSnapshot(Fiber& fiber, Store& store, int client) {
    std::optional<Named>& named = snapshots_[static_cast<size_t>(client)];
    RETURN_IF_ERROR(CheckSnapshot(fiber, store, client));
    named.reset();
    RETURN_IF_ERROR(DropStrayNames(fiber, store, client));
    Named next{absl::StrCat("c", client, "-", stage_.turns()),
               models_[static_cast<size_t>(client)].newest(),
               {}};
    RETURN_IF_ERROR(store.Write(fiber, SnapshotOp(next.name)).status());
    marks::Reach({"docs.snapshot_named"});
    named = std::move(next);
    return absl::OkStatus();
  }

  absl::Status CheckSnapshot(Fiber& fiber, Store& store, int client) {
    std::optional<Named>& named = snapshots_[static_cast<size_t>(client)];
    if (!named) return absl::OkStatus();
    ASSIGN_OR_RETURN(auto all, FindFacts(fiber, store, {}, {.snapshot = named->name}));
    Facts& found = all[static_cast<size_t>(client)];
    for (const std::string& id : named->purged) {
      found.erase(id);
      named->facts.erase(id);
    }
    if (found == named->facts) return absl::OkStatus();
    return absl::InternalError(absl::StrCat("snapshot ", named->name, " has ", found.size(),
                                            " documents, should be ", named->facts.size(),
                                            " as they were"));
  }

  absl::Status TakeTurn(Fiber& fiber, Store& store, int client) override {
    ClientModel& model = models_[static_cast<size_t>(client)];
    // (Not drawn, so that what else happens stays the same.)
    if (writes_ % 40 == 39) RETURN_IF_ERROR(TakeSnapshot(fiber, store, client));
    if (random_.Below(8) == 0) return Read(fiber, store, client);
    const Facts before = model.newest();
    Facts next = before;
    std::vector<Operation> operations;
    const size_t count = random_.Below(4) == 0 ? 1 + random_.Below(4) : 1;
    for (size_t i = 0; i < count; ++i) operations.push_back(Draw(client, next, count == 1));
    const Durability durability = random_.Below(4) == 0 ? Durability::kAsync : Durability::kSync;
    model.Begin(next);
    // (Not drawn: what is asked to come back changes nothing else.)
    const auto returns = static_cast<PickOptions::Returns>(writes_ % 3);
    for (Operation& operation : operations) operation.options.pick.returns = returns;
    const Operation last = operations.back();
    absl::StatusOr<WriteResult> result;
    if (count > 1) {
      result = store.WriteBatch(fiber, std::move(operations), durability);
    } else {
      operations[0].options.durability = durability;
      result = store.Write(fiber, std::move(operations[0]));
    }
    RETURN_IF_ERROR(result.status());
    if (count == 1) CheckTold(last, before, next, *result);
    ++writes_;
    marks::Reach({"docs.written"});
    if (durability == Durability::kSync) model.Durable();
    return absl::OkStatus();
  }

  // What comes back of a document is what this client has made of it, or makes of it now.
  void CheckTold(const Operation& asked, const Facts& before, const Facts& after,
                 const WriteResult& result) {
    using Returns = PickOptions::Returns;
    const Returns returns = asked.options.pick.returns;
    if (returns == Returns::kNothing || asked.kind == Operation::Kind::kPurge) return;
    const Document& about =
        asked.kind == Operation::Kind::kInsert ? asked.documents[0] : asked.filter;
    const std::string id(about.Find("_id")->string());
    const Facts& facts = returns == Returns::kBefore ? before : after;
    const auto wanted = facts.find(id);
    std::optional<Fact> told;
    if (result.document) told = FromDocument(*result.document);
    if (wanted == facts.end() ? !result.document : told == wanted->second) return;
    stage_.Judge(node_, absl::InternalError(absl::StrCat(
                            id, " came back as: ", result.document ? ToText(told) : "nothing")));
  }

  // An operation that is legal in that state, which becomes the state after it.
  Operation Draw(int client, Facts& facts, bool alone) {
    const std::string id = IdOf(client, random_.Below(kDocumentsPerClient));
    const Document by_id{{"_id", Value(id)}};
    const auto there = facts.find(id);
    const auto topic = static_cast<int64_t>(random_.Below(4));
    if (there == facts.end()) {
      const Fact fact{0, topic, {topic, static_cast<int64_t>(random_.Below(9))}};
      facts[id] = fact;
      return InsertOp(kCollection, {ToDocument(id, fact)});
    }
    Fact& fact = there->second;
    switch (random_.Below(5)) {
      case 0:
        ++fact.count;
        return UpdateOp(kCollection, by_id,
                        Document{{"$inc", Document{{"count", Value(int64_t{1})}}}}, false);
      case 1:
        fact.topic = topic;
        return UpdateOp(kCollection, by_id,
                        Document{{"$set", Document{{"topic", Value(topic)},
                                                   {"words", Value(SentenceOf(topic))}}}},
                        false);
      case 2:
        fact.tags.push_back(topic);
        if (fact.tags.size() > 5) {
          fact.tags.clear();
          return UpdateOp(kCollection, by_id,
                          Document{{"$set", Document{{"tags", Value::Array({})}}}}, false);
        }
        return UpdateOp(kCollection, by_id, Document{{"$push", Document{{"tags", Value(topic)}}}},
                        false);
      case 3:
        fact = Fact{fact.count, topic, {topic}};
        return ReplaceOp(kCollection, by_id, ToDocument(id, fact));
      default:
        facts.erase(id);
        if (alone && random_.Below(2) == 0) {
          auto& named = snapshots_[static_cast<size_t>(client)];
          if (named) named->purged.insert(id);
          return PurgeOp(kCollection, Value(id));
        }
        return DeleteOp(kCollection, by_id, false);
    }
  }

  // Through whatever index the planner takes; no other client writes these documents.
  absl::Status Read(Fiber& fiber, Store& store, int client) {
    const Facts& expected = models_[static_cast<size_t>(client)].newest();
    const auto topic = static_cast<int64_t>(random_.Below(4));
    const bool by_tag = random_.Below(2) == 0;
    const bool by_word = !by_tag && random_.Below(2) == 0;
    Document filter{{by_tag ? "tags" : "topic", Value(topic)}};
    if (by_word) filter = {{"$text", Document{{"$search", Value(absl::StrCat("topic", topic))}}}};
    const bool lacks_index =
        by_word &&
        std::ranges::none_of(Collection(store, kCollection).Indexes(), [](const auto& index) {
          return index.is_text && index.state == IndexState::kReady;
        });
    const auto all = FindFacts(fiber, store, filter);
    if (sim::Exempts(lacks_index && Is(all.status(), ErrorCode::kNoIndex),
                     {"exemption.text_index_not_built"}))
      return absl::OkStatus();
    RETURN_IF_ERROR(all.status());
    const Facts& found = (*all)[static_cast<size_t>(client)];
    Facts wanted;
    for (const auto& [id, fact] : expected) {
      const bool tagged = std::find(fact.tags.begin(), fact.tags.end(), topic) != fact.tags.end();
      if (by_tag ? tagged : fact.topic == topic) wanted[id] = fact;
    }
    if (found == wanted) return absl::OkStatus();
    return absl::InternalError(absl::StrCat("a query of client ", client, " returned ",
                                            found.size(), " documents, should be ", wanted.size()));
  }

  // A snapshot, and what the documents of its client were then. What is purged is gone there, too.
  struct Named final {
    std::string name;
    Facts facts;
    std::set<std::string> purged;
  };

  std::array<ClientModel, kClients> models_;
  std::array<std::optional<Named>, kClients> snapshots_;
  const bool sealed_ = random_.Below(2) == 0;
  const int64_t history_ms_ = random_.Below(2) == 0 ? 40 : 10'000;
  int64_t latest_ms_ = 0;  // that a clock has shown
  SealedDisk sealed_disk_{{kSecret, "What is known"}};
  std::vector<std::string> passphrases_{"correct horse"};  // more than one while it changes
  std::unique_ptr<const Keyring> keys_;                    // of this life
  uint64_t writes_ = 0;
};

}  // namespace

sim::RunOptions StoreRun() {
  return sim::DirectedBy<FactsWorkload>("documents", PowerLossProfile());
}

}  // namespace lockstep::docs
