// Rows, names and revisions as bytes and text: what is accepted, and what is refused.
#include <gtest/gtest.h>

#include <cctype>

#include "docs-memory/store/catalog.h"
#include "docs-memory/store/meta_fields.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {
namespace {

// The whole decodes. Every truncation, and one more byte, is DATA_LOSS.
template <typename Decode>
void ExpectOnlyTheWhole(const std::string& bytes, Decode decode) {
  EXPECT_TRUE(decode(bytes).ok());
  const std::string longer = bytes + "x";
  for (size_t size = 0; size <= longer.size(); ++size) {
    const std::string part = longer.substr(0, size);
    EXPECT_EQ(absl::IsDataLoss(decode(part).status()), size != bytes.size()) << size;
  }
  EXPECT_FALSE(decode(std::string_view()).ok());
}

TEST(Encoding, OnlyWholeRowsOfAKnownVersionAreRead) {
  Mutation mutation;
  mutation.id = Value(1);
  mutation.document = Document{{"_id", 1}}.bytes();
  mutation.resolves = {{1, 2, 3}};
  std::string bytes;
  EncodeMutation(mutation, bytes);
  ExpectOnlyTheWhole(bytes, DecodeMutation);
  ExpectOnlyTheWhole(EncodeBatch({mutation, mutation}), DecodeBatch);
  ExpectOnlyTheWhole(EncodeOplogRow(mutation), DecodeOplogRow);
  ExpectOnlyTheWhole(EncodeRecord({}, mutation.document), DecodeRecord);
  ExpectOnlyTheWhole(EncodeRejected({{}, mutation}), DecodeRejected);
  EXPECT_FALSE(DecodeRejected(mutation.document).ok());
  EXPECT_FALSE(DecodeBatch("\1\xff\xff\xff\xff").ok());
  EXPECT_FALSE(DecodeBatch(EncodeBatch({}).replace(0, 1, "\7")).ok());
  EXPECT_FALSE(DecodeRecord(EncodeRecord({}, mutation.document).replace(0, 1, "\7")).ok());

  PulledDocument pulled{PulledDocument::Kind::kRemove, "c", Value(1), {}, {4, 5}};
  std::string heads;
  EncodeHeads(pulled.heads, heads);
  ExpectOnlyTheWhole(heads, DecodeHeads);
  EXPECT_FALSE(DecodeHeads(heads.replace(0, 1, "\7")).ok());
  Edit erasure;
  erasure.head.rev = {1, 2, 3};
  erasure.erases = true;
  pulled.heads.Apply(erasure);
  ExpectOnlyTheWhole(EncodePulled(pulled), DecodePulled);
  EXPECT_EQ(DecodePulled(EncodePulled(pulled))->kind, pulled.kind);
  EXPECT_EQ(DecodePulled(EncodePulled(pulled))->heads.erased, erasure.head.rev);
}

TEST(Encoding, TheKeyAfterAPrefixCarries) {
  EXPECT_EQ(KeyAfterPrefix("a\xff\xff"), "b");
  EXPECT_EQ(KeyAfterPrefix("\xff"), "");
}

TEST(Encoding, NamesAndRevisionsTakeOnlyTheirCharacters) {
  const std::string rev = Revision{1, 2, 3}.ToText();
  for (char c = 1; c < 127; ++c) {
    const bool is_alphanumeric = std::isalnum(c) != 0;
    EXPECT_EQ(CheckCollectionName(std::string{c}).ok(), is_alphanumeric) << c;
    EXPECT_EQ(CheckCollectionName(std::string{'a', c}).ok(),
              is_alphanumeric || c == '_' || c == '.' || c == '-')
        << c;
    for (size_t at = 0; at < rev.size(); ++at) {
      std::string text = rev;
      text[at] = c;
      EXPECT_EQ(Revision::FromText(text).has_value(),
                rev[at] == '-' ? c == '-' : std::isxdigit(c) && !std::isupper(c))
          << text;
    }
  }
  EXPECT_FALSE(Revision::FromText(rev + "0"));
  EXPECT_FALSE(CheckCollectionName({}).ok());
  EXPECT_TRUE(CheckCollectionName(std::string(120, 'a')).ok());
  EXPECT_FALSE(CheckCollectionName(std::string(121, 'a')).ok());
}

TEST(Encoding, FieldsThatOnlyResembleMetaFieldsStay) {
  const std::string rev = Revision{1, 2, 3}.ToText();
  const std::string node = rev.substr(18);
  const auto symbol = [](const std::string& text) {
    return Value::Of(Type::kSymbol, std::string(Value(text).ref().bytes));
  };
  const auto both = [](const Value& first, const Value& second) {
    return Document{{"_rev", first}, {"_source_node", second}};
  };
  for (const Document& document :
       {Document{{"_rev", rev}}, Document{{"_source_node", node}}, both(rev, "x"),
        both("x", "0000000000000000"), both(symbol(rev), node), both(rev, symbol(node)),
        Document{{"quoted", both(rev, node)}}, Document{{"_lockstep", Document()}}})
    EXPECT_TRUE(WithoutMeta(document) == document) << ToJson(document);
  EXPECT_TRUE(IsForeignTombstone(Document{{"_deleted", true}, {"_rev", "1-a"}}));
  for (const Value& other : {Value("-a"), Value("1-"), Value("1xa"), symbol("1-a")})
    EXPECT_FALSE(IsForeignTombstone(Document{{"_deleted", true}, {"_rev", other}}));
  EXPECT_FALSE(IsForeignTombstone(Document{{"_deleted", 1}, {"_rev", "1-a"}}));
  EXPECT_FALSE(IsForeignTombstone(Document{{"_deleted", true}}));
  EXPECT_FALSE(IsForeignTombstone(Document{{"_rev", "1-a"}}));
}

// Stores of all versions must agree on these, so a round trip alone is too weak a check.
TEST(Encoding, NamesOnTheWireAreFixed) {
  const auto expect = [](const Document& here, const Document& wire) {
    EXPECT_EQ(ToPortable(here.bytes()), wire.bytes());
    EXPECT_EQ(FromPortable(wire.bytes()), here.bytes());
  };
  const Document same{{"r", Document{{"$ref", "c"}, {"$id", 1}, {"$db", "d"}}}, {"lockstep:a", 1}};
  expect(same, same);
  expect({{"$ref", "c"}}, {{"lockstep:$ref", "c"}});
  const Document dollar{{"$a", 1}};
  expect({{"_id", dollar}, {"x", Document{{"_id", dollar}}}},
         {{"_id", dollar}, {"x", Document{{"_id", Document{{"lockstep:$a", 1}}}}}});
  const Document unprefixed{{"_unprefixed", "lockstep:"}};
  EXPECT_EQ(FromPortable(unprefixed.bytes()), unprefixed.bytes());
}

}  // namespace
}  // namespace lockstep::docs
