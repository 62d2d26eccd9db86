// RunMerges of runs.h. Every value is written once, so a field is a set: an edit replaces the
// values that its author saw.
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/store/merge_request.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

constexpr const char* kMergedFields[] = {"text", "n", "m.a", "m.b"};

class MergeRun final {
 public:
  explicit MergeRun(Turns& turns) : turns_(turns) {}

  void Run() {
    if (sends_base_) hub_.trim_limit = turns_.Pick({0, 1});
    if (!sends_base_) {
      const char* const shared =
          is_memory_ ? "{'coll': 'c', 'index': 'memory_scope', 'spec': {'fields': {'user': 1}}}"
                     : "{'coll': 'c', 'spec': {'merge_fields': true}}";
      hub_.Granted(
          hub_.Post(token_, "/v1/catalog", With(scope_, "changes", Value::Array({Json(shared)}))));
    }
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/retention", {{"versions_max", 1000}}));
    Begin();
    turns_.Take(100, {{"edit", 12, [this] { EditField(); }},
                      {"pull", 4, [this] { Pull(turns_.Among(views_)); }},
                      {"repeated values", 2, [this] { RepeatValues(); }},
                      {"resolve", 1, [this] { Resolve(); }},
                      {"late deletion", 1, [this] { DeleteLate(); }},
                      {"late edit", 2, [this] { EditDeleted(); }}});
  }

 private:
  static std::string Get(const Head& head, const std::string& path) {
    const Document body = Document::FromBytes(head.document);
    return path.starts_with("m.") ? TextAt(Inner(body, "m"), path.substr(2)) : TextAt(body, path);
  }

  // "" removes the field.
  static Head Set(Head head, const std::string& path, const std::string& text) {
    const Document body = Document::FromBytes(head.document);
    const auto value = text.empty() ? std::nullopt : std::optional<Value>(text);
    head.document =
        (path.starts_with("m.") ? With(body, "m", With(Inner(body, "m"), path.substr(2), value))
                                : With(body, path, value))
            .bytes();
    return head;
  }

  static Head Tombstone() { return {.rev = {}, .deleted = true, .document = ""}; }
  std::string NewValue() { return absl::StrCat("v", ++serial_); }

  std::vector<Head> HeadsAtHub() {
    PullRequest request = turns_.Must(DecodePullRequest(scope_.view()));
    request.epoch = epoch_;
    request.since = newest_ - 1;
    const HubReply reply = hub_.Post(token_, "/v1/pull", Encode(request));
    // The quota has dropped the tombstone.
    if (reply.status == 410 && hub_.trim_limit > 0) return {Tombstone()};
    const PullAnswer page = turns_.Must(DecodePullAnswer(hub_.Granted(reply).view()));
    return turns_.Same(page.changes.size(), 1U, "number of changed documents")
               ? page.changes[0].heads.all
               : std::vector{Tombstone()};
  }

  void Pull(Head& view) { view = HeadsAtHub()[0]; }

  // Replaces `view`. An upload after a restore names its base only among its ancestors.
  void Push(Head& view, Head head, std::vector<Revision> resolves = {}, bool is_upload = false) {
    head.time_ms = hub_.now_ms + turns_.Below(1000);
    head.rev = {std::max<uint64_t>(head.time_ms, view.rev.ms + 1), 0, ++number_ << 32};
    PushRequest request =
        turns_.Must(DecodePushRequest(With(scope_, "node", HexOf(head.rev.node)).view()));
    if (is_upload) resolves.push_back(view.rev);
    PushChange change{1, "c", id_, {head, is_upload ? Revision() : view.rev, std::move(resolves)}};
    if (sends_base_)
      change.merge =
          MakeMergeRequest(is_memory_ ? MergeRules::kMemory : MergeRules::kFields, view, head);
    request.changes = {change};
    const PushAnswer answer = turns_.Must(
        DecodePushAnswer(hub_.Granted(hub_.Post(token_, "/v1/push", Encode(request))).view()));
    for (const ChangeVerdict& verdict : answer.verdicts) {
      turns_.Same(verdict.code, "", "verdict");
      newest_ = verdict.sequence;
    }
    epoch_ = answer.epoch;
    view = head;
  }

  void Begin() {
    hub_.now_ms += 2000;
    Head head;
    head.document = Document{{"_id", ++id_}}.bytes();
    head.expires_ms = expires_ms_ = turns_.OneIn(2) ? 0 : hub_.now_ms + 5000;
    for (const char* path : kMergedFields) {
      values_[path] = {NewValue()};
      head = Set(head, path, *values_[path].begin());
    }
    Head first = Tombstone();
    Push(first, head);
    views_.assign(3, first);
    removed_.clear();
    edits_ = 0;
  }

  void Compare(size_t tombstones) {
    std::vector<Head> heads = HeadsAtHub();
    turns_.Expect(!heads[0].deleted, "a deletion hides a concurrent edit");
    turns_.Same(std::erase_if(heads, std::mem_fn(&Head::deleted)), tombstones,
                "number of conflicting deletions");
    size_t most = 1;
    for (const auto& [path, expected] : values_) {
      std::set<std::string> found;
      for (const Head& head : heads) found.insert(Get(head, path));
      turns_.Same(absl::StrJoin(found, ","), absl::StrJoin(expected, ","),
                  "values of a merged field");
      most = std::max(most, expected.size());
    }
    turns_.Same(heads.size(), most, "number of merged versions");
    for (const Head& head : heads) turns_.Same(head.expires_ms, expires_ms_, "merged expiry");
  }

  void EditField() {
    const std::string path = turns_.Among(kMergedFields);
    if (values_[path].size() == 8 || ++edits_ == 20) return Begin();
    Head& view = turns_.Among(views_);
    const bool removes = path != "text" && turns_.OneIn(6) && removed_.insert(path).second;
    const std::string value = removes ? "" : NewValue();
    values_[path].erase(Get(view, path));
    values_[path].insert(value);
    Head head = Set(view, path, value);
    if (head.expires_ms != 0) head.expires_ms += turns_.Below(3);
    expires_ms_ = std::max(expires_ms_, head.expires_ms);
    const bool is_on_winner = HeadsAtHub()[0].rev == view.rev;
    Push(view, head, {}, !is_on_winner && hub_.trim_limit == 0 && turns_.OneIn(5));
    Compare(0);
    if (is_on_winner && !turns_.has_failed())
      turns_.Same(Get(HeadsAtHub()[0], path), value, "winner after an edit of the winner");
  }

  // Offline devices pass through the same values. Each one's last stays, in any order of pushes.
  void RepeatValues() {
    if (hub_.trim_limit > 0) return;  // this takes the history
    Begin();
    const std::string path = turns_.Among(kMergedFields);
    const std::string pool[] = {Get(views_[0], path), "b", path == "text" ? "c" : ""};
    Head first = views_[0];
    std::map<int, std::string> last;
    for (int i = 0; i < 8; ++i) {
      const int device = turns_.Below(views_.size());
      const std::string& value = turns_.Among(pool);
      Head& view = views_[device];
      if (value == Get(view, path)) continue;
      Push(view, Set(view, path, value));
      last[device] = value;
      values_[path].clear();
      for (const auto& one : last) values_[path].insert(one.second);
      Compare(0);
    }
    if (path == "text" && !last.empty()) {
      Push(first, Tombstone());
      Compare(1);
    }
    Begin();
  }

  void Resolve() {
    std::vector<Head> heads = HeadsAtHub();
    const Head chosen = turns_.Among(heads);
    std::vector<Revision> losers;
    for (size_t i = 1; i < heads.size(); ++i) losers.push_back(heads[i].rev);
    for (auto& [path, values] : values_) values = {Get(chosen, path)};
    Push(heads[0], chosen, losers);
    Compare(0);
  }

  void ExpectDeleted() {
    turns_.Expect(std::ranges::all_of(HeadsAtHub(), &Head::deleted), "a deleted document is back");
  }

  void DeleteLate() {
    Head& view = turns_.Among(views_);
    const bool has_seen_all =
        HeadsAtHub()[0].rev == view.rev || std::ranges::all_of(values_, [&](const auto& field) {
          return (is_memory_ && field.first != "text") ||
                 field.second == std::set{Get(view, field.first)};
        });
    if (is_memory_) values_["text"].erase(Get(view, "text"));
    Push(view, Tombstone());
    has_seen_all ? ExpectDeleted() : Compare(1);
    Begin();
  }

  // Forgetting wins over metadata, and conflicts with content. An expiry loses against a refresh.
  void EditDeleted() {
    const bool expires = expires_ms_ != 0 && turns_.OneIn(2);
    if (expires) {
      hub_.now_ms = expires_ms_;
      hub_.Retain();
    } else {
      Head winner = HeadsAtHub()[0];
      Push(winner, Tombstone());
    }
    const std::string path = turns_.Among(kMergedFields);
    const std::string value = NewValue();
    Head& view = turns_.Among(views_);
    Head head = Set(view, path, value);
    if (expires) head.expires_ms = hub_.now_ms + 5000;
    Push(view, head);
    const std::vector<Head> heads = HeadsAtHub();
    if (!expires && is_memory_ && path != "text") {
      ExpectDeleted();
    } else {
      const auto has_edit = [&](const Head& one) {
        return !one.deleted && Get(one, path) == value;
      };
      turns_.Expect(!heads[0].deleted && std::ranges::any_of(heads, has_edit),
                    "an edit is lost to a deletion");
      turns_.Same(std::ranges::any_of(heads, &Head::deleted), !expires, "conflict with a deletion");
    }
    Begin();
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  const std::string token_ = hub_.MakeToken();
  const Document scope_{{"tenant", "t"}, {"ns", "n"}};
  const bool is_memory_ = turns_.OneIn(2);
  const bool sends_base_ = !turns_.OneIn(3);  // older stores do not
  std::vector<Head> views_;
  std::map<std::string, std::set<std::string>> values_;
  std::set<std::string> removed_;
  int64_t expires_ms_ = 0;
  int id_ = 0;
  int serial_ = 0;
  int edits_ = 0;
  uint64_t number_ = 0;
  uint64_t epoch_ = 0;
  uint64_t newest_ = 0;  // the sequence of the last push
};

}  // namespace

void RunMerges(Turns& turns) { MergeRun(turns).Run(); }

}  // namespace lockstep::docs::alone
