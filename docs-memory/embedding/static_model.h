// StaticModel: embeds a text as the mean of its tokens' vectors, as WordLlama does.
#ifndef LOCKSTEP_DOCS_MEMORY_EMBEDDING_STATIC_MODEL_H_
#define LOCKSTEP_DOCS_MEMORY_EMBEDDING_STATIC_MODEL_H_

#include <string>
#include <string_view>

#include "docs-memory/embedding/bpe_tokenizer.h"

namespace lockstep::docs {

// Immutable.
class StaticModel final {
 public:
  // As in the MCP server, so that a long text has the same vector everywhere.
  static constexpr size_t kTextBytesMax = 8000;
  static constexpr int32_t kDimensionsMax = 4096;

  // Takes any bytes. `weights` is a safetensors file with one matrix of F16 or F32.
  static absl::StatusOr<StaticModel> Parse(std::string weights, std::string_view tokenizer);

  // From the contents of both files, so that vectors of different models are never compared.
  const std::string& name() const { return name_; }
  // Of the first kTextBytesMax bytes. Its length is 1, or 0 for an empty text.
  Value Embed(std::string_view text) const;

 private:
  absl::Status ReadHeader();
  float Weight(size_t index) const;

  std::string name_;
  BpeTokenizer tokenizer_;
  std::string weights_;
  size_t matrix_at_ = 0;  // in `weights_`
  size_t number_bytes_ = 0;
  size_t rows_ = 0;
  size_t dimensions_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_EMBEDDING_STATIC_MODEL_H_
