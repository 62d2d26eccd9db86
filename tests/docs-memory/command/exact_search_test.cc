// Exact vector searches through the flat cache, against reading every document; and text options.
#include <cmath>
#include <limits>
#include <vector>

#include "docs-memory/bson/document_builder.h"
#include "framework/base/random.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {
namespace {

class ExactSearch : public CommandTest {
 protected:
  static constexpr int kVectors = 1200;

  Value Draw(double scale = 1, double offset = 0) {
    std::vector<double> numbers(5);
    for (double& number : numbers)
      number = offset + scale * (static_cast<double>(random_.Below(2001)) - 1000);
    return BuildArray(numbers);
  }

  // Some differ by less than 16 bits can show, and some are too small or large to round.
  Value DrawStored(int id) {
    constexpr double kOdd[] = {0, 1e-170, 1e170, std::numeric_limits<double>::quiet_NaN()};
    if (id % 100 == 1) return Draw(kOdd[id / 100 % 4]);
    return id % 30 == 0 ? Draw(1e-4, 1000) : Draw();
  }

  static Document Nearest(const Value& vector, const char* metric, const Document& filter,
                          const Document& more = {}) {
    DocumentBuilder find;
    find.AddAll({{"find", "c"},
                 {"filter", filter},
                 {"near", Document{{"v", vector}}},
                 {"metric", metric},
                 {"skip", 1},
                 {"limit", 8}});
    find.AddAll(more);
    return find.Build();
  }

  base::SequentialRandom random_{3};
};

TEST_F(ExactSearch, ReturnsWhatAScanDoesInHostAndGuest) {
  std::vector<Document> documents(kVectors);
  for (int id = 0; Document & document : documents) {
    document = {{"_id", id}, {"half", id % 2}, {"rare", id % 97}, {"v", DrawStored(id)}};
    ++id;
  }
  CHECK_OK(c().InsertMany(documents).status());
  CHECK_OK(c().CreateIndex({{"half", 1}}));
  const auto guest = BlockingStore::Open(directory_).value();
  CommandRunner guest_commands(*guest, {});
  for (int round = 0; round < 12; ++round) {
    CommandRunner& runner = round % 3 == 0 ? guest_commands : *commands_;
    const Value vector = round % 2 == 0 ? Draw(1e-4, 1000) : Draw(round - 1);
    CHECK_OK(c().ReplaceOne({{"_id", round + 2}}, {{"half", 0}, {"v", vector}}).status());
    CHECK_OK(c().DeleteOne({{"_id", round * 30}}).status());
    for (const char* metric : {"cosine", "dot", "euclidean"}) {
      for (const Document& filter : {Document(), Document{{"half", 0}}, Document{{"rare", 5}}}) {
        const Document scanned =
            commands_->Run(Nearest(vector, metric, filter, {{"hint", "$natural"}}).view());
        ASSERT_NE(At(scanned, "cursor.firstBatch.7"), "none");
        ASSERT_EQ(ToJson(runner.Run(Nearest(vector, metric, filter).view())), ToJson(scanned));
      }
    }
  }
  for (BlockingStore* const store : {store_.get(), guest.get()}) {
    for (const Document& filter : {Document(), Document{{"half", 0}}}) {
      const auto plan =
          store->collection("c").Explain(filter, {.near = {{"v", Draw()}}, .limit = 5});
      EXPECT_LT(std::stoi(At(plan.value(), "stats.docs_examined")), kVectors / 10);
    }
  }
}

using TextOptions = CommandTest;

TEST_F(TextOptions, MustAgreeWithTheIndex) {
  Done(R"({"insert": "c", "documents": [{"a": {"b": ["zwei Häuser"]}}]})");
  Done(
      R"({"createIndexes": "c", "indexes": [{"key": {"$**": "text"}, "default_language": "german"}]})");
  const std::string count = R"({"count": "c", "query": {"$text": {"$search": "Haus", )";
  EXPECT_EQ(At(Done(count + R"("$language": "german", "$caseSensitive": false}}})"), "n"), "1");
  EXPECT_EQ(Refused(count + R"("$language": "french"}}})"), "E_QUERY $language");
  EXPECT_EQ(Refused(count + R"("$caseSensitive": true}}})"), "E_QUERY $caseSensitive");
  EXPECT_EQ(Refused(count + R"("$diacriticSensitive": false}}})"), "E_QUERY $diacriticSensitive");
}

}  // namespace
}  // namespace lockstep::docs
