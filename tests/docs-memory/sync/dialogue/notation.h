// The short form of JSON that dialogues are written in (README.md).
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_NOTATION_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_NOTATION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "docs-memory/bson/value.h"

namespace lockstep::docs::dialogue {

// These remove the first word of `text`. A missing number is `otherwise`.
std::string TakeWord(std::string& text);
int64_t TakeNumber(std::string& text, int64_t otherwise = 0);

// Expands <3*x> to "xxx", and <1..3:a~> to "a1,a2,a3".
std::string ExpandRepeats(std::string text);
// Expands revisions and hexadecimal numbers, and quotes bare words.
std::string JsonOf(const std::string& text);
// The other way round.
std::string Abbreviate(const std::string& text);

// All fields at any depth that `names` ("a,b") has, as "a=1 b=2".
std::string PickFields(ValueRef container, const std::string& names);

struct Variant final {
  std::string change;  // "meta.updated_at missing"
  std::string bytes;
};
// For each field at any depth, the container without it and with -1 in it.
std::vector<Variant> VariantsOf(ValueRef container);

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_NOTATION_H_
