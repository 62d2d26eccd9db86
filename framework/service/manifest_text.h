// ManifestText: the syntax of a manifest file (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_TEXT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_TEXT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/calls/type_graph.h"
#include "framework/service/manifest.h"

namespace lockstep::service {

struct ManifestText final {
  struct Entry final {
    RecordName name;
    // Of a function, that of its argument. Only a function may lack it.
    std::optional<TypeGraph> type{};
    std::vector<uint16_t> results{};  // as in FunctionRecord
  };

  // INVALID_ARGUMENT, with the number of the line.
  static absl::StatusOr<ManifestText> Parse(std::string_view text);
  std::string Write() const;

  std::string service{};
  uint32_t version = 0;
  uint32_t slots = 0;
  std::vector<Entry> entries{};
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_MANIFEST_TEXT_H_
