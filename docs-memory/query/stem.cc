#include "docs-memory/query/stem.h"

#include <libstemmer.h>

#include "framework/base/check.h"

namespace lockstep::docs {

std::string Stemmer::Stem(std::string_view algorithm, std::string_view word) {
  if (algorithm != algorithm_) {
    algorithm_ = algorithm;
    state_ = {sb_stemmer_new(algorithm_.c_str(), "UTF_8"), sb_stemmer_delete};
  }
  CHECK(state_ != nullptr);
  const sb_symbol* const stem = sb_stemmer_stem(
      state_.get(), reinterpret_cast<const sb_symbol*>(word.data()), static_cast<int>(word.size()));
  CHECK(stem != nullptr);
  const auto size = static_cast<size_t>(sb_stemmer_length(state_.get()));
  // Some algorithms take a short word for an ending.
  return size == 0 ? std::string(word) : std::string(reinterpret_cast<const char*>(stem), size);
}

std::string StemmerAlgorithms() {
  std::string names;
  for (const char** name = sb_stemmer_list(); *name != nullptr; ++name) names.append(*name) += ' ';
  return names;
}

}  // namespace lockstep::docs
