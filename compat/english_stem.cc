#include <algorithm>

#include "absl/strings/ascii.h"
#include "docs-memory/query/stem.h"

namespace lockstep::docs {

std::string EnglishStem(std::string_view word) {
  if (word.size() <= 2 || !std::ranges::all_of(word, absl::ascii_islower)) return std::string(word);
  return Stemmer().Stem("porter", word);
}

}  // namespace lockstep::docs
