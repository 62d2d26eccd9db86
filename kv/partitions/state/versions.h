// Versions: finds the versions of keys in a view of a partition.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_VERSIONS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_VERSIONS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/base/tunable.h"
#include "kv/partitions/state/rows.h"
#include "kv/partitions/state/tombstones.h"

namespace lockstep::ranges {

// How far a log entry walks into a large range, in units of CostOf. Replicas must agree on both.
inline constexpr limits::Tunable<size_t> kKeysPerEntry{"ranges.keys_per_entry", 1000, 1, 3};
inline size_t CostOf(const std::optional<Version>& version) {
  constexpr size_t kBytesPerKey = 4096;
  return 1 + (version ? version->value.size() / kBytesPerKey : 0);
}

// Borrows its arguments. The methods suspend. A Version is good until the next call.
class Versions final {
 public:
  // With the view's tombstones, versions appear as they will be once those are expanded.
  explicit Versions(const machine::StoreView& view, const Tombstones* tombstones = nullptr)
      : view_(view), tombstones_(tombstones) {}

  // The newest version at or before the stamp, which may be a deletion.
  absl::StatusOr<std::optional<Version>> Find(Fiber& fiber, std::string_view key, Stamp at);
  // The stamp at which the transaction wrote the key, if it did.
  absl::StatusOr<std::optional<Stamp>> WrittenBy(Fiber& fiber, std::string_view key,
                                                 std::string_view id);

  // Hears of each key that has any version, with what Find would say. Returns false to stop.
  using Visit = absl::FunctionRef<bool(const std::string& key, const std::optional<Version>&)>;
  absl::Status Walk(Fiber& fiber, const Span& span, Stamp at, Visit visit);
  absl::Status WalkBackward(Fiber& fiber, const Span& span, Stamp at, Visit visit);

 private:
  // Made when it is first needed: a blind write needs none.
  machine::Iterator& rows();
  // Where the iterator stands, if that is a row with this prefix.
  absl::StatusOr<std::optional<Version>> Current(std::string_view prefix);
  void Cover(std::string_view key, Stamp at, std::optional<Version>& version) const;

  const machine::StoreView& view_;
  const Tombstones* const tombstones_;
  std::unique_ptr<machine::Iterator> rows_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_VERSIONS_H_
