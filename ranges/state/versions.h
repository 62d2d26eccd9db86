// Versions: finds the versions of keys in a view of a partition.
#ifndef LOCKSTEP_RANGES_STATE_VERSIONS_H_
#define LOCKSTEP_RANGES_STATE_VERSIONS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "ranges/state/rows.h"

namespace lockstep::ranges {

// Borrows the view. The methods suspend. A Version is good until the next call.
class Versions final {
 public:
  explicit Versions(const machine::StoreView& view) : view_(view) {}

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

  const machine::StoreView& view_;
  std::unique_ptr<machine::Iterator> rows_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_RANGES_STATE_VERSIONS_H_
