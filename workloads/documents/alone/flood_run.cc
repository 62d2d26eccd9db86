// RunFloods of runs.h.
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_usage.h"
#include "docs-memory/hub/space_trimmer.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/synced_purge.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class FloodRun final {
 public:
  explicit FloodRun(Turns& turns) : turns_(turns) {}

  void Run() {
    HubServiceOptions options;
    *turns_.Pick({&options.space_bytes_max, &options.tenant_bytes_max}) = quota_;
    hub_.Serve(options);
    hub_.Granted(hub_.Post(owner_, "/v1/put", Json("{'ns': 'ann', 'coll': 'c', 'doc': {}}")));
    const PushChange own = Change(0, false);
    turns_.Same(Push({own}), "applied ", "outcome of a first write");
    turns_.Take(100, {{"delete", 4, [this] { RemoveAbsent(false); }},
                      {"purge", 4, [this] { RemoveAbsent(true); }},
                      {"write and purge", 2, [this] { WriteAndPurge(); }},
                      {"purge again", 2, [this] { Push({Purge(-2)}); }},
                      {"trespass", 2, [this] { Trespass(); }},
                      {"lineage", 2, [this] { CheckLineage(); }},
                      {"rollback", 1, [this] { RollBack(); }}});
    PushChange last = turns_.OneIn(2) ? Purge(0) : Change(0, true);
    last.edit.base = own.edit.head.rev;
    turns_.Expect(Push({Purge(-1), last}).ends_with(" applied "), "a full user cannot delete");
    CheckAudit();
    CheckMarks();
    EraseUser();
  }

 private:
  static constexpr uint64_t kNode = uint64_t{1} << 32;

  PushChange Change(int id, bool deletes) {
    const Revision rev{static_cast<uint64_t>(++hub_.now_ms), 0, kNode};
    return {
        0, "c", id, {{rev, deletes, 0, 0, deletes ? "" : Document{{"_id", id}}.bytes()}, {}, {}}};
  }

  PushChange Purge(int id) {
    PushChange change = Change(id, true);
    change.edit.resolves = {kPurgeMark};
    return change;
  }

  // The refusal, or the verdicts.
  std::string Send(std::vector<PushChange> changes) {
    std::string outcome;
    while (!changes.empty() && !turns_.has_failed()) {
      for (size_t i = 0; i < changes.size(); ++i) changes[i].number = number_ + 1 + i;
      const HubReply reply = hub_.Post(
          token_, "/v1/push", Encode(PushRequest{"t", "bob", kNode, 0, number_, 0, changes}));
      if (reply.status != 200) return OutcomeOf(reply);
      const PushAnswer answer = turns_.Must(DecodePushAnswer(reply.body.view()));
      for (const ChangeVerdict& verdict : answer.verdicts)
        absl::StrAppend(&outcome, verdict.code.empty() ? "applied" : verdict.code, " ");
      for (size_t i = 0; i < answer.verdicts.size(); ++i) {
        if (answer.verdicts[i].detail == kPurgedDetail) purged_.insert(ToText(changes[i].id));
      }
      number_ = answer.last_number;
      changes.erase(changes.begin(), changes.begin() + std::ssize(answer.verdicts));
    }
    return outcome;
  }

  std::string Push(std::vector<PushChange> changes) {
    std::string outcome = Send(std::move(changes));
    turns_.fiber.SleepFor(Seconds(2));  // the quota counts in the background
    CheckSizes();
    return outcome;
  }

  // By the first letter of their keys.
  std::map<char, int64_t> BytesOfRows() {
    std::map<char, int64_t> bytes;
    for (const auto& [column, row] : hub_.Rows())
      bytes[row.key[0]] += std::ssize(row.key) + std::ssize(row.value);
    return bytes;
  }

  int64_t ShareOf(uint64_t least) const {
    return std::max(quota_ / 2, static_cast<int64_t>(least));
  }

  // A kind of row that is not named here must stay small.
  void CheckSizes() {
    const int64_t documents = kFreeErasedBytes() + 2 * quota_;
    const int64_t audit = 3 * ShareOf(kAuditShareMin());
    const int64_t marks = ShareOf(kMarkShareMin());
    std::map<char, int64_t> most = {{'d', documents}, {'v', 2 * documents},
                                    {'c', documents}, {'a', audit + 4 * documents},
                                    {'G', marks},     {'b', quota_ + audit / 4}};
    for (const auto& [kind, bytes] : BytesOfRows())
      turns_.Expect(bytes <= most[kind] + 1500, "a user's rows grow without bound",
                    std::string(1, kind));
  }

  void ExpectFull(int64_t limit) {
    turns_.Expect(BytesOfRows()['d'] + 500 >= kFreeErasedBytes() + limit,
                  "a user below the quota is refused");
  }

  void RemoveAbsent(bool purges) {
    for (int i = 0; i < 2; ++i) {
      ++id_;
      const std::string outcome = Push({purges ? Purge(id_) : Change(id_, true)});
      if (outcome == "applied ") continue;
      turns_.Same(outcome, "E_QUOTA ", "outcome of a deletion");
      ExpectFull(2 * quota_);
    }
  }

  void WriteAndPurge() {
    if (Push({Change(++id_, false)}) == "507 E_QUOTA") return ExpectFull(quota_);
    turns_.Same(Push({Purge(id_)}), "applied ", "outcome of a purge");
  }

  // However many marks have gone, an edit from before a deletion does not bring its document back.
  void CheckMarks() {
    hub_.Serve();
    hub_.trim_limit = 1;
    PushChange late = Change(++id_, false);
    late.edit.base = {1, 0, kNode};
    std::vector<PushChange> deletions(1 + turns_.Below(100));
    for (PushChange& deletion : deletions) deletion = Change(id_++, true);
    Send(deletions);
    turns_.Same(Send({late}), "E_DELETED ", "outcome of an edit from before a deletion");
  }

  void Trespass() {
    const std::string space = turns_.OneIn(2) ? "ann" : absl::StrCat("n", ++id_);
    turns_.Same(OutcomeOf(hub_.Post(token_, "/v1/push",
                                    Encode(PushRequest{"t", space, kNode, 0, 0, 0, {}}))),
                "403 E_FORBIDDEN", "answer to a trespass");
    CheckSizes();
  }

  HubReply PullWith(const std::string& mark) {
    return hub_.Post(owner_, "/v1/pull", {{"tenant", "t"}, {"ns", "ann"}, {"lineage", mark}});
  }
  std::string Mark() { return TextAt(hub_.Granted(PullWith("")), "lineage"); }

  // Trimming neither fakes a rollback nor hides one.
  void CheckLineage() {
    outcomes_[Mark()] = "200";
    for (int i = 0; i < 3; ++i) {
      const auto& [mark, outcome] = turns_.Among(outcomes_);
      turns_.Same(OutcomeOf(PullWith(mark)), outcome, "answer to a lineage");
    }
  }

  void RollBack() {
    const AllRows copy = hub_.Rows();
    Trespass();
    outcomes_[Mark()] = "409 E_EPOCH";
    hub_.Load(copy);
    ++hub_.now_ms;
  }

  void CheckAudit() {
    std::map<std::string, int64_t> counts;
    const Document page =
        hub_.Granted(hub_.Get(owner_, "/v1/audit", {{"tenant", "t"}, {"limit", 1000}}));
    for (const Document& record : ListAt(page, "records")) {
      const Document act = Inner(record, "act");
      if (!act.Find("code") && !act.Find("again")) ++counts[TextAt(act, "action")];
    }
    turns_.Expect(counts["token"] == 2 && counts["put"] == 1,
                  "a user trims the audit records of others");
    turns_.Same(counts["purge"], std::ssize(purged_), "number of records of first purges");
    turns_.Expect(counts["push"] >=
                      std::min(static_cast<int64_t>(number_) - 1, ShareOf(kAuditShareMin()) / 600),
                  "audit records are trimmed early");
  }

  // A JWT outlives its user, and a member that lags still proposes its pushes.
  void EraseUser() {
    const std::string stranger = hub_.MakeToken({{"ns", Value::Array({"ann"})}});
    const auto push_to = [](const char* space) {
      return Encode(PushRequest{"t", space, 2 * kNode, 0, 0, 0, {}});
    };
    HubCall call{"push", TokenHash(ScopeOf("t", "bob")), 0, 0, push_to("ann")};
    call.vouched = Encode(Claims{"t", {"bob"}, kMayPush, 0, 0, 0, {}});
    hub_.trim_limit = quota_;
    turns_.Same(OutcomeOf(hub_.Apply(call)), "403 E_FORBIDDEN", "answer to a trespass");
    hub_.Command("erase-user", {{"tenant", "t"}, {"ns", "bob"}});
    hub_.Retain();
    const std::map<char, int64_t> before = BytesOfRows();
    turns_.Same(OutcomeOf(hub_.Apply(call)), "403 E_FORBIDDEN",
                "answer to an erased user's trespass");
    turns_.Expect(BytesOfRows() == before, "an erased user's JWT adds rows");
    turns_.Same(OutcomeOf(hub_.Post(stranger, "/v1/push", push_to("bob"))), "403 E_FORBIDDEN",
                "answer to a trespass");
    // With its length, so that no hash spells it by chance.
    turns_.Same(RowWith(hub_.Rows(), std::string("\4\0\0\0bob", 7)), "",
                "record of an erased user");
    turns_.Same(RowWith(hub_.Rows(), ScopeOf("t", "bob")), "", "row of an erased user");
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  const std::string owner_ = hub_.MakeToken();
  const std::string token_ = hub_.MakeToken({{"ns", Value::Array({"bob"})}});
  const int64_t quota_ = 1000 + turns_.Below(1000);
  std::map<std::string, std::string> outcomes_;  // of a pull, by its lineage mark
  std::set<std::string> purged_;
  uint64_t number_ = 0;
  int id_ = 0;
};

}  // namespace

void RunFloods(Turns& turns) { FloodRun(turns).Run(); }

}  // namespace lockstep::docs::alone
