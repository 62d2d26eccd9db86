#include "docs-memory/query/near.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <string>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/path.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Binary of subtype 9: what its components are, bits that mean nothing, components.
constexpr uint8_t kVectorSubtype = 9;
constexpr char kInt8 = 0x03;
constexpr char kFloat32 = 0x27;
constexpr size_t kVectorHeaderBytes = 4 + 1 + 2;

// Sums that do not wait for each other; always in the same order.
constexpr size_t kLanes = 8;

struct Sums final {
  double product = 0;
  double square = 0;    // of the document's vector
  double distance = 0;  // squared
};

// `at(i)`: the component i of the document's vector.
template <typename At>
Sums Sum(const std::vector<double>& wanted, const At& at) {
  double product[kLanes] = {};
  double square[kLanes] = {};
  double distance[kLanes] = {};
  const auto add = [&](size_t lane, size_t i) {
    const double a = wanted[i];
    const double b = at(i);
    product[lane] += a * b;
    square[lane] += b * b;
    distance[lane] += (a - b) * (a - b);
  };
  const size_t whole = wanted.size() / kLanes * kLanes;
  for (size_t i = 0; i < whole; i += kLanes) {
    for (size_t lane = 0; lane < kLanes; ++lane) add(lane, i + lane);
  }
  for (size_t i = whole; i < wanted.size(); ++i) add(0, i);
  Sums sums;
  for (size_t lane = 0; lane < kLanes; ++lane) {
    sums.product += product[lane];
    sums.square += square[lane];
    sums.distance += distance[lane];
  }
  return sums;
}

std::optional<double> NumberIn(ValueRef value) {
  if (value.is(Type::kDouble)) return std::bit_cast<double>(value.double_bits());
  if (value.is(Type::kInt32)) return value.int32();
  if (value.is(Type::kInt64)) return static_cast<double>(value.int64());
  return std::nullopt;
}

// The components of a vector in an array; nothing if there is something else in it.
std::optional<std::vector<double>> ComponentsOf(ValueRef array) {
  constexpr size_t kDoubleElementBytesMin = 11;
  std::vector<double> components;
  components.reserve(array.bytes.size() / kDoubleElementBytesMin);
  ElementReader reader(array);
  Element element;
  while (reader.Next(&element)) {
    const auto number = NumberIn(element.value);
    if (!number) return std::nullopt;
    components.push_back(*number);
  }
  return components;
}

// Of a binary vector; empty if it is none.
std::string_view PackedIn(ValueRef value, char type) {
  if (!value.is(Type::kBinary) || value.bytes.size() <= kVectorHeaderBytes) return {};
  if (static_cast<uint8_t>(value.bytes[4]) != kVectorSubtype || value.bytes[5] != type) return {};
  return value.bytes.substr(kVectorHeaderBytes);
}

double Float32At(std::string_view packed, size_t i) {
  float component = 0;
  std::memcpy(&component, packed.data() + i * sizeof(component), sizeof(component));
  return component;
}
double Int8At(std::string_view packed, size_t i) { return static_cast<int8_t>(packed[i]); }

std::optional<Sums> SumsOf(const std::vector<double>& wanted, ValueRef value) {
  if (value.is(Type::kArray)) {
    const auto components = ComponentsOf(value);
    if (!components || components->size() != wanted.size()) return std::nullopt;
    return Sum(wanted, [&](size_t i) { return (*components)[i]; });
  }
  const std::string_view floats = PackedIn(value, kFloat32);
  if (floats.size() == wanted.size() * sizeof(float))
    return Sum(wanted, [&](size_t i) { return Float32At(floats, i); });
  const std::string_view bytes = PackedIn(value, kInt8);
  if (bytes.size() == wanted.size()) return Sum(wanted, [&](size_t i) { return Int8At(bytes, i); });
  return std::nullopt;
}

std::vector<double> Unpack(ValueRef value) {
  std::vector<double> components;
  if (value.is(Type::kArray)) return ComponentsOf(value).value_or(components);
  const std::string_view floats = PackedIn(value, kFloat32);
  for (size_t i = 0; i < floats.size() / sizeof(float); ++i)
    components.push_back(Float32At(floats, i));
  const std::string_view bytes = PackedIn(value, kInt8);
  for (size_t i = 0; i < bytes.size(); ++i) components.push_back(Int8At(bytes, i));
  return components;
}

// Bits that sort the other way round.
uint64_t Descending(double number) {
  const auto bits = std::bit_cast<uint64_t>(number + 0.0);  // (-0 is 0)
  const uint64_t sign = uint64_t{1} << 63;
  return (bits & sign) != 0 ? bits : ~(bits | sign);
}

}  // namespace

struct NearSearch::Wanted final {
  Path path;
  Metric metric = Metric::kCosine;
  std::vector<double> components;
  double length = 0;
};

NearSearch::NearSearch(std::unique_ptr<const Wanted> wanted) : wanted_(std::move(wanted)) {}
NearSearch::NearSearch(NearSearch&&) noexcept = default;
NearSearch& NearSearch::operator=(NearSearch&&) noexcept = default;
NearSearch::~NearSearch() = default;

absl::StatusOr<NearSearch> NearSearch::Parse(std::string_view document, Metric metric) {
  ElementReader reader(document);
  Element field;
  Element other;
  if (!reader.Next(&field) || reader.Next(&other))
    return Error(ErrorCode::kQuery, "near", "", "needs one {field: vector}");
  auto wanted = std::make_unique<Wanted>();
  ASSIGN_OR_RETURN(wanted->path, ParsePath(field.name));
  wanted->metric = metric;
  wanted->components = Unpack(field.value);
  const bool is_finite = std::all_of(wanted->components.begin(), wanted->components.end(),
                                     [](double component) { return std::isfinite(component); });
  if (wanted->components.empty() || wanted->components.size() > kComponentsMax || !is_finite) {
    return Error(ErrorCode::kQuery, field.name, ToText(field.value),
                 "needs a vector: 1 to 65536 finite numbers, or binary of subtype 9");
  }
  const auto& all = wanted->components;
  wanted->length = std::sqrt(Sum(all, [&](size_t i) { return all[i]; }).square);
  return NearSearch(std::move(wanted));
}

std::optional<Nearness> NearSearch::Of(std::string_view document) const {
  std::optional<Sums> sums;
  VisitPath(document, wanted_->path, [&](const ValueRef* value) {
    if (value != nullptr) sums = SumsOf(wanted_->components, *value);
    return sums.has_value();
  });
  if (!sums) return std::nullopt;
  double score = sums->product;
  if (wanted_->metric == Metric::kEuclidean) score = -std::sqrt(sums->distance);
  if (wanted_->metric == Metric::kCosine) {
    const double lengths = wanted_->length * std::sqrt(sums->square);
    score = lengths > 0 ? sums->product / lengths : 0;
  }
  if (std::isnan(score)) return std::nullopt;
  constexpr double kScoreMax = 1e14;
  return Nearness{Descending(score),
                  std::llround(std::clamp(score, -kScoreMax, kScoreMax) * 65'536)};
}

size_t NearSearch::length() const { return wanted_->components.size(); }

size_t NearSearch::LengthIn(std::string_view document) const {
  size_t length = 0;
  VisitPath(document, wanted_->path, [&](const ValueRef* value) {
    if (value != nullptr) length = Unpack(*value).size();
    return length > 0;
  });
  return length;
}

const Path& NearSearch::path() const { return wanted_->path; }
const VectorComponents& NearSearch::components() const { return wanted_->components; }

std::vector<VectorComponents> VectorsAt(std::string_view document, const Path& path) {
  std::vector<VectorComponents> vectors;
  VisitPath(document, path, [&](const ValueRef* value) {
    if (value == nullptr) return false;
    VectorComponents vector = Unpack(*value);
    const auto is_as_long = [&](const VectorComponents& other) {
      return other.size() == vector.size();
    };
    if (!vector.empty() && std::none_of(vectors.begin(), vectors.end(), is_as_long))
      vectors.push_back(std::move(vector));
    return false;
  });
  return vectors;
}

Value VectorOf(const std::vector<float>& components) {
  std::string bytes{kFloat32, '\0'};
  bytes.append(reinterpret_cast<const char*>(components.data()), components.size() * sizeof(float));
  return Value::Binary(kVectorSubtype, bytes);
}

}  // namespace lockstep::docs
