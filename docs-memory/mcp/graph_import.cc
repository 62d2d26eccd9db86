#include "docs-memory/mcp/graph_import.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json_documents.h"
#include "docs-memory/mcp/json_rpc.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::mcp {
namespace {

constexpr size_t kImportedTagBytesMax = 256;

Document GraphMemory(const std::string& text, std::set<std::string> entities,
                     const Document& metadata) {
  std::erase_if(entities, [](const std::string& name) {
    return name.empty() || name.size() > kImportedTagBytesMax;
  });
  return {{"text", text},
          {"tags", BuildArray(entities)},
          {"source", "mcp-memory"},
          {"metadata", metadata}};
}

absl::StatusOr<std::vector<Document>> MemoriesOfEntity(const Document& entity) {
  const auto name = StringIn(entity, "name");
  const auto type = StringIn(entity, "entityType");
  const auto observations = entity.Find("observations");
  if (!name || !type || !observations || !observations->is(Type::kArray))
    return absl::InvalidArgumentError(
        "an entity needs the strings name and entityType, and the array observations");
  const Document metadata{{"entity", *name}, {"entityType", *type}};
  std::vector<Document> memories{
      GraphMemory(absl::StrCat(*name, " (", *type, ")"), {*name}, metadata)};
  ElementReader reader(*observations);
  for (Element one; reader.Next(&one);) {
    if (!one.value.is(Type::kString))
      return absl::InvalidArgumentError("an observation is not a string");
    memories.push_back(GraphMemory((*name + ": ").append(one.value.string()), {*name}, metadata));
  }
  return memories;
}

absl::StatusOr<std::vector<Document>> MemoriesOfRecord(const Document& record) {
  if (StringIn(record, "type") == "entity") return MemoriesOfEntity(record);
  if (StringIn(record, "type") != "relation")
    return absl::InvalidArgumentError(
        "type is not \"entity\" or \"relation\"; give the memory server's memory.jsonl");
  const auto from = StringIn(record, "from");
  const auto to = StringIn(record, "to");
  const auto type = StringIn(record, "relationType");
  if (!from || !to || !type)
    return absl::InvalidArgumentError("a relation needs the strings from, to and relationType");
  std::string verb = *type;
  std::ranges::replace(verb, '_', ' ');
  return std::vector{GraphMemory(absl::StrCat(*from, " ", verb, " ", *to), {*from, *to},
                                 {{"from", *from}, {"to", *to}, {"relationType", *type}})};
}

}  // namespace

absl::StatusOr<std::vector<Document>> ReadKnowledgeGraph(JsonSource& source,
                                                         const ToolOptions& options) {
  JsonDocuments records(source);
  const auto refuse = [&](absl::string_view why) {
    return absl::InvalidArgumentError(
        absl::StrCat("line ", records.line(), ": ", why, ". Nothing was imported"));
  };
  for (std::vector<Document> all;;) {
    const auto record = records.Next();
    if (!record.ok()) return refuse(record.status().message());
    if (!*record) return all;
    const auto memories = MemoriesOfRecord(**record);
    if (!memories.ok()) return refuse(memories.status().message());
    for (const Document& memory : *memories) {
      if (std::ssize(memory.Find("text")->string()) > options.text_bytes_max)
        return refuse(
            absl::StrCat("a text has more than ", options.text_bytes_max, " bytes; split it"));
      all.push_back(memory);
    }
  }
}

absl::StatusOr<int64_t> ImportMemories(const RunCommand& run, const ToolOptions& options,
                                       const std::vector<Document>& memories) {
  int64_t added = 0;
  for (const Document& memory : memories) {
    const Document fields = WithFields(memory, options.scope);
    const std::string id =
        absl::StrCat("g", absl::Hex(base::Checksum64(fields.view()), absl::kZeroPad16));
    const Document reply =
        run(WithFields({{"remember", options.collection}, {"id", id}, {"detect", false}}, fields));
    const auto code = StringIn(reply, "code");
    if (!code) ++added;
    if (!code || code == "E_DUPLICATE_ID") continue;
    return absl::FailedPreconditionError(
        absl::StrCat(StringIn(reply, "message").value_or(*code), ". ", added,
                     " memories were imported; run it again to continue"));
  }
  return added;
}

}  // namespace lockstep::docs::mcp
