#include "workloads/documents/memory_agent.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/indexes.h"
#include "docs-memory/memory/recall.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"

namespace lockstep::docs {
namespace {

constexpr char kMemories[] = "memories";
constexpr char kSharedUser[] = "shared";
constexpr char kAnchor[] = "anchor";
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
  view.cache = nullptr;
  ASSIGN_OR_RETURN(const std::string fresh, AskInScope(fiber, view, request));
  return cached == fresh ? absl::OkStatus()
                         : absl::InternalError("a cached index is stale: " + cached + fresh);
}

}  // namespace

absl::Status MemoryAgent::Step(Fiber& fiber, Store& store) {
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
           {"at", Value::Date(20 * memory::kDayMs * below(2))},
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
