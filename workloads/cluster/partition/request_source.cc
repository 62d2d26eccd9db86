#include "workloads/cluster/partition/request_source.h"

#include <string_view>

namespace lockstep::system {

std::string RequestSource::Key(const ranges::Span& bounds) {
  using std::string_view_literals::operator""sv;
  // Prefixes of each other, direct successors, and the bytes that row keys escape.
  constexpr std::string_view kKeys[] = {"\0"sv,    "a",   "b", "b\0"sv, "b\0\1"sv,
                                        "b\0\0"sv, "b\1", "c", "c\0"sv, "c\0\xff"sv,
                                        "c\xff",   "d",   "e", "f",     "\xff\xff"};
  for (;;) {
    std::string key(Pick(kKeys));
    if (bounds.Contains(key)) return key;
  }
}

ranges::Span RequestSource::Range(const ranges::Span& bounds) {
  for (;;) {
    ranges::Span span{Chance(15) ? bounds.begin : Key(bounds),
                      Chance(15) ? bounds.end : Key(bounds)};
    if (!span.is_empty()) return span;
  }
}

ranges::v1::Write RequestSource::Write(const ranges::Span& bounds) {
  using Op = ranges::v1::Write;
  constexpr Op::Op kOps[] = {Op::PUT,    Op::PUT,           Op::PUT,         Op::PUT,
                             Op::PUT,    Op::ADD,           Op::ADD,         Op::MAX,
                             Op::DELETE, Op::PUT_IF_ABSENT, Op::DELETE_RANGE};
  constexpr const char* kExtremes[] = {"9223372036854775807", "-9223372036854775808", "007"};
  constexpr const char* kTexts[] = {"", "text", "1x", "+1", "9223372036854775808"};
  ranges::v1::Write write;
  write.set_op(Pick(kOps));
  write.set_key(Key(bounds));
  write.set_value(Chance(10) ? Pick(kExtremes) : std::to_string(Below(200) - 100));
  if (write.op() == Op::PUT && Chance(20)) write.set_value(Pick(kTexts));
  if (write.op() == Op::DELETE_RANGE) {
    const ranges::Span span = Range(bounds);
    write.set_key(span.begin);
    write.set_value(span.end);
  }
  return write;
}

}  // namespace lockstep::system
