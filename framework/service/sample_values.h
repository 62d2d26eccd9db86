// Synthetic values of a stored type, on which the manifest tries a service's functions.
//
// They are made from a TypeGraph, so a later program can make the same bytes after its own type has
// gained fields. Stored records depend on these bytes: they must never change (docs/formats.md).
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SAMPLE_VALUES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SAMPLE_VALUES_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "framework/calls/type_graph.h"

namespace lockstep::service {

inline constexpr size_t kSampleCount = 48;

// The two parts of a graph, encoded.
struct Sample final {
  std::string key;
  std::string value;
};

// Every field is set, so that a function finds what it looks for, and neighbours differ. Over all
// numbers, each string field gets each of kSampleCount texts. The graph may be any that decodes.
Sample SampleOf(const TypeGraph& graph, size_t number);
// Has `text` in every string field, and its first digits in every number.
Sample SampleWith(const TypeGraph& graph, std::string_view text);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SAMPLE_VALUES_H_
