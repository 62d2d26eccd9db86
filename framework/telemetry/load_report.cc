#include "framework/telemetry/load_report.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/varint.h"
#include "framework/edge/grpc/proto_writer.h"

namespace lockstep::telemetry {
namespace {

uint64_t WholeMillis(Duration time) {
  return static_cast<uint64_t>(std::max<int64_t>(0, time / Milliseconds(1)));
}

// `name` begins with its NameKind, or is empty.
std::string EncodeRow(std::string_view name, const Load& load) {
  edge::ProtoWriter row;
  if (!name.empty()) {
    row.Nested(1, name.substr(1));
    if (name[0] == kUserName || name[0] == kCutUserName) row.Number(2, 1);
    if (name[0] == kPartitionKeyName) row.Number(3, 1);
  }
  row.Number(4, load.requests);
  row.Number(5, load.bytes);
  row.Number(6, load.micros);
  row.Number(7, load.failures);
  row.Number(8, load.slowest_micros);
  return row.bytes();
}

std::string PackLatencies(const Latencies& latencies) {
  std::string packed;
  for (const uint32_t count : latencies) base::AppendVarint(count, packed);
  packed.erase(packed.find_last_not_of('\0') + 1);
  return packed;
}

// The sum of several sketches.
struct Ranking final {
  std::map<std::string, Load> rows;
  Weights error{};

  // Takes the names that begin with `tag`, without it, if their kind is one of `kinds`.
  void Add(const HeavyHitters& sketch, std::string_view tag = {}, std::string_view kinds = {}) {
    for (const HeavyHitters::Entry& entry : sketch.entries()) {
      if (!entry.name.starts_with(tag)) continue;
      if (!kinds.empty() && kinds.find(entry.name[tag.size()]) == std::string_view::npos) continue;
      rows[entry.name.substr(tag.size())].Add(entry.load);
    }
    for (size_t i = 0; i < error.size(); ++i) error[i] += sketch.error()[i];
  }

  // A row that is left out here may be listed by another member, whose sum then lacks it.
  void KeepHeaviest() {
    if (rows.size() <= kReportedRows) return;
    std::vector<decltype(rows)::const_iterator> order;
    for (auto row = rows.begin(); row != rows.end(); ++row) order.emplace_back(row);
    std::map<std::string, Load> kept;
    for (size_t i = 0; i < error.size(); ++i) {
      std::ranges::stable_sort(order, std::greater<>(),
                               [i](auto row) { return row->second.weights()[i]; });
      for (size_t rank = 0; rank < kReportedRows; ++rank) kept.insert(*order[rank]);
    }
    Weights left_out{};
    for (const auto& [name, load] : rows) {
      if (kept.contains(name)) continue;
      for (size_t i = 0; i < error.size(); ++i)
        left_out[i] = std::max(left_out[i], load.weights()[i]);
    }
    for (size_t i = 0; i < error.size(); ++i) error[i] += left_out[i];
    rows = std::move(kept);
  }

  std::string Encode() const {
    edge::ProtoWriter table;
    for (const auto& [name, load] : rows) table.Nested(1, EncodeRow(name, load));
    table.Nested(2, EncodeRow("", {error[0], error[1], error[2]}));
    return table.bytes();
  }
};

struct Rankings final {
  Load total;
  Traffic traffic;
  Ranking clients;
  Ranking methods;
  Ranking prefixes;
};

Rankings RankAll(const LoadLog::Window& window) {
  Rankings all;
  all.total = window.Total();
  std::array<Ranking, kPrefixDepthMax> by_depth;
  for (const Tally* const tally : window.tallies) {
    all.traffic.Add(tally->traffic);
    all.clients.Add(tally->clients);
    all.methods.Add(tally->methods);
    for (size_t i = 0; i < by_depth.size(); ++i) by_depth[i].Add(tally->prefixes[i]);
  }
  for (Ranking& depth : by_depth) {
    all.prefixes.rows.merge(depth.rows);
    for (size_t i = 0; i < depth.error.size(); ++i)
      all.prefixes.error[i] = std::max(all.prefixes.error[i], depth.error[i]);
  }
  return all;
}

Rankings RankOwn(const LoadLog::Window& window, const std::string& user) {
  constexpr char kMethodKinds[] = {kMethodName, '\0'};
  constexpr char kKeyKinds[] = {kKeyName, kPartitionKeyName, '\0'};
  Rankings own;
  const std::string tag = OwnerTag(user);
  for (const Tally* const tally : window.tallies) {
    own.clients.Add(tally->clients);
    own.methods.Add(tally->by_user, tag, kMethodKinds);
    own.prefixes.Add(tally->by_user, tag, kKeyKinds);
  }
  const std::string name = static_cast<char>(kUserName) + user;
  std::erase_if(own.clients.rows, [&](const auto& row) { return row.first != name; });
  for (const auto& [client, load] : own.clients.rows) own.total.Add(load);
  return own;
}

bool MayRead(const LoadViewer& viewer, std::string_view name, bool is_prefix) {
  return !viewer.user || viewer.may_read(static_cast<NameKind>(name[0]), name.substr(1), is_prefix);
}

std::string EncodeSlow(const SlowRequest& request, MonoTime now, const LoadViewer& viewer) {
  edge::ProtoWriter slow;
  slow.Number(1, WholeMillis(now - request.end));
  slow.Number(2, request.micros);
  slow.Number(3, request.bytes);
  slow.Nested(4, request.method);
  slow.Nested(5, request.address);
  if (!request.user.empty()) slow.Nested(6, std::string_view(request.user).substr(1));
  if (!request.key.empty() && MayRead(viewer, request.key, /*is_prefix=*/false))
    slow.Nested(7, std::string_view(request.key).substr(1));
  slow.Text(8, request.code);
  slow.Text(9, request.stage);
  return slow.bytes();
}

}  // namespace

std::string ReportLoad(const LoadLog& log, Duration window, MonoTime now,
                       const LoadViewer& viewer) {
  const LoadLog::Window last = log.Last(window, now);
  Rankings rankings = viewer.user ? RankOwn(last, *viewer.user) : RankAll(last);
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): may_read suspends
  const std::vector<SlowRequest> slow = log.slow();
  for (Ranking* const one : {&rankings.clients, &rankings.methods, &rankings.prefixes})
    one->KeepHeaviest();
  std::erase_if(rankings.prefixes.rows,
                [&](const auto& row) { return !MayRead(viewer, row.first, /*is_prefix=*/true); });
  edge::ProtoWriter report;
  if (viewer.user) report.Nested(2, *viewer.user);
  report.Number(3, WholeMillis(last.length));
  report.Nested(4, EncodeRow("", rankings.total));
  report.Nested(5, PackLatencies(rankings.traffic.latencies));
  report.Nested(6, rankings.clients.Encode());
  report.Nested(7, rankings.methods.Encode());
  report.Nested(8, rankings.prefixes.Encode());
  for (const SlowRequest& request : slow) {
    if (!viewer.user || request.user == static_cast<char>(kUserName) + *viewer.user)
      report.Nested(10, EncodeSlow(request, now, viewer));
  }
  return report.bytes();
}

std::string ReportKeyspaces(const std::map<GroupId, LoadLog>& logs, Duration window, MonoTime now) {
  Ranking keyspaces;
  for (const auto& [group, log] : logs) {
    const Load total = log.Last(window, now).Total();
    if (total.is_empty()) continue;
    const std::string name =
        log.name().empty() ? absl::StrCat("group ", group.value()) : log.name();
    keyspaces.rows[static_cast<char>(kKeyName) + name].Add(total);
  }
  keyspaces.KeepHeaviest();
  edge::ProtoWriter report;
  report.Nested(9, keyspaces.Encode());
  return report.bytes();
}

std::string ReportHistory(const LoadLog& log, MonoTime now) {
  edge::ProtoWriter report;
  for (const LoadLog::Point& point : log.points()) {
    edge::ProtoWriter one;
    one.Number(1, WholeMillis(now - point.begin));
    one.Number(2, point.traffic.requests);
    one.Number(3, point.traffic.bytes);
    one.Nested(4, PackLatencies(point.traffic.latencies));
    one.Number(5, point.commits);
    one.Number(6, point.fsyncs);
    one.Number(7, point.fsync_micros);
    report.Nested(11, one.bytes());
  }
  return report.bytes();
}

}  // namespace lockstep::telemetry
