// RangeWriter: the outcome of a range (command.h), written as bytes while the keys are read.
// Message objects for ten thousand keys cost several times as much as reading them.
#ifndef LOCKSTEP_KV_STATE_MVCC_RANGE_WRITER_H_
#define LOCKSTEP_KV_STATE_MVCC_RANGE_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/fiber/scheduler.h"
#include "kv/state/mvcc/record.h"

namespace lockstep::kv {

// Other fibers run now and then while a large outcome is written.
class RangeWriter final {
 public:
  // `revision`: of the store, for the header. `usual_bytes`: what large outcomes take, as far as
  // known; Finish updates it. An outcome that is no larger is written without a copy.
  RangeWriter(Fiber& fiber, int64_t revision, size_t& usual_bytes);

  // Suspends at times.
  void Add(std::string_view key, const Record& record, bool has_value);
  size_t keys() const { return keys_; }
  // `count`: how many keys the whole range has. A refusal if the response has 2 GiB or more, which
  // protobuf cannot read. Suspends at times.
  std::string Finish(bool has_more, int64_t count) &&;

 private:
  // For so many more bytes.
  void MakeRoom(size_t bytes);

  Fiber& fiber_;
  size_t& usual_bytes_;
  // A string that grows to megabytes is copied again and again, each time into new pages.
  std::vector<std::string> full_;
  size_t full_bytes_ = 0;
  std::string last_;
  size_t since_turn_bytes_ = 0;  // written since others had a turn
  size_t keys_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_RANGE_WRITER_H_
