// Codec: how requests, responses, keys and values become bytes.
#ifndef LOCKSTEP_LOCKSTEP_CODEC_H_
#define LOCKSTEP_LOCKSTEP_CODEC_H_

#include <boost/pfr/core.hpp>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "framework/base/bytes.h"

namespace google::protobuf {
class MessageLite;
}  // namespace google::protobuf

namespace lockstep {

namespace internal {
template <typename T>
struct DefaultCodec;
}  // namespace internal

// There are codecs for integers, enums, float, double, std::string, protobuf messages and Capnp<T>
// (capnp.h), and for tuples, plain structs, std::vector and std::optional of these. Numbers,
// strings and their tuples sort as bytes as they do in C++.
//
// A plain struct has public fields, no base class and no constructor. A later version may append
// fields. In older rows they are zero or empty, whatever their initializers say. A field that is a
// struct itself has that struct's initializers there, so those must not change.
//
// A plain struct with `static constexpr bool kIsKey = true` is stored as the tuple of its fields.
// So it sorts by them, its first fields are a prefix, and it can replace that tuple. It cannot
// grow.
//
// Specialize it for a type of your own. Equal values must give equal bytes in every process, and
// Decode returns nothing for bytes that it cannot read. The type's C++ name is stored with its
// table. To rename the type, add `static constexpr std::string_view kStoredName = "old::Name"` to
// its codec.
template <typename T>
struct Codec : internal::DefaultCodec<T> {};

// A request, response or value without content.
using Empty = std::tuple<>;

namespace internal {

// Writes map fields in key order. By default their order differs between processes.
std::string SerializeDeterministically(const google::protobuf::MessageLite& message);
// Appends a tuple's element so that its end can be found and its order stays.
void AppendEscaped(std::string_view element, std::string& out);
std::optional<std::string> TakeEscaped(std::string_view& bytes);
// The same for an element of a struct or a list, whose order does not matter.
void AppendSized(std::string_view element, std::string& out);
std::optional<std::string_view> TakeSized(std::string_view& bytes);
// -0 becomes 0, and all NaNs become one that sorts last.
std::string EncodeDouble(double value);
std::optional<double> DecodeDouble(std::string_view bytes);

template <typename T>
concept Protobuf = std::derived_from<T, google::protobuf::MessageLite>;

template <typename T>
concept KeyStruct = std::is_aggregate_v<T> && T::kIsKey;

// The tuple as which a key is stored.
template <typename Key>
struct StoredAs {
  using Tuple = Key;
};
template <KeyStruct Key>
struct StoredAs<Key> {
  using Tuple = decltype(boost::pfr::structure_to_tuple(std::declval<const Key&>()));
};
template <size_t kPosition, typename Key>
using KeyElement = std::tuple_element_t<kPosition, typename StoredAs<Key>::Tuple>;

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

// A program's own specialization of Codec replaces these.
namespace internal {

// Trailing fields that are zero are left out, so appending a field changes no bytes until it is
// set.
template <typename T>
struct DefaultCodec {
  static_assert(std::is_aggregate_v<T>,
                "this type has no codec: use a plain struct, or specialize lockstep::Codec");
  using BuiltIn = T;

  static std::string Encode(const T& value) {
    std::string out;
    size_t end = 0;
    boost::pfr::for_each_field(value, [&]<typename Field>(const Field& field) {
      const std::string bytes = Codec<Field>::Encode(field);
      AppendSized(bytes, out);
      if (bytes != Codec<Field>::Encode(Field{})) end = out.size();
    });
    out.resize(end);
    return out;
  }
  static std::optional<T> Decode(std::string_view bytes) {
    T value{};
    bool is_valid = true;
    boost::pfr::for_each_field(value, [&]<typename Field>(Field& field) {
      std::optional<Field> taken;
      if (bytes.empty()) {
        taken.emplace();
      } else if (const auto own = TakeSized(bytes)) {
        taken = Codec<Field>::Decode(*own);
      }
      is_valid = is_valid && taken.has_value();
      if (taken) field = *std::move(taken);
    });
    return is_valid ? std::optional(std::move(value)) : std::nullopt;
  }
};

template <KeyStruct T>
struct DefaultCodec<T> {
  using BuiltIn = T;
  using Fields = Codec<typename StoredAs<T>::Tuple>;

  static std::string Encode(const T& key) {
    return Fields::Encode(boost::pfr::structure_to_tuple(key));
  }
  static std::optional<T> Decode(std::string_view bytes) {
    auto fields = Fields::Decode(bytes);
    if (!fields) return std::nullopt;
    return std::apply([](auto&... field) { return T{std::move(field)...}; }, *fields);
  }
};

template <std::floating_point T>
struct DefaultCodec<T> {
  using BuiltIn = T;
  static_assert(sizeof(T) <= sizeof(double));

  static std::string Encode(T value) { return EncodeDouble(value); }
  static std::optional<T> Decode(std::string_view bytes) {
    const std::optional<double> value = DecodeDouble(bytes);
    return value ? std::optional(static_cast<T>(*value)) : std::nullopt;
  }
};

template <typename T>
struct DefaultCodec<std::vector<T>> {
  using BuiltIn = std::vector<T>;
  using Element = T;

  static std::string Encode(const std::vector<T>& values) {
    std::string out;
    for (const T& value : values) AppendSized(Codec<T>::Encode(value), out);
    return out;
  }
  static std::optional<std::vector<T>> Decode(std::string_view bytes) {
    std::vector<T> values;
    while (!bytes.empty()) {
      const std::optional<std::string_view> own = TakeSized(bytes);
      std::optional<T> value = own ? Codec<T>::Decode(*own) : std::nullopt;
      if (!value) return std::nullopt;
      values.push_back(*std::move(value));
    }
    return values;
  }
};

// A list of at most one element.
template <typename T>
struct DefaultCodec<std::optional<T>> {
  using BuiltIn = std::optional<T>;
  using Element = T;

  static std::string Encode(const std::optional<T>& value) {
    std::string out;
    if (value) AppendSized(Codec<T>::Encode(*value), out);
    return out;
  }
  static std::optional<std::optional<T>> Decode(std::string_view bytes) {
    std::optional<std::vector<T>> list = DefaultCodec<std::vector<T>>::Decode(bytes);
    if (!list || list->size() > 1) return std::nullopt;
    std::optional<std::optional<T>> value(std::in_place);
    if (!list->empty()) value->emplace(std::move(list->front()));
    return value;
  }
};

}  // namespace internal
}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_CODEC_H_
