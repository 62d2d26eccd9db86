// Decoders refuse bytes that are cut short or impossible.
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "kv/state/auth/auth_requests.h"
#include "kv/state/auth/user_space.h"
#include "kv/state/mvcc/etcd_row.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/watch/change_query.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

// The sizes of the prefixes that `decodes` accepts. The rest stays behind each prefix, so a decoder
// that reads too far accepts too much.
std::vector<size_t> AcceptedSizes(std::string_view bytes, bool (*decodes)(std::string_view)) {
  std::vector<size_t> sizes;
  for (size_t size = 0; size <= bytes.size(); ++size) {
    if (decodes(bytes.substr(0, size))) sizes.push_back(size);
  }
  return sizes;
}

bool NeedsEveryByte(std::string_view bytes, bool (*decodes)(std::string_view)) {
  return AcceptedSizes(bytes, decodes) == std::vector<size_t>{bytes.size()};
}

bool IsNewest(std::string_view bytes) { return DecodeNewest(bytes).ok(); }
bool IsChange(std::string_view bytes) { return DecodeChange(bytes, {900, 0}).ok(); }

TEST(KvDecoding, EveryTruncationOfARowIsRefused) {
  const Record record{{900, 0}, 300, 200, 7000, ""};
  const std::string older = PrependOlder(record.mod, {500, 200}, "");
  EXPECT_TRUE(NeedsEveryByte(EncodeNewest({record, 1, older}), IsNewest));
  for (const bool is_tombstone : {false, true}) {
    const Change change{is_tombstone, Revision{500, 200}, Revision{300, 1}, "key", record};
    EXPECT_TRUE(NeedsEveryByte(EncodeChange(change, record.mod), IsChange));
  }
  // A block has no count, so it may end behind any revision.
  EXPECT_EQ(AcceptedSizes(EncodeBlock(record.mod, older),
                          [](auto bytes) { return DecodeBlock(bytes).ok(); }),
            (std::vector<size_t>{3, 7}));
  EXPECT_TRUE(NeedsEveryByte(HistoryKey(std::string("a long key\0with a zero", 22), {9, 1}),
                             [](auto bytes) { return DecodeHistoryKey(bytes).ok(); }));
}

TEST(KvDecoding, UnknownFlagsAndEndlessNumbersAreRefused) {
  const std::string zeros(20, '\0');
  EXPECT_TRUE(IsNewest('\x08' + zeros));
  EXPECT_FALSE(IsNewest('\x01' + zeros));
  EXPECT_TRUE(IsChange('\x0E' + zeros));
  for (const char flags : {'\x10', '\x12', '\x14'}) EXPECT_FALSE(IsChange(flags + zeros));
  for (size_t field = 0; field < 7; ++field) {
    const std::string rest = std::string(field, '\0') + std::string(10, '\x80') + zeros;
    EXPECT_FALSE(IsNewest('\x08' + rest)) << field;
    EXPECT_FALSE(IsChange('\x0E' + rest)) << field;
  }
}

TEST(KvDecoding, EveryTruncationOfAnAnswerOrAnEnvelopeIsRefused) {
  EXPECT_TRUE(NeedsEveryByte(AuthFacts().Encode(),
                             [](auto bytes) { return AuthFacts::Decode(bytes).has_value(); }));
  EXPECT_TRUE(NeedsEveryByte(PasswordFacts().Encode(),
                             [](auto bytes) { return PasswordFacts::Decode(bytes).has_value(); }));
  EXPECT_TRUE(NeedsEveryByte(UserSpace().Encode(),
                             [](auto bytes) { return UserSpace::Decode(bytes).has_value(); }));
  EXPECT_TRUE(NeedsEveryByte("\x10", [](auto bytes) { return DecodeOutcome(bytes).ok(); }));
  EXPECT_FALSE(DecodeOutcome("\x11").ok());
  for (const Actor& actor : {Actor::Node(), Actor::User("ann", 3), Actor::User("", 3)}) {
    const std::string envelope = PutActor(actor, "");
    const auto opens = [](std::string_view bytes) {
      Actor taken;
      return TakeActor(bytes, taken);
    };
    EXPECT_EQ(AcceptedSizes(envelope, opens), (std::vector<size_t>{0, envelope.size()}));
  }
}

TEST(KvDecoding, APageOfChangesEndsBehindAWholeChange) {
  TestKv kv;
  kv.Put("a", "1");
  const std::string page =
      kv.machine.Query(EncodeChangeQuery({.from = 0, .bytes_max = 99})).substr(1);
  EXPECT_EQ(AcceptedSizes(page, [](auto bytes) { return DecodeChangePage(bytes).ok(); }),
            (std::vector<size_t>{8, page.size()}));
}

TEST(KvDecoding, TheKeyOfAnEtcdRowIsAPossibleRevision) {
  std::string key = EtcdRowKey({1, 't'}, false);
  EXPECT_FALSE(DecodeEtcdRowKey(key).value().is_tombstone);
  EXPECT_FALSE(DecodeEtcdRowKey(key + 'x').ok());
  EXPECT_FALSE(DecodeEtcdRowKey(key.substr(0, 16)).ok());
  key[8] = '-';
  EXPECT_FALSE(DecodeEtcdRowKey(key).ok());
  EXPECT_TRUE(DecodeEtcdRowKey(EtcdRowKey({1, kSubRevisionMax}, true)).ok());
  for (const Revision at : {Revision{0, 0}, Revision{1, -1}, Revision{1, kSubRevisionMax + 1}}) {
    EXPECT_FALSE(DecodeEtcdRowKey(EtcdRowKey(at, false)).ok());
  }
}

TEST(KvDecoding, AResponseWithoutAHeaderGetsOne) {
  etcdserverpb::RangeResponse response;
  response.set_count(3);
  std::string outcome = EncodeResponse(response);
  response.mutable_header()->set_member_id(9);
  CompleteHeader(outcome, response.header());
  EXPECT_EQ(outcome, response.SerializeAsString());
}

TEST(KvDecoding, TheHeadKeepsItsShortFormatUntilThereIsALease) {
  TestKv kv;
  kv.Put("a", "1");
  EXPECT_EQ(kv.machine.store().rows(machine::Column::kPrimary).at(std::string(kHeadKey)).size(),
            16U);
}

TEST(KvDecoding, QueriesAndPagesOfChangesWithEndlessNumbersAreRefused) {
  const std::string endless = std::string(10, '\x80') + '\0';
  for (const size_t field : {0U, 1U, 2U, 4U, 5U})
    EXPECT_FALSE(DecodeChangePage(std::string(field, '\1') + endless).ok()) << field;
  EXPECT_EQ(MachineOnMap().Query(EncodeCommand(CommandKind::kChanges, '\1' + endless)),
            EncodeRefusal(kUnknownCommand));
}

}  // namespace
}  // namespace lockstep::kv
