#include "docs-memory/share/messages.h"

#include <bit>
#include <concepts>
#include <limits>
#include <map>
#include <memory>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/strings/cord.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/varint.h"

namespace lockstep::docs::share {
namespace {

// The members of each struct that are sent, in order. A structured binding stops compiling when a
// struct of the store gets a new member: add it here, and raise kProtocolVersion.
auto MembersOf(Revision& all) {
  auto& [ms, counter, node] = all;
  return std::tie(ms, counter, node);
}
auto MembersOf(DocumentRules& all) {
  auto& [bytes_max, depth_max, portable_names] = all;
  return std::tie(bytes_max, depth_max, portable_names);
}
auto MembersOf(PickOptions& all) {
  auto& [returns, sort, projection] = all;
  return std::tie(returns, sort, projection);
}
// See kBookkeepingMark for the last member.
auto MembersOf(WriteOptions& all) {
  auto& [durability, expect_rev, expires_at_ms, upsert, resolves, actor, pick, array_filters,
         is_bookkeeping] = all;
  return std::tie(durability, expect_rev, expires_at_ms, upsert, resolves, actor, pick,
                  array_filters);
}
// The operations of sync are never forwarded: the host syncs.
auto MembersOf(Operation& all) {
  auto& [kind, collection, documents, filter, update, many, index, options, sync_scope, sync_input,
         hub_ms] = all;
  return std::tie(kind, collection, documents, filter, update, many, index, options);
}
auto MembersOf(RefusedOperation& all) {
  auto& [at, why] = all;
  return std::tie(at, why);
}
auto MembersOf(WriteResult& all) {
  auto& [inserted, matched, modified, deleted, ids, upserted, rev, sequence, document, refused,
         warning] = all;
  return std::tie(inserted, matched, modified, deleted, ids, upserted, rev, sequence, document,
                  refused, warning);
}
auto MembersOf(WriteId& all) {
  auto& [sender, slot, number, sent_ms] = all;
  return std::tie(sender, slot, number, sent_ms);
}
auto MembersOf(ForwardedWrite& all) {
  auto& [id, is_retry, operations, batch, audit, rules, versions_max] = all;
  return std::tie(id, is_retry, operations, batch, audit, rules, versions_max);
}
auto MembersOf(SyncScope& all) {
  auto& [tenant, space, collections, filter, filter_id] = all;
  return std::tie(tenant, space, collections, filter, filter_id);
}
// Only the host syncs, so the lineage and the two flags are not sent.
auto MembersOf(SyncState& all) {
  auto& [scope, next, queued, rejected, enqueued, cursor, epoch, checkpoint, reconciling, offset,
         seen, lineage, has_all_purges, has_first_filter] = all;
  return std::tie(scope, next, queued, rejected, enqueued, cursor, epoch, checkpoint, reconciling,
                  offset, seen);
}
auto MembersOf(StoreState& all) {
  auto& [applied, sequence, last_rev, node, history_from, next_id, sync, audit] = all;
  return std::tie(applied, sequence, last_rev, node, history_from, next_id, sync, audit);
}
auto MembersOf(AuditHead& m) { return std::tie(m.count, m.hash); }
auto MembersOf(StoreCounters& m) {
  return std::tie(m.inserted, m.modified, m.deleted, m.refused, m.groups);
}
auto MembersOf(StoreStatus& m) {
  return std::tie(m.state, m.queued, m.log_bytes, m.log_syncs, m.rows_bytes, m.counters, m.health);
}
auto MembersOf(SyncTarget& m) {
  return std::tie(m.addresses, m.trusted, m.token, m.speaks_json, m.scope);
}
auto MembersOf(SyncReport& m) {
  return std::tie(m.is_running, m.is_caught_up, m.pushed, m.pulled, m.rejected, m.failures,
                  m.last_failure, m.state, m.not_synced);
}
auto MembersOf(machine::Row& m) { return std::tie(m.key, m.value); }
auto MembersOf(Pinned& m) { return std::tie(m.state, m.catalog_version); }
auto MembersOf(Pin& m) { return std::tie(m.view, m.known); }
auto MembersOf(Unpin& m) { return std::tie(m.view); }
auto MembersOf(GetRows& m) { return std::tie(m.view, m.column, m.keys); }
auto MembersOf(ScannedRows& m) { return std::tie(m.rows, m.at_end); }
auto MembersOf(ScanRows& m) { return std::tie(m.view, m.column, m.key, m.is_backward, m.bytes); }
auto MembersOf(SearchVectors& m) {
  return std::tie(m.view, m.collection, m.index, m.vector, m.count, m.breadth);
}
auto MembersOf(VectorCandidates& m) { return std::tie(m.nearest, m.changed); }
auto MembersOf(ApplyWrite& m) { return std::tie(m.write); }
auto MembersOf(AwaitChange& m) { return std::tie(m.after, m.wait_ms); }
auto MembersOf(RunSync& m) { return std::tie(m.target, m.is_live); }
auto MembersOf(RunDecidedSync& m) { return std::tie(m.target, m.target.missing); }

// The greatest value of each type that is sent as a number.
constexpr auto LastOf(machine::Column) { return machine::Column::kIndex; }
constexpr auto LastOf(Durability) { return Durability::kAsync; }
constexpr auto LastOf(MissingAtHub) { return MissingAtHub::kDrop; }
constexpr auto LastOf(BatchMode) { return BatchMode::kUnordered; }
constexpr auto LastOf(PickOptions::Returns) { return PickOptions::Returns::kAfter; }
constexpr auto LastOf(Operation::Kind) { return Operation::Kind::kTrim; }
constexpr auto LastOf(absl::StatusCode) { return absl::StatusCode::kUnauthenticated; }
constexpr uint64_t LastOf(int64_t) { return std::numeric_limits<uint64_t>::max(); }
template <std::unsigned_integral T>
constexpr T LastOf(T) {
  return std::numeric_limits<T>::max();
}

using VectorComponent = VectorComponents::value_type;

class MessageEncoder final {
 public:
  template <typename... T>
  std::string Encode(const std::variant<T...>& message) && {
    Put(message.index());
    std::visit([this](const auto& one) { this->Put(one); }, message);
    return std::move(bytes_);
  }

 private:
  void Put(const std::string& text) {
    Put(text.size());
    bytes_ += text;
  }
  void Put(VectorComponent number) { Put(std::bit_cast<uint64_t>(number)); }
  void Put(const Document& document) { Put(document.bytes()); }
  void Put(const Value& value) { Put(Document{{"", value}}); }
  void Put(const absl::Status& status) {
    Put(status.code());
    if (status.ok()) return;
    Put(std::string(status.message()));
    // Sorted, since Abseil varies the order on purpose.
    std::map<std::string, std::string> payloads;
    status.ForEachPayload([&](absl::string_view name, const absl::Cord& payload) {
      payloads.emplace(name, payload);
    });
    Put(payloads.size());
    for (const auto& [name, payload] : payloads) Put(machine::Row{name, payload});
  }
  template <typename T>
  void Put(const std::vector<T>& list) {
    Put(list.size());
    for (const T& one : list) Put(one);
  }
  template <typename T>
  void Put(const T& value) {
    if constexpr (std::is_scalar_v<T>) {
      base::AppendVarint(static_cast<uint64_t>(value), bytes_);
    } else if constexpr (requires { *value; }) {
      Put(static_cast<bool>(value));
      if (value) Put(*value);
    } else if constexpr (!std::is_empty_v<T>) {
      std::apply([this](const auto&... member) { (this->Put(member), ...); },
                 MembersOf(const_cast<T&>(value)));
    }
  }

  std::string bytes_;
};

// After the first failure, everything reads as zero or empty.
class MessageDecoder final {
 public:
  explicit MessageDecoder(std::string_view bytes) : rest_(bytes) {}

  template <typename Message>
  absl::StatusOr<Message> Decode() && {
    Message message;
    TakeAlternative(Number(std::variant_size_v<Message> - 1), message);
    if (!rest_.empty()) Malformed();
    if (!status_.ok()) return status_;
    return message;
  }

 private:
  void Malformed() {
    status_.Update(absl::InvalidArgumentError("a malformed message on the store's socket"));
  }
  uint64_t Number(uint64_t max) {
    const std::optional<uint64_t> number = base::TakeVarint(rest_);
    if (!number || *number > max) Malformed();
    return status_.ok() ? number.value_or(0) : 0;
  }
  std::string_view Bytes() {
    const uint64_t size = Number(rest_.size());
    if (size > rest_.size()) Malformed();
    const std::string_view bytes = rest_.substr(0, size);
    rest_.remove_prefix(bytes.size());
    return bytes;
  }

  template <size_t kIndex = 0, typename Message>
  void TakeAlternative(uint64_t index, Message& message) {
    if (index == kIndex) return Take(message.template emplace<kIndex>());
    if constexpr (kIndex + 1 < std::variant_size_v<Message>)
      TakeAlternative<kIndex + 1>(index, message);
  }
  void Take(std::string& text) { text = Bytes(); }
  void Take(VectorComponent& number) {
    number = std::bit_cast<VectorComponent>(Number(UINT64_MAX));
  }
  void Take(Document& document) {
    const std::string_view bytes = Bytes();
    absl::StatusOr<Document> parsed = ParseDocument(bytes, bytes.size());
    status_.Update(parsed.status());
    if (parsed.ok()) document = *std::move(parsed);
  }
  void Take(Value& value) {
    Document wrapper;
    Take(wrapper);
    const std::optional<ValueRef> found = wrapper.Find("");
    if (!found) return Malformed();
    value = *found;
  }
  void Take(absl::Status& status) {
    absl::StatusCode code{};
    Take(code);
    if (code == absl::StatusCode::kOk) return;
    status = absl::Status(code, std::string(Bytes()));
    std::vector<machine::Row> payloads;
    Take(payloads);
    for (const machine::Row& one : payloads) status.SetPayload(one.key, absl::Cord(one.value));
  }
  template <typename T>
  void Take(std::vector<T>& list) {
    for (uint64_t left = Number(rest_.size()); left > 0 && status_.ok(); --left)
      Take(list.emplace_back());
  }
  template <typename T>
  void Take(std::optional<T>& value) {
    if (Number(1) == 1) Take(value.emplace());
  }
  template <typename T>
  void Take(std::shared_ptr<const T>& pointer) {
    std::optional<T> value;
    Take(value);
    if (value) pointer = std::make_shared<const T>(*std::move(value));
  }
  template <typename T>
  void Take(T& value) {
    if constexpr (std::is_scalar_v<T>) {
      value = static_cast<T>(Number(static_cast<uint64_t>(LastOf(T()))));
    } else if constexpr (!std::is_empty_v<T>) {
      std::apply([this](auto&... member) { (this->Take(member), ...); }, MembersOf(value));
    }
  }

  std::string_view rest_;
  absl::Status status_;
};

}  // namespace

std::string EncodeRequest(const Request& request) { return MessageEncoder().Encode(request); }
std::string EncodeReply(const Reply& reply) { return MessageEncoder().Encode(reply); }

absl::StatusOr<Request> DecodeRequest(std::string_view bytes) {
  return MessageDecoder(bytes).Decode<Request>();
}
absl::StatusOr<Reply> DecodeReply(std::string_view bytes) {
  return MessageDecoder(bytes).Decode<Reply>();
}

}  // namespace lockstep::docs::share
