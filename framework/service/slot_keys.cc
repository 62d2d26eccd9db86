#include "framework/service/slot_keys.h"

#include <string>

#include "framework/calls/routes.h"

namespace lockstep::service {
namespace {

// The start of a tuple's bytes that has the elements of `first`. Nothing if it is too short.
std::optional<std::string_view> FirstElementsOf(const internal::TypeInfo& first,
                                                std::string_view bytes) {
  using Kind = internal::TypeInfo::Kind;
  std::string_view rest = bytes;
  for (const internal::TypeInfo* const element : first.elements) {
    if (element->kind != Kind::kSigned && element->kind != Kind::kUnsigned) {
      if (!internal::TakeEscaped(rest)) return std::nullopt;
      continue;
    }
    if (rest.size() < sizeof(uint64_t)) return std::nullopt;
    rest.remove_prefix(sizeof(uint64_t));
  }
  return bytes.substr(0, bytes.size() - rest.size());
}

bool TakesElements(const Handlers::Handler& slot_key) {
  return slot_key.type.key->kind == internal::TypeInfo::Kind::kTuple;
}

std::optional<uint32_t> SlotOfPart(Handlers handlers, const Handlers::Handler& slot_key,
                                   std::optional<std::string_view> part) {
  const std::optional<std::string> key = part ? slot_key.key_of(*part) : std::nullopt;
  return key ? std::optional(SlotOf(*key, handlers.slots().count)) : std::nullopt;
}

}  // namespace

const Handlers::Handler* SlotKeyAt(Handlers handlers, std::string_view table, uint32_t version) {
  const Handlers::Handler* const slot_key = handlers.Find(Handlers::Kind::kSlotKey, table, version);
  return slot_key != nullptr && slot_key->key_of ? slot_key : nullptr;
}

std::optional<uint32_t> SlotOfRow(Handlers handlers, uint32_t version, std::string_view table,
                                  std::string_view key) {
  const Handlers::Handler* const slot_key = SlotKeyAt(handlers, table, version);
  if (slot_key == nullptr) return std::nullopt;
  return SlotOfPart(handlers, *slot_key,
                    TakesElements(*slot_key) ? FirstElementsOf(*slot_key->type.key, key) : key);
}

std::optional<uint32_t> SlotOfRange(Handlers handlers, uint32_t version, std::string_view table,
                                    const internal::RowRange& range) {
  const Handlers::Handler* const slot_key = SlotKeyAt(handlers, table, version);
  if (slot_key == nullptr || !TakesElements(*slot_key)) return std::nullopt;
  std::optional<std::string_view> part = FirstElementsOf(*slot_key->type.key, range.prefix);
  if (!part && range.to) {
    part = FirstElementsOf(*slot_key->type.key, range.from);
    if (part != FirstElementsOf(*slot_key->type.key, *range.to)) return std::nullopt;
  }
  return SlotOfPart(handlers, *slot_key, part);
}

}  // namespace lockstep::service
