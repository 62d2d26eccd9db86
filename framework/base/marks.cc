#include "framework/base/marks.h"

#include <utility>

namespace lockstep::marks {
namespace {
Counts* listener = nullptr;  // only a running simulation sets it
}  // namespace

void Reach(const Mark& mark) {
  if (listener != nullptr) ++(*listener)[mark.name];
}
Counts* Listen(Counts* counts) { return std::exchange(listener, counts); }

}  // namespace lockstep::marks
