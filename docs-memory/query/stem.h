// Stems of words, from Snowball's libstemmer.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_STEM_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_STEM_H_

#include <memory>
#include <string>
#include <string_view>

struct sb_stemmer;

namespace lockstep::docs {

// Reuses Snowball's state from word to word. One thread may use it at a time.
class Stemmer final {
 public:
  // REQUIRES: Snowball has the algorithm, and `word` is UTF-8 in lower case.
  std::string Stem(std::string_view algorithm, std::string_view word);

 private:
  std::string algorithm_;
  std::unique_ptr<sb_stemmer, void (*)(sb_stemmer*)> state_{nullptr, nullptr};
};

// The names of all algorithms. libstemmer does not report its version, so this stands in for it.
std::string StemmerAlgorithms();

// Porter's algorithm of 1980; text indexes use its successor, "english".
// "connections" and "connected" are "connect". Words of two letters, and those with anything but a
// to z in them, stay as they are.
std::string EnglishStem(std::string_view word);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_STEM_H_
