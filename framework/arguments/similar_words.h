// What somebody may have meant by a mistyped word.
#ifndef LOCKSTEP_FRAMEWORK_ARGUMENTS_SIMILAR_WORDS_H_
#define LOCKSTEP_FRAMEWORK_ARGUMENTS_SIMILAR_WORDS_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace lockstep::cli {

// How many letters were left out, added, replaced or swapped with their neighbour.
size_t TypingErrors(std::string_view a, std::string_view b);

// The one of `known` that `typed` is most likely meant to be, the first of equals; "": none is
// near.
std::string SimilarWord(std::string_view typed, const std::vector<std::string>& known);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_FRAMEWORK_ARGUMENTS_SIMILAR_WORDS_H_
