// Finds the parts of a stream's cursor that can carry the mark of a restore. A service needs
// nothing from here; see ServerStream in method.h.
#ifndef LOCKSTEP_LOCKSTEP_STREAM_CURSOR_H_
#define LOCKSTEP_LOCKSTEP_STREAM_CURSOR_H_

#include <algorithm>
#include <boost/pfr/core.hpp>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/functional/function_ref.h"
#include "lockstep/codec.h"
#include "lockstep/type_info.h"

namespace lockstep::internal {

// Changes cursors on their way between a stream's handler and its client.
class CursorEditor {
 public:
  virtual ~CursorEditor() = default;
  virtual uint64_t Edit(uint64_t part) = 0;
  virtual uint32_t Edit(uint32_t part) = 0;
  virtual std::string Edit(std::string part) = 0;
  // The cursor is not the start of its stream, and has no part for a mark.
  virtual void OnUnmarkable() = 0;
};

// Passes the parts of some cursors to the editor.
using CursorEdit = absl::FunctionRef<void(CursorEditor&)>;

enum class MarkRoom : uint8_t {
  kNone,
  kSmall,  // 32 bits: only small numbers leave room
  kAmple,
};

// A number from here on is taken to be a time, which no later history uses again.
inline constexpr uint32_t kFirstSmallTime = uint32_t{1} << 30;

// A type with a codec of its own is not entered, because that codec might lose the mark.
template <typename T>
concept HasCursorParts = !std::is_scalar_v<T> && !std::same_as<T, std::string> && !Protobuf<T> &&
                         HasBuiltInCodec<T> && !requires {
  &Codec<T>::AddTo;
};

// Ends the search in a type that contains itself.
inline constexpr int kCursorDepthMax = 8;

template <typename T, int kDepth = 0>
constexpr MarkRoom MarkRoomOf();

template <int kDepth, typename... Part>
constexpr MarkRoom MostMarkRoomOf(std::type_identity<std::tuple<Part...>> /*parts*/) {
  return std::max({MarkRoom::kNone, MarkRoomOf<Part, kDepth + 1>()...});
}

template <typename T, int kDepth>
constexpr MarkRoom MarkRoomOf() {
  if constexpr (std::same_as<T, std::string> || (std::integral<T> && sizeof(T) == 8)) {
    return MarkRoom::kAmple;
  } else if constexpr (std::integral<T> && sizeof(T) == 4) {
    return MarkRoom::kSmall;
  } else if constexpr (kDepth == kCursorDepthMax || !HasCursorParts<T>) {
    return MarkRoom::kNone;
  } else if constexpr (requires { typename Codec<T>::Element; }) {
    return MarkRoomOf<typename Codec<T>::Element, kDepth + 1>();
  } else if constexpr (std::is_aggregate_v<T>) {
    using Fields = decltype(boost::pfr::structure_to_tuple(std::declval<const T&>()));
    return MostMarkRoomOf<kDepth>(std::type_identity<Fields>());
  } else {
    return MostMarkRoomOf<kDepth>(std::type_identity<T>());
  }
}

// Edits all parts with that room, because any of them may be 0 or a time, which stays as it is.
// Returns whether one has changed.
template <typename T>
bool EditPartsWith(MarkRoom room, T& value, CursorEditor& editor) {
  bool has_changed = false;
  [[maybe_unused]] const auto edit = [&](auto& part) {
    has_changed |= EditPartsWith(room, part, editor);
  };
  if constexpr (MarkRoomOf<T>() == MarkRoom::kNone) {
    return false;
  } else if constexpr (std::same_as<T, std::string> || std::integral<T>) {
    using Number = std::conditional_t<sizeof(T) == 8, uint64_t, uint32_t>;
    using Part = std::conditional_t<std::integral<T>, Number, std::string>;
    if (room != MarkRoomOf<T>()) return false;
    const T before = std::exchange(value, static_cast<T>(editor.Edit(static_cast<Part>(value))));
    has_changed = value != before;
  } else if constexpr (std::is_aggregate_v<T>) {
    boost::pfr::for_each_field(value, edit);
  } else if constexpr (requires { value.has_value(); }) {
    if (value) edit(*value);
  } else if constexpr (requires { value.begin(); }) {
    for (auto& element : value) edit(element);
  } else {
    std::apply([&](auto&... part) { (edit(part), ...); }, value);
  }
  return has_changed;
}

// A 32-bit part may be too large for the mark, so it gets one only if no other part does.
template <typename T>
void EditParts(T& cursor, CursorEditor& editor) {
  if (!EditPartsWith(MarkRoom::kAmple, cursor, editor))
    EditPartsWith(MarkRoom::kSmall, cursor, editor);
}

template <typename Input, typename Message>
concept HasCursor = requires(Input request, const Message message) {
  request.set_cursor(message.cursor());
}
|| requires(Input request, const Message message) { request.cursor = message.cursor; };

template <typename T>
auto CursorOf(const T& message) {
  if constexpr (Protobuf<T>) {
    return message.cursor();
  } else {
    return message.cursor;
  }
}

template <typename T>
using CursorType = decltype(CursorOf(std::declval<T>()));

template <typename Input, typename Message>
void ResumeAfter(const Message& message, Input& request) {
  if constexpr (Protobuf<Input>) {
    request.set_cursor(message.cursor());
  } else {
    request.cursor = message.cursor;
  }
}

// A message with a codec of its own may have a cursor that has none.
template <typename T>
concept HasKnownCursor = std::is_arithmetic_v<CursorType<T>> ||
    std::same_as<CursorType<T>, std::string> ||(HasBuiltInCodec<T> && !Protobuf<T>);

// A mark must survive the way from a message into the next request.
template <typename Input, typename Message>
constexpr MarkRoom MarkRoomOfStream() {
  if constexpr (HasKnownCursor<Input> && HasKnownCursor<Message>) {
    constexpr MarkRoom kOfRequest = MarkRoomOf<CursorType<Input>>();
    constexpr MarkRoom kOfMessage = MarkRoomOf<CursorType<Message>>();
    if (std::integral<CursorType<Input>> && std::integral<CursorType<Message>>)
      return std::min(kOfRequest, kOfMessage);
    return kOfRequest == kOfMessage ? kOfRequest : MarkRoom::kNone;
  } else {
    return MarkRoom::kNone;
  }
}

template <typename T>
bool IsStartOrTime(T message) {
  if constexpr (std::is_arithmetic_v<CursorType<T>> || std::is_enum_v<CursorType<T>>) {
    const auto number = static_cast<double>(CursorOf(message));
    return number <= 0 || number >= kFirstSmallTime;
  } else {
    // The cursor's type may have neither an operator== nor a codec.
    const std::string bytes = Codec<T>::Encode(message);
    ResumeAfter(T(), message);
    return Codec<T>::Encode(message) == bytes;
  }
}

// For a request or a message of a stream with that room. Returns the bytes as they are if they are
// malformed or the cursor stays, because setting a field makes it present and clears the rest of
// its oneof.
template <typename T, MarkRoom kRoom>
std::string EditCursor(std::string_view bytes, CursorEditor& editor) {
  std::optional<T> message = Codec<T>::Decode(bytes);
  if (!message) return std::string(bytes);
  if constexpr (kRoom == MarkRoom::kNone) {
    if (!IsStartOrTime(*std::move(message))) editor.OnUnmarkable();
    return std::string(bytes);
  } else {
    auto cursor = CursorOf(*message);
    if constexpr (kRoom == MarkRoom::kSmall && std::integral<decltype(cursor)>) {
      // The other side of the stream may have the shorter type.
      if (static_cast<uint64_t>(cursor) <= UINT32_MAX)
        cursor = static_cast<decltype(cursor)>(editor.Edit(static_cast<uint32_t>(cursor)));
    } else {
      EditParts(cursor, editor);
    }
    if constexpr (Protobuf<T>) {
      if (cursor == CursorOf(*message)) return std::string(bytes);
      message->set_cursor(std::move(cursor));
    } else {
      message->cursor = std::move(cursor);
    }
    return Codec<T>::Encode(*message);
  }
}

}  // namespace lockstep::internal

#endif  // LOCKSTEP_LOCKSTEP_STREAM_CURSOR_H_
