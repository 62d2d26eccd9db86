// BpeTokenizer: byte-pair encoding as in Llama 2, read from a tokenizer file of Hugging Face.
#ifndef LOCKSTEP_DOCS_MEMORY_EMBEDDING_BPE_TOKENIZER_H_
#define LOCKSTEP_DOCS_MEMORY_EMBEDDING_BPE_TOKENIZER_H_

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"

namespace lockstep::docs {

// Immutable.
class BpeTokenizer final {
 public:
  using Token = uint32_t;

  // Takes any bytes. Refuses other kinds of tokenizer, and tokens from `tokens_max` on.
  static absl::StatusOr<BpeTokenizer> Parse(std::string_view json, size_t tokens_max);
  std::vector<Token> Encode(std::string_view text) const;
  // SHA-256 of the parsed file, which line ends and a byte order mark do not change.
  const std::string& digest() const { return digest_; }

 private:
  struct Merge final {
    uint32_t rank = 0;
    Token token = 0;
  };

  absl::StatusOr<Token> Require(const std::string& text) const;
  absl::Status ReadVocabulary(ValueRef vocabulary, size_t tokens_max);
  absl::Status ReadMerges(ValueRef merges);
  absl::Status ReadAddedTokens(ValueRef added);
  std::vector<Token> SplitCharacters(std::string_view text) const;
  void AppendMerged(std::vector<Token> symbols, std::vector<Token>& tokens) const;

  std::string digest_;
  absl::flat_hash_map<std::string, Token> vocabulary_;
  absl::flat_hash_map<std::pair<Token, Token>, Merge> merges_;
  std::array<Token, 256> bytes_ = {};
  std::vector<std::pair<std::string, Token>> added_;  // such as "<s>"; the longest first
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_EMBEDDING_BPE_TOKENIZER_H_
