#include "kv/state/hash_checks.h"

#include <algorithm>
#include <cstdint>

#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "kv/state/command.h"
#include "kv/state/mutants.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {
namespace {

using internal::HashReport;
using internal::PartHash;
using machine::Column;

// kPrimary -> HashReports
constexpr std::string_view kRowKey{"\0hashes", 7};

uint64_t HashOf(std::string_view key, const Record& record) {
  std::string numbers;
  for (const int64_t number :
       {record.mod.main, record.mod.sub, record.create, record.version, record.lease}) {
    numbers += base::BigEndian64(static_cast<uint64_t>(number));
  }
  const uint64_t without_value = base::Checksum64(numbers, base::Checksum64(key));
  if (mutant::Enabled(mutant::kM361ValuesNotHashed)) return without_value;
  return base::Checksum64(record.value, without_value);
}

bool HasSameParts(const HashReport& a, const HashReport& b) {
  return std::equal(a.parts().begin(), a.parts().end(), b.parts().begin(), b.parts().end(),
                    [](const PartHash& x, const PartHash& y) { return x.end() == y.end(); });
}

bool HasSameKeys(const HashReport& a, const HashReport& b) {
  return std::equal(a.parts().begin(), a.parts().end(), b.parts().begin(), b.parts().end(),
                    [](const PartHash& x, const PartHash& y) { return x.hash() == y.hash(); });
}

}  // namespace

absl::StatusOr<HashChecks> HashChecks::Read(Fiber& fiber, const machine::StoreView& view) {
  HashChecks checks;
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kRowKey));
  if (row.has_value() && !checks.reports_.ParseFromString(*row)) {
    return absl::DataLossError("malformed reports of hashes");
  }
  return checks;
}

bool HashChecks::Add(const HashReport& report, machine::StoreTransaction& store) {
  const int64_t newest = reports_.reports_size() == 0 ? 0 : reports_.reports(0).check();
  const bool begins = report.check() == newest + 1;
  if (!begins) {
    if (report.check() != newest || newest == 0) return false;
    const HashReport& first = reports_.reports(0);
    if (report.revision() != first.revision() || !HasSameParts(report, first)) return false;
    const bool is_known =
        std::any_of(reports_.reports().begin(), reports_.reports().end(),
                    [&](const HashReport& known) { return known.member() == report.member(); });
    if (is_known) return false;
  } else {
    reports_.clear_reports();
  }
  *reports_.add_reports() = report;
  store.Put(Column::kPrimary, kRowKey, reports_.SerializeAsString());
  return !HasSameKeys(report, reports_.reports(0));
}

absl::StatusOr<std::string> QueryHashPart(Fiber& fiber, const machine::StoreView& view,
                                          std::string_view body) {
  internal::HashPartRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())) ||
      request.keys_max() <= 0) {
    return EncodeRefusal(kUnknownCommand);
  }
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  if (request.revision() < head.compacted) return EncodeRefusal(kCompacted);
  if (request.revision() > head.revision) return EncodeRefusal(kFutureRevision);
  internal::HashPartResponse response;
  uint64_t hash = 0;
  int32_t keys = 0;
  const KeyRange range(request.begin(), request.end().empty() ? kNoEnd : request.end());
  const int64_t revision =
      mutant::Enabled(mutant::kM360HashesThePresent) ? head.revision : request.revision();
  RETURN_IF_ERROR(VisitAt(fiber, view, range, revision,
                          [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
                            if (keys++ == request.keys_max()) {
                              response.set_next(std::string(key));
                              return false;
                            }
                            hash += HashOf(key, record);
                            return true;
                          }));
  response.set_hash(hash);
  return EncodeResponse(response);
}

}  // namespace lockstep::kv
