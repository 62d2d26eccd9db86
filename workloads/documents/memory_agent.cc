#include "workloads/documents/memory_agent.h"

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/civil_time.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/indexes.h"
#include "docs-memory/memory/recall_as_of.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "workloads/documents/memory_index_oracle.h"

namespace lockstep::docs {
namespace {

constexpr char kMemories[] = "memories";
constexpr char kSharedUser[] = "shared";
constexpr char kAnchor[] = "anchor";
// All agents add to the key `kHome` of this user in any order, and each has a key of its own there.
constexpr char kFactUser[] = "facts";
constexpr char kHome[] = "home";
constexpr int kFirstYear = 1950;
constexpr int kYears = 12;
constexpr int64_t kLaterEventMs = 20 * memory::kDayMs + 1;  // midnight would be a bare day
constexpr const char* kSharedTexts[] = {"Ann likes tea",     "Ann does not like tea",
                                        "Bob likes tea",     "Ann lives in Bern",
                                        "Ann lives in Oslo", "Eve likes tea"};

memory::MemoryWriter WriterFor(Store& store, const std::string& user,
                               std::shared_ptr<memory::IndexCache> cache = nullptr) {
  return {store, kMemories, {.user = user}, Durability::kSync, "", std::move(cache)};
}

absl::Status CheckLinked(Fiber& fiber, const memory::MemoryView& view, const std::string& a,
                         const std::string& b) {
  ASSIGN_OR_RETURN(auto first, view.Get(fiber, Value(a)));
  ASSIGN_OR_RETURN(const auto second, view.Get(fiber, Value(b)));
  if (!first || !second) return absl::OkStatus();
  RETURN_IF_ERROR(view.Annotate(fiber, {&*first, 1}));
  for (const memory::Link& link : first->links) {
    if (link.type == memory::kContradicts && link.other.ref().string() == b)
      return absl::OkStatus();
  }
  return absl::InternalError(absl::StrCat("a contradiction is not linked: ", a, ", ", b));
}

absl::Status CheckNoLinkDangles(Fiber& fiber, const memory::MemoryView& view) {
  ASSIGN_OR_RETURN(const auto links, view.FindMeta(fiber, view.scope.ToDocument()));
  for (const Document& link : links) {
    ElementReader ends(link.Find("of").value_or(ValueRef()));
    for (Element end; ends.Next(&end);) {
      ASSIGN_OR_RETURN(const auto found, view.Get(fiber, end.value));
      if (!found) return absl::InternalError("a link dangles: " + ToJson(link));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> AskInScope(Fiber& fiber, const memory::MemoryView& view,
                                       memory::RecallRequest request) {
  request.now_ms = 40 * memory::kDayMs;
  request.budget.items = 30;
  ASSIGN_OR_RETURN(const memory::Recalled recalled, memory::Recall(fiber, view, request));
  for (const memory::Memory& one : recalled.memories) {
    if (!view.scope.user.empty() && one.String("user") != view.scope.user)
      return absl::InternalError("a result is out of scope: " + ToJson(one.stored.document));
  }
  return ToJson(recalled.reply) + "\n";
}

// An index that has followed writes and pulls must answer like one that is built anew.
absl::Status CheckCachedIndex(Fiber& fiber, memory::MemoryView view) {
  const memory::RecallRequest request{.query = "Does Eve like tea in Bern?"};
  ASSIGN_OR_RETURN(const std::string cached, AskInScope(fiber, view, request));
  RETURN_IF_ERROR(CheckStoredIndex(fiber, view, memory::Owners::kOfScope));
  ASSIGN_OR_RETURN(view, WithFreshIndex(fiber, view));
  ASSIGN_OR_RETURN(const std::string fresh, AskInScope(fiber, view, request));
  return cached == fresh ? absl::OkStatus()
                         : absl::InternalError("a cached index is stale: " + cached + fresh);
}

int64_t StartOfYear(int year) {
  return (absl::CivilDay(year) - absl::CivilDay(1970)) * memory::kDayMs;
}

// What the agent meant, from `metadata`, which recall does not read.
struct Fact final {
  std::string id;
  int64_t order = 0;  // the start of a dated fact, or the number of an undated one
  int64_t end_ms = INT64_MAX;
};

// In their order.
absl::StatusOr<std::vector<Fact>> FactsOfKey(Fiber& fiber, const memory::MemoryView& view,
                                             const std::string& key) {
  const Document filter{{"key", key}, {"metadata.order", Document{{"$exists", true}}}};
  ASSIGN_OR_RETURN(const auto found, view.Find(fiber, filter, "", {}));
  std::vector<Fact> facts;
  for (const memory::Memory& one : found) {
    const ValueRef meant = *one.stored.document.Find("metadata");
    facts.push_back({memory::IdText(one.id()), FindField(meant, "order")->int64(),
                     FindField(meant, "end")->int64()});
  }
  std::ranges::sort(facts, {}, &Fact::order);
  return facts;
}

// Empty if no fact holds.
std::string FactAt(const std::vector<Fact>& facts, int64_t ms) {
  std::string id;
  for (const Fact& fact : facts) {
    if (fact.order <= ms) id = ms < fact.end_ms ? fact.id : "";
  }
  return id;
}

// With `as_of_ms`, `expected` must be the only result; otherwise the first, unless it is empty.
absl::Status CheckAnswer(Fiber& fiber, const memory::MemoryView& view, const std::string& key,
                         const std::string& query, std::optional<int64_t> as_of_ms,
                         const std::string& expected) {
  if (!as_of_ms && expected.empty()) return absl::OkStatus();
  const memory::RecallRequest request{
      .query = query, .filter = {{"key", key}}, .budget = {as_of_ms ? 100 : 1}};
  ASSIGN_OR_RETURN(const auto recalled, memory::RecallAsOf(fiber, view, request, as_of_ms));
  std::string ids;
  for (const memory::Memory& one : recalled.memories) ids += memory::IdText(one.id());
  if (ids == expected) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("the wrong fact holds: '", query, "' as of ",
                                          as_of_ms ? absl::StrCat(*as_of_ms) : "now", " gives '",
                                          ids, "' instead of '", expected, "'"));
}

// Holds for whichever facts have reached the store, so it need not wait for sync.
absl::Status CheckHomes(Fiber& fiber, const memory::MemoryView& view, int year) {
  ASSIGN_OR_RETURN(const std::vector<Fact> facts, FactsOfKey(fiber, view, kHome));
  std::vector<int64_t> instants{StartOfYear(year)};
  for (const Fact& fact : facts) {
    for (const int64_t edge : {fact.order, fact.end_ms}) {
      if (edge >= StartOfYear(year) && edge < StartOfYear(year + 1))
        instants.insert(instants.end(), {edge - 1, edge});
    }
  }
  for (const int64_t ms : instants)
    RETURN_IF_ERROR(CheckAnswer(fiber, view, kHome, "Where does Ann live?", ms, FactAt(facts, ms)));
  const std::string at_end = FactAt(facts, StartOfYear(year + 1) - 1);
  marks::Sometimes(!at_end.empty() && at_end != facts.back().id, {"memory.past_fact_asked"});
  RETURN_IF_ERROR(CheckAnswer(fiber, view, kHome, absl::StrCat("Where did Ann live in ", year, "?"),
                              {}, at_end));
  return CheckAnswer(fiber, view, kHome, absl::StrCat("Where did Ann live before ", year + 1, "?"),
                     {}, at_end);
}

// The shared texts recur on two dates (DrawDraft). Each is found once for each date, and the later
// date is "yesterday" exactly when the user's clock says so.
absl::Status CheckEvents(Fiber& fiber, const memory::MemoryView& view) {
  const Document keyless{{"key", Document{{"$exists", false}}}};
  const auto occasions = [](const std::vector<memory::Memory>& memories) {
    std::set<std::pair<int64_t, std::string>> all;
    for (const memory::Memory& one : memories) all.emplace(one.at_ms(), one.text());
    return all;
  };
  ASSIGN_OR_RETURN(const auto stored, view.Find(fiber, keyless, "", {}));
  memory::RecallRequest request{.filter = keyless, .budget = {100}};
  ASSIGN_OR_RETURN(const auto listed, memory::Recall(fiber, view, request));
  if (occasions(listed.memories) != occasions(stored))
    return absl::InternalError("an event is hidden as a repeat: " + ToJson(listed.reply));
  request.query = "What happened yesterday?";
  request.now_ms = kLaterEventMs + memory::kDayMs / 2;
  const bool has_event = std::ranges::count(stored, kLaterEventMs, &memory::Memory::at_ms) > 0;
  for (const auto& [zone, is_next_day] :
       {std::pair{"America/Denver", true}, {"Asia/Tokyo", false}}) {
    ASSIGN_OR_RETURN(const auto found,
                     memory::RecallAsOf(fiber, view, request, {}, {*TimeZone::Find(zone)}));
    if (found.memories.empty() == (has_event && is_next_day))
      return absl::InternalError(
          absl::StrCat("the wrong day in ", zone, ": ", ToJson(found.reply)));
  }
  return absl::OkStatus();
}

// One word in common is no answer, whatever else the scope has.
absl::Status CheckThreshold(Fiber& fiber, const memory::MemoryView& view) {
  memory::RecallRequest request{.query = "Which ships carried tea from Canton?"};
  const auto ask = [&] {
    return memory::RecallAsOf(fiber, view, request, {}, {}, memory::Percent(30));
  };
  ASSIGN_OR_RETURN(const auto by_words, ask());
  request.vector = Value::Array({-1, 0, 0});
  ASSIGN_OR_RETURN(const auto by_both, ask());
  if (by_words.memories.empty() && by_both.memories.empty()) return absl::OkStatus();
  return absl::InternalError("a stray word scores high: " + ToJson(by_words.reply) +
                             ToJson(by_both.reply));
}

// The last undated fact of an agent is current in every store, whatever the clocks and the plans.
absl::Status CheckCurrent(Fiber& fiber, memory::MemoryView view, const std::string& agent) {
  ASSIGN_OR_RETURN(const std::vector<Fact> facts, FactsOfKey(fiber, view, agent));
  if (facts.empty()) return absl::OkStatus();
  RETURN_IF_ERROR(CheckAnswer(fiber, view, agent, "Where does Ann live?", {}, facts.back().id));
  view.now_ms -= 30 * memory::kDayMs;  // a reader whose clock is far behind
  return CheckAnswer(fiber, view, agent, "Where does Ann live?", {}, facts.back().id);
}

}  // namespace

absl::Status MemoryAgent::Step(Fiber& fiber, Store& store) {
  if (random_.Below(3) == 0) RETURN_IF_ERROR(RememberFact(fiber, store));
  const uint64_t choice = random_.Below(5);
  if (choice <= 1)
    RETURN_IF_ERROR(CheckCachedIndex(fiber, WriterFor(store, kSharedUser, cache_).View()));
  if (choice == 0) return RememberContradiction(fiber, store);
  const absl::Status status = choice == 1 ? UseAnchor(fiber, store) : ChangeShared(fiber, store);
  // Other agents create and forget the same ids.
  return absl::IsNotFound(status) || Is(status, ErrorCode::kDuplicateId) ? absl::OkStatus()
                                                                         : status;
}

// Few different values, so that scores are often equal.
memory::Draft MemoryAgent::DrawDraft(const std::string& text) {
  const auto below = [this](uint64_t bound) { return static_cast<int32_t>(random_.Below(bound)); };
  return {{{"text", text},
           {"importance", below(2)},
           {"trust", below(2)},
           {"at", Value::Date(kLaterEventMs * below(2))},
           {"thread", absl::StrCat("t", text.size() % 2)},
           {"author", text.starts_with("Ann") ? "Eve" : "Bob"},
           {"vector", Value::Array({1, below(3), below(3)})}}};
}

absl::Status MemoryAgent::RememberContradiction(Fiber& fiber, Store& store) {
  memory::MemoryWriter writer = WriterFor(store, name_, cache_);
  const std::string topic = absl::StrCat(name_, "door", ++topics_);
  const std::string yes = topic + "-yes";
  const std::string no = topic + "-no";
  absl::Status status;
  const auto remember = [&](Fiber& on, const std::string& id) {
    const auto written =
        writer.Remember(on, DrawDraft(topic + (id == yes ? " is open" : " is not open")), id);
    status.Update(written.status());
    if (written.ok()) exists_[id] = true;
  };
  fiber::Event first_done;
  fiber::Scope other(store.environment().scheduler);
  other.Spawn("memory.other", [&](Fiber& on) {
    remember(on, yes);
    first_done.Set();
  });
  if (random_.Below(2) == 0) {
    first_done.Wait(fiber);
    contradictions_[yes] = no;  // the link is part of the second write
  }
  remember(fiber, no);
  first_done.Wait(fiber);
  RETURN_IF_ERROR(status);
  contradictions_[yes] = no;
  if (random_.Below(4) != 0) return absl::OkStatus();
  exists_.erase(yes);
  RETURN_IF_ERROR(writer.Forget(fiber, Value(yes)).status());
  exists_[yes] = false;
  return absl::OkStatus();
}

absl::Status MemoryAgent::ChangeShared(Fiber& fiber, Store& store) {
  memory::MemoryWriter writer = WriterFor(store, kSharedUser, cache_);
  const uint64_t number = random_.Below(10);
  const std::string id = absl::StrCat("s", number);
  const memory::Draft draft = DrawDraft(kSharedTexts[random_.Below(std::size(kSharedTexts))]);
  switch (random_.Below(8)) {
    case 0:
      return writer.Forget(fiber, Value(id)).status();
    case 1:
      return writer.Revise(fiber, Value(id), draft).status();
    case 2:
      return writer.Revise(fiber, Value(id), {{{"key", "fact"}}}).status();
    case 3:
      return writer.SetLink(fiber, Value(id), Value(absl::StrCat("s", number + 1)),
                            memory::kSupersedes, memory::LinkState::kPresent);
    case 4:
      return writer.Tidy(fiber, {}).status();
    default:
      return writer.Remember(fiber, draft, id).status();
  }
}

absl::Status MemoryAgent::RememberFact(Fiber& fiber, Store& store) {
  memory::MemoryWriter writer = WriterFor(store, kFactUser, cache_);
  const std::string id = absl::StrCat(name_, "fact", ++facts_);
  const auto below = [this](int64_t bound) {
    return static_cast<int64_t>(random_.Below(static_cast<uint64_t>(bound)));
  };
  const int year = kFirstYear + static_cast<int>(below(kYears));
  DocumentBuilder content;
  content.AddAll({{"text", "Ann lives in " + id}, {"importance", static_cast<int32_t>(below(2))}});
  const int64_t kind = below(5);
  if (kind == 0) {
    content.AddAll({{"key", name_}, {"at", Value::Date(store.now_ms() + 400 * memory::kDayMs)}});
  } else if (kind == 1) {
    content.AddAll(
        {{"key", name_}, {"metadata", Document{{"order", int64_t{facts_}}, {"end", INT64_MAX}}}});
  } else {
    const int64_t at_ms = StartOfYear(year) + below(365 * memory::kDayMs);
    const int64_t end_ms = kind == 2 ? at_ms + 1 + below(700 * memory::kDayMs) : INT64_MAX;
    content.AddAll({{"key", kHome},
                    {"at", Value::Date(at_ms)},
                    {"metadata", Document{{"order", at_ms}, {"end", end_ms}}}});
    if (kind == 2) content.Add("validUntil", Value::Date(end_ms));
  }
  RETURN_IF_ERROR(writer.Remember(fiber, {content.Build()}, id).status());
  RETURN_IF_ERROR(CheckCurrent(fiber, writer.View(), name_));
  return CheckHomes(fiber, writer.View(), year);
}

absl::Status MemoryAgent::UseAnchor(Fiber& fiber, Store& store) {
  memory::MemoryWriter writer = WriterFor(store, kSharedUser, cache_);
  ASSIGN_OR_RETURN(const auto anchor, writer.View().Get(fiber, Value(kAnchor)));
  if (!anchor) return writer.Remember(fiber, DrawDraft("tea is served"), kAnchor).status();
  ++uses_.attempted;
  RETURN_IF_ERROR(writer.CountUses(fiber, {&*anchor, 1}));
  ++uses_.acknowledged;
  return absl::OkStatus();
}

absl::Status MemoryAgent::CheckOwn(Fiber& fiber, Store& store) const {
  const memory::MemoryView view = WriterFor(store, name_).View();
  for (const auto& [id, exists] : exists_) {
    ASSIGN_OR_RETURN(const auto found, view.Get(fiber, Value(id)));
    if (found.has_value() != exists)
      return absl::InternalError(id + (exists ? " is lost" : " came back"));
  }
  for (const auto& [yes, no] : contradictions_) {
    RETURN_IF_ERROR(CheckLinked(fiber, view, yes, no));
    RETURN_IF_ERROR(CheckLinked(fiber, view, no, yes));
  }
  RETURN_IF_ERROR(CheckCurrent(fiber, WriterFor(store, kFactUser).View(), name_));
  return CheckNoLinkDangles(fiber, view);
}

absl::StatusOr<std::string> MemoryAgent::Answers(Fiber& fiber, Store& store) const {
  RETURN_IF_ERROR(memory::EnsureIndexes(fiber, store, kMemories));
  const memory::MemoryView all = WriterFor(store, "").View();
  ASSIGN_OR_RETURN(auto memories, all.Find(fiber, {}, "", {}));
  RETURN_IF_ERROR(all.Annotate(fiber, memories));
  std::string answers;
  int64_t uses = 0;
  for (const memory::Memory& one : memories) {
    uses += one.uses;
    absl::StrAppend(&answers, ToJson(one.stored.document), " used ", one.used_ms.value_or(0),
                    " links ", one.links.size(), "\n");
  }
  if (uses < uses_.acknowledged || uses > uses_.attempted)
    return absl::InternalError(absl::StrCat(uses, " uses are counted of ", uses_.acknowledged));
  for (int year = kFirstYear - 1; year <= kFirstYear + kYears; ++year)
    RETURN_IF_ERROR(CheckHomes(fiber, WriterFor(store, kFactUser, cache_).View(), year));
  RETURN_IF_ERROR(CheckEvents(fiber, WriterFor(store, kSharedUser, cache_).View()));
  RETURN_IF_ERROR(CheckThreshold(fiber, WriterFor(store, kSharedUser, cache_).View()));
  const Value vector = Value::Array({1, 2, 0});
  const memory::RecallRequest requests[] = {{},
                                            {.query = "Who likes tea?"},
                                            {.query = "open"},
                                            {.vector = vector},
                                            {.query = "Ann", .vector = vector}};
  for (const memory::RecallRequest& request : requests) {
    for (const char* user : {"", kSharedUser}) {
      ASSIGN_OR_RETURN(const std::string answer,
                       AskInScope(fiber, WriterFor(store, user, cache_).View(), request));
      answers += answer;
    }
  }
  return answers;
}

}  // namespace lockstep::docs
