#include "workloads/documents/hub_writer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/hub/hub_request.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::docs {
namespace {

constexpr uint64_t kLedgerCounters = 4;
constexpr int kWriterTurnsMin = 30;
// After healing. Most attempts have a short timeout, and one in three may ask a broken node.
constexpr Duration kLongestCalmRetrying = Seconds(120);

std::vector<Document> DocumentsOfAnswer(const Document& answer) {
  std::vector<Document> documents;
  ElementReader reader(*answer.Find("documents"));
  for (Element element; reader.Next(&element);)
    documents.push_back(Document::FromBytes(std::string(element.value.bytes)));
  return documents;
}

int64_t CounterIn(const Document& document, std::string_view field) {
  const auto value = document.Find(field);
  return value ? ToInteger(*value).value_or(-1) : 0;
}

}  // namespace

HubWriter::HubWriter(sim::Stage& stage, std::string name, uint64_t seed, bool keeps_ledger,
                     SyncOracle& oracle, const HubWatch& watch, HubLedger& ledger)
    : stage_(stage),
      name_(std::move(name)),
      keeps_ledger_(keeps_ledger),
      oracle_(oracle),
      watch_(watch),
      ledger_(ledger),
      random_(seed),
      http_(stage, random_) {}

void HubWriter::Live(Fiber& fiber, runtime::Environment& environment, const std::string& token) {
  environment_ = &environment;
  while (token.empty()) fiber.SleepFor(Milliseconds(20));
  ChangeFact(fiber, token);
  if (keeps_ledger_) OpenLedger(fiber);
  for (int turn = 0; !has_given_up_ && (!stage_.is_healed() || turn < kWriterTurnsMin); ++turn) {
    if (!stage_.TakesTurn(environment.node.value())) {
      fiber.SleepFor(Milliseconds(100));
    } else if (keeps_ledger_ && random_.Below(4) != 0) {
      UseLedger(fiber);
    } else {
      ChangeFact(fiber, token);
      fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(400))));
    }
  }
  if (!ledger_.acknowledged.empty()) ReadSnapshot(fiber);
  is_done_ = true;
}

// No attempt waits long enough for E_CONTENDED, E_TIMEOUT or E_QUERY_LIMIT.
bool HubWriter::HasCause(const std::string& code, const IsOutdated& is_outdated) const {
  if (code == "E_UPGRADE") return sim::Exempts(!is_agreed_, {"exemption.hub_not_agreed"});
  if (code == "E_SCHEMA") {
    return sim::Exempts(fact_ && watch_.past().refusals.BreaksSchema("ours", fact_->view()),
                        {"exemption.hub_schema"});
  }
  return sim::Exempts(code == "E_REV_MISMATCH" && is_outdated && is_outdated(),
                      {"exemption.hub_expected_rev"});
}

// `calm`: how long the request has been retried since the faults ended.
void HubWriter::JudgeFailedAttempt(const absl::StatusOr<HubOperator::Answer>& answer,
                                   Duration calm) {
  const std::string text = answer.ok() ? ToJson(answer->second) : answer.status().ToString();
  if (answer.ok() && CodeIn({answer->first, answer->second}) == "E_DAMAGED" &&
      !sim::Exempts(sim::WasCorruptionRead(stage_.world()), {"exemption.hub_disk_damaged"}))
    return Fail("a node reports corruption, and no disk has any: " + text);
  // A fault can cut an answer short, which the HTTP client notices, but cannot garble it.
  if (absl::IsInvalidArgument(answer.status())) return Fail("an answer is malformed: " + text);
  if (!sim::Exempts(calm < kLongestCalmRetrying, {"exemption.hub_request_repeated"}))
    Fail("a request keeps failing after the faults have ended: " + text);
}

bool HubWriter::MayBeReplaced(const std::string& id, const Revision& rev) const {
  if (watch_.restored() > 0) return true;
  const auto& versions = watch_.ever().at("ours").documents.at(id).versions;
  const auto read = versions.find(rev);
  if (read == versions.end()) return false;
  // The hub's time may have been ahead and have returned since.
  const int64_t latest_ms = watch_.times().last_ms + watch_.times().revision_lead_ms;
  const int64_t expires_ms = read->second.head.expires_ms;
  return (expires_ms != 0 && expires_ms <= latest_ms) ||
         std::ranges::any_of(versions, [&](const auto& other) {
           return other.second.sequence > read->second.sequence;
         });
}

std::optional<Document> HubWriter::Post(Fiber& fiber, const std::string& token,
                                        const std::string& path, const std::string& fields,
                                        const IsOutdated& is_outdated) {
  for (MonoTime calm_since = fiber.now();; fiber.SleepFor(Milliseconds(50))) {
    if (!stage_.is_healed()) calm_since = fiber.now();
    // Short timeouts leave attempts under way while their retries run.
    const Duration timeout = Milliseconds(random_.Below(8) == 0 ? 3000 : 300);
    const auto answer = http_.Call(fiber, *environment_, token, "POST", path,
                                   absl::StrCat("{", fields, "}"), timeout);
    if (!answer.ok() || answer->first == 503) {
      JudgeFailedAttempt(answer, fiber.now() - calm_since);
      continue;
    }
    if (answer->first == 200) return answer->second;
    const std::string code = CodeIn({answer->first, answer->second});
    if (!HasCause(code, is_outdated))
      Fail(absl::StrCat(path, " ", fields,
                        " was refused without a cause: ", ToJson(answer->second)));
    // Some universes end with older members.
    has_given_up_ =
        has_given_up_ || (code == "E_UPGRADE" && stage_.is_healed() && ledger_.has_older_members);
    if (has_given_up_) return std::nullopt;
    if (code == "E_UPGRADE") continue;
    return std::nullopt;
  }
}

std::optional<Document> HubWriter::Write(Fiber& fiber, const std::string& token,
                                         const std::string& path, const std::string& fields,
                                         const IsOutdated& is_outdated) {
  const std::string body = absl::StrCat(fields, R"(, "request_id": ")", name_, ++requests_, "\"");
  if (random_.Below(8) == 0) Post(fiber, token, path, body, is_outdated);
  auto answer = Post(fiber, token, path, body, is_outdated);
  is_agreed_ = is_agreed_ || answer.has_value();
  if (answer) marks::Reach(kMarkApiWrite);
  if (answer && answer->Find("replayed")->boolean()) marks::Reach({"hub.api_write_replayed"});
  return answer;
}

void HubWriter::ChangeFact(Fiber& fiber, const std::string& token) {
  const std::string id = absl::StrCat("d", random_.Below(6));
  const std::string by_id = absl::StrCat(R"("coll": "facts", "filter": {"_id": ")", id, "\"}");
  if (random_.Below(5) == 0) {
    Write(fiber, token, "/v1/delete", by_id);
    return;
  }
  const Document fact{{"_id", id},
                      {"w", absl::StrCat(name_, "-", ++requests_)},
                      {"body", Document{{"n", static_cast<int64_t>(random_.Below(1000))}}},
                      {"_class", "a.Fact"}};
  std::string put = absl::StrCat(R"("coll": "facts", "doc": )", ToCanonicalJson(fact));
  const auto found = random_.Below(2) == 0 ? Post(fiber, token, "/v1/find", by_id) : std::nullopt;
  IsOutdated is_outdated;
  for (const Document& entry : found ? DocumentsOfAnswer(*found) : std::vector<Document>()) {
    absl::StrAppend(&put, R"(, "expect_rev": )", ToText(*entry.Find("rev")));
    is_outdated = std::bind_front(&HubWriter::MayBeReplaced, this, id,
                                  Revision::FromText(entry.Find("rev")->string()).value());
    if (const auto conflicts = entry.Find("conflicts"))
      absl::StrAppend(&put, R"(, "resolves": )", ToText(*conflicts));
  }
  oracle_.WillWriteAtHub("ours", fact);
  fact_ = fact;
  if (Write(fiber, token, "/v1/put", put, is_outdated)) oracle_.Acknowledged(fact);
  fact_.reset();
}

void HubWriter::OpenLedger(Fiber& fiber) {
  const auto made = Post(fiber, HubOperator::kToken, "/v1/tokens",
                         R"("tenant": "ours", "ns": ["ledger"], "perms": ["push", "read"])");
  if (made) ledger_token_ = made->Find("token")->string();
  ++ledger_.openers;
  Write(fiber, ledger_token_, "/v1/put",
        R"("coll": "counters", "expect_rev": null,
           "docs": [{"_id": "c0"}, {"_id": "c1"}, {"_id": "c2"}, {"_id": "c3"}])",
        [this] { return ledger_.openers > 1; });
}

void HubWriter::UseLedger(Fiber& fiber) {
  switch (random_.Below(6)) {
    case 0:
      return CompareAndSwap(fiber);
    case 1:
      return ReadPages(fiber);
    case 2:
      return ReadSnapshot(fiber);
    default:
      // Bursts make the writers race.
      for (uint64_t left = 1 + random_.Below(8); left > 0; --left) Increment(fiber);
  }
}

// The field "all" of every counter in one write, or the writer's own field of one.
void HubWriter::Increment(Fiber& fiber) {
  const bool is_all = random_.Below(2) == 0;
  const uint64_t one = random_.Below(kLedgerCounters);
  const std::string field = is_all ? "all" : name_;
  const auto count = [&](HubLedger::Counts& counts) {
    for (uint64_t i = 0; i < kLedgerCounters; ++i)
      counts[{absl::StrCat("c", i), field}] += is_all || i == one ? 1 : 0;
  };
  const std::string filter =
      is_all ? R"({}, "all": true)" : absl::StrCat(R"({"_id": "c)", one, "\"}");
  count(ledger_.begun);
  const std::string body = absl::StrCat(R"("coll": "counters", "filter": )", filter,
                                        R"(, "update": {"$inc": {")", field, R"(": 1}})");
  if (Write(fiber, ledger_token_, "/v1/update", body)) count(ledger_.acknowledged);
}

void HubWriter::CompareAndSwap(Fiber& fiber) {
  const auto found = Post(fiber, ledger_token_, "/v1/find", R"("coll": "locks", "filter": {})");
  if (!found) return;
  const std::vector<Document> locks = DocumentsOfAnswer(*found);
  const std::string rev = locks.empty() ? "null" : ToText(*locks[0].Find("rev"));
  fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(200))));
  const std::string body = absl::StrCat(R"("coll": "locks", "expect_rev": )", rev,
                                        R"(, "doc": {"_id": 1, "by": ")", name_, requests_, "\"}");
  ++ledger_.swaps[rev];
  const auto has_rival = [&] { return ledger_.swaps[rev] > 1; };
  const bool is_written = Write(fiber, ledger_token_, "/v1/put", body, has_rival).has_value();
  if (is_written && !ledger_.replaced.insert(rev).second)
    Fail(absl::StrCat("two writes have replaced the expected revision ", rev));
}

void HubWriter::ReadPages(Fiber& fiber) {
  const HubLedger::Counts before = ledger_.acknowledged;
  const char* const sort = random_.Below(2) == 0 ? R"(, "sort": {"_id": -1})" : "";
  const std::string find = absl::StrCat(R"("coll": "counters", "filter": {}, "limit": )",
                                        1 + random_.Below(4), sort, R"(, "after": )");
  std::vector<Document> counters;
  std::string after = "null";
  do {
    const auto page = Post(fiber, ledger_token_, "/v1/find", find + after);
    if (!page) return;
    for (const Document& entry : DocumentsOfAnswer(*page))
      counters.push_back(Document::FromBytes(std::string(entry.Find("doc")->bytes)));
    after = ToText(*page->Find("next"));
  } while (after != "null");
  CheckCounts(counters, before);
}

void HubWriter::ReadSnapshot(Fiber& fiber) {
  const HubLedger::Counts before = ledger_.acknowledged;
  const auto answer = Post(fiber, ledger_token_, "/v1/aggregate",
                           R"("coll": "counters", "pipeline": [{"$sort": {"all": 1}}])");
  if (!answer) return;
  const std::vector<Document> counters = DocumentsOfAnswer(*answer);
  if (!counters.empty() && CounterIn(counters.front(), "all") != CounterIn(counters.back(), "all"))
    Fail(absl::StrCat("an update of several documents is torn: ", ToJson(*answer)));
  CheckCounts(counters, before);
}

void HubWriter::CheckCounts(const std::vector<Document>& counters,
                            const HubLedger::Counts& before) {
  std::map<std::string, Document> by_id;
  for (const Document& counter : counters) by_id.emplace(counter.Find("_id")->string(), counter);
  if (counters.size() != kLedgerCounters || by_id.size() != kLedgerCounters)
    return Fail(absl::StrCat("a read has ", counters.size(), " of the 4 counters"));
  for (const auto& [place, most] : ledger_.begun) {
    const int64_t read = CounterIn(by_id[place.first], place.second);
    const int64_t least = before.contains(place) ? before.at(place) : 0;
    if (read >= least && read <= most) continue;
    Fail(absl::StrCat("an increment is ", read < least ? "missing: " : "doubled: ", place.first,
                      ".", place.second, " is ", read, ", not ", least, " to ", most));
  }
}

}  // namespace lockstep::docs
