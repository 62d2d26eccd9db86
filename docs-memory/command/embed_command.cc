#include "docs-memory/command/embed_command.h"

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/embedding/model_files.h"

namespace lockstep::docs {

absl::Status RunEmbed(CommandContext& /*context*/, const CommandCall& call, Writer& reply) {
  constexpr size_t kTextsMax = 1000;  // whose vectors fit into a reply
  const std::vector<std::string> texts = call.fields.Strings("texts");
  if (texts.size() > kTextsMax)
    return Error(ErrorCode::kCommand, "texts", "", "give at most 1000 in one command");
  const auto model = LoadStaticModel(call.target);
  if (!model.ok()) {
    return Error(
        ErrorCode::kCommand, "embed", call.target,
        std::string(model.status().message()) +
            "; name the directory of a static model, such as that of the package wordllama");
  }
  std::vector<Value> vectors;
  vectors.reserve(texts.size());
  for (const std::string& text : texts) vectors.push_back((*model)->Embed(text));
  reply.AppendString("model", (*model)->name());
  reply.Append("vectors", BuildArray(vectors));
  return absl::OkStatus();
}

}  // namespace lockstep::docs
