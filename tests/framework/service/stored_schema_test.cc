// Several programs take turns on one store.
#include "framework/calls/type_graph.h"
#include "framework/machine/migration.h"
#include "framework/machine/program_notes.h"
#include "framework/service/own_requests.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"
#include "framework/service/typed_machine.h"
#include "notes.pb.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

constexpr Table<int, int64_t> kSigned{"money"};
constexpr Table<int, uint64_t> kUnsigned{"money"};
constexpr Command<Empty, Empty> kRunBody{"run"};

class Deploys : public TestCluster, private machine::ApplyContext {
 protected:
  using Body = std::function<void(Transaction&)>;
  using Outcome = absl::StatusOr<Empty>;

  Outcome Start(const std::function<void(Service&)>& declare = nullptr, uint32_t version = 1) {
    program_.emplace(version);
    if (declare) declare(*program_);
    machine_ = MakeTypedMachine(Handlers(*program_));
    return OutcomeOf(machine_->Load(*self, *rows_->Snapshot()));
  }
  Outcome QueryRaw(const std::string& request) {
    const auto answer = machine_->Query(*self, request, *rows_->Snapshot());
    return answer.ok() ? Request<Empty>::Decode(*answer) : Outcome(answer.status());
  }
  Outcome Apply(Body body, const std::string& command = kRunBody().bytes) {
    program_->body = std::move(body);
    batch_ = nullptr;
    batch_ = rows_->Begin();
    const std::string result = machine_->Apply(*self, command, *this).value();
    CHECK_OK(rows_->Commit(*self, std::move(batch_)));
    return Request<Empty>::Decode(result);
  }
  // Returns the outcome of the trial, and expects the same of the migration.
  Outcome Upgrade(Body body) {
    program_->body = std::move(body);
    const absl::Status trial = machine_->TryMigration(*self, *rows_->Snapshot(), {}, kNoDeadline);
    batch_ = rows_->Begin();
    ++version_;
    EXPECT_EQ(machine_->MigrateToMachineVersion(*self, version_, *this),
              trial.ok() ? trial : machine::RefuseMigration());
    if (!trial.ok()) --version_;
    batch_->Put(machine::Column::kSystem, machine::kMachineVersionKey, absl::StrCat(version_));
    CHECK_OK(rows_->Commit(*self, std::move(batch_)));
    return OutcomeOf(trial);
  }
  void WithMoney(const std::function<void()>& script) {
    const auto all = [&] {
      ASSERT_TRUE(Start().ok());
      for (int key : {1, 2})
        ASSERT_TRUE(Apply([key](Transaction& tx) { kSigned.Put(tx, key, 20'000); }).ok());
      script();
    };
    Play(all, 0);
  }
  machine::StoreTransaction& store() override { return *batch_; }

  uint32_t protocol = kCheckedValuesVersion;

 private:
  struct Program : Service {
    explicit Program(uint32_t version) : Service("deployed", version) {
      Handle(kRunBody, &Program::RunBody);
    }
    Empty RunBody(Transaction& tx, Empty) const {
      body(tx);
      return {};
    }
    void Migrate(Transaction& tx, uint32_t) const override { body(tx); }
    Body body;
  };

  static Outcome OutcomeOf(const absl::Status& status) {
    return status.ok() ? Outcome(Empty()) : Outcome(status);
  }
  uint64_t index() const override { return 1; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return {}; }
  void Publish(std::string) override {}
  uint32_t machine_version() const override { return version_; }
  uint32_t protocol_version() const override { return protocol; }

  lockstep::store::MemoryStore store_;
  std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  std::unique_ptr<machine::StoreTransaction> batch_;
  std::optional<Program> program_;
  std::unique_ptr<machine::StateMachine> machine_;
  uint32_t version_ = 1;
};

template <typename Key, typename Value>
auto Declaring(Table<Key, Value> table) {
  return [table](Service& service) { service.Declare(table); };
}

TEST_F(Deploys, AMalformedRequestOfTheFrameworkIsRefused) {
  WithMoney([&] {
    for (const std::string_view method :
         {kTickCommand, kResolveCommand, kReceiveCommand, kSlotMapCommand, kOutcomesCommand,
          kDeliveredCommand, kAcknowledgeCommand, kScanLimitCommand, kCallsCommand}) {
      EXPECT_TRUE(Fails(Apply(nullptr, Command<std::string, Empty>{method}("\xff").bytes),
                        "a malformed request"));
    }
    for (const std::string_view method :
         {kLettersQuery, kInspectQuery, kDryRunQuery, kGrowthQuery, kAuthenticateQuery})
      EXPECT_TRUE(Fails(QueryRaw(internal::EncodeRequest(method, "\xff")), "a malformed request"));
  });
}

TEST_F(Deploys, AChangedOrRenamedTableIsRefusedWhileItHasRows) {
  WithMoney([&] {
    EXPECT_TRUE(Fails(Apply([](Transaction& tx) { kUnsigned.Get(tx, 1); }), "does not match"));
    EXPECT_TRUE(Fails(Apply([](Transaction& tx) { kUnsigned.Put(tx, 3); }), "does not match"));
    EXPECT_TRUE(Fails(Start(Declaring(kUnsigned)), "its value was int64_t and is uint64_t"));
    EXPECT_TRUE(Fails(Start(Declaring(Table<int, int64_t>("cash"))),
                      "'money' has rows, but is not declared"));
    EXPECT_TRUE(Fails(Apply([](Transaction& tx) { kSigned.Put(tx, 3); }), "does not match"));
    ASSERT_TRUE(Start(Declaring(kSigned)).ok());
    for (int key : {1, 2})
      EXPECT_TRUE(Apply([key](Transaction& tx) { kSigned.Delete(tx, key); }).ok());
    ASSERT_TRUE(Start(Declaring(kUnsigned)).ok());
    EXPECT_TRUE(Apply([](Transaction& tx) { kUnsigned.Put(tx, 3); }).ok());
    EXPECT_FALSE(Start(Declaring(kSigned)).ok());
  });
}

TEST_F(Deploys, WithoutDeclarationsSomeTableMustHaveTheStoredType) {
  WithMoney([&] {
    EXPECT_TRUE(Start().ok());
    const auto* unused = &internal::kTypeOf<std::tuple<Empty, Empty>>;
    const std::string record = Pack(Pack(false, TypeGraph::Of({unused, unused}).Encode()));
    ASSERT_TRUE(Apply([&](Transaction&) {
                  store().Put(machine::Column::kSystem, "~rmoney", record);
                }).ok());
    EXPECT_TRUE(Fails(Start(), "types that no table of this program has"));
  });
}

TEST_F(Deploys, RowsWithoutASchemaGetTheTypeOfTheirFirstReader) {
  WithMoney([&] {
    ASSERT_TRUE(Start([](Service& service) { service.IgnoreStoredType("money"); }).ok());
    EXPECT_TRUE(Apply([](Transaction& tx) { kUnsigned.Get(tx, 1); }).ok());
    EXPECT_TRUE(Start(Declaring(kUnsigned)).ok()) << "the record is gone";
    ASSERT_TRUE(Start().ok());
    EXPECT_TRUE(Fails(Apply([](Transaction& tx) { Table<int, Empty>("money").Get(tx, 1); }),
                      "does not have the table's types"));
    for (int key : {1, 2})
      EXPECT_TRUE(Apply([key](Transaction& tx) { kSigned.Get(tx, key); }).ok());
    EXPECT_FALSE(Start(Declaring(kUnsigned)).ok());
  });
}

TEST_F(Deploys, AKeyThatChangedUnderAnEarlierReleaseStillOpens) {
  static constexpr Table<float, int> kByFloat{"prices"};
  static constexpr Table<double, int> kByDouble{"prices"};
  const auto old_entry = [](const internal::TypeInfo& key) {
    return Pack(Pack(false, TypeGraph::Of({&key, &internal::kTypeOf<int>}).Encode()));
  };
  const std::string of_float = old_entry(internal::kTypeOf<float>);
  const std::string of_double = old_entry(internal::kTypeOf<double>);
  const auto start_on = [&](const std::string& record, const auto& table) {
    const auto put = [&](Transaction&) {
      store().Put(machine::Column::kSystem, "~rprices", record);
    };
    EXPECT_TRUE(Apply(put).ok());
    return Start(Declaring(table));
  };
  const auto script = [&] {
    ASSERT_TRUE(Start().ok());
    ASSERT_TRUE(Apply([](Transaction& tx) { kByFloat.Put(tx, 1.5F, 7); }).ok());
    ASSERT_TRUE(
        Apply([&](Transaction&) {
          EXPECT_EQ(store().Get(*self, machine::Column::kSystem, "~rprices").value(), of_float)
              << "0.5.0 may yet come back";
        }).ok());
    protocol = kFullEntriesVersion;
    for (const std::string& record : {of_float + of_double, of_float}) {
      ASSERT_TRUE(start_on(record, kByDouble).ok());
      for (int start = 0; start < 2; ++start) {
        EXPECT_TRUE(Apply([](Transaction& tx) { EXPECT_EQ(kByDouble.Get(tx, 1.5), 7); }).ok());
        ASSERT_TRUE(Start(Declaring(kByDouble)).ok());
      }
      EXPECT_TRUE(Apply([](Transaction& tx) { kByDouble.Put(tx, 2.5, 8); }).ok());
      ASSERT_TRUE(Start(Declaring(kByDouble)).ok());
    }
    // The declaration binds the key, although nothing writes the table.
    ASSERT_TRUE(start_on(of_float, kByFloat).ok());
    ASSERT_TRUE(Apply([](Transaction&) {}).ok());
    EXPECT_TRUE(Fails(Start(Declaring(kByDouble)), "its key was float32_t and is float64_t"));
  };
  Play(script, 0);
}

TEST_F(Deploys, AnUndeclaredTableGetsItsFullEntryAtTheFirstWriteAfterTheUpgrade) {
  static constexpr Table<float, int> kByFloat{"prices"};
  const auto script = [&] {
    const auto put = [](Transaction& tx) { kByFloat.Put(tx, 1.5F, 7); };
    const auto get = [](Transaction& tx) { Table<double, int>("prices").Get(tx, 1.5); };
    ASSERT_TRUE(Start().ok());
    for (int count = 0; count < 2; ++count) ASSERT_TRUE(Apply(put).ok());
    protocol = kFullEntriesVersion;
    ASSERT_TRUE(Apply([](Transaction& tx) { kByFloat.Get(tx, 1.5F); }).ok());
    EXPECT_TRUE(Apply(get).ok());
    ASSERT_TRUE(Apply(put).ok());
    EXPECT_TRUE(Fails(Apply(get), "does not match"));
  };
  Play(script, 0);
}

template <typename Key, typename Message>
void HandleEffects(Service& service) {
  service.Handle(Timer<Key>{"t"}, [](Transaction&, Key) {});
  service.Handle(Outbox<Message>{"o"}, [](Delivery&, Message) { return absl::OkStatus(); });
}

TEST_F(Deploys, PendingTimersAndMessagesNeedAHandlerOfTheirType) {
  WithMoney([&] {
    ASSERT_TRUE(Start(HandleEffects<int, int>).ok());
    EXPECT_FALSE(Apply([](Transaction& tx) { Outbox<unsigned>{"o"}.Send(tx, 1); }).ok());
    EXPECT_TRUE(Apply([](Transaction& tx) { Outbox<int>{"o"}.Send(tx, 1); }).ok());
    EXPECT_TRUE(Apply([](Transaction& tx) { Timer<int>{"t"}.Set(tx, 1, Seconds(1)); }).ok());
    EXPECT_TRUE(
        Fails(Start(HandleEffects<unsigned, int>), "the timer 't' was stored with another type"));
    EXPECT_TRUE(
        Fails(Start(HandleEffects<int, unsigned>), "the outbox 'o' was stored with another type"));
    EXPECT_TRUE(Fails(Start(), "has pending work, but no handler"));
    EXPECT_TRUE(Start(HandleEffects<int64_t, int64_t>).ok());
  });
}

TEST_F(Deploys, AWiderTypeCanBeRolledBackUntilTheUpgradeIsFinished) {
  static constexpr Table<int64_t, int64_t> kWider{"money"};
  WithMoney([&] {
    ASSERT_TRUE(Start(Declaring(kWider), 2).ok());
    EXPECT_TRUE(Apply([](Transaction& tx) { kWider.Put(tx, 3); }).ok());
    EXPECT_TRUE(Start(Declaring(kSigned)).ok());
    ASSERT_TRUE(Start(Declaring(kWider), 2).ok());
    EXPECT_TRUE(Upgrade([](Transaction& tx) { kWider.Put(tx, INT64_MAX); }).ok());
    EXPECT_FALSE(Start(Declaring(kSigned), 2).ok());
  });
}

TEST_F(Deploys, AMigrationConvertsAllRowsOrNone) {
  const auto convert = [](int last) {
    return [last](Transaction& tx) {
      for (int key = 1; key <= last; ++key)
        kUnsigned.Put(tx, key, static_cast<uint64_t>(kSigned.Get(tx, key).value()));
    };
  };
  const auto declare = [](Service& service) {
    service.Declare(kSigned);
    service.Declare(kUnsigned, {2});
  };
  WithMoney([&] {
    ASSERT_TRUE(Start(declare, 2).ok());
    EXPECT_TRUE(Fails(Upgrade(convert(0)), "was stored with another type"));
    EXPECT_TRUE(Fails(Upgrade(convert(1)), "still has rows of its old type"));
    EXPECT_TRUE(Fails(Upgrade(convert(3)), "bad_optional_access"));
    EXPECT_TRUE(Upgrade(convert(2)).ok());
    ASSERT_TRUE(Start(declare, 2).ok());
    EXPECT_TRUE(Apply([](Transaction& tx) { EXPECT_EQ(kUnsigned.Get(tx, 1), 20'000u); }).ok());
    EXPECT_FALSE(Apply([](Transaction& tx) { kSigned.Get(tx, 1); }).ok());
  });
}

TEST_F(Deploys, CommandsAreCheckedOnlyWhenOlderMembersAreGone) {
  notes::Note cut;
  cut.set_text("\xc3");
  const Body bodies[] = {[](Transaction& tx) { kUnsigned.Get(tx, 1); },
                         [&](Transaction& tx) {
                           Table<int, std::tuple<int, notes::Note>>("notes").Put(tx, 1, {1, cut});
                         },
                         [](Transaction& tx) {
                           Table<int, std::string>("large").Put(tx, 1,
                                                                std::string(size_t{18} << 20, 'x'));
                         }};
  WithMoney([&] {
    for (const Body& body : bodies) EXPECT_FALSE(Apply(body).ok());
    --protocol;
    for (const Body& body : bodies) EXPECT_TRUE(Apply(body).ok());
  });
}

TEST_F(Deploys, OnlyAnExceptionWithALocalCauseLeavesApply) {
  WithMoney([&] {
    EXPECT_TRUE(Fails(Apply([](Transaction&) { throw 1; }), "threw"));
    EXPECT_TRUE(
        Fails(Apply([](Transaction& tx) { kSigned.Put(tx, *absl::StatusOr<int>()); }), "threw"));
    EXPECT_THROW(Apply([](Transaction&) { throw std::bad_alloc(); }).IgnoreError(), std::bad_alloc);
    const Body full = [](Transaction&) { throw std::system_error(ENOSPC, std::system_category()); };
    EXPECT_THROW(Apply(full).IgnoreError(), std::system_error);
  });
}

TEST_F(Deploys, MalformedTimersAreDataLossAndReachTheDoctor) {
  const Body corrupt = [&](Transaction&) {
    const TimerId id{"remind", "1"};
    store().Put(machine::Column::kIndex, kTimers + Pack(id.name, id.key), "x");
    store().Put(machine::Column::kIndex, kClockKey, "x");
    EXPECT_TRUE(absl::IsDataLoss(CatchStoreFailure([&] {
      ReadTimer(Rows(*self, store()), id);
      return absl::OkStatus();
    })));
  };
  WithMoney([&] {
    ASSERT_TRUE(Apply(corrupt).ok());
    EXPECT_EQ(QueryRaw(internal::EncodeRequest(kMismatchQuery, "")).status(),
              absl::DataLossError(kMalformedOwnData));
  });
}

TEST_F(Deploys, ACounterOfTheWrongLengthIsDataLoss) {
  WithMoney([&] {
    for (const size_t length : {0u, 7u, 9u}) {
      const Body corrupt = [&](Transaction&) {
        store().Put(machine::Column::kIndex, kLastMessageKey, std::string(length, 'x'));
      };
      ASSERT_TRUE(Start().ok());
      ASSERT_TRUE(Apply(corrupt).ok());
      EXPECT_EQ(QueryRaw(internal::EncodeRequest(kMismatchQuery, "")).status(),
                absl::DataLossError(kMalformedOwnData));
    }
  });
}

TEST_F(Deploys, AMalformedStoredTypeIsDataLossAndNoCrash) {
  const Body corrupt = [&](Transaction&) {
    store().Put(machine::Column::kSystem, machine::kProgramNotes + std::string("rmoney"),
                Pack(Pack(false, std::string("x"))));
  };
  WithMoney([&] {
    ASSERT_TRUE(Apply(corrupt).ok());
    EXPECT_EQ(Start().status(), absl::DataLossError(kMalformedOwnData));
  });
}

TEST(OwnRows, AMalformedOneIsDataLossAndNoCrash) {
  EXPECT_TRUE(absl::IsDataLoss(CatchStoreFailure([] {
    std::string text;
    Unpack("\xff", text);
    return absl::OkStatus();
  })));
  EXPECT_TRUE(absl::IsDataLoss(CatchStoreFailure([] {
    Decoded<std::vector<std::string>>("\xff");
    return absl::OkStatus();
  })));
}

}  // namespace
}  // namespace lockstep::service
