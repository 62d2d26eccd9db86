#include "workloads/documents/alone/lone_hub.h"

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_gate.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_book.h"
#include "workloads/documents/faulty_rows.h"

namespace lockstep::docs::alone {
namespace {

class LoneEntry final : public machine::ApplyContext {
 public:
  LoneEntry(const LoneHub& hub, machine::GroupStore& rows) : transaction(rows.Begin()), hub_(hub) {}
  machine::StoreTransaction& store() override { return *transaction; }
  uint64_t index() const override { return hub_.status.applied.value() + 1; }
  uint64_t term() const override { return hub_.term; }
  WallTime time() const override { return {hub_.now_ms * 1'000'000}; }
  void Publish(std::string) override {}
  uint32_t machine_version() const override { return hub_.version(); }

  std::unique_ptr<machine::StoreTransaction> transaction;

 private:
  const LoneHub& hub_;
};

std::string QueryOf(const Document& fields) {
  std::string query;
  for (const std::string& name : NamesIn(fields)) {
    const ValueRef value = *fields.Find(name);
    std::string text =
        value.is(Type::kString) ? TextAt(fields, name) : absl::StrCat(NumberAt(fields, name));
    if (value.is(Type::kDocument)) text = ToJson(Inner(fields, name));
    if (value.is(Type::kArray)) text = TextAt(Inner(fields, name), "0");
    absl::StrAppend(&query, query.empty() ? "?" : "&", name, "=");
    for (const char c : text) query.append("%").append(absl::BytesToHexString({&c, 1}));
  }
  return query;
}

void FailEachRead(Turns& turns, machine::OrderedStore& store, const replica::ReplicaStatus& status,
                  absl::FunctionRef<absl::StatusOr<std::string>(machine::GroupStore&)> work) {
  constexpr int kFailuresMax = 48;
  FaultyRows faulty(store);
  const auto rows = faulty.Group(GroupId(1));
  const raft::Index applied = status.applied;
  turns.Ok(work(*rows).status());
  const int reads = faulty.reads;
  for (int read = reads; read > 0; read -= 1 + reads / kFailuresMax) {
    faulty.failing_read = faulty.reads + read;
    const auto failed = work(*rows);
    if (failed.ok() && status.applied == applied)
      turns.Expect(false, "a failed read is hidden", *failed);
  }
}

}  // namespace

std::string OutcomeOf(const HubReply& reply) {
  const std::string code = CodeIn(reply);
  return absl::StrCat(reply.status, code.empty() ? "" : " ", code);
}

LoneHub::LoneHub(Turns& turns, std::unique_ptr<replica::ShardDirectory> shards)
    : GroupClient(turns.environment, *shards, GroupId(1)),
      now_ms(turns.environment.clock.Wall().ns / 1'000'000),
      turns_(turns),
      shards_(std::move(shards)),
      devices_{NodeId(1),
               ShardId(0),
               turns.environment.scheduler,
               *this,
               turns.environment.random,
               turns.environment.network,
               turns.environment.disk,
               turns.environment.offload,
               turns.environment.mailbox,
               turns.environment.fault_points,
               turns.environment.trace} {}

LoneHub::LoneHub(Turns& turns, uint32_t version)
    : LoneHub(turns, std::make_unique<replica::ShardDirectory>(1)) {
  for (const char* const path : {"/livez", "/readyz", "/metrics"})
    node_pages_.AddGet(path, [](Fiber&, const auto&) { return edge::PlainText(200, ""); });
  node_pages_.AddGet("/readyz/failing", [](Fiber&, const auto&) {
    return edge::PlainText(503, "[+]a ok\n[-]b failed: n2 is at\n10.0.0.2\n\n");
  });
  status.leader = NodeId(1);
  status.agreed_version = UINT32_MAX;
  replica::MemberList list;
  for (int id = 1; id <= kMembers; ++id) {
    list.members.emplace_back().id = NodeId(id);
    list.members.back().peers = {absl::StrCat("n", id, ":2380")};
  }
  auto transaction = rows_->Begin();
  replica::MemberBook(list).FinishBatch(*transaction);
  CHECK_OK(rows_->Commit(turns_.fiber, std::move(transaction)));
  while (version_ < version) Upgrade();
  Serve();
}

void LoneHub::Serve(HubServiceOptions options) {
  gate_.reset();
  options_ = std::move(options);
  options_.admin_token_hash = TokenHash(kAdmin);
  const Group own(*static_cast<GroupClient*>(this));
  service_ = std::make_unique<HubService>(own, devices_, options_, &node_pages_);
  gate_ = MakeHubGate(own, devices_, options_, *service_, *service_);
}

edge::HttpRequest LoneHub::Request(const std::string& token, const std::string& method,
                                   const std::string& path, const Document& body) {
  edge::HttpRequest request;
  request.method = method;
  request.target = method == "GET" ? path + QueryOf(body) : path;
  request.peer = "client:1";
  const bool is_json = turns_.OneIn(4);
  if (method != "GET") request.body = is_json ? RenderJson(body) : body.bytes();
  if (!token.empty()) request.headers.Add("Authorization", "Bearer " + token);
  request.headers.Add(kProtocolHeader, kProtocolVersion);
  if (method != "GET") request.headers.Add("Content-Type", is_json ? kJsonType : kBsonType);
  request.headers.Add("Accept", is_json ? kJsonType : kBsonType);
  return request;
}

HubReply LoneHub::Send(const edge::HttpRequest& request) {
  const bool may_fail = is_flaky && turns_.OneIn(4);
  calls_to_failure_ = may_fail ? 1 + turns_.Below(5) : 0;
  edge::HttpResponse response = gate_->Handle(turns_.fiber, request);
  const bool has_failed = std::exchange(calls_to_failure_, 0) <= 0 && may_fail;
  if (has_failed && response.status == 503) response = gate_->Handle(turns_.fiber, request);
  turns_.Note(response.body);
  turns_.Same(response.headers.Find("WWW-Authenticate").has_value(), response.status == 401,
              "challenge");
  const std::string_view type = response.headers.Find("Content-Type").value_or("");
  return {response.status, ParseEnvelope(response.body, type).value_or(Document())};
}

Document LoneHub::Granted(const HubReply& reply) {
  if (reply.status != 200) turns_.Expect(false, "a good request is refused", ToJson(reply.body));
  return reply.body;
}

std::string LoneHub::MakeToken(const Document& claims) {
  Document all =
      Json("{'tenant': 't', 'ns': ['*'], 'perms': ['push', 'pull', 'read', 'admin', 'audit']}");
  for (const std::string& name : NamesIn(claims)) all = With(all, name, Value(*claims.Find(name)));
  return TextAt(Granted(Post(kAdmin, "/v1/tokens", all)), "token");
}

HubReply LoneHub::Apply(const HubCall& call) {
  const auto result = Propose(turns_.fiber, Encode(call), kNoDeadline, machine::Purpose::kUpkeep);
  return turns_.Must(DecodeReply(turns_.Must(result)));
}

Document LoneHub::Command(const std::string& what, const Document& body) {
  return Granted(Apply(HubCaller().Call(what, body)));
}

Document LoneHub::Read(const std::string& what, const Document& body, const std::string& token) {
  const HubCall call{what, TokenHash(token), 0, now_ms, body};
  const auto result =
      Query(turns_.fiber, Encode(call), replica::Consistency::kSerializable, kNoDeadline);
  return Granted(turns_.Must(DecodeReply(turns_.Must(result))));
}

int64_t LoneHub::Retain() {
  for (int step = 0; turns_.Expect(step < 2000, "retention does not end") && !turns_.has_failed();
       ++step) {
    const Document done = Command("retention");
    if (NumberAt(done, "more") == 0 && NumberAt(done, "wait_ms") > 0)
      return NumberAt(done, "wait_ms");
  }
  return 0;
}

void LoneHub::Upgrade() {
  ++version_;
  RunWithFailingReads([this](machine::GroupStore& rows) -> absl::StatusOr<std::string> {
    LoneEntry entry(*this, rows);
    RETURN_IF_ERROR(HubMachine().MigrateToMachineVersion(turns_.fiber, version_, entry));
    return "";
  });
  LoneEntry entry(*this, *rows_);
  entry.store().Put(machine::Column::kSystem, machine::kMachineVersionKey, absl::StrCat(version_));
  turns_.Ok(machine_.MigrateToMachineVersion(turns_.fiber, version_, entry));
  CHECK_OK(rows_->Commit(turns_.fiber, std::move(entry.transaction)));
}

void LoneHub::Load(const AllRows& rows) {
  ++term;
  ReplaceAllRows(turns_.fiber, *rows_, rows);
  version_ = turns_.Must(machine::ReadMachineVersion(turns_.fiber, *rows_->Snapshot()));
  turns_.Ok(machine_.Load(turns_.fiber, *rows_->Snapshot()));
  Serve(options_);
}

absl::Status LoneHub::MaybeFail() {
  if (--calls_to_failure_ != 0) return absl::OkStatus();
  using enum absl::StatusCode;
  return {turns_.Pick({kUnavailable, kResourceExhausted, kDataLoss}), "injected"};
}

std::string LoneHub::RunWithFailingReads(Work work) {
  FaultyRows faulty(store_);
  const auto rows = faulty.Group(GroupId(1));
  const raft::Index applied = status.applied;
  std::string result = turns_.Must(work(*rows));
  const int reads = faulty.reads;
  for (int i = 0; i < std::min(reads, 3); ++i) {
    faulty.failing_read = faulty.reads + 1 + turns_.Below(reads);
    const auto failed = work(*rows);
    // A query may suspend, and then reads other rows the next time.
    if (failed.ok() && status.applied == applied)
      turns_.Expect(false, "a failed read is hidden", *failed);
  }
  return result;
}

// A row may end after any of its optional fields, so the work may also succeed.
void LoneHub::RunWithShortRow(Work work) {
  FaultyRows faulty(store_);
  const auto rows = faulty.Group(GroupId(1));
  const uint64_t choice = base::Checksum64(turns_.Must(work(*rows))) + status.applied.value();
  if (faulty.reads == 0) return;
  faulty.short_read =
      faulty.reads + 1 + static_cast<int>(choice % static_cast<uint64_t>(faulty.reads));
  const absl::Status outcome = work(*rows).status();
  turns_.Expect(outcome.ok() || absl::IsDataLoss(outcome) || CodeOf(outcome) == "E_BSON",
                "a truncated row gives another error", outcome.ToString());
}

absl::StatusOr<std::string> LoneHub::Propose(Fiber& fiber, std::string command, MonoTime,
                                             machine::Purpose) {
  RETURN_IF_ERROR(MaybeFail());
  if (trim_limit > 0)
    command = With(Document::FromBytes(command), "space_limit", trim_limit).bytes();
  const auto apply = [&](machine::GroupStore& rows) {
    LoneEntry entry(*this, rows);
    return HubMachine().Apply(fiber, command, entry);
  };
  // Purges are rare and take many paths, so a sample of their reads would miss most.
  if (absl::StrContains(command, kPurgeMark.ToText())) FailEachRead(turns_, store_, status, apply);
  std::optional<std::string> twin;
  if (turns_.OneIn(3)) {
    twin = RunWithFailingReads(apply);
    RunWithShortRow(apply);
  }
  LoneEntry entry(*this, *rows_);
  std::string result = turns_.Must(machine_.Apply(fiber, command, entry));
  turns_.Same(twin.value_or(result), result, "result of a machine without caches");
  CHECK_OK(rows_->Commit(fiber, std::move(entry.transaction)));
  turns_.Ok(machine_.CheckInvariants(fiber, *rows_->Snapshot()));
  status.applied = status.applied + 1;
  applied_.WakeAll();
  return result;
}

absl::StatusOr<std::string> LoneHub::Query(Fiber& fiber, std::string request, replica::Consistency,
                                           MonoTime) {
  RETURN_IF_ERROR(MaybeFail());
  const auto query = [&](machine::GroupStore& rows) {
    return machine_.Query(fiber, request, *rows.Snapshot());
  };
  if (!turns_.OneIn(8)) return query(*rows_);
  RunWithShortRow([&](machine::GroupStore& rows) {
    return HubMachine().Query(fiber, request, *rows.Snapshot());
  });
  return RunWithFailingReads(query);
}

absl::StatusOr<raft::Index> LoneHub::AwaitApplied(Fiber& fiber, raft::Index at_least,
                                                  MonoTime deadline) {
  while (status.applied < at_least) {
    if (!applied_.Wait(fiber, deadline)) return absl::DeadlineExceededError("nothing was applied");
  }
  return status.applied;
}

absl::StatusOr<replica::ReplicaStatus> LoneHub::Status(Fiber&, MonoTime) {
  RETURN_IF_ERROR(MaybeFail());
  return status;
}

}  // namespace lockstep::docs::alone
