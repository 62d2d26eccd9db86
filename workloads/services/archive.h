// An archive of papers, and later builds of it that stumble over one odd row or route differently.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_ARCHIVE_H_
#define LOCKSTEP_WORKLOADS_SERVICES_ARCHIVE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "lockstep/service.h"

namespace lockstep::services::archive {

// What version 2 does with each paper.
enum class Work : uint8_t {
  kNone,  // version 1
  kConversion,
  kBackfill,
  kNewIndex,
  kMigrate,
  // No member runs these on all rows.
  kIndexFunction,
  kInvariant,
  kCodec,
};
enum class Routing : uint8_t { kByShelf, kWithPrefix, kInLowerCase, kByHash };
enum class Naming : uint8_t { kDeclared, kUndeclared, kRenamed, kRetyped };

struct Edition final {
  uint32_t slots = 4;
  Work work = Work::kNone;
  bool is_corrected = false;  // it copes with the odd paper
  Routing routing = Routing::kByShelf;
  Naming naming = Naming::kDeclared;
};

struct Filing final {
  std::string shelf{};
  uint64_t count = 0;  // of papers, numbered from 1
  uint64_t odd = 0;    // the number of the odd one, or 0
};
inline constexpr Command<Filing, Empty> kFile{"file"};
inline constexpr char kPrefix[] = "eu/";

std::string KeyOf(Routing routing, const std::string& shelf);
std::shared_ptr<Service> MakeArchive(const Edition& edition);

}  // namespace lockstep::services::archive

#endif  // LOCKSTEP_WORKLOADS_SERVICES_ARCHIVE_H_
