#include "workloads/services/state_check.h"

#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "framework/service/backlog.h"
#include "framework/service/handler_output.h"
#include "framework/service/service_format.h"

namespace lockstep::services {
namespace {

using Subject = service::Inspection::Subject;
using MessageState = GroupState::Message::State;

std::string InQuotes(const std::string& text) {
  return "\"" + absl::StrReplaceAll(text, {{std::string(1, '\0'), "\\u0000"}}) + "\"";
}

std::string KeyJson(const Key& key) {
  return absl::StrCat(R"("key":[)", InQuotes(std::get<0>(key)), ",", std::get<1>(key), "]");
}

std::string ItemJson(const std::map<Key, Item>& rows, const Key& key) {
  if (!rows.contains(key)) return "null";
  return absl::StrCat(R"({"number":)", rows.at(key).number, R"(,"text":")", rows.at(key).text,
                      "\"}");
}

std::string ErrorJson(const std::string& error) {
  return error.empty() ? "" : R"(,"error":)" + InQuotes(error);
}

// Keeps only the texts of receivers.
std::string WithoutErrorTexts(std::string json) {
  const std::string head = R"("error":")";
  for (size_t at = json.find(head); at != std::string::npos; at = json.find(head, at)) {
    at += head.size();
    if (!std::string_view(json).substr(at).starts_with("receiver"))
      json.replace(at, json.find('"', at) - at, GroupState::kAnyError);
  }
  return json;
}

std::string TimerJson(const GroupState& state, const GroupState::AlarmId& id) {
  std::string json = absl::StrCat(R"("timer":")", id.first, R"(","key":)", id.second);
  const std::optional<TimerOptions> timer = state.TimerOf(id);
  if (!timer) return json + R"(,"is_set":false)";
  json += timer->at ? absl::FormatTime(R"(,"at":"%Y-%m-%dT%H:%M:%E3SZ")",
                                       absl::FromUnixNanos(timer->at->ns), absl::UTCTimeZone())
                    : absl::StrCat(R"(,"after_ms":)", timer->after / Milliseconds(1));
  if (timer->every > Duration(0))
    absl::StrAppend(&json, R"(,"every_ms":)", timer->every / Milliseconds(1));
  return json + ErrorJson(state.alarms.at(id).is_failing ? GroupState::kAnyError : "");
}

std::string MessageJson(uint32_t slot, uint64_t id, const GroupState::Message& message) {
  constexpr std::array kStates = {"dead", "paused", "queued", "behind_its_key"};
  return absl::StrCat(R"("id":")", slot > 0 ? absl::StrCat(slot, ".") : "", id,
                      message.box == kInboxName ? R"(","inbox":")" : R"(","outbox":")", message.box,
                      R"(","state":")", kStates[static_cast<size_t>(message.state)],
                      R"(","failures":)", message.failures, ErrorJson(message.error),
                      message.order_key ? R"(,"order_key":)" + InQuotes(*message.order_key) : "",
                      R"(,"message":)", message.number);
}

std::string JobName(const TablesModel::JobId& id) {
  if (id.first == 0) return "the index '" + id.second + "'";
  return absl::StrCat("the migration of the table '", id.second, "' to version ", id.first);
}

std::string BacklogText(const service::Backlog& backlog) {
  std::map<std::string, service::Backlog::Work> sums;
  for (const auto* list : {&backlog.messages, &backlog.timers}) {
    for (const service::Backlog::Work& work : *list) {
      auto& sum = sums[(list == &backlog.timers ? "timer " : "") + work.name];
      sum = {"", sum.pending + work.pending, sum.stuck + work.stuck, sum.dead + work.dead,
             sum.error + work.error};
    }
  }
  std::string text;
  for (const auto& [name, sum] : sums)
    absl::StrAppend(&text, name, " ", sum.pending, " ", sum.stuck, " ", sum.dead,
                    sum.error.empty() ? ", " : " failed, ");
  for (const auto& job : backlog.backfills)
    absl::StrAppend(&text, job.what, " ", job.rows, job.error.empty() ? ", " : " failed, ");
  return text;
}

// The keys that are in one of the maps.
template <typename Map>
std::set<typename Map::key_type> KeysOfBoth(const Map& one, const Map& other) {
  std::set<typename Map::key_type> keys;
  for (const Map* map : {&one, &other}) {
    for (const auto& entry : *map) keys.insert(entry.first);
  }
  return keys;
}

}  // namespace

std::string StateCheck::Listed(const std::string& members) const {
  return absl::StrCat("{", plan.slots > 0 ? absl::StrCat(R"("slot":)", slot, ",") : "", members,
                      "}");
}

absl::StatusOr<std::string> StateCheck::List(service::Inspection asked) const {
  const bool has_pages = asked.subject != Subject::kTables && asked.subject != Subject::kMigrations;
  asked.limit = has_pages && dice.OneIn(4) ? dice.Between(1u, 4u) : 0;
  std::string items;
  std::set<std::string> tokens;
  do {
    RETURN_IF_ERROR(Require(tokens.insert(asked.token).second, "a listing does not end"));
    ASSIGN_OR_RETURN(
        const std::string result,
        lone.Query(internal::EncodeRequest(service::kInspectQuery, service::Encoded(asked))));
    ASSIGN_OR_RETURN(const auto page, Request<service::InspectionPage>::Decode(result));
    RETURN_IF_ERROR(
        Require(asked.limit == 0 || page.items.size() <= asked.limit, "a page is too long"));
    for (const std::string& item : page.items) items += item;
    asked.token = page.next_token;
  } while (!asked.token.empty());
  return WithoutErrorTexts(items);
}

absl::Status StateCheck::CheckTableNames() const {
  std::string expected;
  for (size_t table = 0; table < kTableNames.size(); ++table) {
    if (!plan.declares_tables && state.tables.stored[table].empty()) continue;
    absl::StrAppend(&expected, R"({"table":")", kTableNames[table],
                    R"-(","key":"(std::string, int64_t)","value":"lockstep::services::Item"})-");
  }
  ASSIGN_OR_RETURN(const std::string listed, List({}));
  return judge.Same("tables", listed, expected);
}

absl::Status StateCheck::CheckRows(size_t table, bool has_filter) const {
  const Key filter = DrawKey(dice);
  std::vector<std::string> words = {std::get<0>(filter), absl::StrCat(std::get<1>(filter))};
  words.resize(has_filter ? dice.Below(4) : 0);
  const auto listed = List({Subject::kRows, kTableNames[table], words});
  if (!plan.declares_tables && !state.tables.was_written[table])
    return judge.HasCode("answer for an unknown table", listed.status(),
                         absl::StatusCode::kNotFound);
  if (words.size() > 2)
    return judge.HasCode("answer for a long key", listed.status(),
                         absl::StatusCode::kInvalidArgument);
  RETURN_IF_ERROR(listed.status());
  std::string expected;
  for (const auto& [key, item] : state.tables.stored[table]) {
    if (words.empty() || key == filter || (words.size() == 1 && std::get<0>(key) == words[0]))
      expected += Listed(KeyJson(key) + R"(,"value":)" + ItemJson(state.tables.stored[table], key));
  }
  return judge.Same("rows", *listed, expected);
}

absl::Status StateCheck::CheckTimers(const std::string& name) const {
  std::string expected;
  for (const auto& [id, alarm] : state.alarms) {
    if (!id.first.empty() && (name.empty() || name == id.first))
      expected += Listed(TimerJson(state, id));
  }
  ASSIGN_OR_RETURN(const std::string listed, List({Subject::kSetTimers, name}));
  return judge.Same("timers", listed, expected);
}

absl::Status StateCheck::CheckMessages(const std::string& name, bool only_dead) const {
  std::map<std::tuple<MessageState, std::string, uint64_t>, std::string> sorted;
  for (const auto& [id, one] : state.messages) {
    if ((!name.empty() && name != one.box) || (only_dead && one.state != MessageState::kDead))
      continue;
    sorted[{one.state, one.state == MessageState::kBehind ? one.box + *one.order_key : "",
            one.state == MessageState::kQueued ? one.position : id}] = MessageJson(slot, id, one);
  }
  std::string expected;
  for (const auto& [place, json] : sorted) expected += Listed(json);
  ASSIGN_OR_RETURN(const std::string listed,
                   List({only_dead ? Subject::kDeadMessages : Subject::kMessages, name}));
  return judge.Same("messages", listed, expected);
}

absl::Status StateCheck::CheckMigrations() const {
  std::string expected;
  if (state.tables.version < program) {
    expected = Listed(absl::StrCat(R"("migration":"the upgrade from version )",
                                   state.tables.version, " to ", program, R"(","rows":0)"));
  }
  for (const auto& [id, job] : state.tables.Unfinished()) {
    expected += Listed(absl::StrCat(R"("migration":")", JobName(id), R"(","rows":)", job.rows,
                                    ErrorJson(job.has_stopped ? GroupState::kAnyError : "")));
  }
  ASSIGN_OR_RETURN(const std::string listed, List({Subject::kMigrations}));
  return judge.Same("migrations", listed, expected);
}

absl::Status StateCheck::CheckBacklog() const {
  service::Backlog expected;
  for (const auto& [id, one] : state.messages) {
    if (one.state == MessageState::kDead) {
      expected.messages.push_back({one.box, 0, 0, 1, one.error});
    } else if (one.failures >= 6) {
      expected.messages.push_back({one.box, 1, 1, 0, one.error});
    } else {
      expected.messages.push_back({one.box, 1});
    }
  }
  for (const auto& [id, alarm] : state.alarms) {
    if (alarm.is_failing) expected.timers.push_back({id.first, 1, 1, 0, GroupState::kAnyError});
  }
  for (const auto& [id, job] : state.tables.Unfinished())
    expected.backfills.push_back(
        {JobName(id), job.rows, job.has_stopped ? GroupState::kAnyError : ""});
  ASSIGN_OR_RETURN(const std::string bytes,
                   lone.Query(internal::EncodeRequest(service::kBacklogQuery, "")));
  service::Backlog sum;
  sum.Add(service::Decoded<service::Backlog>(bytes));
  return judge.Same("backlog", BacklogText(sum), BacklogText(expected));
}

absl::Status StateCheck::CheckChannels() const {
  service::ChannelCounts expected;
  for (const GroupState::Channel& channel : state.channels) {
    expected.total += channel.sent.size();
    expected.to.push_back({channel.sent.size(), channel.deleted});
    expected.from.push_back(channel.received);
  }
  const bool is_known = dice.OneIn(4);
  const std::string total = service::Pack(expected.total - (is_known ? 0 : 1));
  ASSIGN_OR_RETURN(const std::string bytes,
                   lone.Query(internal::EncodeRequest(service::kChannelsQuery, total)));
  return judge.Same("channels", bytes, is_known ? "" : service::Encoded(expected));
}

absl::Status StateCheck::CheckMetrics() const {
  const bool leads = dice.OneIn(2);
  ASSIGN_OR_RETURN(const std::string bytes,
                   lone.Query(internal::EncodeRequest(service::kMetricsQuery, leads ? "1" : "")));
  std::string got;
  for (const auto& one : service::Decoded<std::vector<service::MetricSample>>(bytes)) {
    if (one.is_gauge || one.value > 0)
      absl::StrAppend(&got, one.help, " ", one.name, one.is_gauge ? "=" : "+", one.value);
  }
  std::string expected = state.count > 0 ? absl::StrCat("A counter count+", state.count) : "";
  const auto rows = state.tables.Select(plan.TableOf({}, state.tables.version), {});
  if (leads && rows.ok()) absl::StrAppend(&expected, "A gauge rows=", rows->size());
  RETURN_IF_ERROR(Require(lone.TakeLog().empty() == (!leads || rows.ok()), "wrong log of a gauge"));
  return judge.Same("metrics", got, expected);
}

absl::Status StateCheck::CheckAll() const {
  RETURN_IF_ERROR(CheckTableNames());
  for (size_t table = 0; table < kTableNames.size(); ++table)
    RETURN_IF_ERROR(CheckRows(table, /*has_filter=*/true));
  RETURN_IF_ERROR(CheckTimers(dice.Pick({"", kTimerNames[0], kTimerNames[1]})));
  const std::string box = dice.Pick({"", kOutboxNames[0], kOutboxNames[1], +kInboxName});
  RETURN_IF_ERROR(CheckMessages(box, dice.OneIn(2)));
  RETURN_IF_ERROR(CheckMigrations());
  RETURN_IF_ERROR(CheckBacklog());
  RETURN_IF_ERROR(CheckChannels());
  return CheckMetrics();
}

absl::Status StateCheck::CheckChanged(
    const LoneMachine::Dump& rows,
    const std::vector<machine::AppliedCommand::Change>& changes) const {
  // The letters of service_format.h; '*' for tables and '#' for indexes.
  const auto letter_of = [](machine::Column column, const std::string& key) {
    if (column == machine::Column::kIndex) return key[0];
    return column == machine::Column::kPrimary ? '*' : '#';
  };
  std::string stored;
  for (const auto& [place, value] : rows) stored += letter_of(place.first, place.second);
  std::string expected =
      std::string(state.tables.CountEntries(), '#').append(state.tables.jobs.size(), 'j');
  for (const auto& table : state.tables.stored) expected.append(table.size(), '*');
  for (const auto& [id, alarm] : state.alarms)
    expected.append(alarm.is_failing ? "tf" : "t")
        .push_back("pdw"[static_cast<size_t>(alarm.clock)]);
  for (const auto& [id, one] : state.messages) {
    expected += "xrmo"[static_cast<size_t>(one.state)];
    if (one.order_key && one.state != MessageState::kBehind) expected += 'l';
  }
  for (const auto& channel : state.channels)
    expected.append(channel.sent.size() - channel.deleted, 's');
  std::erase_if(stored, [](char letter) { return !absl::StrContains("*#jtfpdwxrmols", letter); });
  std::ranges::sort(stored);
  std::ranges::sort(expected);
  RETURN_IF_ERROR(judge.Same("kinds of stored rows", stored, expected));

  std::string changed;
  for (const auto& change : changes) changed += letter_of(change.column, change.key);
  const auto touches = [&](const char* letters) {
    return changed.find_first_of(letters) != changed.npos;
  };
  for (size_t table = 0; touches("*") && table < kTableNames.size(); ++table) {
    if (!state.tables.stored[table].empty())
      RETURN_IF_ERROR(CheckRows(table, /*has_filter=*/false));
  }
  if (touches("t")) RETURN_IF_ERROR(CheckTimers(""));
  if (touches("xrmo")) RETURN_IF_ERROR(CheckMessages("", /*only_dead=*/false));
  if (touches("j")) RETURN_IF_ERROR(CheckMigrations());
  return touches("acs") ? CheckChannels() : absl::OkStatus();
}

absl::Status StateCheck::CheckDescribed(const GroupState& before,
                                        const machine::AppliedCommand& applied) const {
  std::vector<std::string> parts;
  for (size_t table = 0; table < kTableNames.size(); ++table) {
    for (const Key& key : KeysOfBoth(before.tables.stored[table], state.tables.stored[table])) {
      const std::string old = ItemJson(before.tables.stored[table], key);
      const std::string now = ItemJson(state.tables.stored[table], key);
      if (old == now) continue;
      parts.push_back(absl::StrCat(R"("table":")", kTableNames[table], "\",", KeyJson(key),
                                   R"(,"before":)", old, R"(,"after":)", now));
    }
  }
  for (const auto& id : KeysOfBoth(before.alarms, state.alarms)) {
    if (!id.first.empty() && before.alarms.contains(id) != state.alarms.contains(id))
      parts.push_back(TimerJson(state, id));
  }
  const std::string_view method = service::SplitRequest(applied.command).method;
  // After any other outcome, the message stays for a retry or as a dead letter.
  const bool delivers = method == service::kOutcomesCommand || method == service::kDeliveredCommand;
  for (const uint64_t id : KeysOfBoth(before.messages, state.messages)) {
    if (!before.messages.contains(id))
      parts.push_back(MessageJson(slot, id, state.messages.at(id)));
    if (!state.messages.contains(id)) {
      parts.push_back(MessageJson(slot, id, before.messages.at(id)) + R"(,"has_left":true)" +
                      (delivers ? R"(,"is_delivered":true)" : ""));
    }
  }
  for (size_t to = 0; to < state.channels.size(); ++to) {
    const auto& sent = state.channels[to].sent;
    if (sent.size() == before.channels[to].sent.size()) continue;
    parts.push_back(absl::StrCat(R"("inbox":"inbox","to_slot":)", to, R"(,"message":)",
                                 base::ReadBigEndian(sent.back().bytes)));
  }
  const std::string described = WithoutErrorTexts(lone.Describe(applied));
  for (const std::string& part : parts) {
    if (!absl::StrContains(described, absl::StrCat("{", part, "}")))
      return judge.Same("changes for --replay", described, part);
  }
  RETURN_IF_ERROR(
      Require(!absl::StrContains(described, R"("timer":"")") && !absl::StrContains(described, "{}"),
              "--replay shows the framework's own rows"));
  const std::optional<uint64_t> script = kRunScript.Parse(applied.command);
  if (!script)
    return Require(described.starts_with(R"("framework":")"), "wrong command for --replay");
  const auto response = Request<std::string>::Decode(applied.result);
  const std::string head = absl::StrCat(
      R"("method":"run")", applied.command.starts_with("run") ? "" : R"(,"principal":"an n")",
      R"(,"request":)", *script,
      response.ok() ? R"(,"response":)" + InQuotes(*response) : ErrorJson(GroupState::kAnyError),
      IsWaitingResult(applied.result) ? R"(,"waits":true)" : "", R"(,"changes":[)");
  return judge.Same("call for --replay", described.substr(0, head.size()), head);
}

}  // namespace lockstep::services
