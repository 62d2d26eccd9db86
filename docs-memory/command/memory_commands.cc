#include "docs-memory/command/memory_commands.h"

#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/machine_zone.h"
#include "docs-memory/memory/browse.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/index_saver.h"
#include "docs-memory/memory/indexes.h"
#include "docs-memory/memory/memory_writer.h"
#include "docs-memory/memory/recall_as_of.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory_commands {
namespace {

using memory::MemoryView;
using memory::MemoryWriter;
using memory::TextDate;
using Reply = absl::StatusOr<Document>;

constexpr int64_t kRelatedCharsShown = 500;
constexpr int32_t kWeightMax = 100;

absl::Status AppendReply(const Reply& fields, Writer& reply) {
  RETURN_IF_ERROR(fields.status());
  ElementReader reader(fields->view());
  for (Element field; reader.Next(&field);) reply.Append(field);
  return absl::OkStatus();
}

// An empty name is refused: it usually is an unset variable, and must not mean everybody.
absl::StatusOr<memory::Scope> ScopeOf(const Fields& fields) {
  for (const char* name : {"user", "agent"}) {
    if (fields.Has(name)) RETURN_IF_ERROR(memory::CheckName(name, fields.String(name)));
  }
  return memory::Scope{fields.String("user"), fields.String("agent")};
}

absl::StatusOr<memory::Calendar> CalendarOf(const Fields& fields, int64_t now_ms) {
  if (!fields.Has("timeZone")) return memory::Calendar{MachineZone(now_ms), /*is_assumed=*/true};
  if (const auto zone = TimeZone::Find(fields.String("timeZone")))
    return memory::Calendar{.zone = *zone, .has_utc_dates = fields.Bool("utcDates")};
  return Error(ErrorCode::kCommand, "timeZone", fields.String("timeZone"),
               "must be an IANA name such as Europe/Berlin, or an offset such as +02:00");
}

absl::StatusOr<std::shared_ptr<const TimeZone>> NamedZoneOf(const Fields& fields) {
  if (!fields.Has("timeZone")) return std::shared_ptr<const TimeZone>();
  ASSIGN_OR_RETURN(const auto calendar, CalendarOf(fields, 0));
  return calendar.LocalZone();
}

std::optional<TextDate> TextDateOf(const Fields& fields, std::string_view name) {
  const ValueRef value = fields.Get(name).value_or(ValueRef());
  return value.is(Type::kString) ? TextDate::Parse(value.string()) : std::nullopt;
}

// Callers leave days and local times as text, because their rules of a zone may differ from those
// with which recall reads the date. `zone` is null for UTC.
absl::StatusOr<std::optional<int64_t>> InstantOf(const Fields& fields, std::string_view name,
                                                 const TimeZone* zone) {
  const auto value = fields.Get(name);
  if (!value || value->is(Type::kDate)) return fields.DateMs(name);
  const auto date = TextDateOf(fields, name);
  if (date && (date->form != TextDate::Form::kLocalTime || fields.Has("timeZone")))
    return std::optional(date->InstantIn(zone));
  return Error(ErrorCode::kCommand, name, ToText(*value),
               "must be a time with an offset, such as 2026-03-01T08:00:00Z, or a day, such as "
               "2026-03-01. A time without an offset needs a named time zone");
}

// Without a named zone, a day that stands for the present begins in UTC. On a machine west of UTC,
// that instant is in the day before.
absl::StatusOr<memory::Calendar> QuestionCalendarOf(const Fields& fields, int64_t now_ms) {
  const auto present = TextDateOf(fields, fields.Has("now") ? "now" : "asOf");
  if (!fields.Has("timeZone") && present && present->form == TextDate::Form::kDay)
    return memory::Calendar{.has_utc_dates = true};
  return CalendarOf(fields, now_ms);
}

absl::Status OnStoreThread(CommandContext& context,
                           absl::FunctionRef<absl::Status(Fiber&, Store&)> work) {
  const auto call = [&](Fiber& fiber, Store& store) -> absl::StatusOr<WriteResult> {
    RETURN_IF_ERROR(work(fiber, store));
    return WriteResult();
  };
  return context.store.OnStore(call).status();
}

absl::Status WithWriter(CommandContext& context, const CommandCall& call, Writer& reply,
                        absl::FunctionRef<Reply(Fiber&, MemoryWriter&)> write) {
  ASSIGN_OR_RETURN(const memory::Scope scope, ScopeOf(call.fields));
  ASSIGN_OR_RETURN(const auto zone, NamedZoneOf(call.fields));
  Durability durability = context.durability;
  if (call.fields.Has("durability"))
    durability =
        call.fields.String("durability") == "sync" ? Durability::kSync : Durability::kAsync;
  return OnStoreThread(context, [&](Fiber& fiber, Store& store) {
    MemoryWriter writer(store, call.target, scope, durability, call.fields.String("actor"),
                        context.memory_indexes, zone);
    return AppendReply(write(fiber, writer), reply);
  });
}

// Reads on the caller's thread.
absl::Status WithView(CommandContext& context, const CommandCall& call, Writer& reply,
                      absl::FunctionRef<Reply(Fiber&, const MemoryView&)> read) {
  ASSIGN_OR_RETURN(const memory::Scope scope, ScopeOf(call.fields));
  ASSIGN_OR_RETURN(const auto zone, NamedZoneOf(call.fields));
  RETURN_IF_ERROR(CheckCollectionName(call.target));
  MemoryView view{context.store.state(),  call.target, scope, context.store.now_ms(),
                  context.memory_indexes, zone};
  absl::Status indexed;
  if (view.state->catalog->Find(call.target) != nullptr &&
      !memory::HasIndexes(*view.state, call.target)) {
    indexed = OnStoreThread(context, [&](Fiber& fiber, Store& store) {
      return memory::EnsureIndexes(fiber, store, call.target);
    });
    // Most reads can scan the collection instead.
    if (!Is(indexed, ErrorCode::kReadOnly)) RETURN_IF_ERROR(indexed);
    view.state = context.store.state();
  }
  Reply fields;
  context.store.Read([&](Fiber& fiber) { fields = read(fiber, view); });
  if (memory::TakeCorruption(*view.cache))
    OnStoreThread(context, memory::DiscardSavedIndexes).IgnoreError();
  if (Is(fields.status(), ErrorCode::kNoIndex)) RETURN_IF_ERROR(indexed);
  return AppendReply(fields, reply);
}

// Recall shows only one of several repeats, so the caller may not know the others' ids.
absl::StatusOr<std::string> NameRepeats(Fiber& fiber, const MemoryView& view, ValueRef id) {
  ASSIGN_OR_RETURN(const auto found, view.Get(fiber, id));
  if (!found) return "";
  std::vector<memory::Memory> annotated{*found};
  RETURN_IF_ERROR(view.Annotate(fiber, annotated));
  std::string ids;
  for (const memory::Link& link : annotated.front().links) {
    if (link.type != memory::kRepeats) continue;
    ASSIGN_OR_RETURN(const auto other, view.Get(fiber, link.other));
    if (other) absl::StrAppend(&ids, ids.empty() ? "" : ", ", ToText(other->id()));
  }
  return ids;
}

absl::StatusOr<Value> MemoryIdOf(Fiber& fiber, const MemoryView& view, const CommandCall& call,
                                 std::string_view field = "id") {
  return memory::ResolveId(fiber, view, call.fields.Get(field).value_or(ValueRef()));
}

// Loads the scope on the caller's thread, because the store's thread serves all other writers. A
// guest's thread serves no other process, and would pay a round trip for the state.
absl::Status PrepareDetection(CommandContext& context, const CommandCall& call, Writer& reply) {
  if (!call.fields.Bool("detect", true) || !context.store.is_host()) return absl::OkStatus();
  return WithView(context, call, reply, [](Fiber& fiber, const MemoryView& view) -> Reply {
    RETURN_IF_ERROR(memory::PrepareToFindRelated(fiber, view));
    return Document();
  });
}

Value IdsInAllForms(const std::vector<std::string>& texts) {
  std::vector<Value> ids(texts.begin(), texts.end());
  for (const std::string& text : texts) {
    if (const auto spelled = memory::IdSpelledBy(text)) ids.push_back(*spelled);
  }
  return BuildArray(ids);
}

absl::Status AddDate(const Fields& fields, const memory::DateNames& names,
                     DocumentBuilder& content) {
  ASSIGN_OR_RETURN(const auto zone, NamedZoneOf(fields));
  ASSIGN_OR_RETURN(const auto ms, InstantOf(fields, names.date, zone.get()));
  if (ms) content.Add(names.date, Value::Date(*ms));
  const auto text = TextDateOf(fields, names.date);
  if (const auto timed = fields.Get(names.timed)) {
    content.Add(names.timed, *timed);
  } else if (ms && *ms % memory::kDayMs == 0 && text && text->names_time_of_day) {
    content.Add(names.timed, Value::Date(*ms));  // or it would count as a bare day
  }
  if (const auto local = fields.Get(names.local)) content.Add(names.local, *local);
  return absl::OkStatus();
}

absl::StatusOr<memory::Draft> DraftOf(const Fields& fields) {
  DocumentBuilder content;
  const auto copy = [&](std::initializer_list<const char*> names) {
    for (const char* name : names) {
      if (const auto value = fields.Get(name)) content.Add(name, *value);
    }
  };
  copy({"text", "importance", "trust"});
  RETURN_IF_ERROR(AddDate(fields, memory::kBeginNames, content));
  RETURN_IF_ERROR(AddDate(fields, memory::kEndNames, content));
  copy({"key", "source", "tier", "metadata", "thread", "author", "vector", "vectorModel"});
  if (fields.Has("tags")) content.Add("tags", BuildArray(fields.Strings("tags")));
  return memory::Draft{content.Build(), fields.DateMs("expiresAt"), fields.Bool("detect", true)};
}

Reply DescribeWritten(const absl::StatusOr<memory::Written>& written) {
  RETURN_IF_ERROR(written.status());
  std::vector<Document> related;
  for (const auto& [other, relation] : written->related) {
    related.push_back({{"id", other.id()},
                       {"type", relation.type},
                       {"reason", relation.reason},
                       {"text", memory::FirstChars(other.text(), kRelatedCharsShown)}});
  }
  DocumentBuilder fields;
  fields.AddAll(
      {{"id", written->id}, {"rev", written->rev.ToText()}, {"related", BuildArray(related)}});
  if (!written->warning.empty()) fields.Add("warning", written->warning);
  return fields.Build();
}

Document FilterOf(const Fields& fields) {
  DocumentBuilder filter;
  if (const auto tags = fields.Strings("tags"); !tags.empty())
    filter.Add("tags", Document{{"$all", BuildArray(tags)}});
  if (fields.Has("ids")) filter.Add("_id", Document{{"$in", IdsInAllForms(fields.Strings("ids"))}});
  if (fields.Has("filter")) filter.Add("$and", Value::Array({fields.Inner("filter")}));
  return filter.Build();
}

memory::Budget BudgetOf(const Fields& fields) {
  const memory::Budget defaults;
  return {fields.Count("limit", defaults.items), fields.Count("maxChars", defaults.chars)};
}

// Leaves `fraction` as it is if the field is missing.
absl::Status ReadFraction(const Fields& fields, std::string_view name, int32_t max,
                          memory::Fraction& fraction) {
  const auto value = fields.Get(name);
  if (!value) return absl::OkStatus();
  const auto read = memory::ToFraction(*value, max);
  if (!read)
    return Error(ErrorCode::kCommand, name, ToText(*value),
                 "must be a number from 0 to " + std::to_string(max));
  fraction = *read;
  return absl::OkStatus();
}

absl::StatusOr<memory::RecallRequest> RecallRequestOf(const Fields& fields) {
  memory::RecallRequest request{.query = fields.String("query"),
                                .vector = fields.Get("vector"),
                                .filter = FilterOf(fields),
                                .budget = BudgetOf(fields),
                                .vector_model = fields.String("vectorModel")};
  // `now` chooses the days of the question, so `utcDates` does not apply to it.
  const auto zone = TimeZone::Find(fields.String("timeZone", "UTC")).value_or(TimeZone());
  ASSIGN_OR_RETURN(request.now_ms, InstantOf(fields, "now", &zone));
  for (const std::string& name : fields.Strings("tiers")) {
    const auto tier = memory::TierNamed(name);
    if (!tier)
      return Error(ErrorCode::kCommand, "tiers", name, "must be working, long-term or archive");
    request.tiers.insert(*tier);
  }
  const Document weights = fields.Inner("weights");
  for (size_t i = 0; i < memory::kSignalCount; ++i) {
    RETURN_IF_ERROR(ReadFraction(Fields(weights.view()), memory::kSignalNames[i], kWeightMax,
                                 request.weights[i]));
  }
  RETURN_IF_ERROR(ReadFraction(fields, "minScore", 1, request.score_min));
  return request;
}

}  // namespace

absl::Status Remember(CommandContext& context, const CommandCall& call, Writer& reply) {
  std::optional<std::string> id;
  if (call.fields.Has("id")) id = call.fields.String("id");
  ASSIGN_OR_RETURN(const memory::Draft draft, DraftOf(call.fields));
  RETURN_IF_ERROR(PrepareDetection(context, call, reply));
  return WithWriter(context, call, reply, [&](Fiber& fiber, MemoryWriter& writer) {
    return DescribeWritten(writer.Remember(fiber, draft, id));
  });
}

absl::Status Revise(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const memory::Draft draft, DraftOf(call.fields));
  if (call.fields.Has("text")) RETURN_IF_ERROR(PrepareDetection(context, call, reply));
  return WithWriter(context, call, reply, [&](Fiber& fiber, MemoryWriter& writer) -> Reply {
    ASSIGN_OR_RETURN(const Value id, MemoryIdOf(fiber, writer.View(), call));
    return DescribeWritten(writer.Revise(fiber, id, draft, call.fields.Revision("expectRev")));
  });
}

absl::Status Recall(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const memory::RecallRequest request, RecallRequestOf(call.fields));
  memory::Fraction threshold = 0;
  RETURN_IF_ERROR(ReadFraction(call.fields, "threshold", 1, threshold));
  memory::Recalled recalled;
  const auto read = [&](Fiber& fiber, const MemoryView& view) -> Reply {
    ASSIGN_OR_RETURN(const auto calendar,
                     QuestionCalendarOf(call.fields, request.now_ms.value_or(view.now_ms)));
    ASSIGN_OR_RETURN(const auto as_of_ms, InstantOf(call.fields, "asOf", view.zone.get()));
    ASSIGN_OR_RETURN(recalled,
                     memory::RecallAsOf(fiber, view, request, as_of_ms, calendar, threshold));
    return std::move(recalled.reply);
  };
  RETURN_IF_ERROR(WithView(context, call, reply, read));
  if (!call.fields.Bool("touch")) return absl::OkStatus();
  const absl::Status counted = OnStoreThread(context, [&](Fiber& fiber, Store& store) {
    return MemoryWriter(store, call.target, {}, Durability::kAsync)
        .CountUses(fiber, recalled.memories);
  });
  // A full disk must not stop an agent from recalling.
  if (!counted.ok())
    reply.AppendString("warning", "uses were not counted: " + std::string(counted.message()));
  return absl::OkStatus();
}

absl::Status Search(CommandContext& context, const CommandCall& call, Writer& reply) {
  const Fields& fields = call.fields;
  return WithView(context, call, reply, [&](Fiber& fiber, const MemoryView& view) {
    return memory::SearchMemories(
        fiber, view,
        {fields.String("query"), FilterOf(fields), fields.Count("skip"), BudgetOf(fields)});
  });
}

absl::Status Forget(CommandContext& context, const CommandCall& call, Writer& reply) {
  return WithWriter(context, call, reply, [&](Fiber& fiber, MemoryWriter& writer) -> Reply {
    ASSIGN_OR_RETURN(const Value id, MemoryIdOf(fiber, writer.View(), call));
    ASSIGN_OR_RETURN(const std::string repeats, NameRepeats(fiber, writer.View(), id));
    ASSIGN_OR_RETURN(const bool existed, call.fields.Bool("purge") ? writer.Purge(fiber, id)
                                                                   : writer.Forget(fiber, id));
    if (!existed || repeats.empty()) return Document{{"n", existed ? 1 : 0}};
    return Document{
        {"n", 1},
        {"warning",
         "repeats of this memory remain, and recall returns them; forget them too: " + repeats}};
  });
}

absl::Status Link(CommandContext& context, const CommandCall& call, Writer& reply) {
  const auto state =
      call.fields.Bool("remove") ? memory::LinkState::kRemoved : memory::LinkState::kPresent;
  return WithWriter(context, call, reply, [&](Fiber& fiber, MemoryWriter& writer) -> Reply {
    ASSIGN_OR_RETURN(const Value from, MemoryIdOf(fiber, writer.View(), call, "from"));
    ASSIGN_OR_RETURN(const Value to, MemoryIdOf(fiber, writer.View(), call, "to"));
    RETURN_IF_ERROR(writer.SetLink(fiber, from, to, call.fields.String("type", "related"), state));
    return Document();
  });
}

absl::Status History(CommandContext& context, const CommandCall& call, Writer& reply) {
  return WithView(context, call, reply, [&](Fiber& fiber, const MemoryView& view) -> Reply {
    ASSIGN_OR_RETURN(const Value id, MemoryIdOf(fiber, view, call));
    return memory::DescribeHistory(fiber, view, id, BudgetOf(call.fields).items);
  });
}

absl::Status Summary(CommandContext& context, const CommandCall& call, Writer& reply) {
  return WithView(context, call, reply, memory::Summarize);
}

absl::Status Tidy(CommandContext& context, const CommandCall& call, Writer& reply) {
  const ReadStateRef state = context.store.state();
  absl::Status verified;
  context.store.Read([&](Fiber& fiber) { verified = memory::VerifySavedIndexes(fiber, *state); });
  if (absl::IsDataLoss(verified))
    RETURN_IF_ERROR(OnStoreThread(context, memory::DiscardSavedIndexes));
  return WithWriter(context, call, reply, [&](Fiber& fiber, MemoryWriter& writer) -> Reply {
    ASSIGN_OR_RETURN(const memory::Tidied tidied, writer.Tidy(fiber, FilterOf(call.fields)));
    return Document{
        {"examined", tidied.examined}, {"linked", tidied.linked}, {"unlinked", tidied.unlinked}};
  });
}

}  // namespace lockstep::docs::memory_commands
