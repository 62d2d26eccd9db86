#include "cli/top_text.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cli/table.h"

namespace lockstep::cli {
namespace {

using console::LoadSurvey;

double ShareOf(uint64_t part, uint64_t total) {
  return total == 0 ? 0 : static_cast<double>(part) / static_cast<double>(total);
}

std::string TopPercent(uint64_t part, uint64_t total) {
  return absl::StrFormat("%.0f%%", 100 * ShareOf(part, total));
}

std::string TopRate(double rate) { return absl::StrFormat("%.*f", rate < 100 ? 1 : 0, rate); }

std::string TopTime(double micros) {
  if (micros >= 999'500) return absl::StrFormat("%.1f s", micros / 1e6);
  return absl::StrFormat("%.*f ms", micros < 1000 ? 2 : int{micros < 100'000}, micros / 1000);
}

std::string TopTime(uint64_t micros) { return TopTime(static_cast<double>(micros)); }

std::string TopSize(uint64_t bytes) { return FormatBytes(static_cast<int64_t>(bytes)); }

// The keyspaces' shares are of all keyspaces, and not of the one that was asked.
LoadSurvey::Row SumOfRows(const LoadSurvey::Table& table) {
  LoadSurvey::Row sum;
  for (const LoadSurvey::Row& row : table.rows) {
    sum.requests += row.requests;
    sum.bytes += row.bytes;
    sum.micros += row.micros;
  }
  return sum;
}

void AppendRanking(const char* title, const LoadSurvey::Table& table, const LoadSurvey::Row& total,
                   std::string& out) {
  if (table.rows.empty()) return;
  constexpr char kLine[] = "%8s %4s %9s %4s %5s %9s %9s %6s  %s\n";
  out += "\n" +
         absl::StrFormat(kLine, "REQ/S", "", "BYTES/S", "", "TIME", "MEAN", "MAX", "FAILED", title);
  for (const LoadSurvey::Row& row : table.rows) {
    std::string name = row.name.empty() ? "(all keys)" : row.name;
    if (row.kind == "user") name.insert(0, "user ");
    if (row.kind == "partitions") name.insert(0, "(partitions) ");
    absl::StrAppendFormat(
        &out, kLine, TopRate(row.requests_per_second), TopPercent(row.requests, total.requests),
        FormatBytes(std::llround(row.bytes_per_second)), TopPercent(row.bytes, total.bytes),
        TopPercent(row.micros, total.micros), TopTime(ShareOf(row.micros, row.requests)),
        TopTime(row.slowest_micros), absl::StrCat(row.failures), name);
  }
  if (table.error.requests == 0 && table.error.bytes == 0) return;
  absl::StrAppend(&out, "Too many to count exactly: a row may lack ",
                  TopRate(table.error.requests_per_second), " requests/s, ",
                  FormatBytes(std::llround(table.error.bytes_per_second)), "/s and ",
                  TopPercent(table.error.micros, total.micros), " of the time.\n");
}

void AppendSlowRequests(const std::vector<LoadSurvey::Slow>& requests, std::string& out) {
  if (requests.empty()) return;
  constexpr char kLine[] = "%8s %9s %8s %-10s %s\n";
  out += "\n" + absl::StrFormat(kLine, "AGO", "TOOK", "BYTES", "MOSTLY IN", "SLOW REQUEST");
  for (const LoadSurvey::Slow& slow : requests) {
    const uint64_t seconds = slow.age_ms / 1000;
    std::string words = slow.method.substr(slow.method.rfind('.') + 1);
    if (!slow.key.empty()) absl::StrAppend(&words, " ", slow.key);
    absl::StrAppend(&words, " from ", slow.user, slow.user.empty() ? "" : " at ", slow.address,
                    " on ", slow.member, ": ", slow.code);
    absl::StrAppendFormat(
        &out, kLine,
        seconds < 120 ? absl::StrCat(seconds, " s") : absl::StrCat(seconds / 60, " min"),
        TopTime(slow.micros), TopSize(slow.bytes), slow.stage, words);
  }
}

}  // namespace

void RankLoad(const std::string& order, size_t limit, LoadSurvey& survey) {
  const auto rank = [&](LoadSurvey::Table& table, const LoadSurvey::Row& total) {
    std::ranges::stable_sort(table.rows, std::greater<>(), [&](const LoadSurvey::Row& row) {
      const auto share = [&](const char* name, uint64_t LoadSurvey::Row::*weight) {
        return order == name || order == "any" ? ShareOf(row.*weight, total.*weight) : 0;
      };
      return std::max({share("requests", &LoadSurvey::Row::requests),
                       share("bytes", &LoadSurvey::Row::bytes),
                       share("time", &LoadSurvey::Row::micros)});
    });
  };
  rank(survey.keyspaces, SumOfRows(survey.keyspaces));
  for (LoadSurvey::Table* const table : {&survey.clients, &survey.methods, &survey.prefixes}) {
    rank(*table, survey.total);
    table->rows.resize(std::min(table->rows.size(), limit));
  }
  survey.slow.resize(std::min(survey.slow.size(), limit));
}

std::string LoadAsText(const LoadSurvey& survey) {
  const LoadSurvey::Row& total = survey.total;
  const auto counted = std::ranges::count(survey.members, "", &LoadSurvey::Member::problem);
  std::string out = absl::StrCat(
      "Last ", (survey.window_ms + 500) / 1000, " s on ", counted, " of ", survey.members.size(),
      " members: ", TopRate(total.requests_per_second), " requests/s, ",
      FormatBytes(std::llround(total.bytes_per_second)), "/s, ", total.failures, " failed\n");
  if (total.requests > 0) {
    absl::StrAppend(&out, "Latency: mean ", TopTime(ShareOf(total.micros, total.requests)));
    if (survey.p50_ms && survey.p99_ms) {
      absl::StrAppend(&out, ", median ", TopTime(1000 * *survey.p50_ms), ", p99 ",
                      TopTime(1000 * *survey.p99_ms));
    }
    absl::StrAppend(&out, ", max ", TopTime(total.slowest_micros), "\n");
  }
  if (!survey.only_user.empty())
    absl::StrAppend(&out, "Only the requests of ", survey.only_user,
                    " are shown; root sees all.\n");
  for (const LoadSurvey::Member& member : survey.members) {
    if (!member.problem.empty())
      absl::StrAppend(&out, "Not counted: ", member.name, ": ", member.problem, "\n");
  }
  AppendRanking("KEYSPACE", survey.keyspaces, SumOfRows(survey.keyspaces), out);
  AppendRanking("CLIENT", survey.clients, total, out);
  AppendRanking("METHOD", survey.methods, total, out);
  AppendRanking("KEY PREFIX", survey.prefixes, total, out);
  AppendSlowRequests(survey.slow, out);
  return out;
}

}  // namespace lockstep::cli
