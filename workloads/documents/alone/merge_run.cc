// RunMerges of runs.h. A field is a set of values: an edit replaces those that its author saw.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/merge_request.h"
#include "workloads/documents/alone/causal_model.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

constexpr const char* kMergedFields[] = {"text", "n", "m.a", "m.b"};

class MergeRun final {
 public:
  explicit MergeRun(Turns& turns) : turns_(turns) {}

  void Run() {
    // The larger quota has room for the newest tombstone.
    if (sends_base_) hub_.trim_limit = turns_.Pick({0, 1, 4000});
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
                      {"reinsertions", 1, [this] { Reinsert(); }},
                      {"restore", 3, [this] { Restore(); }},
                      {"crowd", 1, [this] { Crowd(); }},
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

  // Each of `views_` is a store. Any other view is that of a new one.
  uint64_t NodeOf(const Head& view) {
    for (size_t i = 0; i < views_.size(); ++i) {
      if (&view == &views_[i]) return (i + 1) << 32;
    }
    return NewNode();
  }
  uint64_t NewNode() { return ++stores_ << 32; }

  // Returns the code of the verdict.
  std::string Send(uint64_t node, const Edit& edit, const Document& merge) {
    PushRequest request = turns_.Must(DecodePushRequest(With(scope_, "node", HexOf(node)).view()));
    request.confirmed = numbers_[node]++;
    request.changes = {{numbers_[node], "c", id_, edit}};
    if (sends_base_) request.changes[0].merge = merge;
    const PushAnswer answer = turns_.Must(
        DecodePushAnswer(hub_.Granted(hub_.Post(token_, "/v1/push", Encode(request))).view()));
    if (answer.verdicts.empty()) return "no verdict";
    newest_ = std::max(newest_, answer.verdicts[0].sequence);
    epoch_ = answer.epoch;
    return answer.verdicts[0].code;
  }

  // Replaces `view`. A version that is issued again names its base only among its ancestors.
  std::string TryPush(Head& view, Head head, std::vector<Revision> resolves = {},
                      bool is_reissued = false) {
    const uint64_t node = NodeOf(view);
    head.time_ms = hub_.now_ms + turns_.Below(1000);
    uint64_t& clock = clocks_[node];
    clock = std::max({static_cast<uint64_t>(head.time_ms), view.rev.ms + 1, clock + 1});
    head.rev = {clock, 0, node};
    if (is_reissued) resolves.push_back(view.rev);
    const Head base = std::exchange(view, head);
    return Send(
        node, {head, is_reissued ? Revision() : base.rev, std::move(resolves)},
        MakeMergeRequest(is_memory_ ? MergeRules::kMemory : MergeRules::kFields, base, head));
  }

  void Push(Head& view, Head head, std::vector<Revision> resolves = {}, bool is_reissued = false) {
    turns_.Same(TryPush(view, std::move(head), std::move(resolves), is_reissued), "", "verdict");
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

  // Devices edit, delete and insert again, with so few values that equal ones prove nothing.
  void Reinsert() {
    Begin();
    const Head first = views_[0];
    CausalModel model(is_memory_);
    model.Push(0, Tombstone(), first, false);
    for (const size_t device : {1, 2}) model.Pull(device);
    std::vector<Head> heads = {first};
    bool knows_past = true;
    for (int i = 0; i < 20 && !turns_.has_failed(); ++i) {
      const size_t device = turns_.Below(views_.size());
      Head& view = views_[device];
      if (turns_.OneIn(4)) {
        view = heads[0];
        model.Pull(device);
      }
      Head head = view.deleted ? first : Tombstone();
      if (!view.deleted && !turns_.OneIn(4)) {
        const std::string path = turns_.Among(CausalModel::kFields);
        head =
            Set(view, path,
                Get(view, path) == Get(first, path) ? turns_.Pick({"b", "c"}) : Get(first, path));
      }
      model.Push(device, view, head, view.rev == heads[0].rev);
      // A change from before a dropped tombstone may become a dead letter.
      const std::string code = TryPush(view, head);
      if (!knows_past && code == "E_DELETED") break;
      turns_.Same(code, "", "verdict");
      heads = HeadsAtHub();
      knows_past = knows_past && !heads[0].rev.none();
      turns_.Same(model.Judge(heads, knows_past), "", "result of a merge");
    }
    Begin();
  }

  static Head Dated(Head head, int at) {
    for (const char* name : {"at", "clockAt"})
      head.document = With(Document::FromBytes(head.document), name, Value::Date(at)).bytes();
    return head;
  }
  bool IsKept(const std::string& path, const std::string& value) {
    return std::ranges::any_of(
        HeadsAtHub(), [&](const Head& head) { return !head.deleted && Get(head, path) == value; });
  }

  void Upload(const Edit& edit) {
    turns_.Same(Send(NewNode(), edit, {{"rules", is_memory_ ? "memory" : "fields"}}), "",
                "verdict on an upload");
  }

  // As if release 0.5.0 had dropped the tombstones.
  void LoseTombstoneMarks() {
    AllRows rows = hub_.Rows();
    std::erase_if(rows, [](const auto& row) {
      return row.first == machine::Column::kIndex &&
             (row.second.key.starts_with(kTombstoneMarkPrefix) ||
              row.second.key.starts_with(UnmarkedTombstoneKey("")));
    });
    hub_.Load(rows);
    has_all_marks_ = false;
  }

  // Only the lost history had this document, and nobody has deleted it.
  void UploadBystander(Head lost, const Revision& ancestor) {
    constexpr int kMarksSurelyKept = 32;
    if (!has_all_marks_ || id_ > kMarksSurelyKept) return;
    const auto id = std::exchange(id_, -id_);
    lost.document = With(Document::FromBytes(lost.document), "_id", Value(id_)).bytes();
    Upload({lost, {}, {ancestor}});
    turns_.Expect(!HeadsAtHub().back().deleted, "another document's deletion makes a conflict");
    id_ = id;
  }

  // One device corrects or forgets the text, and another changes metadata. A restore loses one of
  // these, so a third store uploads it. For all that the hub knows, that one wrote every field.
  void Restore() {
    Begin();
    const bool is_dated = is_memory_ && turns_.OneIn(2);
    if (is_dated) Push(views_[0], Dated(views_[0], 1));
    const Head ancestor = views_[0];
    const bool forgets = is_memory_ && turns_.OneIn(2);
    Head lost = Set(ancestor, "n", "tagged");
    Head later = Set(is_dated ? Dated(ancestor, 2) : ancestor, "text", "corrected");
    if (forgets) later = Tombstone();
    const bool is_tag_lost = turns_.OneIn(2);
    if (!is_tag_lost) std::swap(lost, later);
    // The hub refuses uploads from before the versions that it has trimmed.
    const bool is_newest = hub_.trim_limit > 0 || turns_.OneIn(2);
    lost.rev = {is_newest ? hub_.now_ms + uint64_t{1500} : ancestor.rev.ms + 1, 0, NewNode()};
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    const bool is_upload_first = turns_.OneIn(2);
    if (!is_upload_first) Push(views_[0], later);
    const bool is_late = !is_upload_first && later.deleted && is_newest && id_ % 2 == 0;
    const bool has_dropped_tombstone = is_late || (!is_upload_first && HeadsAtHub()[0].rev.none());
    if (is_late) {
      hub_.now_ms += int64_t{100} * 24 * 3600 * 1000;
      hub_.Retain();
      UploadBystander(lost, ancestor.rev);
      if (id_ % 4 == 0) LoseTombstoneMarks();
    }
    Edit upload{lost, is_upload_first ? ancestor.rev : Revision(), {}};
    if (!is_upload_first && turns_.OneIn(2)) upload.resolves = {ancestor.rev};
    Upload(upload);
    if (is_upload_first) Push(views_[0], later);
    // An earlier restore has lost another history, which ended with the ancestor's values.
    const bool has_rival = !forgets && is_newest && hub_.trim_limit == 0 && id_ % 2 == 0;
    if (has_rival) {
      Head rival = ancestor;
      rival.rev = {ancestor.rev.ms + 1, 0, NewNode()};
      Upload({rival, {}, {ancestor.rev}});
    }
    const std::vector<Head> heads = HeadsAtHub();
    if (!forgets) {
      turns_.Same(Get(heads[0], "text"), "corrected", "text after a restore");
      turns_.Same(Get(heads[0], "n"), "tagged", "metadata after a restore");
    } else if (!has_dropped_tombstone) {
      turns_.Expect(heads[0].deleted, "a forgotten memory is back after a restore");
    } else {
      turns_.Expect(heads.back().deleted, "a forgotten memory is back without a conflict");
    }
    if ((is_tag_lost || has_rival) && (forgets || !is_dated))
      turns_.Expect(IsKept("text", Get(ancestor, "text")),
                    "what an upload may have written is lost");
    Begin();
  }

  // More stores and fields than the hub has stamps for must not hide that a value has returned.
  void Crowd() {
    if (std::exchange(was_crowded_, true)) return;
    Begin();
    const Head first = views_[0];
    for (const std::string& text : {std::string("b"), Get(first, "text")}) {
      const Document body = Document::FromBytes(Set(first, "text", text).document);
      hub_.Granted(hub_.Post(token_, "/v1/put", {{"ns", "n"}, {"coll", "c"}, {"doc", body}}));
    }
    hub_.now_ms += 2000;
    Push(views_[1], Set(first, "n", "late"));
    for (int i = turns_.Pick({0, 20, 70}); i > 0; --i) {
      Head view = first;
      Push(view, Set(view, absl::StrCat("f", i), "x"));
    }
    Pull(views_[0]);
    Push(views_[0], Set(first, "n", "late"));
    Push(views_[1], Set(views_[1], "text", "c"));
    turns_.Expect(IsKept("text", "c") && IsKept("text", Get(first, "text")),
                  "a crowd hides a write");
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
  bool was_crowded_ = false;
  bool has_all_marks_ = true;
  uint64_t stores_ = 3;
  std::map<uint64_t, uint64_t> numbers_;  // by node, as the next
  std::map<uint64_t, uint64_t> clocks_;
  uint64_t epoch_ = 0;
  uint64_t newest_ = 0;  // the sequence of the last push
};

// One token reaches only the versions with `a` or `b` set, and another reaches all. A merge for the
// first must neither show it a value of another version, nor take such a version away.
class FilteredMergeRun final {
 public:
  explicit FilteredMergeRun(Turns& turns) : turns_(turns) {}

  void Run() {
    turns_.Take(50, {{"filtered merge", 1, [this] { ChangeDocument(); }}});
  }

 private:
  static bool IsReached(const Head& head) {
    if (head.deleted) return false;
    const Document body = Document::FromBytes(head.document);
    return NumberAt(body, "a") == 1 || NumberAt(body, "b") == 1;
  }

  static std::string TextOf(const Head& head) {
    return TextAt(Document::FromBytes(head.document), "text");
  }

  static Head Changed(Head head, const Document& fields) {
    Document body = Document::FromBytes(head.document);
    for (const std::string& name : NamesIn(fields))
      body = With(body, name, Value(*fields.Find(name)));
    head.document = body.bytes();
    return head;
  }

  std::string RegisterFilter(const char* field) {
    const Document request{{"tenant", "t"}, {"ns", "n"}, {"filter", Document{{field, 1}}}};
    return TextAt(hub_.Granted(hub_.Post(wide_, "/v1/filters", request)), "id");
  }

  // As a new store. The hub may reject it.
  void Push(const std::string& token, const Head& base, Head head) {
    const uint64_t node = ++stores_ << 32;
    head.time_ms = hub_.now_ms += 10;
    head.rev = {static_cast<uint64_t>(head.time_ms), 0, node};
    PushChange change{1, "c", id_, {head, base.rev, {}}};
    change.merge = MakeMergeRequest(MergeRules::kFields, base, head);
    hub_.Granted(
        hub_.Post(token, "/v1/push", Encode(PushRequest{"t", "n", node, 0, 0, 0, {change}})));
    if (IsReached(head)) reached_.push_back(head);
    const PullAnswer page = turns_.Must(
        DecodePullAnswer(hub_.Granted(hub_.Post(wide_, "/v1/pull", Encode(pull_))).view()));
    pull_.epoch = page.epoch;
    pull_.since = page.checkpoint;
    if (!page.changes.empty()) heads_ = page.changes[0].heads.all;
  }

  void ChangeDocument() {
    const Head none{.rev = {}, .deleted = true, .document = ""};
    Head first;
    first.document = Document{{"_id", ++id_}, {"a", 1}, {"b", 0}, {"text", "first"}}.bytes();
    reached_.clear();
    Push(wide_, none, first);
    for (int i = 0; i < 4 && !turns_.has_failed(); ++i) {
      const bool is_filtered = i >= 2 && !turns_.OneIn(4);
      const Head base =
          is_filtered || heads_[0].deleted || turns_.OneIn(4) ? turns_.Among(reached_) : heads_[0];
      if (is_filtered) {
        const char* const flag = turns_.Pick({"a", "b", "b"});
        PushFiltered(base, turns_.OneIn(6) ? none : Changed(base, {{flag, 1}, {"n", i}}));
      } else if (turns_.OneIn(IsReached(base) ? 6 : 2)) {
        Push(wide_, base, none);
      } else {
        const int is_reached = turns_.OneIn(3) ? 1 : 0;
        Push(wide_, base, Changed(base, {{"a", is_reached}, {"text", absl::StrCat("v", i)}}));
      }
      std::ranges::copy_if(heads_, std::back_inserter(reached_), IsReached);
    }
  }

  void PushFiltered(const Head& base, const Head& head) {
    const std::vector<Head> before = heads_;
    Push(filtered_, base, head);
    for (const Head& old : before) {
      turns_.Expect(old.deleted || IsReached(old) || std::ranges::contains(heads_, old),
                    "a filtered token replaces another's version");
    }
    for (const Head& now : heads_) {
      turns_.Expect(!IsReached(now) || std::ranges::contains(reached_, TextOf(now), TextOf),
                    "a merge shows a filtered token another's value");
    }
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  const std::string wide_ = hub_.MakeToken();
  const std::string filtered_ =
      hub_.MakeToken({{"filters", Value::Array({RegisterFilter("a"), RegisterFilter("b")})}});
  PullRequest pull_ = turns_.Must(DecodePullRequest(Document{{"tenant", "t"}, {"ns", "n"}}.view()));
  std::vector<Head> heads_;
  std::vector<Head> reached_;  // all versions of the document that the filtered token could pull
  uint64_t stores_ = 0;
  int id_ = 0;
};

}  // namespace

void RunMerges(Turns& turns) {
  MergeRun(turns).Run();
  if (!turns.has_failed()) FilteredMergeRun(turns).Run();
}

}  // namespace lockstep::docs::alone
