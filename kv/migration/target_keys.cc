#include "kv/migration/target_keys.h"

#include <cstring>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

constexpr size_t kNamedKeysMax = 5;
constexpr size_t kNamedKeyBytesMax = 200;

std::string QuoteKey(const std::string& key) {
  return absl::StrCat("'", absl::CHexEscape(key.substr(0, kNamedKeyBytesMax)), "'");
}

}  // namespace

TargetKeys::Digest TargetKeys::DigestOf(const std::string& key) {
  Digest digest{};
  std::memcpy(digest.data(), edge::Sha256(key).data(), sizeof(digest));
  return digest;
}

absl::StatusOr<bool> TargetKeys::Observe(Fiber& fiber, const std::string& key,
                                         const mvccpb::KeyValue* found) {
  if (IsForeign(key)) return false;
  const auto own = own_.find(DigestOf(key));
  if (found == nullptr) {
    if (own == own_.end()) return true;
    ASSIGN_OR_RETURN(const bool has_expired,
                     leases_.HasExpiredSince(fiber, own->second.lease, own->second.revision));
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

absl::Status TargetKeys::NoteUnansweredPut(Fiber& fiber, const std::string& key, int64_t lease) {
  ASSIGN_OR_RETURN(const bool has_expired, leases_.HasExpiredSince(fiber, lease, INT64_MAX));
  if (has_expired) NoteDeletion(key);
  return absl::OkStatus();
}

absl::StatusOr<bool> TargetKeys::MayWrite(Fiber& fiber, const std::string& key, bool is_put) {
  using enum LeaseExpiry::State;
  const auto own = own_.find(DigestOf(key));
  if (own == own_.end()) return !IsForeign(key);
  const int64_t lease = own->second.lease;
  ASSIGN_OR_RETURN(const auto state, leases_.expiry().Examine(fiber, lease));
  if (is_put && state == kMoved) MarkForeign(key);
  if (is_put && state == kOrphaned && awaited_leases_.insert(lease).second) {
    say_(absl::StrCat(QuoteKey(key),
                      " is copied once its old lease has expired in the target too. If its holder "
                      "is dead, you may run there: lockstep lease revoke ",
                      absl::Hex(static_cast<uint64_t>(lease))));
  }
  return state == kFollowsSource;
}

absl::StatusOr<bool> TargetKeys::IsPutDeferred(Fiber& fiber) {
  bool is_deferred = false;
  for (const int64_t lease : awaited_leases_) {
    ASSIGN_OR_RETURN(const auto state, leases_.expiry().Examine(fiber, lease));
    is_deferred |= state == LeaseExpiry::State::kOrphaned;
  }
  return is_deferred;
}

void TargetKeys::MarkForeign(const std::string& key) {
  if (foreign_.empty()) {
    say_(absl::StrCat("warning: another client has changed or renewed ", QuoteKey(key),
                      " in the target. The import leaves such keys alone, and will exit with 1"));
  }
  if (foreign_.size() <= kNamedKeysMax) {
    absl::StrAppend(&foreign_names_, foreign_.empty() ? "" : ", ",
                    foreign_.size() < kNamedKeysMax ? QuoteKey(key) : "...");
  }
  foreign_.insert(DigestOf(key));
  NoteDeletion(key);
}

void TargetKeys::Guard(const std::string& key, etcdserverpb::Compare& compare) const {
  const auto own = own_.find(DigestOf(key));
  compare.set_key(key);
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_result(etcdserverpb::Compare::EQUAL);
  compare.set_mod_revision(own == own_.end() ? 0 : own->second.revision);
}

absl::Status TargetKeys::CheckNoneIsForeign() const {
  if (foreign_.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "other clients changed ", foreign_.size(), " key(s) in the target during the import (",
      foreign_names_,
      "). Their changes were kept, and all other keys equal the source's. Use the target as it is, "
      "or discard those changes by running the import again with --replace"));
}

}  // namespace lockstep::kv
