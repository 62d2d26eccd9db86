// TimeZone: converts between UTC and local time. It reads no file, so that one program gives the
// same results on every machine and in the simulator.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_TIME_ZONE_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_TIME_ZONE_H_

#include <cstdint>
#include <optional>
#include <string_view>

namespace lockstep::docs {

// Cheap to copy. All times are milliseconds since 1970, within a million years.
class TimeZone final {
 public:
  TimeZone() = default;  // UTC
  // Takes an IANA name such as "Europe/Berlin", or an offset: "+02:00", "+0200", "+02".
  static std::optional<TimeZone> Find(std::string_view name);

  // Local time minus UTC.
  int64_t OffsetAt(int64_t utc_ms) const;
  // As in MongoDB, a local time that the clocks skip or repeat means the later of its two readings.
  int64_t ToUtc(int64_t local_ms) const;

 private:
  // The zone's rows in the table of periods; none for a fixed offset.
  int first_ = 0;
  int end_ = 0;
  int64_t fixed_ms_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_TIME_ZONE_H_
