#include "cli/console/load_survey.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/console/cluster_api.h"
#include "framework/base/status_macros.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/telemetry/top.pb.h"
#include "server/admin/admin.pb.h"

namespace lockstep::console {
namespace {

using Row = LoadSurvey::Row;

constexpr auto kPointMs = static_cast<uint64_t>(telemetry::kLoadSlice / Milliseconds(1));
constexpr uint64_t kPointsMax = telemetry::kLoadHistory / telemetry::kLoadSlice;

std::string EscapeName(absl::string_view bytes) {
  std::string text;
  for (const unsigned char byte : bytes) {
    if (byte < ' ' || byte > '~') {
      absl::StrAppend(&text, "\\x", absl::Hex(byte, absl::kZeroPad2));
    } else {
      text.append(byte == '\\' ? 2 : 1, static_cast<char>(byte));
    }
  }
  return text;
}

// A member that has only just started would show any rate.
double PerSecond(uint64_t count, uint64_t ms) {
  return 1000.0 * static_cast<double>(count) / static_cast<double>(std::max<uint64_t>(ms, 1000));
}

struct TopAnswers final {
  std::vector<LoadSurvey::Member> members;
  std::vector<std::pair<std::string, adminpb::TopResponse>> responses;  // with the member's name
};

absl::StatusOr<adminpb::TopResponse> AskTop(Fiber& fiber, Cluster::Node& node,
                                            const std::string& request) {
  // Before the first survey, the status has no message.
  if (!node.status.status().message().empty()) return node.status.status();
  const absl::StatusOr<std::string> bytes = node.Ask(fiber, replica::kTopMethod, request);
  if (absl::IsUnimplemented(bytes.status()))
    return absl::UnimplementedError("it runs a release before 0.5.0, or is not Lockstep");
  RETURN_IF_ERROR(bytes.status());
  adminpb::TopResponse response;
  if (!response.ParseFromString(*bytes)) return absl::InternalError("its response is malformed");
  return response;
}

// 0 if the node is no known member.
uint64_t MemberIdOf(const Cluster::Node& node, const adminpb::MemberListResponse& list) {
  adminpb::StatusResponse status;
  if (node.status.ok() && status.ParseFromString(*node.status)) return status.header().member_id();
  for (const adminpb::Member& member : list.members()) {
    for (const std::string& url : member.clienturls()) {
      if (url == node.endpoint() || url.ends_with("/" + node.endpoint())) return member.id();
    }
  }
  return 0;
}

absl::StatusOr<TopAnswers> AskAllMembers(Fiber& fiber, Cluster& cluster,
                                         const std::string& request) {
  struct Asked final {
    uint64_t id;
    std::string endpoint;
    absl::StatusOr<adminpb::TopResponse> response;
  };
  adminpb::MemberListResponse list;
  if (!list.ParseFromString(cluster.members())) list.Clear();
  std::vector<Asked> asked;
  cluster.ForEachNode(fiber, [&](Fiber& own, Cluster::Node& node) {
    auto response = AskTop(own, node, request);
    const uint64_t id = response.ok() ? response->member_id() : MemberIdOf(node, list);
    asked.push_back({id, node.endpoint(), std::move(response)});
  });
  std::map<uint64_t, std::string> names;
  for (const adminpb::Member& member : list.members()) {
    names[member.id()] =
        member.name().empty() ? absl::StrCat(absl::Hex(member.id())) : EscapeName(member.name());
    asked.push_back({member.id(), "",
                     absl::UnavailableError("it advertises no usable client URL: add its address "
                                            "to --endpoints")});
  }
  // Several endpoints may lead to one member, whose best answer counts.
  std::stable_partition(asked.begin(), asked.end(),
                        [](const Asked& one) { return one.response.ok(); });
  TopAnswers answers;
  absl::Status failure;
  std::set<uint64_t> seen;
  for (Asked& one : asked) {
    if (one.id != 0 && !seen.insert(one.id).second) continue;
    const std::string endpoint = EscapeName(one.endpoint);
    const std::string name = names.contains(one.id) ? names[one.id] : endpoint;
    const absl::Status& status = one.response.status();
    answers.members.push_back({name, endpoint, EscapeName(status.message())});
    if (one.response.ok()) {
      answers.responses.emplace_back(name, *std::move(one.response));
    } else if (failure.ok() || (absl::IsUnavailable(failure) && !absl::IsUnavailable(status))) {
      const bool is_refusal = absl::IsUnauthenticated(status) || absl::IsPermissionDenied(status);
      failure = is_refusal
                    ? status
                    : absl::Status(status.code(), absl::StrCat(name, ": ", status.message()));
    }
  }
  if (answers.responses.empty()) return failure;
  std::ranges::sort(answers.members, {}, &LoadSurvey::Member::name);
  return answers;
}

void AddRow(const adminpb::TopRow& row, uint64_t window_ms, Row& sum) {
  sum.requests += row.requests();
  sum.bytes += row.size();
  sum.micros += row.micros();
  sum.failures += row.failures();
  sum.slowest_micros = std::max(sum.slowest_micros, row.slowest_micros());
  sum.requests_per_second += PerSecond(row.requests(), window_ms);
  sum.bytes_per_second += PerSecond(row.size(), window_ms);
}

LoadSurvey::Table SumTables(const TopAnswers& answers,
                            const adminpb::TopTable& (adminpb::TopResponse::*table_of)() const,
                            const std::string& default_kind = "") {
  LoadSurvey::Table sum;
  std::map<std::pair<std::string, std::string>, Row> rows;
  for (const auto& [member, response] : answers.responses) {
    const adminpb::TopTable& table = (response.*table_of)();
    AddRow(table.error(), response.window_ms(), sum.error);
    for (const adminpb::TopRow& row : table.rows()) {
      std::string kind = row.is_user() ? "user" : default_kind;
      if (row.is_partitions()) kind = "partitions";
      AddRow(row, response.window_ms(), rows[{kind, EscapeName(row.name())}]);
    }
  }
  for (auto& [key, row] : rows) {
    std::tie(row.kind, row.name) = key;
    sum.rows.push_back(std::move(row));
  }
  return sum;
}

// A prefix says nothing new if a longer one has all its load. REQUIRES: sorted by name.
void DropRedundantPrefixes(std::vector<Row>& rows) {
  std::vector<Row> kept;
  for (Row& row : rows) {
    const bool repeats_parent =
        !kept.empty() && (kept.back().name.ends_with('/') || kept.back().name.ends_with(':')) &&
        row.name.starts_with(kept.back().name) && row.kind == kept.back().kind &&
        row.requests == kept.back().requests && row.bytes == kept.back().bytes;
    if (repeats_parent) kept.pop_back();
    kept.push_back(std::move(row));
  }
  rows = std::move(kept);
}

class LatencySum final {
 public:
  void Add(const google::protobuf::RepeatedField<uint64_t>& buckets) {
    for (int i = 0; i < buckets.size() && i < std::ssize(counts_); ++i)
      counts_[static_cast<size_t>(i)] += static_cast<double>(buckets[i]);
  }

  // Interpolates within the bucket.
  std::optional<double> QuantileMs(double share) const {
    double rank = share * std::reduce(counts_.begin(), counts_.end());
    for (size_t i = 0; i < counts_.size(); rank -= counts_[i++]) {
      if (counts_[i] == 0 || rank > counts_[i]) continue;
      const double high = std::ldexp(0.016, static_cast<int>(i));
      const double low = i == 0 ? 0 : high / 2;
      return low + (high - low) * rank / counts_[i];
    }
    return std::nullopt;
  }

 private:
  std::array<double, telemetry::Latencies().size()> counts_{};
};

class JsonFields final {
 public:
  JsonFields& Raw(absl::string_view name, absl::string_view json) {
    absl::StrAppend(&fields_, fields_.empty() ? "" : ",", "\"", name, "\":", json);
    return *this;
  }
  JsonFields& Text(absl::string_view name, const std::string& text) {
    return Raw(name, JsonString(text));
  }
  JsonFields& Count(absl::string_view name, uint64_t count) {
    return Raw(name, absl::StrCat(count));
  }
  JsonFields& Number(absl::string_view name, std::optional<double> number) {
    return number ? Raw(name, absl::StrCat(*number)) : *this;
  }
  JsonFields& Millis(absl::string_view name, uint64_t micros) {
    return Number(name, static_cast<double>(micros) / 1000);
  }
  std::string Object() const { return "{" + fields_ + "}"; }

 private:
  std::string fields_;
};

template <typename Items, typename Encode>
std::string JsonList(const Items& items, Encode encode) {
  const auto append = [&](std::string* out, const auto& item) { *out += encode(item).Object(); };
  return absl::StrCat("[", absl::StrJoin(items, ",", append), "]");
}

JsonFields WeightsAsJson(const Row& row, JsonFields fields = {}) {
  return fields.Count("requests", row.requests)
      .Count("bytes", row.bytes)
      .Millis("time_ms", row.micros);
}

JsonFields FiguresAsJson(const Row& row, JsonFields fields = {}) {
  return WeightsAsJson(row, std::move(fields))
      .Count("failures", row.failures)
      .Millis("slowest_ms", row.slowest_micros)
      .Number("requests_per_second", row.requests_per_second)
      .Number("bytes_per_second", row.bytes_per_second);
}

std::string TableAsJson(const LoadSurvey::Table& table) {
  const auto encode = [](const Row& row) {
    JsonFields fields;
    fields.Text("name", row.name);
    if (!row.kind.empty()) fields.Text("kind", row.kind);
    return FiguresAsJson(row, std::move(fields));
  };
  return JsonFields()
      .Raw("rows", JsonList(table.rows, encode))
      .Raw("error", WeightsAsJson(table.error).Object())
      .Object();
}

std::string MembersAsJson(const std::vector<LoadSurvey::Member>& members) {
  return JsonList(members, [](const LoadSurvey::Member& member) {
    JsonFields fields;
    fields.Text("name", member.name).Text("endpoint", member.endpoint);
    return member.problem.empty() ? fields : fields.Text("problem", member.problem);
  });
}

struct ChartPoint final {
  double requests = 0;
  double bytes = 0;
  std::optional<double> commits{};
  uint64_t fsyncs = 0;
  uint64_t fsync_micros = 0;
  LatencySum latencies{};
};

// Each member's slices begin at other moments, so a point takes the slice that covers its middle.
// The newest takes the unfinished slice together with the one before.
void AddHistory(const adminpb::TopResponse& response, std::vector<ChartPoint>& points) {
  const auto& history = response.history();
  int last = std::min(1, history.size() - 1);
  for (uint64_t at = 0; last >= 0 && at < kPointsMax; ++at) {
    while (at > 0 && history[last].age_ms() <= at * kPointMs + kPointMs / 2) {
      if (++last == history.size()) return;
    }
    const int first = at == 0 ? 0 : last;
    const uint64_t ms = history[last].age_ms() - (first == 0 ? 0 : history[first - 1].age_ms());
    ChartPoint& point = at < points.size() ? points[at] : points.emplace_back();
    double commits = 0;
    for (int i = first; i <= last; ++i) {
      point.requests += PerSecond(history[i].requests(), ms);
      point.bytes += PerSecond(history[i].size(), ms);
      commits += PerSecond(history[i].commits(), ms);
      point.fsyncs += history[i].fsyncs();
      point.fsync_micros += history[i].fsync_micros();
      point.latencies.Add(history[i].latencies());
    }
    if (!point.commits) point.commits = commits;
  }
}

}  // namespace

absl::StatusOr<LoadSurvey> SurveyLoad(Fiber& fiber, Cluster& cluster, int window_seconds) {
  ASSIGN_OR_RETURN(const TopAnswers answers,
                   AskAllMembers(fiber, cluster, absl::StrCat(window_seconds)));
  LoadSurvey survey;
  survey.members = answers.members;
  LatencySum latencies;
  for (const auto& [member, response] : answers.responses) {
    if (!response.only_user().empty()) survey.only_user = EscapeName(response.only_user());
    survey.window_ms = std::max(survey.window_ms, response.window_ms());
    AddRow(response.total(), response.window_ms(), survey.total);
    latencies.Add(response.latencies());
    for (const adminpb::TopSlowRequest& slow : response.slow()) {
      survey.slow.push_back({member, slow.age_ms(), slow.micros(), slow.size(),
                             EscapeName(slow.method()), EscapeName(slow.address()),
                             EscapeName(slow.user()), EscapeName(slow.key()),
                             EscapeName(slow.code()), EscapeName(slow.stage())});
    }
  }
  std::ranges::stable_sort(survey.slow, {}, &LoadSurvey::Slow::age_ms);
  const auto at_most_slowest = [&](double share) {
    const std::optional<double> ms = latencies.QuantileMs(share);
    return ms ? std::min(*ms, static_cast<double>(survey.total.slowest_micros) / 1000) : ms;
  };
  survey.p50_ms = at_most_slowest(0.5);
  survey.p99_ms = at_most_slowest(0.99);
  survey.clients = SumTables(answers, &adminpb::TopResponse::clients, "address");
  survey.methods = SumTables(answers, &adminpb::TopResponse::methods);
  survey.prefixes = SumTables(answers, &adminpb::TopResponse::prefixes);
  survey.keyspaces = SumTables(answers, &adminpb::TopResponse::keyspaces);
  DropRedundantPrefixes(survey.prefixes.rows);
  if (survey.keyspaces.rows.size() == 1 && (survey.total.requests > 0 || survey.total.bytes > 0))
    survey.keyspaces = {};
  return survey;
}

absl::StatusOr<std::string> SurveyHistory(Fiber& fiber, Cluster& cluster) {
  ASSIGN_OR_RETURN(TopAnswers answers, AskAllMembers(fiber, cluster, replica::kTopHistory));
  // All members count the same commits, but one that has restarted counts its catching up too.
  std::ranges::stable_sort(answers.responses, std::greater<>(),
                           [](const auto& one) { return one.second.history_size(); });
  std::vector<ChartPoint> points;
  for (const auto& [member, response] : answers.responses) AddHistory(response, points);
  std::ranges::reverse(points);
  uint64_t left = points.size();
  const auto encode = [&left](const ChartPoint& point) {
    JsonFields fields;
    fields.Count("age_ms", --left * kPointMs)
        .Number("requests", point.requests)
        .Number("bytes", point.bytes)
        .Number("commits", point.commits)
        .Number("p50Ms", point.latencies.QuantileMs(0.5))
        .Number("p99Ms", point.latencies.QuantileMs(0.99));
    return point.fsyncs == 0 ? fields : fields.Millis("fsyncMs", point.fsync_micros / point.fsyncs);
  };
  return JsonFields()
      .Raw("members", MembersAsJson(answers.members))
      .Raw("points", JsonList(points, encode))
      .Object();
}

std::string LoadAsJson(const LoadSurvey& survey) {
  const auto encode_slow = [](const LoadSurvey::Slow& slow) {
    return JsonFields()
        .Text("member", slow.member)
        .Count("age_ms", slow.age_ms)
        .Millis("time_ms", slow.micros)
        .Count("bytes", slow.bytes)
        .Text("method", slow.method)
        .Text("address", slow.address)
        .Text("user", slow.user)
        .Text("key", slow.key)
        .Text("code", slow.code)
        .Text("stage", slow.stage);
  };
  JsonFields fields;
  fields.Raw("members", MembersAsJson(survey.members));
  if (!survey.only_user.empty()) fields.Text("only_user", survey.only_user);
  return fields.Count("window_ms", survey.window_ms)
      .Raw("total", FiguresAsJson(survey.total).Object())
      .Number("p50_ms", survey.p50_ms)
      .Number("p99_ms", survey.p99_ms)
      .Raw("clients", TableAsJson(survey.clients))
      .Raw("methods", TableAsJson(survey.methods))
      .Raw("prefixes", TableAsJson(survey.prefixes))
      .Raw("keyspaces", TableAsJson(survey.keyspaces))
      .Raw("slow", JsonList(survey.slow, encode_slow))
      .Object();
}

}  // namespace lockstep::console
