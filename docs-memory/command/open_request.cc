#include <limits>
#include <string>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/command_runner.h"
#include "docs-memory/command/fields.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr FieldRule kOpenFields[] = {
    {"passphrase", FieldType::kString},
    {"durability", FieldType::kString, false, "sync|async"},
    {"cacheBytes", FieldType::kCount},
    {"rowCacheBytes", FieldType::kCount},
    {"historyMs", FieldType::kCount},
    {"versionsMax", FieldType::kCount},
    {"documentBytesMax", FieldType::kCount},
    {"documentDepthMax", FieldType::kCount},
    {"audit", FieldType::kBool},
    {"logToStderr", FieldType::kBool},
    {"busyTimeoutMs", FieldType::kCount},
    {"cursorsMax", FieldType::kCount},
    {"cursorIdleMs", FieldType::kCount},
};

struct Range final {
  std::string_view name;
  int64_t min;
  int64_t max;
};
constexpr Range kRanges[] = {
    {"cacheBytes", 0, int64_t{1} << 40},
    {"rowCacheBytes", 0, int64_t{1} << 40},
    {"historyMs", 0, int64_t{1} << 52},  // (times with it never overflow)
    {"versionsMax", 0, 1'000'000},
    {"documentBytesMax", 5, static_cast<int64_t>(kDocumentBytesHardMax)},
    {"documentDepthMax", 1, static_cast<int64_t>(kDocumentDepthHardMax)},
    {"busyTimeoutMs", 100, int64_t{1} << 40},
    {"cursorsMax", 1, 1'000'000},
    {"cursorIdleMs", 1, int64_t{1} << 40},
};

absl::Status CheckRanges(const Fields& fields) {
  for (const Range& range : kRanges) {
    const auto value = fields.OptionalCount(range.name);
    if (!value || (*value >= range.min && *value <= range.max)) continue;
    return Error(ErrorCode::kCommand, range.name, absl::StrCat(*value),
                 absl::StrCat("must be ", range.min, " to ", range.max));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<OpenRequest> ParseOpenRequest(const Document& options) {
  RETURN_IF_ERROR(CheckFields(options.view(), kOpenFields));
  const Fields fields(options.view());
  RETURN_IF_ERROR(CheckRanges(fields));
  OpenRequest request;
  const auto set = [&](std::string_view name, auto& to) {
    if (const auto value = fields.OptionalCount(name))
      to = static_cast<std::remove_reference_t<decltype(to)>>(*value);
  };
  BlockingOptions& store = request.store;
  if (fields.Has("passphrase")) store.passphrase = fields.String("passphrase");
  set("cacheBytes", store.cache_bytes);
  set("rowCacheBytes", store.row_cache_bytes);
  set("busyTimeoutMs", store.busy_timeout);
  set("historyMs", store.store.history_ms);
  set("versionsMax", store.store.versions_max);
  set("documentBytesMax", store.store.rules.bytes_max);
  set("documentDepthMax", store.store.rules.depth_max);
  store.store.audit = fields.Bool("audit");
  store.log_to_stderr = fields.Bool("logToStderr");
  CommandOptions& commands = request.commands;
  if (fields.String("durability") == "async") commands.durability = Durability::kAsync;
  set("cursorsMax", commands.cursors.count_max);
  commands.cursors.idle_max =
      std::chrono::milliseconds(fields.Count("cursorIdleMs", commands.cursors.idle_max.count()));
  return request;
}

}  // namespace lockstep::docs
