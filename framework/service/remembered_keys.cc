#include "framework/service/remembered_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/checksum.h"
#include "framework/base/utf8.h"
#include "framework/calls/routes.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/function_samples.h"
#include "framework/service/manifest.h"

namespace lockstep::service {
namespace {

constexpr uint64_t kRememberedPerSlot = 64;
constexpr uint64_t kCommandsPerPick = 1024;
constexpr size_t kRememberedKeyBytesMax = 128;
constexpr size_t kRememberedRequestBytesMax = 1024;
constexpr size_t kRememberedRecordBytesMax = 8192;

// These two are stored.
struct RememberedCall final {
  std::string method{};
  std::string request{};
  uint16_t result = 0;  // see ResultOfFunction
};
struct RememberedKey final {
  uint64_t row = 0;  // the hash of its key
  std::vector<RememberedCall> calls{};
};

std::string KeyOfRemembered(uint64_t row) {
  return RecordKey(internal::Storage::kRememberedKey, absl::StrCat(row % kRememberedPerSlot));
}

// Protobuf refuses any other in a string field.
bool IsUtf8Text(std::string_view text) {
  while (!text.empty()) {
    const size_t length = base::Utf8Length(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

// Whether the row's key has each word of the slot key, as a text or as a number.
bool RevealsKey(const std::string& row_key, const std::string& slot_key) {
  const std::string row = absl::AsciiStrToLower(row_key);
  for (const absl::string_view word : absl::StrSplit(slot_key, absl::ByAnyChar(" ,./:;|#-_"))) {
    int64_t number = 0;
    if (absl::StrContains(row, absl::AsciiStrToLower(word))) continue;
    if (!absl::SimpleAtoi(word, &number)) return false;
    if (!absl::StrContains(row_key, Pack(number)) &&
        !absl::StrContains(row_key, Pack(static_cast<uint64_t>(number))))
      return false;
  }
  return true;
}

// The command's own method comes first, in case there is no room for all.
std::vector<RememberedCall> CallsWithKey(Handlers handlers, const Handlers::Handler& command,
                                         const std::string& key) {
  std::vector<RememberedCall> calls;
  size_t bytes = 0;
  const auto add = [&](const Handlers::Handler& method) {
    if (!method.key_of || handlers.IgnoresType(method.name)) return;
    Sample sample = SampleWith(ArgumentOf(method), key);
    if (sample.key.empty() || sample.key.size() > kRememberedRequestBytesMax) return;
    const uint16_t result = ResultOfFunction(handlers, method, sample);
    bytes += method.name.size() + sample.key.size();
    if (result != 0) calls.push_back({method.name, std::move(sample.key), result});
  };
  add(command);
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    if (name != command.name && bytes < kRememberedRecordBytesMax) add(versions.rbegin()->second);
  }
  return calls;
}

}  // namespace

void RememberedKeys::BeginCommand() {
  is_picked_ = cache_.commands < kRememberedPerSlot || cache_.commands % kCommandsPerPick == 0;
}

void RememberedKeys::NoteDeletion(std::string_view row_key) {
  // It may be erasing a user.
  is_picked_ = false;
  if (!cache_.rows) {
    // No record of this run has been changed yet, so this holds also if the run fails.
    std::set<uint64_t> rows;
    for (const machine::Row& record :
         records_.Scan({RecordKey(internal::Storage::kRememberedKey, "")}))
      rows.insert(Decoded<RememberedKey>(record.value).row);
    cache_.rows = std::move(rows);
  }
  const uint64_t row = base::Checksum64(row_key);
  if (cache_.rows->contains(row)) records_.Set(KeyOfRemembered(row), std::nullopt);
}

bool RememberedKeys::EndCommand(Handlers handlers, uint32_t version, uint32_t slot,
                                const Handlers::Handler& handler, std::string_view request) {
  if (!handler.key_of || (is_picked_ && written_.empty())) return true;
  ++cache_.commands;
  if (!is_picked_ || handlers.IgnoresType(handler.name)) return true;
  std::optional<std::string> key;
  replica::ExceptionOf([&] { key = handler.key_of(request); });
  if (!key) return true;
  if (SlotOf(*key, handlers.slots().count) != slot) return false;
  // Until its upgrade is finished, the program may be rolled back and corrected.
  if (handlers.version() > version) return true;
  if (key->size() > kRememberedKeyBytesMax || !IsUtf8Text(*key)) return true;
  const auto witness = std::ranges::find_if(
      written_, [&](const std::string& row_key) { return RevealsKey(row_key, *key); });
  if (witness == written_.end()) return true;
  const RememberedKey remembered{base::Checksum64(*witness), CallsWithKey(handlers, handler, *key)};
  if (!remembered.calls.empty()) records_.Set(KeyOfRemembered(remembered.row), Encoded(remembered));
  return true;
}

void RememberedKeys::WriteTo(machine::StoreTransaction& store) {
  if (!records_.has_changes()) return;
  records_.WriteTo(store);
  cache_.rows.reset();
}

std::optional<std::string> MethodWithOtherKey(Handlers handlers, std::string_view record) {
  for (RememberedCall& call : Decoded<RememberedKey>(record).calls) {
    const Handlers::Handler* const method = handlers.Find(Handlers::Kind::kMethod, call.method);
    if (method == nullptr) continue;
    if (!method->key_of) return std::move(call.method);
    const uint16_t result = ResultOfFunction(handlers, *method, {std::move(call.request), ""});
    if (result != 0 && result != call.result) return std::move(call.method);
  }
  return std::nullopt;
}

bool NamesIgnoredMethod(Handlers handlers, std::string_view record) {
  return std::ranges::any_of(Decoded<RememberedKey>(record).calls, [&](const RememberedCall& call) {
    return handlers.IgnoresType(call.method);
  });
}

}  // namespace lockstep::service
