// Databases of bbolt: those that etcd wrote, our own, and damaged ones.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "kv/bbolt/reader.h"
#include "kv/bbolt/writer.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/kv/bbolt/string_source.h"
#include "tests/kv/test_file.h"

namespace lockstep::bbolt {
namespace {

using Entries = std::map<std::string, std::string>;
using Buckets = std::map<std::string, Entries>;

absl::StatusOr<Buckets> ReadAll(Fiber& fiber, Source& source) {
  ASSIGN_OR_RETURN(Database database, Database::Open(fiber, source));
  Buckets found;
  for (const Bucket& bucket : database.buckets()) {
    Entries& entries = found[bucket.name];
    Cursor cursor = database.Walk(bucket);
    for (;;) {
      ASSIGN_OR_RETURN(const bool has_entry, cursor.Next(fiber));
      if (!has_entry) break;
      entries[std::string(cursor.key())] = std::string(cursor.value());
    }
  }
  return found;
}

absl::StatusOr<Buckets> ReadAll(std::string bytes) {
  StringSource source(std::move(bytes));
  absl::StatusOr<Buckets> found;
  RunInFiber([&](Fiber& fiber) { found = ReadAll(fiber, source); });
  return found;
}

Layout WriteTo(std::string* out, const Layout& layout, const Buckets& buckets) {
  Writer writer(out, layout);
  for (const auto& [name, entries] : buckets) {
    writer.BeginBucket(name);
    for (const auto& [key, value] : entries) writer.Add(key, value);
  }
  return writer.Finish();
}

std::string Write(const Buckets& buckets) {
  const Layout layout = WriteTo(nullptr, {}, buckets);
  std::string bytes;
  WriteTo(&bytes, layout, buckets);
  EXPECT_EQ(bytes.size(), layout.bytes());
  return bytes;
}

std::string Bytes(base::SequentialRandom& random, uint64_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.Next());
  return bytes;
}

TEST(BboltTest, WhatEtcdWroteIsRead) {
  const auto small = ReadAll(ReadTestFile("etcd-3.4-small.db"));
  ASSERT_TRUE(small.ok()) << small.status();
  EXPECT_EQ(small->size(), 10u);
  EXPECT_EQ(small->at("key").size(), 3u);
  EXPECT_EQ(small->at("cluster").at("clusterVersion"), "3.4.0");
  const auto large = ReadAll(ReadTestFile("etcd-3.4.db"));
  ASSERT_TRUE(large.ok()) << large.status();
  // As etcdctl counts.
  size_t entries = 0;
  for (const auto& [name, bucket] : *large) entries += bucket.size();
  EXPECT_EQ(entries, 2714u);
}

// Each row in pages of its own would take twice its bytes.
TEST(BboltTest, LargeRowsLeaveLittleEmpty) {
  for (const size_t value_bytes : {1100, 2000, 4096, 5000, 100'000}) {
    Buckets buckets;
    for (char c = 'a'; c <= 'z'; ++c) {
      for (char d = 'a'; d <= 'z'; ++d)
        buckets["key"][std::string{c, d}] = std::string(value_bytes, c);
    }
    const std::string bytes = Write(buckets);
    EXPECT_LT(bytes.size(), 676 * value_bytes * 6 / 5) << value_bytes;
    const auto again = ReadAll(bytes);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(*again, buckets);
  }
}

// bbolt has one page for 4096 bytes; before 2016 it had two.
TEST(BboltTest, ContentMayFillItsPagesExactly) {
  const auto full = ReadAll(ReadTestFile("etcd-3.4-full-page.db"));
  ASSERT_TRUE(full.ok()) << full.status();
  EXPECT_EQ(full->at("key").size(), 2u);

  constexpr size_t kLeafAt = 3 * size_t{kPageBytes};  // behind the meta pages and the free list
  constexpr size_t kHeaders = sizeof(PageHeader) + kElementBytes + 1;
  const Buckets exact = {{"b", {{"k", std::string(kPageBytes - kHeaders, 'v')}}}};
  std::string bytes = Write(exact);
  EXPECT_EQ(ReadAt<PageHeader>(bytes, kLeafAt).overflow, 0u);
  EXPECT_TRUE(ReadAll(bytes).value() == exact);

  // One byte more takes two pages. Without that byte they are what an old bbolt wrote.
  bytes = Write({{"b", {{"k", std::string(kPageBytes - kHeaders + 1, 'v')}}}});
  ASSERT_EQ(ReadAt<PageHeader>(bytes, kLeafAt).overflow, 1u);
  auto element = ReadAt<LeafElement>(bytes, kLeafAt + sizeof(PageHeader));
  --element.value_bytes;
  bytes.replace(kLeafAt + sizeof(PageHeader), sizeof(element), BytesOf(element));
  EXPECT_TRUE(ReadAll(bytes).value() == exact);
}

TEST(BboltTest, WhatIsWrittenIsReadAgain) {
  for (uint64_t seed = 0; seed < 60; ++seed) {
    base::SequentialRandom random(seed);
    Buckets buckets;
    for (uint64_t bucket = random.Below(5); bucket > 0; --bucket) {
      Entries& entries = buckets[Bytes(random, 1 + random.Below(20))];
      const uint64_t key_bytes = 1 + random.Below(seed % 7 == 0 ? 3000 : 30);
      const uint64_t value_bytes = random.Below(seed % 5 == 0 ? 9000 : 200);
      for (uint64_t n = random.Below(seed % 10 == 3 ? 3000 : 60); n > 0; --n) {
        entries[Bytes(random, 1 + random.Below(key_bytes))] =
            Bytes(random, random.Below(value_bytes + 1));
      }
    }
    const auto found = ReadAll(Write(buckets));
    ASSERT_TRUE(found.ok()) << found.status() << " with seed " << seed;
    ASSERT_TRUE(*found == buckets) << "seed " << seed;
  }
}

// Every number of leaves up to four full levels, so that each level is once full, once one more.
TEST(BboltTest, NoBranchHasOneChild) {
  for (uint64_t leaves = 0; leaves < 130; ++leaves) {
    Buckets buckets;
    for (uint64_t i = 0; i < leaves; ++i) {
      std::string key(i % 2 == 0 ? 900 : 1100, 'k');
      for (size_t digit = 0; digit < 4; ++digit) {
        key[digit] = static_cast<char>('a' + (i >> (4 * (3 - digit))) % 16);
      }
      buckets["b"][key] = std::string(4000, 'v');
    }
    const std::string bytes = Write(buckets);
    for (size_t at = size_t{3} * kPageBytes; at < bytes.size();) {
      const auto page = ReadAt<PageHeader>(bytes, at);
      ASSERT_EQ(page.id, at / kPageBytes);
      ASSERT_TRUE(page.flags != kBranchPage || page.count >= 2) << leaves;
      at += (page.overflow + 1) * size_t{kPageBytes};
    }
    ASSERT_TRUE(ReadAll(bytes).value() == buckets) << leaves;
  }
}

TEST(BboltTest, ADatabaseThatIsCutShortIsAnError) {
  const std::string whole = ReadTestFile("etcd-3.4-small.db");
  const size_t database = whole.size() - 32;
  for (size_t size = 0; size < whole.size(); size += size < 8192 ? 1 : 61) {
    const auto found = ReadAll(whole.substr(0, size));
    ASSERT_EQ(found.ok(), size >= database) << size;
  }
}

// Nothing crashes; what is not refused differs within a value, or nowhere.
TEST(BboltTest, EveryFlippedByteIsSeenOrIsWithinAValue) {
  const std::string whole = ReadTestFile("etcd-3.4-small.db");
  for (size_t at = 0; at < whole.size() - 32; ++at) {
    std::string bytes = whole;
    bytes[at] = static_cast<char>(~bytes[at]);
    const auto found = ReadAll(bytes);
    if (!found.ok()) continue;
    size_t entries = 0;
    for (const auto& [name, bucket] : *found) entries += bucket.size();
    ASSERT_EQ(entries, 8u) << at;
  }
}

TEST(BboltTest, EachOfTheFirstPagesIsEnough) {
  const std::string whole = ReadTestFile("etcd-3.4.db");
  const Buckets expected = ReadAll(whole).value();
  for (const size_t page : {0, 1}) {
    std::string bytes = whole;
    char& one = bytes[page * kPageBytes + 20];
    one = static_cast<char>(~one);
    EXPECT_TRUE(ReadAll(bytes).value() == expected) << page;
  }
  EXPECT_TRUE(absl::IsInvalidArgument(ReadAll(std::string(20'000, 'x')).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(ReadAll("").status()));
}

TEST(BboltTest, AMetaPageWithoutARootIsRefused) {
  std::string bytes = Write(Buckets());
  auto meta = ReadAt<Meta>(bytes, sizeof(PageHeader));
  meta.root.root = 0;
  meta.checksum = ChecksumOf(meta);
  bytes.replace(sizeof(PageHeader), sizeof(meta), BytesOf(meta));
  EXPECT_TRUE(absl::IsDataLoss(ReadAll(bytes).status()));
}

TEST(BboltTest, PagesThatAreLinkedIntoACircleComeToAnEnd) {
  Buckets buckets;
  for (int i = 0; i < 1000; ++i) buckets["b"][std::to_string(100'000 + i)] = std::string(100, 'v');
  std::string bytes = Write(buckets);
  for (size_t at = size_t{3} * kPageBytes; at < bytes.size(); at += kPageBytes) {
    const auto page = ReadAt<PageHeader>(bytes, at);
    if (page.flags != kBranchPage) continue;
    // Its second child is itself.
    auto element = ReadAt<BranchElement>(bytes, at + sizeof(PageHeader) + kElementBytes);
    element.page = page.id;
    bytes.replace(at + sizeof(PageHeader) + kElementBytes, kElementBytes, BytesOf(element));
  }
  const auto found = ReadAll(bytes);
  EXPECT_TRUE(absl::IsDataLoss(found.status())) << found.status();
}

}  // namespace
}  // namespace lockstep::bbolt
