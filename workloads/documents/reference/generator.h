// Random documents, queries and writes. They use few ids, names and values, so that these collide
// and are reused after their deletion.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_GENERATOR_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_GENERATOR_H_

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "framework/base/random.h"
#include "workloads/documents/reference/store_model.h"

namespace lockstep::docs::reference {

inline constexpr int32_t kIds = 14;
// All times are multiples of this, so that the clock often stands exactly on one.
inline constexpr int64_t kTickMs = 500;
inline constexpr int64_t kShortHistoryMs = 3 * kTickMs;

// REQUIRES: valid JSON, with ' for ".
Document Json(std::string text);
// A text that only the versions of this document contain.
std::string SecretOf(std::string_view collection, int32_t id);

// Makes the draws of one turn, independently of all other turns.
class Generator final {
 public:
  Generator(uint64_t seed, int64_t now_ms) : random_(seed), now_ms_(now_ms) {}

  int32_t Below(int32_t bound) {
    return static_cast<int32_t>(random_.Below(static_cast<uint64_t>(bound)));
  }
  bool OneIn(int32_t count) { return Below(count) == 0; }
  const char* OneOf(std::initializer_list<const char*> texts) {
    return texts.begin()[random_.Below(texts.size())];
  }
  // Parses one of the patterns, with a digit for #, a value for @, a field for %, a comparison for
  // ~ and a word for &.
  Document Fill(std::initializer_list<const char*> patterns);

  std::string DrawCollection() { return kCollections[OneIn(4) ? 1 : 0]; }
  std::string DrawIndexName() { return OneOf({"i", "j", "k", "l", "m"}); }
  Document DrawDocument(const std::string& collection, int32_t id);
  Document DrawFilter();
  Document DrawSort();
  Document DrawProjection();
  Operation DrawWrite();
  Request DrawBatch();
  Operation DrawIndex(const std::string& collection);
  CollectionPolicy DrawPolicy(bool limits_versions);

 private:
  std::string Expand(char symbol);
  int64_t DrawFutureMs() { return now_ms_ + kTickMs * (1 + Below(6)); }
  void DrawUpdate(Operation& operation);

  base::SequentialRandom random_;
  const int64_t now_ms_;
};

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_GENERATOR_H_
