#include "sim/wrong_event.h"

#include <utility>

namespace lockstep::sim {
namespace {

std::function<void()>& WrongEventListener() {
  static std::function<void()> listener;
  return listener;
}

}  // namespace

void NoteWrongEvent() {
  if (WrongEventListener()) WrongEventListener()();
}

void ListenForWrongEvent(std::function<void()> listener) {
  WrongEventListener() = std::move(listener);
}

}  // namespace lockstep::sim
