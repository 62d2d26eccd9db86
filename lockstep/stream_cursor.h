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
#include <vector>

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
  // The cursor has no mark, and its position may be in a part without room for one.
  virtual void OnUnmarkable() = 0;
};

// Passes the parts of one cursor to the editor.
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
concept HasCursorParts =
    !std::is_scalar_v<T> && !std::same_as<T, std::string> && !std::same_as<T, std::vector<bool>> &&
    !Protobuf<T> && HasBuiltInCodec<T> && !requires {
  &Codec<T>::AddTo;
};

// Ends the search in a type that contains itself.
inline constexpr int kCursorDepthMax = 8;

// That of its worst part, because the position may be there while all others are 0.
template <typename T, int kDepth = 0>
constexpr MarkRoom MarkRoomOf();

template <int kDepth, typename... Part>
constexpr MarkRoom LeastMarkRoomOf(std::type_identity<std::tuple<Part...>> /*parts*/) {
  return std::min({MarkRoom::kAmple, MarkRoomOf<Part, kDepth + 1>()...});
}

template <typename T, int kDepth>
constexpr MarkRoom MarkRoomOf() {
  if constexpr (std::same_as<T, std::string> || (std::integral<T> && sizeof(T) == 8) ||
                kDepth == kCursorDepthMax) {
    return MarkRoom::kAmple;
  } else if constexpr (std::integral<T> && sizeof(T) == 4) {
    return MarkRoom::kSmall;
  } else if constexpr (!HasCursorParts<T>) {
    return MarkRoom::kNone;
  } else if constexpr (requires { typename Codec<T>::Element; }) {
    return MarkRoomOf<typename Codec<T>::Element, kDepth + 1>();
  } else if constexpr (std::is_aggregate_v<T>) {
    using Fields = decltype(boost::pfr::structure_to_tuple(std::declval<const T&>()));
    return LeastMarkRoomOf<kDepth>(std::type_identity<Fields>());
  } else {
    return LeastMarkRoomOf<kDepth>(std::type_identity<T>());
  }
}

// -1 is a common way to say "before the first".
template <typename T>
bool IsStartOrTime(const T& part) {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    const auto number = static_cast<double>(part);
    return number == 0 || number == -1 || number >= kFirstSmallTime;
  } else if constexpr (std::default_initializable<T>) {
    return Codec<T>::Encode(part) == Codec<T>::Encode(T());
  } else {
    return false;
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
  if constexpr (!HasCursorParts<T>) {
    if (room != MarkRoomOf<T>()) return false;
    if constexpr (MarkRoomOf<T>() == MarkRoom::kNone) {
      if (!IsStartOrTime(value)) editor.OnUnmarkable();
    } else {
      using Number = std::conditional_t<sizeof(T) == 8, uint64_t, uint32_t>;
      using Part = std::conditional_t<std::integral<T>, Number, std::string>;
      const T before = std::exchange(value, static_cast<T>(editor.Edit(static_cast<Part>(value))));
      has_changed = value != before;
    }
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

template <typename Input, typename Message>
concept HasCursor = requires(Input request, const Message message) {
  request.set_cursor(message.cursor());
}
|| requires(Input request, const Message message) { request.cursor = message.cursor; };

// Both are only for decltype.
template <Protobuf T>
auto CursorOf(const T& message) -> decltype(message.cursor());
template <typename T>
auto CursorOf(const T& message) -> decltype(message.cursor) requires(!Protobuf<T>);

template <typename T>
using CursorType = std::remove_cvref_t<decltype(CursorOf(std::declval<T>()))>;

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

// How the cursors of one stream are edited. A mark must survive the way from a message into the
// next request, whose cursor may have another type.
template <typename Input, typename Message>
class StreamCursors final {
 public:
  static constexpr MarkRoom Room() {
    if constexpr (IsOpaque()) {
      return MarkRoom::kNone;
    } else {
      return std::min(MarkRoomOf<OfRequest>(), MarkRoomOf<OfMessage>());
    }
  }

  template <typename Cursor>
  static void EditValue(Cursor& cursor, CursorEditor& editor) {
    if constexpr (IsOpaque()) {
      // The cursor's type may have neither an operator== nor a codec.
      if constexpr (std::is_arithmetic_v<Cursor> || std::is_enum_v<Cursor>) {
        if (IsStartOrTime(cursor)) return;
      } else if constexpr (!Protobuf<Input>) {
        Input request = Input();
        request.cursor = cursor;
        if (Codec<Input>::Encode(request) == Codec<Input>::Encode(Input())) return;
      }
      editor.OnUnmarkable();
    } else if constexpr (std::integral<Cursor> && Room() == MarkRoom::kSmall) {
      if (static_cast<uint64_t>(cursor) <= UINT32_MAX)
        cursor = static_cast<Cursor>(editor.Edit(static_cast<uint32_t>(cursor)));
    } else {
      // A part with less room matters only if no other part has the mark.
      for (const MarkRoom room : {MarkRoom::kAmple, MarkRoom::kSmall, MarkRoom::kNone}) {
        if (EditPartsWith(room, cursor, editor)) return;
      }
    }
  }

  // `T` is Input or Message. Returns the bytes as they are if they are malformed or the cursor
  // stays, because setting a field makes it present and clears the rest of its oneof.
  template <typename T>
  static std::string EditBytes(std::string_view bytes, CursorEditor& editor) {
    std::optional<T> message = Codec<T>::Decode(bytes);
    if (!message) return std::string(bytes);
    if constexpr (Protobuf<T>) {
      auto cursor = message->cursor();
      EditValue(cursor, editor);
      if (cursor == message->cursor()) return std::string(bytes);
      message->set_cursor(std::move(cursor));
    } else {
      auto cursor = message->cursor;  // it may be a bit field
      EditValue(cursor, editor);
      if constexpr (!IsOpaque()) message->cursor = std::move(cursor);
    }
    return Codec<T>::Encode(*message);
  }

 private:
  using OfRequest = CursorType<Input>;
  using OfMessage = CursorType<Message>;

  static consteval bool IsOpaque() {
    if constexpr (!HasKnownCursor<Input> || !HasKnownCursor<Message>) {
      return true;
    } else if constexpr (std::integral<OfRequest> && std::integral<OfMessage>) {
      return std::min(MarkRoomOf<OfRequest>(), MarkRoomOf<OfMessage>()) == MarkRoom::kNone;
    } else {
      return MarkRoomOf<OfRequest>() != MarkRoomOf<OfMessage>();
    }
  }
};

}  // namespace lockstep::internal

#endif  // LOCKSTEP_LOCKSTEP_STREAM_CURSOR_H_
