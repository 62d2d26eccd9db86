// RunGuests of runs.h.
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/crypto/keyring.h"
#include "docs-memory/share/guest_store.h"
#include "docs-memory/share/resuming_cursor.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"
#include "workloads/documents/share_process.h"

namespace lockstep::docs::alone {
namespace {

constexpr ScryptCost kCheapScrypt{2, 1, 1};

// A process with a handle on rows in memory.
class Handle final : private share::Directory {
 public:
  Handle(Turns& turns, SharedMachine& machine, machine::OrderedStore& rows,
         const runtime::Cipher* keys, bool is_read_only = false)
      : process(machine, turns.environment),
        store(process.environment(), *this, Options()),
        rows_(rows),
        keys_(keys),
        is_read_only_(is_read_only) {}

  ShareProcess process;
  share::SharedStore store;
  int calls_to_failure = 0;  // of the directory

 private:
  absl::Status MaybeFail() {
    return --calls_to_failure == 0 ? FaultyRows::Fault() : absl::OkStatus();
  }

  static share::ShareOptions Options() {
    share::ShareOptions options;
    options.store.log_segment_bytes = 65'536;
    options.store.maintenance_interval = Seconds(1'000'000);
    return options;
  }

  bool is_read_only() const override { return is_read_only_; }
  absl::StatusOr<bool> TryLock() override {
    RETURN_IF_ERROR(MaybeFail());
    return process.TryLock();
  }
  void Unlock() override { process.Unlock(); }
  runtime::Address address() const override { return process.address(); }
  absl::StatusOr<const runtime::Cipher*> OpenKeys(Fiber&) override {
    RETURN_IF_ERROR(MaybeFail());
    return keys_;
  }
  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRows(Fiber&,
                                                                  const runtime::Cipher*) override {
    RETURN_IF_ERROR(MaybeFail());
    return std::make_unique<FaultyRows>(rows_);
  }

  machine::OrderedStore& rows_;
  const runtime::Cipher* const keys_;
  const bool is_read_only_;
};

class GuestRun final {
 public:
  explicit GuestRun(Turns& turns) : turns_(turns) {}

  void Run() {
    Restart();
    turns_.Take(80, {{"write", 6, [this] { Write(); }},
                     {"read", 4, [this] { ReadFailingRows(); }},
                     {"takeover", 3, [this] { ScanThroughTakeover(); }},
                     {"failing directory", 2, [this] { JoinFailingDirectory(); }},
                     {"wrong keys", 1, [this] { JoinWithWrongKeys(); }},
                     {"stopped host", 1, [this] { GiveUp(); }},
                     {"read-only", 1, [this] { OpenToRead(); }},
                     {"close", 1, [this] { Close(); }},
                     {"bad request", 2, [this] { AskWrongly(); }},
                     {"key file", 8, [this] { DamageKeyFile(); }}});
    turns_.Take(2, {{"old state", 1, [this] { ReleaseState(); }}});
  }

 private:
  std::unique_ptr<const Keyring> MakeKeys(const char* path) {
    return turns_.Must(
        Keyring::ForStore(fiber_, turns_.environment, path, "phrase", false, kCheapScrypt));
  }

  void Restart() {
    guest_.reset();
    turns_.Ok(host_.emplace(turns_, machine_, rows_, keys_.get()).store.Join(fiber_));
    Compare(guest_.emplace(turns_, machine_, rows_, keys_.get()).store);
  }

  absl::StatusOr<Texts> Find(share::SharedStore& store) {
    ASSIGN_OR_RETURN(const ReadStateRef state, store.Newest(fiber_));
    return FindTexts(fiber_, state, {}, {.sort = {{"_id", turns_.Pick({1, -1})}}});
  }

  void Compare(share::SharedStore& store) {
    turns_.Same(Show(turns_.Must(Find(store))), Show(texts_), "documents of a handle");
  }

  absl::Status Send(share::SharedStore& store,
                    const Operation& write = InsertOp("c", {Document()})) {
    return store.Write(fiber_, {write}, std::nullopt, Durability::kSync).status();
  }

  void Write() {
    const int id = turns_.Below(6);
    const std::string text = absl::StrCat("text", turns_.Below(1000));
    const bool purges = turns_.OneIn(5);
    const Operation write =
        purges ? PurgeOp("c", Value(id))
               : FindAnd(ReplaceOp("c", {{"_id", id}},
                                   {{"text", text}, {"padding", std::string(2000, '.')}},
                                   {.upsert = true, .is_bookkeeping = turns_.OneIn(4)}));
    share::GuestStore store(turns_.environment, guest_->store);
    if (!turns_.Ok(store.Refresh(fiber_))) return;
    rows_.failing_read = rows_.reads + 1 + turns_.Below(16);
    const absl::Status status = store.Write(fiber_, write).status();
    if (rows_.reads < std::exchange(rows_.failing_read, 0)) turns_.Ok(status);
    if (status.ok()) texts_[id] = text;
    if (status.ok() && purges) texts_.erase(id);
    Compare(guest_->store);
    turns_.Same(CodeOf(store.RenewLog(fiber_)), "E_STORE_IN_USE",
                "answer to a guest's work on files");
    share::ApplyWrite message;
    message.write.operations = {write};
    const std::string bytes = share::EncodeRequest(message);
    turns_.Note(bytes);
    turns_.Expect(!share::DecodeRequest(bytes.substr(0, turns_.Below(bytes.size()))).ok() &&
                      !share::DecodeRequest(bytes + "x").ok(),
                  "a message of the wrong length is accepted");
  }

  // The host keeps a state, and so its old rows, exactly as long as a guest may read it.
  void ReleaseState() {
    Restart();
    const std::weak_ptr<const ReadState> pinned = host_->store.hosted()->state();
    ReadStateRef state = turns_.Must(guest_->store.Newest(fiber_));
    turns_.Ok(Send(host_->store, InsertOp("d", {Document()})));
    // Otherwise the guest's cache must let go by itself.
    if (turns_.OneIn(2)) Compare(guest_->store);
    fiber_.SleepFor(Seconds(3));
    if (!turns_.Expect(!pinned.expired(), "a host drops a state that a guest has")) return;
    state.reset();
    fiber_.SleepFor(Milliseconds(100));
    turns_.Expect(pinned.expired(), "a host keeps a state that no guest has");
  }

  void ReadFailingRows() {
    Handle reader(turns_, machine_, rows_, keys_.get());
    rows_.failing_read = rows_.reads + 1 + turns_.Below(16);
    const absl::StatusOr<Texts> found = Find(reader.store);
    const bool has_failed = rows_.reads >= std::exchange(rows_.failing_read, 0);
    if (found.ok() || !has_failed)
      turns_.Same(Show(turns_.Must(found)), Show(texts_), "documents beside a failing row");
  }

  // A cursor gives the result of its first instant, or says that it cannot.
  void ScanThroughTakeover() {
    FindOptions options{.skip = turns_.Below(2), .limit = turns_.Below(6)};
    const auto newest = [this](Fiber& fiber) { return guest_->store.Newest(fiber); };
    if (turns_.OneIn(4)) options.as_of = newest(fiber_).value()->state.sequence;
    Texts expected = texts_;
    if (options.skip == 1 && !expected.empty()) expected.erase(expected.begin());
    while (options.limit != 0 && std::ssize(expected) > options.limit)
      expected.erase(std::prev(expected.end()));
    auto cursor = share::ResumingCursor::Open(fiber_, newest, {"c", {}, options});
    if (!turns_.Ok(cursor.status())) return;
    const bool changes = turns_.OneIn(2);
    Texts found;
    // Before its first document, a cursor may move to a later instant.
    for (int left = 1 + turns_.Below(2); !turns_.has_failed(); --left) {
      if (left == 0) {
        host_.reset();
        if (changes) texts_[5] += "+";
        turns_.Ok(Send(guest_->store, changes ? ReplaceOp("c", {{"_id", 5}}, {{"text", texts_[5]}},
                                                          {.upsert = true})
                                              : InsertOp("d", {Document()})));
      }
      const auto next = cursor->Next(fiber_);
      if (sim::Exempts(changes && options.skip != 0 && Is(next.status(), ErrorCode::kHostChanged),
                       {"exemption.share_cursor_skips"}))
        break;
      if (!turns_.Must(next)) {
        turns_.Same(Show(found), Show(expected), "documents of a resumed cursor");
        break;
      }
      found[static_cast<int>(NumberAt((*next)->document, "_id"))] +=
          TextAt((*next)->document, "text");
    }
    cursor = absl::CancelledError();
    Restart();
  }

  // A handle that fails to join holds no lock, and joins the next time.
  void JoinFailingDirectory() {
    if (turns_.OneIn(2)) host_.reset();
    guest_.emplace(turns_, machine_, rows_, keys_.get(), turns_.OneIn(2));
    guest_->calls_to_failure = 1 + turns_.Below(host_ ? 2 : 5);
    rows_.failing_read = rows_.reads + 1;
    turns_.Same(guest_->store.Join(fiber_), FaultyRows::Fault(), "outcome of joining");
    guest_->calls_to_failure = rows_.failing_read = 0;
    turns_.Same(machine_.is_locked, host_.has_value(), "state of the lock");
    Compare(guest_->store);
    Restart();
  }

  void JoinWithWrongKeys() {
    Handle stranger(turns_, machine_, rows_,
                    keys_ != nullptr && turns_.OneIn(2) ? nullptr : other_keys_.get());
    stranger.store.GiveUpAfter(Milliseconds(50));
    share::GuestStore store(turns_.environment, stranger.store);
    turns_.Expect(!store.Refresh(fiber_).ok() && !Send(stranger.store).ok(),
                  "a process without the store's key is admitted");
  }

  void GiveUp() {
    const bool is_stopped = turns_.OneIn(2);
    const MonoTime begun = fiber_.now();
    host_->process.StallUntil(begun + Milliseconds(is_stopped ? 5000 : 300));
    guest_->store.GiveUpAfter(Seconds(1));
    const absl::Status status =
        guest_->store.Ask(fiber_, share::AwaitChange{UINT64_MAX, 2000}).status();
    turns_.Same(CodeOf(status), is_stopped ? "E_STORE_IN_USE" : "",
                "outcome of a call of a closing guest");
    turns_.Same((fiber_.now() - begun) / Seconds(1), is_stopped ? 1 : 2,
                "seconds that a closing guest waits");
    Restart();
  }

  void OpenToRead() {
    if (turns_.OneIn(2)) host_.reset();
    {
      Handle reader(turns_, machine_, rows_, keys_.get(), /*is_read_only=*/true);
      const int commits = rows_.commits;
      Compare(reader.store);
      std::vector<absl::Status> refusals = {
          Send(reader.store), reader.store.StartSync(fiber_, {}),
          reader.store.Ask(fiber_, share::RunSync{}).status(),
          reader.store.Ask(fiber_, share::RunDecidedSync{}).status()};
      if (Store* const files = reader.store.hosted()) {
        refusals.insert(refusals.end(), {files->WriteOnce(fiber_, {}, {}).status(),
                                         files->ExpireReceipts(fiber_, 0), files->RenewLog(fiber_),
                                         files->status().health});
        turns_.Expect(!machine_.is_locked, "a reader keeps writers out");
      }
      for (const absl::Status& status : refusals)
        turns_.Same(CodeOf(status), "E_READ_ONLY", "answer of a read-only handle");
      turns_.Ok(reader.store.Close(fiber_));
      turns_.Same(rows_.commits, commits, "number of commits");
    }
    Restart();
  }

  void Close() {
    share::SharedStore& store = (turns_.OneIn(2) ? host_ : guest_)->store;
    turns_.Ok(store.Close(fiber_));
    turns_.Same(CodeOf(Send(store)), "E_READ_ONLY", "answer of a closed handle");
    turns_.Same(
        CodeOf(store.LostState()->view->Get(fiber_, machine::Column::kPrimary, "").status()),
        "E_HOST_CHANGED", "answer of a lost state");
    Restart();
  }

  void AskWrongly() {
    share::SharedStore& store = guest_->store;
    SyncTarget target;
    const int flaw = turns_.Below(4);
    if (flaw > 0) target.addresses = {Wire::kAddress};
    if (flaw == 1) target.token = "token\n";
    if (flaw == 2) target.trusted = "no certificate";
    if (flaw == 3) target.missing = MissingAtHub::kDrop;
    if (flaw < 3)
      turns_.Expect(!store.Ask(fiber_, share::RunSync{target}).ok(), "a bad target is synced with");
    bool is_tls = false;
    constexpr auto kColumn = machine::Column::kPrimary;
    for (const absl::Status& status :
         {store.StartSync(fiber_, target),
          ParseHubUrls({"https://host:1/", turns_.Pick({"host:1", "https://host"})}, "hub", &is_tls)
              .status(),
          store.Ask(fiber_, share::GetRows{UINT64_MAX, kColumn, {"key"}}).status(),
          store.Ask(fiber_, share::ScanRows{UINT64_MAX, kColumn, "key"}).status(),
          Send(store, IndexOp(Operation::Kind::kReplace, "c", ""))})
      turns_.Expect(!status.ok(), "a bad request is accepted");
    Compare(store);
  }

  // Every field is either checked or authenticated.
  void DamageKeyFile() {
    runtime::Environment& environment = turns_.environment;
    std::string text(1000, '\0');
    text.resize(environment.disk.Open(fiber_, "other", runtime::OpenMode::kRead)
                    .value()
                    ->Read(fiber_, 0, absl::MakeSpan(text.data(), text.size()))
                    .value());
    const auto junk = turns_.Pick<std::optional<Value>>(
        {std::nullopt, -1, 0, 3, "abc", "zz", "00", Value::Array({})});
    text = ToJson(WithJunk(turns_, Json(text), junk));
    if (turns_.OneIn(8)) text.resize(turns_.Below(text.size()));
    turns_.Ok(environment.disk.Open(fiber_, "damaged", runtime::OpenMode::kCreate)
                  .value()
                  ->WriteAndSync(fiber_, 0, text + "\n"));
    for (const absl::Status& status :
         {Keyring::Open(fiber_, environment, "damaged", "phrase").status(),
          Keyring::AddKey(fiber_, environment, "damaged", "phrase"),
          Keyring::DropKeys(fiber_, environment, "other", "wrong", {}),
          Keyring::ChangePassphrase(fiber_, environment, "other", "wrong", "new"),
          Keyring::Open(fiber_, environment, "absent", "phrase").status(),
          Keyring::ForStore(fiber_, environment, "other", std::nullopt, true).status(),
          Keyring::ForStore(fiber_, environment, "absent", "phrase", true).status(),
          Keyring::ForStore(fiber_, environment, "absent", "phrase", false, {3, 1, 1}).status(),
          Keyring::Create(fiber_, environment, "other", "new", kCheapScrypt)})
      turns_.Expect(!status.ok(), "keys are opened or replaced wrongly", text);
    turns_.Ok(environment.disk.Rename(fiber_, "damaged", "other.new"));
    turns_.Ok(Keyring::ChangePassphrase(fiber_, environment, "other", "phrase", "phrase"));
  }

  Turns& turns_;
  Fiber& fiber_ = turns_.fiber;
  SharedMachine machine_{turns_.node};
  store::MemoryStore memory_;
  FaultyRows rows_{memory_};
  const std::unique_ptr<const Keyring> keys_ = turns_.OneIn(2) ? nullptr : MakeKeys("keys");
  const std::unique_ptr<const Keyring> other_keys_ = MakeKeys("other");
  std::optional<Handle> host_;
  std::optional<Handle> guest_;
  Texts texts_;
};

}  // namespace

void RunGuests(Turns& turns) { GuestRun(turns).Run(); }

}  // namespace lockstep::docs::alone
