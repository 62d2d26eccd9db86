#include "docs-memory/embedding/static_model.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <numeric>

#include "absl/strings/escaping.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/crypto/primitives.h"
#include "docs-memory/query/near.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

template <typename Number>
Number LoadNumber(const std::string& bytes, size_t at) {
  static_assert(std::endian::native == std::endian::little);
  Number number = 0;
  std::memcpy(&number, bytes.data() + at, sizeof(number));
  return number;
}

float FromHalf(uint32_t half) {
  const uint32_t magnitude = half & 0x7FFF;
  // The exponent's bias grows from 15 to 127. Below 0x400 the number is subnormal.
  const float value = magnitude < 0x400 ? static_cast<float>(magnitude) * 0x1p-24F
                                        : std::bit_cast<float>((magnitude << 13) + (112U << 23));
  return magnitude == half ? value : -value;
}

// NaN and infinity have all bits of the exponent set.
template <typename Bits>
bool AreFinite(const std::string& bytes, size_t from, Bits exponent) {
  for (size_t at = from; at < bytes.size(); at += sizeof(Bits)) {
    if ((LoadNumber<Bits>(bytes, at) & exponent) == exponent) return false;
  }
  return true;
}

// Of a matrix; 0 for any other shape.
size_t Extent(ValueRef tensor, std::string_view axis, int32_t max) {
  const ValueRef shape = FindField(tensor, "shape").value_or(ValueRef());
  if (!shape.is(Type::kArray) || CountElements(shape) != 2) return 0;
  const ValueRef extent = FindField(shape, axis).value_or(ValueRef());
  return extent.is(Type::kInt32) && extent.int32() > 0 && extent.int32() <= max
             ? static_cast<size_t>(extent.int32())
             : 0;
}

absl::Status UnreadableWeights() {
  return absl::InvalidArgumentError(
      "the weights are truncated, or not a safetensors file with one F16 or F32 matrix of up to "
      "4096 columns");
}

}  // namespace

absl::StatusOr<StaticModel> StaticModel::Parse(std::string weights, std::string_view tokenizer) {
  StaticModel model;
  model.weights_ = std::move(weights);
  RETURN_IF_ERROR(model.ReadHeader());
  ASSIGN_OR_RETURN(model.tokenizer_, BpeTokenizer::Parse(tokenizer, model.rows_));
  model.name_ =
      "static-" + absl::BytesToHexString(
                      Sha256(Sha256(model.weights_) + model.tokenizer_.digest()).substr(0, 6));
  return model;
}

// The file has the length of a JSON header, that header, and the numbers.
absl::Status StaticModel::ReadHeader() {
  if (weights_.size() < sizeof(uint64_t)) return UnreadableWeights();
  const auto length = LoadNumber<uint64_t>(weights_, 0);
  if (length > weights_.size() - sizeof(length)) return UnreadableWeights();
  const auto header = FromJson(std::string_view(weights_).substr(sizeof(length), length));
  if (!header.ok()) return UnreadableWeights();
  matrix_at_ = sizeof(length) + length;
  ElementReader reader(header->view());
  for (Element tensor; reader.Next(&tensor);) {
    if (tensor.name == "__metadata__" || !tensor.value.is(Type::kDocument)) continue;
    const std::string type = ToText(FindField(tensor.value, "dtype").value_or(ValueRef()));
    if (type != R"("F16")" && type != R"("F32")") return UnreadableWeights();
    number_bytes_ = type == R"("F16")" ? sizeof(uint16_t) : sizeof(float);
    rows_ = Extent(tensor.value, "0", INT32_MAX);
    dimensions_ = Extent(tensor.value, "1", kDimensionsMax);
  }
  const size_t bytes = rows_ * dimensions_ * number_bytes_;
  if (bytes == 0 || bytes != weights_.size() - matrix_at_) return UnreadableWeights();
  const bool are_finite = number_bytes_ == sizeof(float)
                              ? AreFinite<uint32_t>(weights_, matrix_at_, 0x7F80'0000)
                              : AreFinite<uint16_t>(weights_, matrix_at_, 0x7C00);
  return are_finite ? absl::OkStatus()
                    : absl::InvalidArgumentError("the weights contain NaN or infinity");
}

float StaticModel::Weight(size_t index) const {
  const size_t at = matrix_at_ + index * number_bytes_;
  return number_bytes_ == sizeof(float) ? LoadNumber<float>(weights_, at)
                                        : FromHalf(LoadNumber<uint16_t>(weights_, at));
}

Value StaticModel::Embed(std::string_view text) const {
  text = text.substr(0, Utf8PrefixBytes(text.substr(0, kTextBytesMax)));
  std::vector<double> sum(dimensions_);
  for (const size_t token : tokenizer_.Encode(text)) {
    for (size_t i = 0; i < dimensions_; ++i)
      sum[i] += static_cast<double>(Weight(token * dimensions_ + i));
  }
  const double length = std::sqrt(std::inner_product(sum.begin(), sum.end(), sum.begin(), 0.0));
  std::vector<float> unit(dimensions_);
  if (std::isnormal(length))
    std::ranges::transform(sum, unit.begin(),
                           [&](double one) { return static_cast<float>(one / length); });
  return VectorOf(unit);
}

}  // namespace lockstep::docs
