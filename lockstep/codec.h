// Codec: how requests, responses, keys and values become bytes.
#ifndef LOCKSTEP_LOCKSTEP_CODEC_H_
#define LOCKSTEP_LOCKSTEP_CODEC_H_

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>

#include "framework/base/bytes.h"

namespace google::protobuf {
class MessageLite;
}  // namespace google::protobuf

namespace lockstep {

// There are codecs for integers, enums, std::string, protobuf messages, Capnp<T> (capnp.h) and
// tuples of these. Integers, strings and their tuples sort as bytes as they do in C++.
//
// Specialize it for a type of your own. Equal values must give equal bytes in every process, and
// Decode returns nothing for bytes that it cannot read. The type's C++ name is stored with its
// table. To rename the type, add `static constexpr std::string_view kStoredName = "old::Name"` to
// its codec.
template <typename T>
struct Codec;

// A request, response or value without content.
using Empty = std::tuple<>;

namespace internal {

// Writes map fields in key order. By default their order differs between processes.
std::string SerializeDeterministically(const google::protobuf::MessageLite& message);
// Appends a tuple's element so that its end can be found and its order stays.
void AppendEscaped(std::string_view element, std::string& out);
std::optional<std::string> TakeEscaped(std::string_view& bytes);

template <typename T>
concept Protobuf = std::derived_from<T, google::protobuf::MessageLite>;

}  // namespace internal

template <>
struct Codec<std::string> {
  using BuiltIn = std::string;
  static std::string Encode(const std::string& value) { return value; }
  static std::optional<std::string> Decode(std::string_view bytes) { return std::string(bytes); }
};

// All widths take 8 bytes, so a later version may widen a type.
template <std::integral T>
struct Codec<T> {
  using BuiltIn = T;
  static_assert(sizeof(T) <= sizeof(uint64_t));
  static constexpr uint64_t kSignBit = std::is_signed_v<T> ? uint64_t{1} << 63 : 0;

  static std::string Encode(T value) {
    return base::BigEndian64(static_cast<uint64_t>(value) ^ kSignBit);
  }
  static std::optional<T> Decode(std::string_view bytes) {
    const uint64_t bits = base::ReadBigEndian(bytes) ^ kSignBit;
    const auto value = static_cast<T>(bits);
    if (bytes.size() != sizeof(bits) || static_cast<uint64_t>(value) != bits) return std::nullopt;
    return value;
  }
};

template <typename T>
requires std::is_enum_v<T>
struct Codec<T> {
  using BuiltIn = T;
  static std::string Encode(T value) { return Codec<int64_t>::Encode(static_cast<int64_t>(value)); }
  static std::optional<T> Decode(std::string_view bytes) {
    const std::optional<int64_t> value = Codec<int64_t>::Decode(bytes);
    return value ? std::optional(static_cast<T>(*value)) : std::nullopt;
  }
};

template <internal::Protobuf T>
struct Codec<T> {
  using BuiltIn = T;
  static std::string Encode(const T& value) { return internal::SerializeDeterministically(value); }
  static std::optional<T> Decode(std::string_view bytes) {
    std::optional<T> value(std::in_place);
    if (!value->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) value.reset();
    return value;
  }
};

// The bytes of a tuple begin with the bytes of each shorter tuple that it begins with.
template <typename... T>
struct Codec<std::tuple<T...>> {
  using BuiltIn = std::tuple<T...>;
  static std::string Encode(const std::tuple<T...>& value) {
    std::string out;
    std::apply([&](const T&... elements) { (Append(elements, out), ...); }, value);
    return out;
  }
  static std::optional<std::tuple<T...>> Decode(std::string_view bytes) {
    std::tuple<T...> value;
    const auto take_all = [&](T&... elements) { return (Take(bytes, elements) && ...); };
    if (!std::apply(take_all, value) || !bytes.empty()) return std::nullopt;
    return value;
  }

 private:
  template <typename Element>
  static void Append(const Element& element, std::string& out) {
    if constexpr (std::integral<Element>) {
      out += Codec<Element>::Encode(element);
    } else {
      internal::AppendEscaped(Codec<Element>::Encode(element), out);
    }
  }
  template <typename Element>
  static bool Take(std::string_view& bytes, Element& element) {
    std::optional<Element> taken;
    if constexpr (std::integral<Element>) {
      taken = Codec<Element>::Decode(bytes.substr(0, sizeof(uint64_t)));
      if (taken) bytes.remove_prefix(sizeof(uint64_t));
    } else if (const std::optional<std::string> own = internal::TakeEscaped(bytes)) {
      taken = Codec<Element>::Decode(*own);
    }
    if (!taken) return false;
    element = *std::move(taken);
    return true;
  }
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_CODEC_H_
