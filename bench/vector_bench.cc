// Recall and latency of a vector index, beside hnswlib alone with the same parameters:
// vector_bench NEW_DIRECTORY [--vectors N] [--latent D] [--peer 0]
#include <hnswlib/hnswlib.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "bench/cpu_time.h"
#include "docs-memory/blocking/blocking_store.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

constexpr size_t kDimensions = 384;
constexpr size_t kQueries = 500;
constexpr size_t kNeighbours = 10;
constexpr int kKinds = 10;  // a filter selects one

using Vector = std::vector<float>;
using Ids = std::vector<int>;

struct Options final {
  std::string directory;
  int vectors = 120'000;
  int latent = 32;
  int peer = 1;
};

// Synthetic unit vectors. Like embeddings, they have fewer degrees of freedom than numbers: 256
// overlapping Gaussian clusters in `latent` dimensions, mapped linearly to 384, plus noise.
class Embeddings final {
 public:
  explicit Embeddings(int latent) : axes_(static_cast<size_t>(latent)), centres_(256) {
    for (Vector& axis : axes_) axis = Gaussian(kDimensions);
    for (Vector& centre : centres_) centre = Gaussian(axes_.size());
  }

  Vector Next() {
    const Vector& centre = centres_[random_() % centres_.size()];
    Vector vector = Gaussian(kDimensions);
    for (size_t axis = 0; axis < axes_.size(); ++axis) {
      const float weight = centre[axis] + normal_(random_);
      for (size_t i = 0; i < kDimensions; ++i) vector[i] += weight * axes_[axis][i];
    }
    const float length =
        std::sqrt(std::inner_product(vector.begin(), vector.end(), vector.begin(), 0.0F));
    for (float& component : vector) component /= length;
    return vector;
  }

 private:
  Vector Gaussian(size_t length) {
    Vector vector(length);
    for (float& component : vector) component = normal_(random_);
    return vector;
  }

  std::mt19937_64 random_{1};
  std::normal_distribution<float> normal_;
  std::vector<Vector> axes_;
  std::vector<Vector> centres_;
};

// The true neighbours of one query, by brute force.
struct Neighbours final {
  void Offer(float distance, int id) {
    if (distance >= farthest) return;
    nearest.emplace(distance, id);
    if (nearest.size() > kNeighbours) farthest = nearest.extract(--nearest.end()).key();
  }
  std::multimap<float, int> nearest;
  float farthest = INFINITY;
};

double MillisecondsOf(clockid_t clock) {
  timespec now{};
  clock_gettime(clock, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

void TimeStep(const char* name, const std::function<void()>& step) {
  const double start = bench::CpuSeconds();
  step();
  std::printf("%-30s %.1f s of processor time\n", name, bench::CpuSeconds() - start);
  std::fflush(stdout);
}

class VectorBench final {
 public:
  explicit VectorBench(const Options& options) : options_(options), embeddings_(options.latent) {
    for (Vector& query : queries_) query = embeddings_.Next();
  }

  void RunStore() {
    const auto open = [&] {
      store_.reset();
      store_ = BlockingStore::Open(options_.directory).value();
    };
    const auto await_index = [&] {
      CHECK_OK(store_->collection("c").CreateIndex({{"v", "vector"}}));
    };
    open();
    TimeStep("generate, brute force, insert", [&] { Insert(); });
    TimeStep("build the index", await_index);
    open();
    TimeStep("load it after reopening", await_index);
    Report("find", truth_, [&](const Vector& query) { return Find(query, {}, {}); });
    Report("find, numCandidates 64", truth_,
           [&](const Vector& query) { return Find(query, {}, {.candidates = 64}); });
    Report("find, a tenth matches", filtered_truth_, [&](const Vector& query) {
      return Find(query, {{"kind", 0}}, {});
    });
    Report("find, exact (3 queries)", std::span(truth_).first(3),
           [&](const Vector& query) { return Find(query, {}, {.exact = true}); });
    store_.reset();
    rusage usage{};
    getrusage(RUSAGE_SELF, &usage);
    std::printf("%-30s %ld MiB\n", "peak resident memory", usage.ru_maxrss / 1024);
  }

  void RunPeer() {
    std::vector<Vector> vectors(static_cast<size_t>(options_.vectors));
    for (Vector& vector : vectors) vector = embeddings_.Next();
    hnswlib::HierarchicalNSW<float> graph(&space_, vectors.size(), 16, 100);
    TimeStep("hnswlib alone: build", [&] {
      for (size_t id = 0; id < vectors.size(); ++id) graph.addPoint(vectors[id].data(), id);
    });
    graph.setEf(256);
    Report("hnswlib alone: ids only", truth_, [&](const Vector& query) {
      Ids ids;
      for (auto found = graph.searchKnn(query.data(), kNeighbours); !found.empty(); found.pop())
        ids.push_back(static_cast<int>(found.top().second));
      return ids;
    });
  }

 private:
  void Insert() {
    Embeddings embeddings = embeddings_;  // a copy, so that the peer gets the same vectors
    std::vector<Document> batch;
    for (int id = 0; id < options_.vectors; ++id) {
      const Vector vector = embeddings.Next();
      for (size_t i = 0; i < kQueries; ++i) {
        const float distance =
            space_.get_dist_func()(vector.data(), queries_[i].data(), &kDimensions);
        truth_[i].Offer(distance, id);
        if (id % kKinds == 0) filtered_truth_[i].Offer(distance, id);
      }
      batch.push_back({{"_id", id}, {"kind", id % kKinds}, {"v", VectorOf(vector)}});
      if (batch.size() == 1000 || id + 1 == options_.vectors)
        CHECK_OK(store_->collection("c").InsertMany(std::exchange(batch, {})).status());
    }
  }

  Ids Find(const Vector& query, const Document& filter, FindOptions options) {
    options.near = {{"v", VectorOf(query)}};
    options.limit = kNeighbours;
    const auto found = store_->collection("c").Find(filter, options).value().All();
    Ids ids;
    for (const Document& document : found.value()) ids.push_back(document.Find("_id")->int32());
    return ids;
  }

  void Report(const char* name, std::span<const Neighbours> truth,
              const std::function<Ids(const Vector&)>& search) const {
    const size_t count = truth.size();
    std::vector<double> elapsed(count);
    std::vector<double> processor(count);
    int64_t hits = 0;
    for (size_t i = 0; i < count; ++i) {
      elapsed[i] = -MillisecondsOf(CLOCK_MONOTONIC);
      processor[i] = -MillisecondsOf(CLOCK_THREAD_CPUTIME_ID);
      const Ids ids = search(queries_[i]);
      processor[i] += MillisecondsOf(CLOCK_THREAD_CPUTIME_ID);
      elapsed[i] += MillisecondsOf(CLOCK_MONOTONIC);
      for (const auto& [distance, id] : truth[i].nearest)
        hits += std::count(ids.begin(), ids.end(), id);
    }
    std::sort(elapsed.begin(), elapsed.end());
    std::sort(processor.begin(), processor.end());
    std::printf(
        "%-30s recall@10 %.3f; p50 / p99 in ms: processor %.2f / %.2f, elapsed %.2f / %.2f\n", name,
        static_cast<double>(hits) / static_cast<double>(count * kNeighbours), processor[count / 2],
        processor[count * 99 / 100], elapsed[count / 2], elapsed[count * 99 / 100]);
  }

  const Options options_;
  Embeddings embeddings_;
  hnswlib::InnerProductSpace space_{kDimensions};
  std::vector<Vector> queries_{kQueries};
  std::vector<Neighbours> truth_{kQueries};
  std::vector<Neighbours> filtered_truth_{kQueries};
  std::unique_ptr<BlockingStore> store_;
};

std::optional<Options> ParseOptions(const std::vector<std::string>& words) {
  if (words.size() % 2 == 0 || words[0].starts_with('-') || std::filesystem::exists(words[0]))
    return std::nullopt;
  Options options{words[0]};
  const std::map<std::string, int*> flags = {
      {"--vectors", &options.vectors}, {"--latent", &options.latent}, {"--peer", &options.peer}};
  for (size_t i = 1; i < words.size(); i += 2) {
    if (!flags.contains(words[i]) || !absl::SimpleAtoi(words[i + 1], flags.at(words[i])))
      return std::nullopt;
  }
  if (options.vectors < 1 || options.latent < 0) return std::nullopt;
  return options;
}

}  // namespace
}  // namespace lockstep::docs

int main(int argc, char** argv) {
  const auto options = lockstep::docs::ParseOptions({argv + 1, argv + argc});
  if (!options) {
    std::fputs("usage: vector_bench NEW_DIRECTORY [--vectors N] [--latent D] [--peer 0]\n", stderr);
    return 2;
  }
  lockstep::docs::VectorBench bench(*options);
  bench.RunStore();
  std::filesystem::remove_all(options->directory);
  if (options->peer != 0) bench.RunPeer();
  return 0;
}
