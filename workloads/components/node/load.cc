// The report behind `lockstep top`, against exact sums of generated requests.
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/telemetry/load_report.h"
#include "framework/telemetry/top.pb.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class LoadTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    logs_.try_emplace(GroupId(1), time_).first->second.Note(counters_);
    Steps(10, [this] {
      refusal_rarity_ = Pick({1, 2, 4, 50});
      for (uint64_t threads = Below(3); threads > 0; --threads) AddTally();
      time_ = time_ + Seconds(10);
      CheckReport();
      CheckHistory();
      log().BeginSlice(time_);
      slices_.emplace_front();
    });
    for (int i = 0; i < 361; ++i) log().BeginSlice(time_ = time_ + Seconds(10));
    Equal("the points and slow requests after an hour",
          Text(log().points().size(), " ", log().slow().size()), "361 0");
  }

 private:
  using Sums = std::array<uint64_t, 4>;  // requests, bytes, microseconds and failures
  using Table = std::map<std::string, Sums>;

  struct Request final {
    std::string client;  // a user's name begins with 'u'
    std::string method;
    Sums sums;
    bool is_poll;
    std::vector<std::string> prefixes{};
  };

  telemetry::LoadLog& log() { return logs_.at(GroupId(1)); }
  static void Add(const Sums& more, Sums& sums) {
    std::ranges::transform(sums, more, sums.begin(), std::plus());
  }
  static Sums SumsOf(const adminpb::TopRow& row) {
    return {row.requests(), row.size(), row.micros(), row.failures()};
  }
  std::string Name(const char* start) { return Text(start, Below(OneIn(4) ? 2 : names_)); }

  std::string DrawKey(std::vector<std::string>& prefixes) {
    if (OneIn(4)) {
      const auto [key, prefix] = Pick<std::pair<std::string, std::string>>(
          {{"user17", "user"},
           {"17", "1"},
           {"a b", "a"},
           {{'\0'}, ""},
           {std::string(99, 'w') + "/", std::string(32, 'w')}});
      prefixes = {prefix};
      return key;
    }
    std::string key = PickText({"", "/"});
    for (uint64_t depth = 1 + Below(4); depth > 0; --depth) {
      key += Name("k");
      key += Pick({'/', ':'});
      if (prefixes.size() < 3) prefixes.push_back(key);
    }
    return key + "x";
  }

  void AddTally() {
    telemetry::LoadMeter meter;
    for (uint64_t left = OneIn(2) ? Below(12) : Below(names_ + 30); left > 0; --left) {
      Request one{Name(Pick({"u", "a"})),
                  PickText({"Get", "Put"}),
                  {1, Below(OneIn(50) ? 90'000 : 100), Below(uint64_t{1} << Below(30)),
                   OneIn(refusal_rarity_)},
                  OneIn(8)};
      const std::string key = OneIn(5) ? "" : DrawKey(one.prefixes);
      meter.Add({one.method, one.client,
                 one.client[0] == 'u' ? telemetry::kUserName : telemetry::kAddressName,
                 key.empty() ? std::nullopt : std::optional<std::string_view>(key),
                 telemetry::kKeyName, one.sums[1], Microseconds(static_cast<int64_t>(one.sums[2])),
                 one.sums[3] > 0, one.sums[3] > 0, one.is_poll});
      slices_.front().push_back(one);
      if (!OneIn(8)) continue;
      slow_.push_back({time_, one.sums[2], one.sums[1], one.method, "host",
                       one.client[0] == 'u' ? "u" + one.client : "", key.empty() ? "" : "k" + key,
                       "OK", "fsync"});
      meter.AddSlow(slow_.back());
      if (slow_.size() > 64) slow_.pop_front();
    }
    log().Add(meter.Take());
  }

  void CheckTable(const adminpb::TopTable& table, const Table& truth) {
    Table shown;
    for (const adminpb::TopRow& row : table.rows()) {
      Expect("a row is real and visible", truth.contains(row.name()), row.name());
      shown[row.name()] = SumsOf(row);
    }
    Expect("a table is bounded", shown.size() <= 150);
    const Sums error = SumsOf(table.error());
    for (const auto& [name, sums] : truth) {
      for (size_t i = 0; i < 3; ++i)
        Expect("a row is within the stated error",
               shown[name][i] <= sums[i] && sums[i] <= shown[name][i] + error[i], name);
    }
    for (size_t i = 0; i < 3; ++i) Expect("the stated error is small", error[i] <= all_[i] / 5);
    if (names_ == 2 && truth.size() < 10) Expect("a small table is exact", shown == truth);
  }

  void CheckReport() {
    const int64_t seconds = Between(1, 60);
    const size_t count = std::min(slices_.size(), static_cast<size_t>(seconds + 9) / 10);
    const bool is_user = OneIn(3);
    const auto may_read = [&](std::string_view key) { return !is_user || !key.starts_with('/'); };
    std::map<std::string, Table> truth;
    std::vector<uint64_t> latencies;
    all_ = {};
    for (size_t slice = 0; slice < count; ++slice) {
      for (const Request& one : slices_[slice]) {
        Add(one.sums, all_);
        if (is_user && one.client != "u1") continue;
        Add(one.sums, truth["clients"][one.client]);
        Add(one.sums, truth["methods"][one.method]);
        for (const std::string& prefix : one.prefixes)
          Add(one.sums, truth[may_read(prefix) ? "prefixes" : "hidden"][prefix]);
        if (!is_user && !one.is_poll) AddLatency(one.sums[2], latencies);
      }
    }
    telemetry::LoadViewer viewer;
    if (is_user)
      viewer = {"u1",
                [&](telemetry::NameKind, std::string_view key, bool) { return may_read(key); }};
    adminpb::TopResponse top;
    Expect("the report parses",
           top.ParseFromString(ReportLoad(log(), Seconds(seconds), time_, viewer) +
                               ReportKeyspaces(logs_, Seconds(seconds), time_)));
    Equal("the window and its viewer", Text(top.window_ms(), top.only_user()),
          Text(count * 10'000, is_user ? "u1" : ""));
    Equal("the latencies", absl::StrJoin(top.latencies(), " "), absl::StrJoin(latencies, " "));
    if (!is_user) Expect("the total is exact", SumsOf(top.total()) == all_);
    CheckTable(top.clients(), truth["clients"]);
    CheckTable(top.methods(), truth["methods"]);
    CheckTable(top.prefixes(), truth["prefixes"]);
    CheckTable(top.keyspaces(), all_[0] == 0 ? Table() : Table{{"group 1", all_}});
    for (const adminpb::TopRow& row : top.clients().rows())
      Expect("a user is marked", row.is_user() == (row.name()[0] == 'u'));
    CheckSlow(top, is_user);
  }

  static void AddLatency(uint64_t micros, std::vector<uint64_t>& latencies) {
    size_t bucket = 0;
    while (bucket < 23 && micros >= uint64_t{16} << bucket) ++bucket;
    latencies.resize(std::max(latencies.size(), bucket + 1));
    ++latencies[bucket];
  }

  void CheckSlow(const adminpb::TopResponse& top, bool is_user) {
    const auto tail = [](const std::string& name) { return name.substr(name.empty() ? 0 : 1); };
    std::string got;
    std::string wanted;
    for (const auto& one : top.slow())
      got += Text(one.age_ms(), one.method(), one.micros(), one.address(), one.size(), one.user(),
                  one.code(), one.key(), one.stage());
    for (const telemetry::SlowRequest& one : slow_) {
      if (is_user && one.user != "uu1") continue;
      wanted += Text((time_ - one.end) / Milliseconds(1), one.method, one.micros, "host", one.bytes,
                     tail(one.user), "OK",
                     is_user && one.key.starts_with("k/") ? "" : tail(one.key), "fsync");
    }
    Equal("the slow requests", got, wanted);
  }

  void CheckHistory() {
    const telemetry::MemberCounters before = counters_;
    counters_ = {before.commits.value_or(0) + 3, OneIn(4) ? 0 : before.fsyncs + 5,
                 before.fsync_micros + 7};
    if (OneIn(4)) counters_.commits.reset();
    log().Note(counters_);
    adminpb::TopResponse top;
    Expect("the history has each slice", top.ParseFromString(ReportHistory(log(), time_)) &&
                                             top.history_size() == std::ssize(slices_));
    Equal("a point's counters",
          Text(top.history(0).commits(), top.history(0).fsyncs(), top.history(0).fsync_micros()),
          Text(before.commits && counters_.commits ? 3 : 0, counters_.fsyncs > 0 ? 5 : 0, 7));
    bool keeps_refusing = slices_.size() >= 3;
    for (int i = 0; i < top.history_size(); ++i) {
      Sums sums{};
      for (const Request& one : slices_[i]) Add(one.is_poll ? Sums() : one.sums, sums);
      const adminpb::TopPoint& point = top.history(i);
      Equal("a point's traffic", Text(point.age_ms(), " ", point.requests(), " ", point.size()),
            Text(10'000 * (i + 1), " ", sums[0], " ", sums[1]));
      if (i < 3) keeps_refusing &= 4 * sums[3] >= sums[0] && (i == 0 || sums[3] >= 5);
    }
    Equal("whether the port keeps refusing", log().KeepsRefusing(), keeps_refusing);
  }

  const uint64_t names_ = Pick({2, 60, 900});
  uint64_t refusal_rarity_ = 1;
  MonoTime time_;
  telemetry::MemberCounters counters_;
  std::map<GroupId, telemetry::LoadLog> logs_;
  std::deque<std::vector<Request>> slices_{1};  // the newest first
  std::deque<telemetry::SlowRequest> slow_;
  Sums all_{};  // of the window
};

}  // namespace

void TryLoad(const Setup& setup) { LoadTrial(setup).Run(); }

}  // namespace lockstep::components
