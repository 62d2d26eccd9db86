// What the framework knows about a C++ type. Programs do not use this header directly.
#ifndef LOCKSTEP_LOCKSTEP_TYPE_INFO_H_
#define LOCKSTEP_LOCKSTEP_TYPE_INFO_H_

#include <array>
#include <bit>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "lockstep/codec.h"

namespace lockstep::service {
struct TypeGraph;
}  // namespace lockstep::service

namespace lockstep::internal {

struct TypeInfo final {
  enum class Kind {
    kSigned,
    kUnsigned,
    kEnum,
    kString,
    kTuple,
    kProtobuf,
    kCapnp,
    kCustom,
    kFloat,
    kStruct,
    kVector,
    kOptional
  };

  Kind kind = Kind::kCustom;
  size_t bits = 0;                                                // of a number
  std::span<const TypeInfo* const> elements{};                    // of a tuple, a struct or a list
  const google::protobuf::MessageLite& (*prototype)() = nullptr;  // of a protobuf message
  size_t (*add_capnp)(service::TypeGraph&) = nullptr;
  const std::type_info* custom = nullptr;
  std::string_view stored_name{};
  bool (*decodes)(std::string_view) = nullptr;  // null: not to be tried
  // For each field of a struct, a text whose last identifier is the field's name. Likewise for an
  // enum's values from 0 on, where a number stands for no name.
  std::span<const char* const> field_signatures{};
  // For each field of a struct, the bytes that its codec leaves out.
  std::vector<std::string> (*field_defaults)() = nullptr;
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

// Gives the fields of T addresses that are known at compile time, without constructing a T.
template <typename T>
union Unconstructed {
  constexpr Unconstructed() : none() {}
  constexpr ~Unconstructed() {}  // NOLINT(modernize-use-equals-default): that would delete it

  char none;
  T value;
};
template <typename T>
inline constexpr Unconstructed<T> kUnconstructed;

// clang 14 takes the address of a field as a template argument only inside a struct.
template <typename T>
struct FieldAddress {
  const T* address;
};
template <auto kField>
constexpr const char* SignatureWith() {
  return __PRETTY_FUNCTION__;
}

template <typename T, typename = std::make_index_sequence<boost::pfr::tuple_size_v<T>>>
struct FieldsOf;
template <typename T, size_t... I>
struct FieldsOf<T, std::index_sequence<I...>> {
  using Types = ElementsOf<std::tuple<boost::pfr::tuple_element_t<I, T>...>>;
  static constexpr std::array<const char*, sizeof...(I)> kSignatures{
      SignatureWith<FieldAddress<boost::pfr::tuple_element_t<I, T>>{
          &boost::pfr::get<I>(kUnconstructed<T>.value)}>()...};
};

// Values that are numbered implicitly, and so can shift, are small.
inline constexpr size_t kNamedEnumValues = 64;

template <typename T, size_t kValue>
constexpr const char* SignatureOfValue() {
  constexpr auto kNumber = static_cast<std::underlying_type_t<T>>(kValue);
  // Without a fixed underlying type, a value beyond the enum's range may be no constant.
  if constexpr (requires { typename std::integral_constant<T, std::bit_cast<T>(kNumber)>; }) {
    return SignatureWith<std::bit_cast<T>(kNumber)>();
  } else {
    return "0";
  }
}
template <typename T, typename = std::make_index_sequence<kNamedEnumValues>>
struct ValuesOf;
template <typename T, size_t... I>
struct ValuesOf<T, std::index_sequence<I...>> {
  static constexpr std::array<const char*, sizeof...(I)> kSignatures{SignatureOfValue<T, I>()...};
};

template <typename T>
bool Decodes(std::string_view bytes) {
  return Codec<T>::Decode(bytes).has_value();
}
template <typename T>
std::vector<std::string> FieldDefaults() {
  std::vector<std::string> defaults;
  boost::pfr::for_each_field(T{}, [&]<typename Field>(const Field& /*field*/) {
    defaults.push_back(Codec<Field>::Encode(Field{}));
  });
  return defaults;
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
    return {.kind = Kind::kEnum, .field_signatures = ValuesOf<T>::kSignatures};
  } else if constexpr (std::same_as<T, std::string>) {
    return {.kind = Kind::kString};
  } else if constexpr (Protobuf<T>) {
    return {.kind = Kind::kProtobuf, .prototype = PrototypeOf<T>, .decodes = Decodes<T>};
  } else if constexpr (requires { &Codec<T>::AddTo; }) {
    return {.kind = Kind::kCapnp, .add_capnp = Codec<T>::AddTo, .decodes = Decodes<T>};
  } else if constexpr (std::floating_point<T>) {
    return {.kind = Kind::kFloat, .bits = 8 * sizeof(T)};
  } else if constexpr (requires { typename Codec<T>::Element; }) {
    using Element = typename Codec<T>::Element;
    return {.kind = std::same_as<T, std::optional<Element>> ? Kind::kOptional : Kind::kVector,
            .elements = ElementsOf<std::tuple<Element>>::kAll,
            .decodes = Decodes<T>};
  } else if constexpr (KeyStruct<T>) {
    return {.kind = Kind::kTuple,
            .elements = FieldsOf<T>::Types::kAll,
            .field_signatures = FieldsOf<T>::kSignatures};
  } else if constexpr (std::is_aggregate_v<T>) {
    return {.kind = Kind::kStruct,
            .elements = FieldsOf<T>::Types::kAll,
            .custom = &typeid(T),
            .decodes = Decodes<T>,
            .field_signatures = FieldsOf<T>::kSignatures,
            .field_defaults = FieldDefaults<T>};
  } else {
    return {.kind = Kind::kTuple, .elements = ElementsOf<T>::kAll};
  }
}

// The kinds of things that outlive a process (framework/service/manifest.h). The letters are
// stored.
enum class Storage : char {
  kTable = 'r',
  kTimer = 't',
  kOutbox = 'o',
  kInbox = 'i',
  kAnswer = 'a',   // of an outbox, in the log
  kCommand = 'm',  // its requests in the log, and its answers for idempotency keys
  kCursor = 'c',   // of a stream, at its clients
  kRoute = 'k',    // the key function of a method
  kSlotKey = 's',  // the same of a table
  kRememberedKey = 'e',
  kIndex = 'x',
  kMigration = 'g',
};

// A timer has an Empty value, and an outbox or an inbox an Empty key.
struct RowType final {
  const TypeInfo* key = nullptr;
  const TypeInfo* value = nullptr;

  bool operator==(const RowType&) const = default;
};

// One thing of the manifest.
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
