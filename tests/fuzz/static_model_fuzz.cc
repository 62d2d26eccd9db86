// The files of a static embedding model: the tokenizer on the first line, and then the weights.
#include <cstdint>
#include <string>
#include <string_view>

#include "docs-memory/embedding/static_model.h"
#include "framework/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t end = input.find('\n');
  if (end == std::string_view::npos) return 0;
  const auto model =
      lockstep::docs::StaticModel::Parse(std::string(input.substr(end + 1)), input.substr(0, end));
  if (model.ok())
    CHECK(model->Embed(input).ref().bytes.size() == model->Embed("").ref().bytes.size());
  return 0;
}
