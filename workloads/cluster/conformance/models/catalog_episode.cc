// Operators and the planner change the catalog's rows, which must always parse to the model.
// The holds in the same group decide how much history the partitions keep.
#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "absl/strings/str_join.h"
#include "kv/cluster/history_holds.h"
#include "kv/cluster/lost_stamps.h"
#include "kv/cluster/named_holds.h"
#include "kv/cluster/placement/layout_change.h"
#include "kv/cluster/placement/layout_service.h"
#include "kv/cluster/placement/partition_round.h"
#include "kv/state/command.h"
#include "workloads/cluster/conformance/cluster_settings.h"
#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/conformance/models/polled_round.h"
#include "workloads/cluster/partition/request_source.h"

namespace lockstep::mixed {
namespace {

class CatalogEpisode final {
 public:
  explicit CatalogEpisode(Script& script) : script_(script) {
    for (int64_t left = script.Between(1, 5); left > 0; --left) AddMember();
    const GroupId first = std::exchange(model_.next_group, model_.next_group + 1);
    model_.groups[first].range = {};
    system::AddPartition(first, voters_, {{}, 1, kLifetime}, change_);
    system::SetRange({first, {}}, /*is_automatic=*/true, change_);
    system::AddLostStamps(5, 7, change_);
    if (script.Chance(70)) Store(system::kReplicationFactor.name, script.Between(0, 2));
    system::SetFirstReplicationFactor(catalog_, change_);
    model_.settings.emplace(system::kReplicationFactor.name, 3);
    Commit();
  }

  void AddMember() {
    replica::Member member;
    member.id = NodeId(9 + members_.size() + model_.members.removed.size());
    member.name = std::string(script_.Below(6), 'm');
    member.is_learner = !members_.empty() && script_.Chance(15);
    members_.push_back(member);
  }

  void RemoveMember() {
    if (members_.size() == 1) return;
    const auto gone = members_.begin() + script_.Between(1, std::ssize(members_) - 1);
    model_.members.removed.push_back({*gone, {}});
    members_.erase(gone);
  }

  void ChangeSetting() {
    const auto [name, value, is_allowed] = DrawClusterSetting(script_, std::ssize(members_));
    script_.NoteRequest(name, absl::StrCat(value));
    script_.Expect(
        system::CheckSetting(catalog_, model_.members, ranges::kTransactionLifetime, name, value)
            .ok(),
        is_allowed);
    if (is_allowed) Store(name, value);
    const planner::Policy policy = system::PolicyOf(catalog_, model_.members);
    const auto expect = [&](auto actual, const char* setting, int64_t by_default) {
      const auto found = model_.settings.find(absl::StrCat("partitions/", setting));
      script_.Expect(static_cast<int64_t>(actual),
                     found == model_.settings.end() ? by_default : found->second);
    };
    expect(policy.replication_factor, "replication-factor", 0);
    expect(policy.split_bytes, "split-bytes", 256 << 20);
    expect(policy.split_load, "split-requests",
           model_.factor() > 0 && model_.factor() < std::ssize(members_) ? 2500 : 0);
    expect(policy.dead_after / Seconds(1), "dead-after-seconds", 600);
    expect(policy.cooldown / Seconds(1), "cooldown-seconds", 300);
    expect(policy.rebalances, "rebalance", 1);
    expect(policy.gathers_leaders, "gather-leaders", 1);
  }

  void Move() {
    Grant(placement::MoveRequest{AnyGroup().value() + (script_.Chance(5) ? 1 : 0), AnyName(),
                                 AnyName()});
  }

  void Label() {
    placement::LabelRequest request{AnyName()};
    if (script_.Chance(50))
      request.zone = script_.OneOf<std::string>(
          {"", "a", "b-_.", "a b", std::string(63 + script_.Below(2), 'z')});
    if (script_.Chance(50)) request.drain = script_.Chance(50);
    Grant(request);
  }

  void AskForSplit() {
    const std::string key =
        script_.Chance(70) ? AnyKey() : std::string(script_.OneOf<size_t>({0, 128, 129}), 'k');
    const bool is_allowed = !key.empty() && key.size() <= 128;
    script_.Expect(system::AddSplitKeys(catalog_, {key, key}, change_).ok(), is_allowed);
    if (is_allowed) model_.split_keys.insert(key);
    Commit();
    if (script_.Chance(85)) return;
    std::set<std::string> bounds = model_.split_keys;
    for (const ranges::Partition& one : catalog_.partitions) bounds.insert(one.range.begin);
    const size_t wanted = 1024 + script_.Below(2);
    std::vector<std::string> keys;
    while (bounds.size() + keys.size() < wanted) keys.push_back(absl::StrCat(keys.size()));
    system::SystemChange discarded;
    script_.Expect(system::AddSplitKeys(catalog_, keys, discarded).ok(), wanted == 1024);
  }

  // The other steps are such as a planner with an outdated view may ask for.
  void RunPlanner() {
    placement::Round round = rounds_.Next(catalog_);
    while (script_.Chance(55)) {
      const planner::Step step{static_cast<planner::Step::Kind>(script_.Below(5)),
                               AnyGroup(),
                               AnyNodes(),
                               AnyMember().id,
                               AnyGroup(),
                               "\"any\"\xff"};
      round.split_keys.try_emplace(step.group, AnyKey());
      round.plan.steps.push_back(step);
    }
    system::LayoutChange change = BeginChange();
    std::set<GroupId> taken;
    for (const planner::Step& step : round.plan.steps) {
      const std::string& key = round.split_keys[step.group];
      script_.NoteRequest(placement::DescribeStep(step, {}), key);
      const absl::StatusCode expected = model_.Start(step, key, taken);
      script_.Expect(change.Start(step, key).raw_code(), static_cast<int>(expected));
    }
    system::PutRows(change.changed(), change_);
    Commit();
  }

  void AdvanceMoves() {
    for (auto& [id, group] : model_.groups) {
      if (!group.is_moving()) continue;
      placement::Arrival arrival{script_.Chance(90)};
      bool has_arrived = arrival.is_placed;
      for (const NodeId node : group.voters) {
        if (script_.Chance(80)) arrival.current.insert(node);
        has_arrived &= arrival.current.contains(node) || group.serving.empty() ||
                       std::ranges::count(group.serving, node) > 0;
      }
      has_arrived &= group.voters.empty() || arrival.current.size() > group.voters.size() / 2;
      arrival.current.insert(group.leaving.begin(), group.leaving.end());
      const placement::Place place = catalog_.layout.Of(id);
      script_.Expect(place.HasArrived(arrival), has_arrived);
      if (!has_arrived) continue;
      system::PutPlacement(id, place.Advanced(), change_);
      if (std::exchange(group.serving, group.voters) != group.voters) continue;
      group.leaving.clear();
      group.are_all_leaving = false;
    }
    Commit();
  }

  void FinishTransfer() {
    if (model_.transfers.empty()) return;
    const GroupId source = PickFrom(script_, model_.transfers).first;
    const auto [target, span] = model_.transfers.extract(source).mapped();
    ranges::Span& from = model_.groups.at(source).range;
    ranges::Span& to = model_.groups.at(target).range;
    from = from == span ? ranges::Span::None() : ranges::Span{from.begin, span.begin};
    if (to.is_empty()) to = span;
    to =
        to.begin < span.begin ? ranges::Span{to.begin, span.end} : ranges::Span{span.begin, to.end};
    for (const GroupId id : {source, target}) {
      CatalogModel::Group& group = model_.groups.at(id);
      group.epoch = group.range.is_empty() ? 1 : static_cast<uint64_t>(revision_);
      system::SetRange({id, group.range, group.epoch}, catalog_.IsAutomaticBound(group.range.begin),
                       change_);
    }
    change_.deletes.push_back(system::TransferKey(source));
    Commit();
  }

  void RetireSpare() {
    const GroupId id = AnyGroup();
    if (!model_.groups.at(id).range.is_empty() || model_.IsResizing(id) ||
        model_.members.removed.empty())
      return;
    const NodeId lost = PickFrom(script_, model_.members.removed).member.id;
    system::RetirePartition(id, {lost}, change_);
    model_.lost.insert(lost);
    model_.groups.erase(id);
    Commit();
  }

  void CorruptRow() {
    std::vector<system::SystemRow> rows = Rows();
    system::SystemRow& row = PickFrom(script_, rows);
    if (row.key == system::kCatalogKey || row.value.find("retired") != std::string::npos) return;
    if (row.value.empty() || (!row.key.starts_with(system::kConfigPrefix) && script_.Chance(20))) {
      row.key += '\\';
    } else if (!row.value.starts_with('{') || script_.Chance(20)) {
      row.value = script_.OneOf({"", "[]", "{"});
    } else {
      boost::json::value fields = boost::json::parse(row.value);
      boost::json::value& field = PickFrom(script_, fields.as_object()).value();
      if (field.is_bool()) return;
      field = boost::json::parse(script_.OneOf({"0", "null", "[1]", R"(["x"])"}));
      row.value = boost::json::serialize(fields);
    }
    script_.NoteRequest(row.key, row.value);
    script_.Require(absl::IsDataLoss(system::ParseCatalog(rows).status()),
                    "a malformed row is refused");
  }

 private:
  static constexpr Duration kLifetime = Seconds(7);

  GroupId AnyGroup() { return PickFrom(script_, model_.groups).first; }
  std::string AnyKey() { return system::RequestSource(script_.Below(SIZE_MAX)).Key({}); }

  const replica::Member& AnyMember() {
    if (model_.members.removed.empty() || script_.Chance(90)) return PickFrom(script_, members_);
    return PickFrom(script_, model_.members.removed).member;
  }

  std::string AnyName() {
    if (script_.Chance(3)) return std::string(100, 'x');
    return script_.Chance(30) ? AnyMember().name : absl::StrCat(absl::Hex(AnyMember().id.value()));
  }

  std::vector<NodeId> AnyNodes() {
    std::set<NodeId> nodes;
    for (int64_t i = 0; i < model_.factor(); ++i) nodes.insert(AnyMember().id);
    return {nodes.begin(), nodes.end()};
  }

  system::LayoutChange BeginChange() {
    return system::LayoutChange({catalog_, model_.members, voters_, revision_, change_});
  }

  template <typename Request>
  void Grant(const Request& request) {
    system::LayoutChange change = BeginChange();
    const absl::StatusCode expected = model_.Grant(request);
    script_.Expect(change.Grant(request).raw_code(), static_cast<int>(expected));
    system::PutRows(change.changed(), change_);
    Commit();
  }

  void Store(const std::string& name, int64_t value) {
    change_.puts.emplace_back(system::kConfigPrefix + name, absl::StrCat(value));
    model_.settings[name] = value;
    Commit();
  }

  std::vector<system::SystemRow> Rows() const {
    std::vector<system::SystemRow> rows;
    rows.reserve(rows_.size());
    for (const auto& [key, row] : rows_) rows.push_back(row);
    return rows;
  }

  void Commit() {
    change_.puts.emplace_back(system::kCatalogKey, "");
    ++revision_;
    for (const auto& [key, value] : change_.puts) {
      script_.Require(rows_[key].revision < revision_, "a transaction puts a key once");
      rows_[key] = {key, value, revision_};
    }
    for (const std::string& key : change_.deletes) rows_.erase(key);
    change_ = {};
    catalog_ = script_.ValueOf(system::ParseCatalog(Rows()));
    const std::string difference = model_.DifferenceFrom(catalog_);
    script_.Require(difference.empty(), "the model's " + difference);
    script_.Expect(catalog_.revision, revision_);
    const ranges::Descriptor newest = system::DescriptorOf(catalog_.groups.back()).value();
    script_.Require(newest.lifetime == kLifetime &&
                        newest.replicas.size() == catalog_.groups.back().voters.size(),
                    "a new partition has its parent's lifetime, and an id for each replica");
  }

  Script& script_;
  CatalogModel model_;
  std::vector<replica::Member>& members_ = model_.members.members;
  const std::vector<NodeId> voters_{NodeId(9)};
  PolledRound rounds_{script_, model_};
  std::map<std::string, system::SystemRow> rows_;
  int64_t revision_ = 1;
  system::SystemChange change_;
  system::Catalog catalog_;
};

// A system group that has only these rows.
struct StoredHolds final : replica::GroupClient {
  using GroupClient::GroupClient;

  absl::StatusOr<std::string> Query(Fiber&, std::string request, replica::Consistency consistency,
                                    MonoTime) override {
    const auto range = Parse<pb::RangeRequest>(request.substr(1));
    pb::RangeResponse response;
    for (const auto& [key, value] : rows) {
      // A stale read may miss any hold.
      if (consistency != replica::Consistency::kLinearizable) break;
      if (key < range.key() || key >= range.range_end()) continue;
      response.add_kvs()->set_key(key);
      response.mutable_kvs()->rbegin()->set_value(value);
    }
    return kv::EncodeResponse(response);
  }

  std::map<std::string, std::string> rows;
};

// Few stamps, so that holds often begin or expire exactly at the horizon.
void CheckKeptHistory(Script& script) {
  using enum system::KeptHolds;
  replica::ShardDirectory shards(1);
  StoredHolds group(script.environment(), shards, system::kSystemGroup);
  const ranges::Stamp horizon = script.Between(4, 8);
  std::map<system::KeptHolds, ranges::Stamp> kept = {{kAll, horizon}, {kOfBackups, horizon}};
  for (int64_t left = script.Between(0, 5); left > 0; --left) {
    const std::string kind = script.OneOf({"00", "named/", "named/backup-"});
    const std::string owner =
        kind == "00" ? "" : script.OneOf<const char*>({"", "75", system::HoldRow::kWriters});
    const ranges::Stamp stamp = script.Between(1, 9);
    const ranges::Stamp expires = horizon + script.Between(-1, 2);
    group.rows[absl::StrCat("_/holds/", kind, left)] =
        absl::StrCat(stamp, " ", expires, owner.empty() ? "" : " ", owner);
    if (expires < horizon) continue;
    const auto keep = [&](system::KeptHolds holds) {
      ranges::Stamp& oldest = kept.try_emplace(holds, horizon).first->second;
      oldest = std::min(oldest, stamp);
    };
    keep(kAll);
    if (kind == "named/backup-") keep(kOfBackups);
    if (owner == system::HoldRow::kWriters) keep(kOfWriters);
  }
  kept.try_emplace(kOfWriters, kept[kAll]);
  script.NoteRequest("holds", absl::StrJoin(group.rows, ", ", absl::PairFormatter("=")));
  for (const auto& [holds, oldest] : kept)
    script.Expect(script.ValueOf(system::LowerToHolds(script.fiber(), group, horizon, holds)),
                  oldest);
}

}  // namespace

void RunCatalogEpisode(Script& script) {
  using Self = CatalogEpisode;
  Self episode(script);
  RunSteps(script, episode, 200,
           {{"planner", 16, &Self::RunPlanner},
            {"advance", 20, &Self::AdvanceMoves},
            {"finish", 12, &Self::FinishTransfer},
            {"move", 12, &Self::Move},
            {"label", 8, &Self::Label},
            {"split", 3, &Self::AskForSplit},
            {"setting", 8, &Self::ChangeSetting},
            {"new member", 2, &Self::AddMember},
            {"removal", 2, &Self::RemoveMember},
            {"retire", 4, &Self::RetireSpare},
            {"corrupt row", 8, &Self::CorruptRow}});
  for (int left = 50; left > 0; --left) CheckKeptHistory(script);
}

}  // namespace lockstep::mixed
