// The settings in cli/allocator.cc, with the allocator that they are for.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>

namespace lockstep::cli {
namespace {

constexpr int kRounds = 2000;
constexpr size_t kCompressorStateBytes = 16416;  // LZ4's

long PageFaults() {
  rusage usage{};
  EXPECT_EQ(getrusage(RUSAGE_SELF, &usage), 0);
  return usage.ru_minflt;
}

// One page fault for each page of each block, if it were fresh from the system.
long FaultsOfZeroedBlocks(size_t bytes) {
  const long before = PageFaults();
  for (int round = 0; round < kRounds; ++round) {
    auto* const block = static_cast<char*>(std::calloc(1, bytes));
    for (size_t at = 0; at < bytes; at += 1024) static_cast<volatile char*>(block)[at] = 1;
    std::free(block);
  }
  return PageFaults() - before;
}

TEST(AllocatorTest, CompressorsStateIsNotFaultedInForEveryBlock) {
  FaultsOfZeroedBlocks(kCompressorStateBytes);
  EXPECT_LT(FaultsOfZeroedBlocks(kCompressorStateBytes), kRounds / 10);
}

TEST(AllocatorTest, FreedMemoryGoesBackWithoutFurtherAllocations) {
  constexpr size_t kBlocks = 128;
  constexpr size_t kBlockBytes = size_t{256} * 1024;  // of a memtable
  const auto page_bytes = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  std::array<void*, kBlocks> blocks{};
  for (void*& block : blocks) {
    block = std::aligned_alloc(page_bytes, kBlockBytes);
    *static_cast<volatile char*>(block) = 1;
  }
  const auto resident = [&] {
    return static_cast<size_t>(std::count_if(blocks.begin(), blocks.end(), [](void* block) {
      unsigned char state = 0;
      return mincore(block, 1, &state) == 0 && (state & 1) != 0;
    }));
  };
  ASSERT_EQ(resident(), kBlocks);
  for (void* const block : blocks) std::free(block);
  for (int look = 0; look < 600 && resident() > kBlocks / 4; ++look) {
    usleep(100'000);  // lint: allow(sleep) jemalloc's thread follows the real clock
  }
  EXPECT_LE(resident(), kBlocks / 4);
}

}  // namespace
}  // namespace lockstep::cli
