#include <gtest/gtest.h>

#include "cli/kv/kv_requests.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::TxnRequest;

TEST(TxnText, HasThreeListsEndedByEmptyLines) {
  TxnRequest txn;
  ASSERT_TRUE(ParseTxn("ver(\"a\") = \"2\"\nvalue(b) != \"x y\"\n\n"
                       "put a \"1 \\\"2\\\"\"\nget a z --limit=5\n\n"
                       "# nothing there\ndel a --prefix --prev-kv\n",
                       txn)
                  .ok());
  ASSERT_EQ(txn.compare_size(), 2);
  EXPECT_EQ(txn.compare(0).target(), Compare::VERSION);
  EXPECT_EQ(txn.compare(0).version(), 2);
  EXPECT_EQ(txn.compare(1).result(), Compare::NOT_EQUAL);
  EXPECT_EQ(txn.compare(1).value(), "x y");
  ASSERT_EQ(txn.success_size(), 2);
  EXPECT_EQ(txn.success(0).request_put().value(), "1 \"2\"");
  EXPECT_EQ(txn.success(1).request_range().limit(), 5);
  ASSERT_EQ(txn.failure_size(), 1);
  EXPECT_EQ(txn.failure(0).request_delete_range().range_end(), "b");
}

TEST(TxnText, ListsMayBeEmpty) {
  TxnRequest txn;
  ASSERT_TRUE(ParseTxn("\nput a 1\n", txn).ok());
  EXPECT_EQ(txn.compare_size(), 0);
  EXPECT_EQ(txn.success_size(), 1);
  TxnRequest failure_only;
  ASSERT_TRUE(ParseTxn("\n\nput a 1\n", failure_only).ok());
  EXPECT_EQ(failure_only.failure_size(), 1);
}

TEST(TxnText, KeysMayHoldWhatTheGrammarUses) {
  TxnRequest txn;
  ASSERT_TRUE(ParseTxn("mod(\"a)b\") > \"0\"\n\nput \"a b\" \"\"\n", txn).ok());
  EXPECT_EQ(txn.compare(0).key(), "a)b");
  EXPECT_EQ(txn.success(0).request_put().key(), "a b");
}

TEST(TxnText, WhatIsQuotedIsNoFlag) {
  TxnRequest txn;
  ASSERT_TRUE(ParseTxn("\xef\xbb\xbf\r\nput \"--a\" \"--prefix\"\r\nget -- --b\r\n", txn).ok());
  EXPECT_EQ(txn.success(0).request_put().key(), "--a");
  EXPECT_EQ(txn.success(0).request_put().value(), "--prefix");
  EXPECT_EQ(txn.success(1).request_range().key(), "--b");
}

TEST(TxnText, AValueThatIsMissingIsNotEmpty) {
  TxnRequest txn;
  EXPECT_FALSE(ParseTxn("val(a) =\n", txn).ok());
  txn.Clear();
  ASSERT_TRUE(ParseTxn("val(a) = \"\"\n", txn).ok());
  EXPECT_EQ(txn.compare(0).value(), "");
}

TEST(TxnText, FlagsMayHaveTheirValueInTheNextWord) {
  TxnRequest txn;
  ASSERT_TRUE(ParseTxn("\nput a 1 --lease 2a\nget b --min-mod-rev 3 --prefix\n", txn).ok());
  EXPECT_EQ(txn.success(0).request_put().lease(), 42);
  EXPECT_EQ(txn.success(1).request_range().min_mod_revision(), 3);
  EXPECT_FALSE(ParseTxn("\nget b --limit\n", txn).ok());
  EXPECT_FALSE(ParseTxn("\nget b --prefix=x\n", txn).ok());
  txn.Clear();
  ASSERT_TRUE(ParseTxn("\nget b --prefix=true\nget b --prefix=false\n", txn).ok());
  EXPECT_EQ(txn.success(0).request_range().range_end(), "c");
  EXPECT_EQ(txn.success(1).request_range().range_end(), "");
}

TEST(TxnText, SingleQuotesAreEtcdctls) {
  TxnRequest txn;
  ASSERT_TRUE(
      ParseTxn("val('a b') = 'c\\n'\n\nput 'it' '--x'\n", txn, Quotes::kDoubleAndSingle).ok());
  EXPECT_EQ(txn.compare(0).key(), "a b");
  EXPECT_EQ(txn.compare(0).value(), "c\\n");
  EXPECT_EQ(txn.success(0).request_put().value(), "--x");
  txn.Clear();
  ASSERT_TRUE(ParseTxn("\nput 'it' x\n", txn).ok());
  EXPECT_EQ(txn.success(0).request_put().key(), "'it'");
}

// What `-w fields` prints comes back as it was.
TEST(TxnText, BytesInHexadecimalHaveTwoDigits) {
  TxnRequest txn;
  ASSERT_TRUE(ParseTxn(R"(
put "a\x00a\x41b\xff" "\\x41\t\101\u00e9"
)",
                       txn)
                  .ok());
  EXPECT_EQ(txn.success(0).request_put().key(), std::string("a\0aAb\xff", 6));
  EXPECT_EQ(txn.success(0).request_put().value(), "\\x41\tA\u00e9");
  EXPECT_FALSE(ParseTxn("\nput \"\\xg\" 1\n", txn).ok());
  EXPECT_FALSE(ParseTxn("\nput \"\\x\" 1\n", txn).ok());
}

TEST(TxnText, AnyUnicodeIsRead) {
  TxnRequest txn;
  // As PowerShell writes files.
  const std::string wide("\xff\xfe\n\0p\0u\0t\0 \0a\0 \0\xe4\0\n\0", 20);
  ASSERT_TRUE(ParseTxn(wide, txn).ok());
  EXPECT_EQ(txn.success(0).request_put().value(), "\u00e4");
  txn.Clear();
  // Other bytes are the user's.
  ASSERT_TRUE(ParseTxn("\nput a \xe4\n", txn).ok());
  EXPECT_EQ(txn.success(0).request_put().value(), "\xe4");
  const absl::Status zero = ParseTxn(std::string("\nput a b\0c\n", 11), txn);
  EXPECT_NE(zero.message().find("line 2 has a zero byte"), absl::string_view::npos) << zero;
}

TEST(TxnText, ErrorsNameTheLine) {
  for (const char* line :
       {"ver(a) = x", "size(a) = 1", "ver a = 1", "ver(a) ~ 1", "ver(\"a) = 1", "ver(a) = 1 2"}) {
    TxnRequest txn;
    const absl::Status status = ParseTxn(std::string("val(k) = v\n") + line + "\n", txn);
    ASSERT_FALSE(status.ok()) << line;
    EXPECT_EQ(status.message().substr(0, 7), "line 2:") << status;
  }
  for (const char* line : {"move a b", "put a", "get a --rev=x", "del", "put \"a"}) {
    TxnRequest txn;
    const absl::Status status = ParseTxn(std::string("\n") + line + "\n", txn);
    ASSERT_FALSE(status.ok()) << line;
    EXPECT_EQ(status.message().substr(0, 7), "line 2:") << status;
  }
}

}  // namespace
}  // namespace lockstep::cli
