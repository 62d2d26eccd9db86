#include "kv/migration/target_keys.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

constexpr size_t kNamedKeysMax = 5;
constexpr size_t kNamedKeyBytesMax = 200;

std::string QuoteKey(const std::string& key) {
  return absl::StrCat("'", absl::CHexEscape(key.substr(0, kNamedKeyBytesMax)), "'");
}

}  // namespace

absl::StatusOr<bool> TargetKeys::Observe(Fiber& fiber, const std::string& key,
                                         const mvccpb::KeyValue* found) {
  if (IsForeign(key)) return false;
  const auto own = own_.find(key);
  if (found == nullptr) {
    if (own == own_.end()) return true;
    ASSIGN_OR_RETURN(const bool has_expired,
                     leases_.HasEndedSince(fiber, own->second.lease, own->second.revision));
    if (has_expired) {
      NoteDeletion(key);
      return true;
    }
  } else if (found->mod_revision() <= (own == own_.end() ? began_ : own->second.revision)) {
    NotePut(key, found->mod_revision(), found->lease());
    return true;
  }
  MarkForeign(key);
  return false;
}

absl::Status TargetKeys::CheckHolder(Fiber& fiber, const std::string& key) {
  const auto own = own_.find(key);
  if (own == own_.end()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool is_held, leases_.IsHeldInTarget(fiber, own->second.lease));
  if (is_held) MarkForeign(key);
  return absl::OkStatus();
}

void TargetKeys::MarkForeign(const std::string& key) {
  if (foreign_.empty()) {
    say_(absl::StrCat("warning: another client has changed or renewed ", QuoteKey(key),
                      " in the target. The import leaves such keys alone, and will exit with 1"));
  }
  foreign_.insert(key);
  own_.erase(key);
}

void TargetKeys::Guard(const std::string& key, etcdserverpb::Compare& compare) const {
  const auto own = own_.find(key);
  compare.set_key(key);
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_result(etcdserverpb::Compare::EQUAL);
  compare.set_mod_revision(own == own_.end() ? 0 : own->second.revision);
}

absl::Status TargetKeys::CheckNoneIsForeign() const {
  if (foreign_.empty()) return absl::OkStatus();
  std::string names;
  size_t named = 0;
  for (const std::string& key : foreign_) {
    absl::StrAppend(&names, named == 0 ? "" : ", ", named < kNamedKeysMax ? QuoteKey(key) : "...");
    if (++named > kNamedKeysMax) break;
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "other clients changed ", foreign_.size(), " key(s) in the target during the import (", names,
      "). Their changes were kept, and all other keys equal the source's. Use the target as it is, "
      "or discard those changes by running the import again with --replace"));
}

}  // namespace lockstep::kv
