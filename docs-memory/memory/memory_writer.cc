#include "docs-memory/memory/memory_writer.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/browse.h"
#include "docs-memory/memory/caller_filter.h"
#include "docs-memory/memory/centred_query.h"
#include "docs-memory/memory/conflicts.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/indexes.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/memory/timeline.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/document_past.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

// How often Revise reads again when another write came between its read and its write.
constexpr int kReviseAttempts = 100;
constexpr char kZeroVectorWarning[] = "the vector is all zeros, so the memory has no vector";

// `base` with the fields of `changes`. A null in `changes` removes the field.
Document Overlay(const Document& base, const Document& changes) {
  DocumentBuilder merged;
  ElementReader old_fields(base.view());
  for (Element field; old_fields.Next(&field);) {
    const auto changed = changes.Find(field.name);
    if (!changed || !changed->is_null()) merged.Add(field.name, changed.value_or(field.value));
  }
  ElementReader new_fields(changes.view());
  for (Element field; new_fields.Next(&field);) {
    if (!base.Find(field.name) && !field.value.is_null()) merged.Add(field.name, field.value);
  }
  return merged.Build();
}

// Text that every caller can pass back as a date, unlike Extended JSON.
std::string InstantText(int64_t ms) {
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E*SZ", absl::FromUnixMillis(ms), absl::UTCTimeZone());
}

absl::Status CheckDraft(const Draft& draft, int64_t now_ms) {
  if (draft.expires_at_ms && *draft.expires_at_ms <= now_ms) {
    return Error(ErrorCode::kCommand, "expiresAt", ToText(Value::Date(*draft.expires_at_ms)),
                 "is in the past; give a later date");
  }
  return CheckContent(draft.content);
}

// A text follows what the store has pulled, even if its clock is behind. A wider gap is the hub's
// error: the store would have adopted the hub's time otherwise.
int64_t PresentAfterPulled(const MemoryView& view) {
  const auto pulled_ms = static_cast<int64_t>(view.state->state.sync.seen.ms);
  const bool is_behind = pulled_ms > view.now_ms && pulled_ms - kClockErrorMsMax < view.now_ms;
  return is_behind ? pulled_ms + 1 : view.now_ms;
}

// A text follows those that it contradicts, even if a clock that is ahead has dated them.
Document DatedAfterContradicted(const Memory& memory, const std::vector<Related>& related) {
  int64_t at_ms = memory.at_ms();
  for (const auto& one : related) {
    const int64_t other_ms = one.other.at_ms();
    const bool is_plan =
        other_ms > one.other.stored.meta.updated_ms && DateField(one.other, kClockAt) != other_ms;
    if (one.relation.type == kContradicts && !is_plan && other_ms > at_ms) at_ms = other_ms + 1;
  }
  if (at_ms == memory.at_ms()) return memory.stored.document;
  return Overlay(memory.stored.document,
                 {{"at", Value::Date(at_ms)}, {kClockAt, Value::Date(at_ms)}});
}

// The new text must supersede its key even within one millisecond, or with a slow clock. It does
// not replace what is planned for later.
absl::Status DateNewText(Fiber& fiber, const MemoryView& view, const Draft& draft, Memory& memory) {
  Document& document = memory.stored.document;
  const bool is_dated = draft.content.Find("at").has_value();
  const Cutoff cutoff = is_dated ? Cutoff{memory.at_ms()} : Cutoff::Present(view.now_ms);
  ASSIGN_OR_RETURN(const auto newest, NewestOtherOfKey(fiber, view, memory, cutoff));
  if (!is_dated) {
    const int64_t now_ms = PresentAfterPulled(view);
    const Value at = Value::Date(newest ? std::max(now_ms, newest->at_ms() + 1) : now_ms);
    // First, because the end of a fact may depend on its beginning (InstantField).
    if (!draft.content.Find(kValidUntil) && HasEndedBy(memory, view.now_ms))
      document = Overlay(document, {{kValidUntil, Value()}});
    document = Overlay(document, {{"at", at}, {kClockAt, at}});
  } else if (newest && newest->at_ms() == memory.at_ms()) {
    const int64_t after = std::min(newest->moment().position, INT64_MAX - 1) + 1;
    document = Overlay(document, {{"position", std::max(after, memory.moment().position)}});
  }
  return absl::OkStatus();
}

// EventDate would otherwise take a caller's date near the present for an older release's default.
// Midnight stays a day without a time.
void MarkPresentEvent(Memory& memory, int64_t now_ms) {
  const int64_t at_ms = memory.at_ms();
  if (memory.String("key").empty() && at_ms % kDayMs != 0 &&
      std::abs(at_ms - now_ms) <= kClockErrorMsMax)
    memory.stored.document = Overlay(memory.stored.document, {{"timedAt", Value::Date(at_ms)}});
}

// In a named zone results are instants, so a date that the caller passes back must be one too.
void MarkInstants(const Draft& draft, Document& document) {
  for (const DateNames& names : {kBeginNames, kEndNames}) {
    const auto date = draft.content.Find(names.date);
    if (!date || !date->is(Type::kDate) || draft.content.Find(names.local)) continue;
    document = Overlay(document, {{names.local, Value()}});
    if (date->int64() % kDayMs == 0) document = Overlay(document, {{names.timed, *date}});
  }
}

absl::Status CheckPeriod(const Draft& draft, const Memory& memory, int64_t now_ms) {
  if (!draft.content.Find("at") && !draft.content.Find(kValidUntil)) return absl::OkStatus();
  // A date from a clock that is ahead must not keep the caller from ending the fact.
  const int64_t at_ms = memory.at_ms();
  const int64_t begin_ms = DateField(memory, kClockAt) == at_ms ? std::min(at_ms, now_ms) : at_ms;
  const int64_t end_ms = DateInZone(memory, kEndNames).value_or(INT64_MAX);
  if (end_ms >= begin_ms) return absl::OkStatus();
  return Error(ErrorCode::kCommand, kValidUntil, InstantText(end_ms),
               absl::StrCat("is before the fact begins, at ", InstantText(at_ms),
                            "; give an earlier `at` or a later `validUntil`"));
}

absl::StatusOr<Memory> ApplyDraft(Fiber& fiber, const MemoryView& view, Memory memory,
                                  const Draft& draft) {
  const bool has_new_text =
      draft.content.Find("text") && StringField(draft.content, "text") != memory.text();
  const auto old_at_ms = InstantField(memory, "at");
  Document& document = memory.stored.document;
  if (has_new_text) document = Overlay(document, {{"vector", Value()}, {"vectorLength", Value()}});
  if ((has_new_text || draft.content.Find("vector")) && !draft.content.Find("vectorModel"))
    document = Overlay(document, {{"vectorModel", Value()}});
  document = Overlay(document, draft.content);
  if (view.zone != nullptr) MarkInstants(draft, document);
  if (HasZeroVector(draft.content)) {
    // With a model's name, an embedder would never give the memory a vector.
    document = Overlay(document,
                       {{"vector", Value()}, {"vectorLength", Value()}, {"vectorModel", Value()}});
  } else if (const auto vector = draft.content.Find("vector")) {
    ASSIGN_OR_RETURN(const NearSearch near,
                     view.CheckVectorOf(fiber, memory.String("vectorModel"), *vector));
    document = Overlay(document, {{"vectorLength", static_cast<int32_t>(near.length())}});
  }
  // Revisions change with every edit, so they cannot keep the order of turns with equal dates.
  if (draft.content.Find("thread") && !document.Find("position"))
    document = Overlay(document, {{"position", static_cast<int64_t>(view.state->state.sequence)}});
  if (has_new_text) RETURN_IF_ERROR(DateNewText(fiber, view, draft, memory));
  // Without `clockAt`, a plan 1 ms after another looks like an older release's current fact.
  if (draft.content.Find("at") && !memory.String("key").empty() && !document.Find(kClockAt) &&
      memory.at_ms() - kClockErrorMsMax > view.now_ms) {
    document = Overlay(document, {{kClockAt, Value::Date(view.now_ms)}});
  }
  if (draft.content.Find("at") && memory.at_ms() != old_at_ms)
    MarkPresentEvent(memory, view.now_ms);
  RETURN_IF_ERROR(CheckPeriod(draft, memory, view.now_ms));
  if (draft.expires_at_ms) memory.stored.meta.expires_ms = *draft.expires_at_ms;
  return memory;
}

// A new text begins now, which surprises a caller who only corrects a fact of the past. Empty if
// that is not the case.
absl::StatusOr<std::string> WarnOfRevival(Fiber& fiber, const MemoryView& view,
                                          const Memory& before, const Memory& after,
                                          const Draft& draft) {
  if (draft.content.Find("at") || before.text() == after.text()) return "";
  ASSIGN_OR_RETURN(const auto newest,
                   NewestOtherOfKey(fiber, view, before, Cutoff::Present(view.now_ms)));
  const bool had_ended = HasEndedBy(before, view.now_ms);
  if (!had_ended && !(newest && newest->at_ms() > before.at_ms())) return "";
  return absl::StrCat(
      "this fact of the past now holds again, because a new text begins now; if you only corrected "
      "it, set its `at` to ",
      InstantText(before.at_ms()),
      had_ended ? " and `validUntil` to " + InstantText(*InstantField(before, kValidUntil)) : "");
}

void AddWarning(Written& written, const std::string& warning) {
  absl::StrAppend(&written.warning, written.warning.empty() ? "" : ". ", warning);
}

bool SetsOnlyVector(const Draft& draft) {
  return !draft.expires_at_ms &&
         Overlay(draft.content, {{"vector", Value()}, {"vectorModel", Value()}}).empty();
}

// A filter for a memory's detected links, and for the markers of its removed links.
Document DetectedLinksOf(ValueRef id) {
  const Document detected{{"reason", Document{{"$exists", true}}}};
  return Overlay(MetaFilter(id), {{"$or", Value::Array({detected, Document{{"removed", true}}})}});
}

absl::StatusOr<std::vector<Document>> FindLink(Fiber& fiber, const MemoryView& view,
                                               const Memory& memory, const Related& related) {
  return view.FindMeta(
      fiber, IdFilter(LinkId(related.relation.type, memory.id(), related.other.id()).ref()));
}

absl::Status UnknownOwner(ValueRef id) {
  // The hub would erase whatever has that id.
  return Error(ErrorCode::kSynced, "id", ToText(id),
               "this store cannot tell whose memory has this id at the hub, if any. Purge the id "
               "in the collection, or without a user and an agent");
}

bool IsScopeOfSyncedStore(const MemoryView& view) {
  return view.state->state.sync.Covers(view.collection) && !view.scope.ToDocument().empty();
}

// The history has no text of this id. The files, the hub or other stores may still have one.
absl::StatusOr<bool> MayPurgeWithoutHistory(Fiber& fiber, const MemoryView& view, ValueRef id) {
  const ReadState& state = *view.state;
  const CollectionInfo* const info = state.catalog->Find(view.collection);
  // The hub may have a history that this store never pulled, but only it knows of which scope.
  const bool asks_hub = state.state.sync.Covers(view.collection) && !IsScopeOfSyncedStore(view);
  if (info == nullptr) return asks_hub;
  ASSIGN_OR_RETURN(const Heads heads, ReadHeads(fiber, state, view.collection, id));
  const Head* const last = heads.winner();
  if (last != nullptr && !last->deleted) {
    // An expired memory, another's, or no memory at all.
    const Document document = Document::FromBytes(last->document);
    return view.scope.Contains(document) && document.Find("text").has_value();
  }
  if (last == nullptr && state.state.history_from == 1 && !asks_hub) return false;
  if (!IsScopeOfSyncedStore(view)) return true;
  ASSIGN_OR_RETURN(const DocumentPast past, ReadDocumentPast(fiber, state, *info, id));
  if (last != nullptr && last->rev == past.erased) return false;
  return UnknownOwner(id);
}

}  // namespace

absl::StatusOr<Written> MemoryWriter::Remember(Fiber& fiber, const Draft& draft,
                                               const std::optional<std::string>& id) {
  RETURN_IF_ERROR(CheckDraft(draft, store_.now_ms()));
  if (id) RETURN_IF_ERROR(CheckName("id", *id));
  RETURN_IF_ERROR(EnsureIndexes(fiber, store_, collection_));
  // Short, because language models have to copy it.
  const std::string drawn =
      absl::StrCat("m", absl::Hex(store_.environment().random.Draw("memory.id"), absl::kZeroPad16));
  Memory blank;
  blank.zone = zone_;
  blank.stored.document = Overlay({{"_id", id.value_or(drawn)},
                                   {"text", ""},
                                   {"importance", FractionValue(blank.importance())},
                                   {"trust", FractionValue(blank.trust())}},
                                  scope_.ToDocument());
  const MemoryView view = View();
  ASSIGN_OR_RETURN(const Memory memory, ApplyDraft(fiber, view, std::move(blank), draft));
  ASSIGN_OR_RETURN(Written written,
                   Save(fiber, view, memory, draft.detect, !draft.content.Find("at"), {},
                        InsertOp(collection_, {memory.stored.document},
                                 {.expires_at_ms = draft.expires_at_ms.value_or(0)})));
  if (HasZeroVector(draft.content)) AddWarning(written, kZeroVectorWarning);
  return written;
}

absl::StatusOr<Written> MemoryWriter::Revise(Fiber& fiber, ValueRef id, const Draft& draft,
                                             std::optional<Revision> expect_rev) {
  RETURN_IF_ERROR(CheckDraft(draft, store_.now_ms()));
  if (draft.content.empty() && !draft.expires_at_ms)
    return Error(ErrorCode::kCommand, "", "", "give at least one field to change, such as text");
  RETURN_IF_ERROR(View().Require(fiber, id).status());
  RETURN_IF_ERROR(EnsureIndexes(fiber, store_, collection_));
  for (int attempt = 1;; ++attempt) {
    auto written = TryRevise(fiber, id, draft, expect_rev);
    if (expect_rev || attempt == kReviseAttempts || !Is(written.status(), ErrorCode::kRevMismatch))
      return written;
    RETURN_IF_ERROR(store_.Sync(fiber));  // makes the other write visible
  }
}

absl::StatusOr<Written> MemoryWriter::TryRevise(Fiber& fiber, ValueRef id, const Draft& draft,
                                                std::optional<Revision> expect_rev) {
  const MemoryView view = View();
  ASSIGN_OR_RETURN(const Memory before, view.Require(fiber, id));
  ASSIGN_OR_RETURN(Memory after, ApplyDraft(fiber, view, before, draft));
  // Without `at` the last write counts, so a new tag would make an old fact the current one.
  if (Document& changed = after.stored.document;
      !changed.Find("at") && !SetsOnlyVector(draft) &&
      (changed != before.stored.document || draft.expires_at_ms))
    changed = Overlay(changed, {{"at", Value::Date(before.at_ms())}});
  ASSIGN_OR_RETURN(const std::string revival, WarnOfRevival(fiber, view, before, after, draft));
  const bool has_new_meaning =
      before.text() != after.text() || before.String("key") != after.String("key");
  WriteOptions options{.expires_at_ms = draft.expires_at_ms.value_or(0)};
  std::vector<Operation> batch;
  if (has_new_meaning) batch.push_back(DeleteMetaOp(DetectedLinksOf(id)));
  if (draft.expires_at_ms) {
    const Document update{{"$set", Document{{"expiresAt", Value::Date(options.expires_at_ms)}}}};
    batch.push_back(
        UpdateOp(MetaCollection(collection_), MetaFilter(id), update, /*many=*/true, options));
  }
  options.is_bookkeeping = SetsOnlyVector(draft);
  if (!options.is_bookkeeping) {
    ASSIGN_OR_RETURN(options.resolves, ConflictsDecidedBy(fiber, view, id, draft.content));
  }
  const bool begins_now = before.text() != after.text() && !draft.content.Find("at");
  options.expect_rev = expect_rev.value_or(before.stored.meta.rev);
  ASSIGN_OR_RETURN(
      Written written,
      Save(fiber, view, after, draft.detect && has_new_meaning, begins_now, std::move(batch),
           ReplaceOp(collection_, IdFilter(id), after.stored.document, options)));
  if (options.resolves.empty() && before.stored.document == after.stored.document &&
      before.stored.meta.expires_ms == after.stored.meta.expires_ms)
    written.rev = before.stored.meta.rev;
  if (HasZeroVector(draft.content)) {
    AddWarning(written, kZeroVectorWarning);
  } else if (before.stored.document.Find("vector") && !after.stored.document.Find("vector")) {
    AddWarning(written, "the vector of the old text was removed; give a vector for the new text");
  }
  if (!revival.empty()) AddWarning(written, revival);
  return written;
}

absl::StatusOr<Written> MemoryWriter::Save(Fiber& fiber, const MemoryView& view,
                                           const Memory& memory, bool detect, bool begins_now,
                                           std::vector<Operation> batch, Operation put) {
  std::vector<Related> related;
  if (detect) {
    ASSIGN_OR_RETURN(related, FindRelated(fiber, view, memory));
  }
  if (begins_now) put.documents[0] = DatedAfterContradicted(memory, related);
  for (const Related& one : related) {
    ASSIGN_OR_RETURN(const auto existing, FindLink(fiber, view, memory, one));
    const bool is_callers =
        !existing.empty() && !existing[0].Find("reason") && !existing[0].Find("removed");
    if (!is_callers) batch.push_back(PutLinkOp(collection_, memory, one.other, one.relation));
  }
  if (mutant::Enabled(mutant::kM390LinksWrittenApart))
    RETURN_IF_ERROR(Commit(fiber, std::exchange(batch, {})).status());
  batch.push_back(std::move(put));  // last, so that the result has its revision
  const Sequence sequence_if_alone = view.state->state.sequence + related.size() + 1;
  ASSIGN_OR_RETURN(const WriteResult result, Commit(fiber, std::move(batch)));
  Written written{memory.id(), result.rev, std::move(related),
                  std::string(result.warning.message())};
  if (!detect || result.sequence == sequence_if_alone ||
      mutant::Enabled(mutant::kM395ConcurrentNotCompared))
    return written;
  // Other writes came after the view was taken. The memory is stored whether or not this works.
  const auto late = AddMissingLinks(fiber, memory.id());
  if (late.ok()) {
    written.related.insert(written.related.end(), late->begin(), late->end());
  } else {
    written.warning =
        absl::StrCat("not compared with concurrent writes: ", late.status().message());
  }
  return written;
}

absl::StatusOr<bool> MemoryWriter::Forget(Fiber& fiber, ValueRef id) {
  const MemoryView view = View();
  ASSIGN_OR_RETURN(const auto memory, view.Get(fiber, id));
  if (!memory) return false;
  // Sync knows a collection of memories by its indexes. Forgetting must work without them, too.
  if (view.state->state.sync.Covers(collection_))
    EnsureIndexes(fiber, store_, collection_).IgnoreError();
  WriteOptions options;
  ASSIGN_OR_RETURN(options.resolves, ConflictsDecidedBy(fiber, view, id, memory->stored.document));
  std::vector<Operation> batch{
      DeleteOp(collection_, Overlay(IdFilter(id), scope_.ToDocument()), /*many=*/false, options)};
  batch.push_back(DeleteMetaOp(MetaFilter(id)));
  ASSIGN_OR_RETURN(const WriteResult result, Commit(fiber, std::move(batch)));
  return result.deleted > 0;
}

absl::StatusOr<bool> MemoryWriter::Purge(Fiber& fiber, ValueRef id) {
  const MemoryView view = View();
  const MemoryView everybody{view.state, collection_, {}, view.now_ms};
  ASSIGN_OR_RETURN(const auto own, VersionsInScope(fiber, view, id));
  ASSIGN_OR_RETURN(const auto all, VersionsInScope(fiber, everybody, id));
  if (own.empty() && !all.empty()) return false;
  if (!own.empty() && own.back().rev != all.back().rev) {
    return Error(ErrorCode::kCommand, "id", ToText(id),
                 "another user or agent has taken this id since, and a purge would erase that "
                 "memory too. If both may go, purge the id in the collection");
  }
  if (all.empty()) {
    ASSIGN_OR_RETURN(const bool may_purge, MayPurgeWithoutHistory(fiber, view, id));
    if (!may_purge) return false;
  } else if (IsScopeOfSyncedStore(view)) {
    // Without even a tombstone, the document may have left the sync's filter for another user.
    ASSIGN_OR_RETURN(const Heads heads, ReadHeads(fiber, *view.state, collection_, id));
    const SyncScope& synced = *view.state->state.sync.scope;
    if (heads.all.empty() && (!synced.filter.empty() || synced.filter_id != 0))
      return UnknownOwner(id);
  }
  Operation purge = PurgeOp(collection_, id);
  purge.options.actor = actor_;
  ASSIGN_OR_RETURN(const WriteResult purged, store_.Write(fiber, std::move(purge)));
  RETURN_IF_ERROR(Commit(fiber, {DeleteMetaOp(MetaFilter(id))}).status());
  return !all.empty() || purged.deleted > 0;
}

absl::Status MemoryWriter::SetLink(Fiber& fiber, ValueRef from, ValueRef to, std::string_view type,
                                   LinkState state) {
  RETURN_IF_ERROR(CheckName("type", type));
  if (Equal(from, to))
    return Error(ErrorCode::kCommand, "to", ToText(to), "a link needs two different memories");
  const MemoryView view = View();
  ASSIGN_OR_RETURN(const Memory source, view.Require(fiber, from));
  ASSIGN_OR_RETURN(const Memory target, view.Require(fiber, to));
  ASSIGN_OR_RETURN(const auto existing,
                   view.FindMeta(fiber, IdFilter(LinkId(type, from, to).ref())));
  if (state == LinkState::kRemoved && existing.empty())
    return absl::NotFoundError("these memories have no such link; check its type and direction");
  std::vector<Operation> batch{PutLinkOp(collection_, source, target, {type, ""}, state)};
  // Two memories cannot supersede each other.
  if (type == kSupersedes && state == LinkState::kPresent)
    batch.push_back(DeleteMetaOp(IdFilter(LinkId(type, target.id(), source.id()).ref())));
  return Commit(fiber, std::move(batch)).status();
}

absl::Status MemoryWriter::CountUses(Fiber& fiber, std::span<const Memory> memories) {
  std::vector<Operation> batch;
  for (const Memory& memory : memories)
    batch.push_back(CountUseOp(collection_, memory, store_.state()->state.node, store_.now_ms()));
  return Commit(fiber, std::move(batch)).status();
}

absl::StatusOr<Tidied> MemoryWriter::Tidy(Fiber& fiber, const Document& filter) {
  Tidied tidied;
  if (store_.state()->catalog->Find(collection_) == nullptr) return tidied;
  RETURN_IF_ERROR(EnsureIndexes(fiber, store_, collection_));
  const auto tidy_one = [&](const Memory& memory) -> absl::Status {
    ASSIGN_OR_RETURN(const int64_t removed, RemoveOutdatedLinks(fiber, memory.id()));
    ASSIGN_OR_RETURN(const auto added, AddMissingLinks(fiber, memory.id()));
    ++tidied.examined;
    tidied.unlinked += removed;
    tidied.linked += std::ssize(added);
    fiber.Yield();  // other writes share this thread
    return absl::OkStatus();
  };
  ASSIGN_OR_RETURN(const auto wanted, CallerFilter::Parse(View(), filter));
  RETURN_IF_ERROR(wanted.ForEach(fiber, View(), tidy_one));
  return tidied;
}

absl::StatusOr<std::vector<Related>> MemoryWriter::AddMissingLinks(Fiber& fiber, ValueRef id) {
  const MemoryView view = View();
  std::vector<Related> added;
  ASSIGN_OR_RETURN(const auto memory, view.Get(fiber, id));
  if (!memory) return added;
  ASSIGN_OR_RETURN(auto related, FindRelated(fiber, view, *memory));
  std::vector<Operation> batch;
  for (Related& one : related) {
    ASSIGN_OR_RETURN(const auto existing, FindLink(fiber, view, *memory, one));
    if (!existing.empty()) continue;
    batch.push_back(PutLinkOp(collection_, *memory, one.other, one.relation));
    added.push_back(std::move(one));
  }
  RETURN_IF_ERROR(Commit(fiber, std::move(batch)).status());
  return added;
}

absl::StatusOr<int64_t> MemoryWriter::RemoveOutdatedLinks(Fiber& fiber, ValueRef id) {
  const MemoryView view = View();
  ASSIGN_OR_RETURN(const auto memory, view.Get(fiber, id));
  if (!memory) return 0;
  ASSIGN_OR_RETURN(const auto detected, view.FindMeta(fiber, DetectedLinksOf(id)));
  std::vector<Operation> batch;
  for (const Document& meta : detected) {
    const std::optional<Link> link = ReadLink(meta, id);
    if (!link || batch.size() == kBatchOperationsMax) continue;
    ASSIGN_OR_RETURN(const auto other, view.Get(fiber, link->other));
    // Sync may still deliver a missing memory, so its link stays.
    if (!other || RelationOf(*memory, *other).value_or(Relation()).type == link->type) continue;
    batch.push_back(DeleteMetaOp(IdFilter(LinkId(link->type, id, link->other).ref())));
  }
  ASSIGN_OR_RETURN(const WriteResult result, Commit(fiber, std::move(batch)));
  return static_cast<int64_t>(result.deleted);
}

Operation MemoryWriter::DeleteMetaOp(Document filter) const {
  return DeleteOp(MetaCollection(collection_), std::move(filter), /*many=*/true);
}

absl::StatusOr<WriteResult> MemoryWriter::Commit(Fiber& fiber, std::vector<Operation> batch) {
  if (batch.empty()) return WriteResult();
  batch[0].options.actor = actor_;
  return store_.WriteBatch(fiber, std::move(batch), durability_);
}

}  // namespace lockstep::docs::memory
