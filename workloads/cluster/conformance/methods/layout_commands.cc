// Splits, merges, moves and load against a model of the layout. Explain, Status, Top and the
// metrics of every node must agree with it.
#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/telemetry/options.h"
#include "framework/telemetry/top.pb.h"
#include "lockstep/partitions.h"
#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

// Each partition has one replica, on one of two nodes. No key is written twice.
class LayoutCommands final {
 public:
  explicit LayoutCommands(ServedCluster& cluster) : cluster_(cluster) {
    api_.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
      options.telemetry = std::make_shared<telemetry::Options>();
    };
    api_.Start(2);
    Set("replication-factor", 1);
    for (const char* name : {"rebalance", "split-bytes", "split-requests"}) Set(name, 0);
    cluster.Now();
    Settle();
    moves_ = Sum("moves_total");
    Write();
  }

  void Write() {
    const auto write = [&](Fiber& fiber, ranges::Client& client) {
      std::vector<ranges::Write> writes;
      for (int64_t left = api_.Between(1, 8); left > 0; --left) {
        const std::string key = absl::StrCat(AnyBound(), rows_.size());
        writes.push_back({.key = key, .value = rows_[key] = std::string(kValueBytes, 'v')});
      }
      return client.Apply(fiber, writes).status();
    };
    PartitionClient misdirected(api_.environment(), {.client = {.endpoints = {"ftp://n1"}}});
    api_.Require(absl::IsInvalidArgument(misdirected.Use(api_.fiber(), write)),
                 "bad options fail every use");
    api_.ExpectOk(client_.Use(api_.fiber(), write));
    Check();
  }

  void SplitOrMerge() {
    std::string key = AnyBound();
    if (bounds_.size() > 1 && (bounds_.size() > 2 || api_.Chance(50)))
      key = std::max(PickFrom(api_, bounds_), *++bounds_.begin());
    const bool splits = bounds_.insert(key).second;
    if (!splits) bounds_.erase(key);
    cluster_.Expect(splits ? "Split" : "Merge", Strings(key));
    ++(splits ? splits_ : merges_);
    Settle();
    moves_ = Sum("moves_total");  // a split may move a spare
    Check();
  }

  void Move() {
    const Partition chosen = Find(AnyBound());
    const uint64_t target = 3 - chosen.replicas(0);
    admin::v1::MoveRequest request;
    request.set_partition(chosen.id());
    request.set_from(absl::StrCat("n", chosen.replicas(0)));
    request.set_to(absl::StrCat("n", target));
    cluster_.Expect("Move", request);
    ++moves_;
    api_.Sleep(Milliseconds(100));
    api_.Expect(Metrics(api_.node).at("changes_in_progress"), 1);
    Check();
    api_.Require(Find(chosen.begin()).replicas(0) == target, "the partition is on the target");
  }

  // The reported load follows the requests up and down.
  void Load() {
    const std::string key = AnyBound();
    const int64_t rate = api_.Between(30, 60);
    const int64_t calls = 3 * rate;
    ranges::v1::ReadRequest read;
    read.add_keys(key);
    const int64_t before = Metrics(api_.node).at("remote_calls_total");
    const MonoTime began = api_.fiber().now();
    for (int64_t sent = 1; sent <= calls; ++sent) {
      cluster_.Expect(ranges::kReadMethod, read);
      api_.Sleep(std::max(Duration(0), began + Seconds(sent) / rate - api_.fiber().now()));
    }
    view_ = cluster_.AwaitRest();
    const auto load = static_cast<int64_t>(Find(key).requests_per_second());
    api_.Require(load > rate * 2 / 3 && load < rate * 4 / 3,
                 absl::StrCat("a load of ", rate, ", not ", load));
    api_.Expect(Metrics(api_.node).at("remote_calls_total") - before >= calls,
                Find(key).replicas(0) != api_.node);
    api_.Sleep(Seconds(1));
    Settle();
    api_.Require(Find(key).requests_per_second() == 0, "no load without requests");
  }

  // Each method tells Top its first key.
  void AskTop() {
    const std::string prefix = absl::StrCat("top", api_.Below(SIZE_MAX), ":");
    const std::string key = prefix + "k";
    // A message that has only this field.
    const auto in = [](int field, const std::string& bytes) {
      return std::string{static_cast<char>(8 * field + 2), static_cast<char>(bytes.size())} + bytes;
    };
    const std::string plain = in(1, key);
    const std::string kv = "/etcdserverpb.KV/";
    ranges::v1::ReadRequest point, range;
    point.add_keys(key);
    range.add_ranges()->mutable_range()->set_begin(key);
    ranges::v1::ScanRequest scan;
    *scan.mutable_range() = range.ranges(0).range();
    ranges::v1::ChangesRequest changes;
    *changes.mutable_range() = scan.range();
    ranges::v1::CommitRequest commit;
    commit.add_writes()->set_key(key);
    commit.set_transaction_id("refused");
    const std::pair<std::string, std::string> calls[] = {
        {kv + "Range", plain},
        {kv + "RangeStream", plain},
        {kv + "Put", plain},
        {kv + "DeleteRange", plain},
        {kv + "Txn", in(1, in(3, key))},
        {kv + "Txn", in(2, in(1, plain))},
        {kv + "Txn", in(2, in(3, plain))},
        {kv + "Txn", in(2, in(4, in(2, in(2, plain))))},
        {"/v3lockpb.Lock/Lock", plain},
        {ranges::kReadMethod, point.SerializeAsString()},
        {ranges::kReadMethod, range.SerializeAsString()},
        {ranges::kScanMethod, scan.SerializeAsString()},
        {ranges::kChangesMethod, changes.SerializeAsString()},
        {ranges::kCommitMethod, commit.SerializeAsString()}};
    std::map<bool, uint64_t> sent, counted;  // by whether it is of the partitions
    for (const auto& [method, request] : calls) {
      api_.NoteRequest(method, request);
      static_cast<void>(api_.Channel(api_.node).Call(api_.fiber(), method, request,
                                                     {api_.fiber().now() + api_.timeout}));
      ++sent[method.starts_with("/lockstep.")];
    }
    const auto top = cluster_.Ask<adminpb::TopResponse>(replica::kTopMethod);
    for (const adminpb::TopRow& row : top.prefixes().rows())
      counted[row.is_partitions()] += row.name() == prefix ? row.requests() : 0;
    for (const auto& [kind, count] : sent)
      api_.Require(
          counted[kind] <= count && counted[kind] + top.prefixes().error().requests() >= count,
          absl::StrCat(count, " requests for the prefix, not ", counted[kind]));
  }

  // The quota counts what the node stores, also if that was written before the quota was set.
  void SetQuota() {
    constexpr int64_t kStoredBytes = 40'000;
    const std::string& last = *bounds_.rbegin();
    api_.node = Find(last).replicas(0);
    // No compression shrinks it.
    std::string value(kStoredBytes, ' ');
    for (char& byte : value) byte = static_cast<char>(api_.Below(256));
    api_.Expect(cluster_.Put(last + "~large", value).code, 0);
    for (const int64_t quota : {kStoredBytes / 2, kStoredBytes * 1000}) {
      Set("quota-bytes", quota);
      api_.Sleep(Milliseconds(500));
      api_.Expect(cluster_.Put(last + "~small", "v").code,
                  quota < kStoredBytes ? static_cast<int>(edge::GrpcCode::kResourceExhausted) : 0);
    }
  }

 private:
  using Partition = admin::v1::ExplainResponse::Partition;
  static constexpr uint64_t kValueBytes = 500;
  static constexpr uint64_t kRowOverheadMax = 100;

  std::string AnyBound() { return absl::StrCat(api_.Below(10)); }

  void Set(const std::string& name, int64_t value) {
    cluster_.Expect("SetConfig", Strings("partitions/" + name, absl::StrCat(value)));
  }

  // Also waits for the next measurements.
  void Settle() {
    cluster_.AwaitRest();
    api_.Sleep(Seconds(1));
    view_ = cluster_.AwaitRest();
  }

  static bool Has(const Partition& one, const std::string& key) {
    return !one.is_spare() && key >= one.begin() && (one.end().empty() || key < one.end());
  }

  const Partition& Find(const std::string& key) {
    const auto found =
        std::ranges::find_if(view_.partitions(), [&](const auto& one) { return Has(one, key); });
    api_.Require(found != view_.partitions().end(), "a partition for every key");
    return *found;
  }

  // Those of the partitions, without their prefix.
  std::map<std::string, int64_t> Metrics(size_t node) {
    const size_t own = std::exchange(api_.node, node);
    const std::string page = api_.Http("GET", "/metrics").body;
    api_.node = own;
    std::map<std::string, int64_t> values;
    for (absl::string_view line : absl::StrSplit(page, '\n')) {
      if (!absl::ConsumePrefix(&line, "lockstep_ranges_")) continue;
      const std::pair<std::string, std::string> words = absl::StrSplit(line, ' ');
      values[words.first] = std::stoll(words.second);
    }
    return values;
  }

  int64_t Sum(const std::string& name) {
    const int64_t first = Metrics(1).at(name);
    return first + Metrics(2).at(name);
  }

  void Check() {
    api_.node = 1 + api_.Below(2);
    Settle();
    const auto status = cluster_.Ask<admin::v1::StatusResponse>("Status");
    for (const std::string& bound : bounds_) {
      api_.Require(Find(bound).begin() == bound, "a partition begins at " + bound);
      CheckPartition(Find(bound), status);
    }
    for (const auto& node : view_.nodes())
      api_.Require(node.name() == absl::StrCat("n", node.id()) && node.silent_ms() == 0 &&
                       node.free_bytes() > 0,
                   "a healthy node");
    CheckMetrics();
    api_.Require(cluster_.Scan() == rows_, "the model's rows");
  }

  void CheckPartition(const Partition& one, const admin::v1::StatusResponse& status) {
    const auto rows = static_cast<uint64_t>(
        std::ranges::count_if(rows_, [&](const auto& row) { return Has(one, row.first); }));
    api_.Require(
        one.bytes() >= rows * kValueBytes && one.bytes() <= rows * (kValueBytes + kRowOverheadMax),
        absl::StrCat("the size of ", rows, " rows, not ", one.bytes()));
    api_.Require(one.replicas_size() == 1 && one.leader() == one.replicas(0) &&
                     one.leaving().empty() && one.activity().empty(),
                 "a partition at rest");
    const auto group =
        std::ranges::find(status.groups(), one.id(), &admin::v1::StatusResponse::Group::id);
    api_.Require(group != status.groups().end() && group->begin() == one.begin() &&
                     group->end() == one.end() && group->leader() == one.leader() &&
                     std::ranges::equal(group->voters(), one.replicas()) &&
                     std::ranges::equal(group->nodes(), one.replicas()),
                 "Status and Explain agree");
    api_.Require(
        group->problem().empty() && group->applied() > 0 && group->bytes() >= rows * kValueBytes,
        "the status of a healthy partition");
  }

  void CheckMetrics() {
    std::map<std::string, int64_t> sums;
    for (size_t node = 1; node <= 2; ++node) {
      const auto values = Metrics(node);
      api_.Expect(values.at("partitions"), std::ssize(bounds_));
      api_.Expect(values.at("local_partitions"),
                  std::ranges::count_if(
                      bounds_, [&](const auto& bound) { return Find(bound).replicas(0) == node; }));
      for (const auto& [name, value] : values) sums[name] += value;
    }
    api_.Expect(sums.at("splits_total"), splits_);
    api_.Expect(sums.at("merges_total"), merges_);
    api_.Expect(sums.at("moves_total"), moves_);
    for (const char* name : {"cancelled_transfers_total", "changes_in_progress",
                             "partitions_without_leader", "open_locks"})
      api_.Require(sums.at(name) == 0, absl::StrCat(name, " is 0"));
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  PartitionClient client_{api_.environment(), {.client = {.endpoints = {"n1:2379", "n2:2379"}}}};
  admin::v1::ExplainResponse view_;
  std::set<std::string> bounds_ = {""};
  ServedCluster::Rows rows_;
  int64_t splits_ = 0;
  int64_t merges_ = 0;
  int64_t moves_ = 0;
};

}  // namespace

void RunLayoutCommands(ServedCluster& cluster) {
  using Self = LayoutCommands;
  Self script(cluster);
  RunSteps(cluster.api, script, 8,
           {{"write", 3, &Self::Write},
            {"resize", 4, &Self::SplitOrMerge},
            {"move", 2, &Self::Move},
            {"load", 1, &Self::Load}});
  script.AskTop();
  script.SetQuota();
}

}  // namespace lockstep::mixed
