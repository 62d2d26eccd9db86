// The fixture of the tests of agent memory: its commands on the collection "c" of a real store.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_MEMORY_MEMORY_TEST_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_MEMORY_MEMORY_TEST_H_

#include <string>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/memory.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {

class MemoryTest : public CommandTest {
 protected:
  MemoryTest() : CommandTest({.durability = Durability::kAsync}) {}

  Document Try(const char* name, const Document& fields, const Document& more = {}) {
    DocumentBuilder command;
    command.Add(name, "c");
    command.AddAll(fields);
    command.AddAll(more);
    return commands_->Run(command.Build().view());
  }
  Document Do(const char* name, const Document& fields, const Document& more = {}) {
    Document reply = Try(name, fields, more);
    EXPECT_EQ(At(reply, "ok"), "1") << ToJson(reply);
    return reply;
  }
  std::string Code(const char* name, const Document& fields, const Document& more = {}) {
    return std::string(memory::StringField(Try(name, fields, more), "code"));
  }
  Document Put(const std::string& id, const std::string& text, const Document& more = {}) {
    return Do("remember", {{"id", id}, {"text", text}}, more);
  }
  // The ids of the results, joined.
  std::string Ids(const Document& fields, const char* name = "recall") {
    const Document reply = Do(name, fields);
    std::string ids;
    for (const Document& result : Fields(reply.view()).Documents("results"))
      ids += memory::StringField(result, "id");
    return ids;
  }
  std::string FieldOf(const char* id, const std::string& path) {
    return At(Do("searchMemories", {{"ids", id}}), "results.0." + path);
  }
  Value InDays(int64_t days) { return Value::Date(store_->now_ms() + days * memory::kDayMs); }
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_MEMORY_MEMORY_TEST_H_
