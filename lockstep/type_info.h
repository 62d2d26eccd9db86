// What the framework knows about a C++ type. Programs do not use this header directly.
#ifndef LOCKSTEP_LOCKSTEP_TYPE_INFO_H_
#define LOCKSTEP_LOCKSTEP_TYPE_INFO_H_

#include <array>
#include <span>
#include <string_view>
#include <typeinfo>

#include "lockstep/codec.h"

namespace lockstep::service {
struct TypeGraph;
}  // namespace lockstep::service

namespace lockstep::internal {

struct TypeInfo final {
  enum class Kind { kSigned, kUnsigned, kEnum, kString, kTuple, kProtobuf, kCapnp, kCustom };

  Kind kind = Kind::kCustom;
  size_t bits = 0;                                                // of an integer
  std::span<const TypeInfo* const> elements{};                    // of a tuple
  const google::protobuf::MessageLite& (*prototype)() = nullptr;  // of a protobuf message
  size_t (*add_capnp)(service::TypeGraph&) = nullptr;
  const std::type_info* custom = nullptr;
  std::string_view stored_name{};
  bool (*decodes)(std::string_view) = nullptr;  // null: not to be tried
};

template <typename T>
constexpr TypeInfo MakeTypeInfo();
template <typename T>
inline constexpr TypeInfo kTypeOf = MakeTypeInfo<T>();

template <typename Tuple>
struct ElementsOf;
template <typename... T>
struct ElementsOf<std::tuple<T...>> {
  static constexpr std::array<const TypeInfo*, sizeof...(T)> kAll{&kTypeOf<T>...};
};

template <typename T>
bool Decodes(std::string_view bytes) {
  return Codec<T>::Decode(bytes).has_value();
}
template <typename T>
const google::protobuf::MessageLite& PrototypeOf() {
  return T::default_instance();
}

template <typename T>
concept HasBuiltInCodec = std::same_as<typename Codec<T>::BuiltIn, T>;

template <typename T>
constexpr TypeInfo MakeTypeInfo() {
  using Kind = TypeInfo::Kind;
  if constexpr (!HasBuiltInCodec<T>) {
    TypeInfo info{.custom = &typeid(T)};
    if constexpr (requires { Codec<T>::kStoredName; }) info.stored_name = Codec<T>::kStoredName;
    if constexpr (requires { Codec<T>::Decode(std::string_view()); }) info.decodes = Decodes<T>;
    return info;
  } else if constexpr (std::integral<T>) {
    return {.kind = std::is_signed_v<T> ? Kind::kSigned : Kind::kUnsigned, .bits = 8 * sizeof(T)};
  } else if constexpr (std::is_enum_v<T>) {
    return {.kind = Kind::kEnum};
  } else if constexpr (std::same_as<T, std::string>) {
    return {.kind = Kind::kString};
  } else if constexpr (Protobuf<T>) {
    return {.kind = Kind::kProtobuf, .prototype = PrototypeOf<T>, .decodes = Decodes<T>};
  } else if constexpr (requires { &Codec<T>::AddTo; }) {
    return {.kind = Kind::kCapnp, .add_capnp = Codec<T>::AddTo, .decodes = Decodes<T>};
  } else {
    return {.kind = Kind::kTuple, .elements = ElementsOf<T>::kAll};
  }
}

// The letters are stored.
enum class Storage : char { kTable = 'r', kTimer = 't', kOutbox = 'o' };

// A timer has an Empty value, and an outbox an Empty key.
struct RowType final {
  const TypeInfo* key = nullptr;
  const TypeInfo* value = nullptr;

  bool operator==(const RowType&) const = default;
};

// A table, a timer or an outbox.
struct Stored final {
  Storage storage;
  std::string_view name;
  RowType type;
};

// The types of all tables that the program uses. The list is complete before main starts. It cannot
// have their names, because a constexpr Table runs no code.
struct LinkedTable final {
  explicit LinkedTable(RowType own) : type(own), next(first) { first = this; }

  // lint: allow(mutable_static) only static initializers write it
  static inline const LinkedTable* first = nullptr;
  const RowType type;
  const LinkedTable* const next;
};
template <typename Key, typename Value>
inline const LinkedTable kLinkedTable{{&kTypeOf<Key>, &kTypeOf<Value>}};

}  // namespace lockstep::internal

#endif  // LOCKSTEP_LOCKSTEP_TYPE_INFO_H_
