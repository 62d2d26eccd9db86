// Capnp<T>: a Cap'n Proto struct as a request, a response or a table's value.
//
//   lockstep::Capnp<Point> point([](Point::Builder p) { p.setX(3); });
//   point.reader().getX();
#ifndef LOCKSTEP_LOCKSTEP_CAPNP_H_
#define LOCKSTEP_LOCKSTEP_CAPNP_H_

#include <capnp/any.h>      // lint: allow(heavy) only programs with such messages include this
#include <capnp/message.h>  // lint: allow(heavy) likewise
#include <capnp/schema.h>   // lint: allow(heavy) likewise

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lockstep/codec.h"
#include "lockstep/type_info.h"

namespace lockstep {

// An immutable message in canonical form, so equal contents are equal bytes. Copies are cheap.
template <typename T>
class Capnp final {
 public:
  // All fields have their default values.
  Capnp() : Capnp([](typename T::Builder) {}) {}
  template <std::invocable<typename T::Builder> Fill>
  explicit Capnp(Fill fill) {
    capnp::MallocMessageBuilder message;
    typename T::Builder root = message.initRoot<T>();
    fill(root);
    *this = Capnp(root.asReader());
  }
  // Copies the struct, which may be a part of another message.
  explicit Capnp(typename T::Reader reader) : Capnp(capnp::canonicalize(reader)) {}

  // Valid while this object or a copy of it lives.
  typename T::Reader reader() const { return capnp::readMessageUnchecked<T>(words_->begin()); }

 private:
  friend struct Codec<Capnp>;
  explicit Capnp(kj::Array<capnp::word> words)
      : words_(std::make_shared<kj::Array<capnp::word>>(std::move(words))) {}

  std::shared_ptr<const kj::Array<capnp::word>> words_;
};

namespace internal {

// Checks every pointer against the schema. Cap'n Proto checks only on access, where a malformed
// request would throw inside a handler. Returns an empty array for a malformed message.
kj::Array<capnp::word> CheckedCapnp(std::string_view bytes, capnp::StructSchema schema);
// Returns the node of the type.
size_t AddCapnpType(service::TypeGraph& graph, capnp::Type type);

}  // namespace internal

// One segment without a segment table, as `capnp convert text:canonical` writes it.
template <typename T>
struct Codec<Capnp<T>> {
  using BuiltIn = Capnp<T>;
  static size_t AddTo(service::TypeGraph& graph) {
    return internal::AddCapnpType(graph, capnp::Schema::from<T>());
  }
  static std::string Encode(const Capnp<T>& value) {
    return {value.words_->asChars().begin(), value.words_->asChars().size()};
  }
  static std::optional<Capnp<T>> Decode(std::string_view bytes) {
    kj::Array<capnp::word> words = internal::CheckedCapnp(bytes, capnp::Schema::from<T>());
    if (words.size() == 0) return std::nullopt;
    return Capnp<T>(std::move(words));
  }
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_CAPNP_H_
