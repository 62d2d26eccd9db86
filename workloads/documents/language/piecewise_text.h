// PiecewiseText: a JsonSource with pieces of random sizes.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_PIECEWISE_TEXT_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_PIECEWISE_TEXT_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/bson/json_cursor.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {

class PiecewiseText final : public JsonSource {
 public:
  // With `fails`, an error comes in place of the end.
  PiecewiseText(Trial& trial, std::string_view text, bool fails = false)
      : trial_(trial), rest_(text), fails_(fails) {}

  absl::StatusOr<std::string_view> Next() override {
    if (rest_.empty() && fails_) return absl::UnavailableError("injected");
    const std::string_view piece = rest_.substr(0, 1 + trial_.Below(9));
    rest_.remove_prefix(piece.size());
    return piece;
  }

 private:
  Trial& trial_;
  std::string_view rest_;
  const bool fails_;
};

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_PIECEWISE_TEXT_H_
