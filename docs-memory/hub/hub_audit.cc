#include "docs-memory/hub/hub_audit.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr size_t kChangesMax = 100;
constexpr size_t kHashBytes = 32;

// Where a chain ends.
struct TrailEnd final {
  uint64_t count = 0;
  std::string hash = std::string(kHashBytes, '\0');
};

absl::Status Broken(uint64_t number, std::string_view what) {
  return absl::DataLossError(absl::StrCat("hub: audit record ", number, " ", std::string(what)));
}

absl::StatusOr<TrailEnd> DecodeTrailEnd(std::string_view row) {
  if (row.size() != 8 + kHashBytes) return absl::DataLossError("hub: a damaged head of an audit");
  return TrailEnd{FromBigEndian(row.substr(0, 8)), std::string(row.substr(8))};
}

std::string HashOf(const TrailEnd& before, std::string_view document) {
  return edge::Sha256((before.hash + BigEndian64(before.count + 1)).append(document));
}

std::string Hex(std::string_view bytes) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    text.push_back(kDigits[static_cast<uint8_t>(c) >> 4]);
    text.push_back(kDigits[static_cast<uint8_t>(c) & 15]);
  }
  return text;
}

std::string RedactedRecord(const Document& record) {
  const Value time(record.Find("time").value_or(ValueRef()));
  return Document{{"time", time}, {"action", "redacted"}}.bytes();
}

bool IsRedacted(std::string_view record) {
  return record == RedactedRecord(ParseDocument(record).value_or(Document()));
}

Document RecordOfRow(std::string_view row) {
  return ParseDocument(row.substr(std::min(kHashBytes, row.size()))).value_or(Document());
}

std::string TrimmedRow(std::string_view row, uint64_t count) {
  return std::string(row.substr(0, kHashBytes)) +
         Document{{"action", "trimmed"}, {"count", static_cast<int64_t>(count)}}.bytes();
}

// How many trimmed records the row stands for.
uint64_t TrimmedIn(std::string_view row) {
  if (row.find("trimmed") == row.npos) return 0;
  const uint64_t count = Fields(RecordOfRow(row).view()).NumberOr("count", 0);
  return row == TrimmedRow(row, count) ? count : 0;
}

void AppendChange(Writer& writer, const AuditedChange& change) {
  writer.AppendString("coll", change.collection);
  writer.Append("id", change.id);
  writer.AppendString("rev", change.rev.ToText());
  writer.AppendString("op", change.what);
  if (!change.verdict.empty()) writer.AppendString("status", change.verdict);
  if (!change.code.empty()) writer.AppendString("code", change.code);
}

}  // namespace

Document Describe(const AuditedAct& act) {
  std::string bytes;
  Writer writer(bytes);
  writer.Append("time", Value::Date(act.time_ms));
  writer.AppendString("actor", act.actor);
  writer.AppendString("token", Hex(act.token));
  writer.AppendString("action", act.action);
  writer.AppendString("ns", act.space);
  writer.AppendString("decision", act.code.empty() ? "allow" : "reject");
  if (!act.code.empty()) writer.AppendString("code", act.code);
  if (act.is_again) writer.AppendBool("again", true);
  writer.AppendInt64("count", static_cast<int64_t>(act.count));
  const size_t changes = writer.Begin("changes", Type::kArray);
  for (size_t i = 0; i < std::min(act.changes.size(), kChangesMax); ++i) {
    const size_t inner = writer.Begin(std::to_string(i), Type::kDocument);
    AppendChange(writer, act.changes[i]);
    writer.End(inner);
  }
  writer.End(changes);
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

absl::Status AppendAudit(Fiber& fiber, machine::StoreTransaction& store, std::string_view tenant,
                         const AuditedAct& act) {
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, HubAuditHeadKey(tenant)));
  TrailEnd head;
  if (row) {
    ASSIGN_OR_RETURN(head, DecodeTrailEnd(*row));
  }
  const Document document = Describe(act);
  head.hash = HashOf(head, document.view());
  ++head.count;
  store.Put(Column::kHistory, HubAuditKey(tenant, head.count), head.hash + document.bytes());
  store.Put(Column::kPrimary, HubAuditHeadKey(tenant), BigEndian64(head.count) + head.hash);
  return absl::OkStatus();
}

absl::StatusOr<Document> ReadHubAudit(Fiber& fiber, const machine::StoreView& view,
                                      std::string_view tenant, uint64_t after, uint64_t count_max) {
  const std::string prefix = HubAuditPrefix(tenant);
  std::string bytes;
  Writer writer(bytes);
  const size_t list = writer.Begin("records", Type::kArray);
  uint64_t last = after;
  size_t met = 0;
  const auto rows = view.NewIterator(Column::kHistory);
  for (rows->Seek(fiber, HubAuditKey(tenant, after + 1)); rows->Valid() && met < count_max;
       rows->Next(fiber)) {
    if (rows->key().substr(0, prefix.size()) != prefix) break;
    last = FromBigEndian(rows->key().substr(prefix.size()));
    if (rows->value().size() < kHashBytes) return Broken(last, "is damaged");
    ASSIGN_OR_RETURN(const Document act, ParseDocument(rows->value().substr(kHashBytes)));
    const size_t one = writer.Begin(std::to_string(met++), Type::kDocument);
    writer.AppendInt64("n", static_cast<int64_t>(last));
    writer.AppendString("hash", Hex(rows->value().substr(0, kHashBytes)));
    writer.Append("act", act.ref());
    writer.End(one);
  }
  RETURN_IF_ERROR(rows->status());
  writer.End(list);
  writer.AppendInt64("last", static_cast<int64_t>(last));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

std::optional<std::string> RedactAuditRow(std::string_view row, std::string_view space) {
  if (row.size() < kHashBytes || row.find(space) == row.npos) return std::nullopt;
  const Document record = RecordOfRow(row);
  const auto named = record.Find("ns");
  if (!named || !named->is(Type::kString) || named->string() != space) return std::nullopt;
  return std::string(row.substr(0, kHashBytes)) + RedactedRecord(record);
}

absl::Status RedactLastAuditRow(Fiber& fiber, machine::StoreTransaction& store,
                                std::string_view tenant, std::string_view space) {
  ASSIGN_OR_RETURN(const auto head, store.Get(fiber, Column::kPrimary, HubAuditHeadKey(tenant)));
  const std::string key = HubAuditKey(tenant, FromBigEndian(head.value_or("").substr(0, 8)));
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kHistory, key));
  if (const auto redacted = RedactAuditRow(row.value_or(""), space))
    store.Put(Column::kHistory, key, *redacted);
  return absl::OkStatus();
}

std::string OwnerOfAuditRow(const machine::Row& row) {
  const Document record = RecordOfRow(row.value);
  Fields fields(record.view());
  if (fields.StringOr("actor", "administrator") == "administrator") return "";
  const std::string action = fields.String("action");
  if ((action == "erase" || action == "purge") && !fields.Has("again")) return "";
  const bool is_of_admin = action == "erase" || action == "schema" || action == "filter";
  // A refusal may also name another's namespace, or a made-up one.
  const bool is_of_token = is_of_admin || fields.Has("code");
  return ScopeOf(TenantOf(row.key.substr(kHubAuditPrefix.size())),
                 is_of_token ? "#" + fields.String("token") : fields.String("ns")) +
         (is_of_admin || action == "purge" ? kSensitiveAuditShare : "");
}

absl::Status TrimAuditRow(Fiber& fiber, machine::StoreTransaction& store, const machine::Row& row) {
  const std::string prefix = row.key.substr(0, row.key.size() - 8);
  const std::string before = prefix + BigEndian64(FromBigEndian(row.key.substr(prefix.size())) - 1);
  ASSIGN_OR_RETURN(const auto previous, store.Get(fiber, Column::kHistory, before));
  machine::Row last = row;
  const auto next = store.NewIterator(Column::kHistory);
  next->Seek(fiber, row.key + '\0');
  RETURN_IF_ERROR(next->status());
  if (next->Valid() && next->key().starts_with(prefix) && TrimmedIn(next->value()) > 0) {
    last = {std::string(next->key()), std::string(next->value())};
    store.Delete(Column::kHistory, row.key);
  }
  const uint64_t earlier = TrimmedIn(previous.value_or(""));
  if (earlier > 0) store.Delete(Column::kHistory, before);
  store.Put(Column::kHistory, last.key,
            TrimmedRow(last.value, earlier + 1 + TrimmedIn(last.value)));
  return absl::OkStatus();
}

absl::Status VerifyHubAudit(Fiber& fiber, const machine::StoreView& view) {
  std::map<std::string, TrailEnd> chains;  // by key without the number
  const auto rows = view.NewIterator(Column::kHistory);
  for (rows->Seek(fiber, kHubAuditPrefix); rows->Valid(); rows->Next(fiber)) {
    if (rows->key().substr(0, kHubAuditPrefix.size()) != kHubAuditPrefix) break;
    TrailEnd& head = chains[std::string(rows->key().substr(0, rows->key().size() - 8))];
    const uint64_t number = FromBigEndian(rows->key().substr(rows->key().size() - 8));
    const uint64_t trimmed = TrimmedIn(rows->value());
    if (number != head.count + std::max<uint64_t>(trimmed, 1))
      return Broken(head.count + 1, "is missing");
    if (rows->value().size() < kHashBytes) return Broken(number, "is damaged");
    const std::string hash(rows->value().substr(0, kHashBytes));
    const std::string_view record = rows->value().substr(kHashBytes);
    if (trimmed == 0 && hash != HashOf(head, record) && !IsRedacted(record))
      return Broken(number, "was changed");
    head = {number, hash};
  }
  RETURN_IF_ERROR(rows->status());
  size_t met = 0;
  const auto heads = view.NewIterator(Column::kPrimary);
  for (heads->Seek(fiber, kHubAuditHeadPrefix); heads->Valid(); heads->Next(fiber), ++met) {
    if (heads->key().substr(0, kHubAuditHeadPrefix.size()) != kHubAuditHeadPrefix) break;
    const std::string_view tenant = heads->key().substr(kHubAuditHeadPrefix.size());
    ASSIGN_OR_RETURN(const TrailEnd end, DecodeTrailEnd(heads->value()));
    const auto chain = chains.find(HubAuditPrefix(tenant));
    if (chain == chains.end() || chain->second.count != end.count ||
        chain->second.hash != end.hash) {
      return Broken(end.count, "is not the end of its chain");
    }
  }
  RETURN_IF_ERROR(heads->status());
  return met == chains.size() ? absl::OkStatus() : Broken(0, "belongs to no chain");
}

}  // namespace lockstep::docs
