#include "cli/console/key_tree.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::console {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr size_t kPageEntries = 100;
constexpr Duration kPageTime = Seconds(2);
// After one folder there usually is another, whose keys would be read in vain.
constexpr int64_t kKeysAfterFolder = 10;
constexpr int64_t kMeasuredKeysMax = 20'000;
constexpr size_t kScannedBytesMax = size_t{16} << 20;
constexpr int64_t kUnaryKeysMax = 500;
constexpr int kLargestEntries = 50;

struct TreeEntry final {
  std::string key;
  bool is_folder = false;
  int64_t mod_revision = 0;
  int64_t lease = 0;
  size_t keys = 0;
  size_t bytes = 0;
};

// Groups consecutive keys.
struct Tree final {
  void Add(const RangeResponse& piece) {
    for (const mvccpb::KeyValue& kv : piece.kvs()) {
      // A leading slash is no folder of its own.
      const size_t slash = kv.key().find('/', std::max<size_t>(depth, 1));
      const bool is_folder = slash != std::string::npos;
      const auto name = std::string_view(kv.key()).substr(0, is_folder ? slash + 1 : slash);
      if (entries.empty() || entries.back().key != name) {
        entries.push_back({std::string(name), is_folder, kv.mod_revision(), kv.lease()});
      }
      const size_t size = kv.key().size() + kv.value().size();
      ++entries.back().keys;
      entries.back().bytes += size;
      ++keys;
      bytes += size;
    }
    if (!piece.kvs().empty()) next = piece.kvs().rbegin()->key() + '\0';
    if (revision == 0) revision = piece.header().revision();
    // Only the last piece of a stream has a header.
    has_more = !piece.has_header() || (piece.more() && !piece.kvs().empty());
  }

  size_t depth = 0;
  std::string next;
  std::vector<TreeEntry> entries{};
  bool has_more = true;
  int64_t revision = 0;
  size_t keys = 0;
  size_t bytes = 0;
};

edge::GrpcResult ScanResult(edge::GrpcCode code, std::string message = "") {
  return {code, std::move(message), edge::GrpcOutcome::kAnswered, ""};
}

edge::GrpcResult ScanByStream(Fiber& fiber, Cluster::Node& node, const RangeRequest& range,
                              MonoTime deadline, Tree& tree) {
  edge::Metadata metadata;
  metadata.Add("lockstep-count", "skip");
  std::unique_ptr<edge::GrpcClientStream> stream;
  edge::GrpcResult opened = node.client->endpoint(0).OpenStream(
      fiber, "/etcdserverpb.KV/RangeStream", deadline, stream, metadata);
  if (!opened.ok()) return opened;
  stream->Write(fiber, range.SerializeAsString());
  stream->EndWrites();
  etcdserverpb::RangeStreamResponse piece;
  for (std::string bytes; stream->Read(fiber, &bytes, deadline);) {
    if (!piece.ParseFromString(bytes)) return ScanResult(edge::GrpcCode::kInternal, "bad response");
    tree.Add(piece.range_response());
    if (tree.bytes >= kScannedBytesMax) return ScanResult(edge::GrpcCode::kOk);
  }
  if (!stream->is_done()) return ScanResult(edge::GrpcCode::kDeadlineExceeded, "timed out");
  return ScanResult(stream->status().code, stream->status().message);
}

edge::GrpcResult ScanNode(Fiber& fiber, Cluster::Node& node, RangeRequest range, MonoTime deadline,
                          Tree& tree) {
  range.set_key(tree.next);
  edge::GrpcResult result = ScanByStream(fiber, node, range, deadline, tree);
  // etcd may lack the stream, and a unary call also renews an expired token.
  if (result.code != edge::GrpcCode::kUnimplemented &&
      result.code != edge::GrpcCode::kUnauthenticated) {
    return result;
  }
  range.set_key(tree.next);
  range.set_limit(std::min(range.limit(), kUnaryKeysMax));
  result = node.client->endpoint(0).Call(fiber, "/etcdserverpb.KV/Range", range.SerializeAsString(),
                                         deadline);
  RangeResponse response;
  if (!result.ok()) return result;
  if (!response.ParseFromString(result.response)) {
    return ScanResult(edge::GrpcCode::kInternal, "bad response");
  }
  tree.Add(response);
  return result;
}

// Adds up to `range.limit()` keys from `tree.next` on.
absl::Status Scan(Fiber& fiber, Cluster& cluster, const RangeRequest& range, Tree& tree) {
  const auto attempt = [&](Fiber& own, const Cluster::NodeRef& node, MonoTime deadline) {
    Tree grown = tree;  // attempts may overlap
    edge::GrpcResult result = ScanNode(own, *node, range, deadline, grown);
    if (result.ok()) tree = std::move(grown);
    return result;
  };
  return cluster.Try(fiber, Cluster::Retry::kUntilAnswer, attempt).status();
}

void SkipLastFolder(const std::string& range_end, Tree& tree) {
  tree.next = tree.entries.back().key;
  ++tree.next.back();
  if (range_end != std::string(1, '\0') && tree.next >= range_end) tree.has_more = false;
}

std::string TreeJson(const Tree& tree, bool has_sizes) {
  const auto sizes = [has_sizes](const auto& of) {
    return has_sizes ? absl::StrCat(R"(,"keys":)", of.keys, R"(,"bytes":)", of.bytes) : "";
  };
  std::string json = absl::StrCat(R"({"revision":")", tree.revision, "\"", sizes(tree));
  if (tree.has_more) absl::StrAppend(&json, R"(,"next":")", absl::Base64Escape(tree.next), "\"");
  json += R"(,"entries":[)";
  for (const char* separator = ""; const TreeEntry& entry : tree.entries) {
    absl::StrAppend(&json, std::exchange(separator, ","), R"({"key":")",
                    absl::Base64Escape(entry.key), "\"", sizes(entry));
    json += entry.is_folder ? R"(,"folder":true})"
                            : absl::StrCat(R"(,"mod_revision":")", entry.mod_revision,
                                           R"(","lease":")", entry.lease, "\"}");
  }
  return json + "]}";
}

// Drops sort orders and filters, which would break the grouping.
absl::StatusOr<RangeRequest> PlainRange(const std::string& bytes) {
  RangeRequest given;
  if (!given.ParseFromString(bytes)) return absl::InvalidArgumentError("the range is malformed");
  RangeRequest range;
  range.set_key(given.key());
  range.set_range_end(given.range_end());
  range.set_serializable(given.serializable());
  return range;
}

}  // namespace

absl::StatusOr<std::string> ListKeys(Fiber& fiber, Cluster& cluster, const std::string& range,
                                     size_t depth) {
  ASSIGN_OR_RETURN(RangeRequest request, PlainRange(range));
  request.set_keys_only(true);
  Tree tree{depth, request.key()};
  const MonoTime end = fiber.now() + kPageTime;
  bool is_after_folder = true;
  while (tree.has_more && tree.entries.size() < kPageEntries && tree.bytes < kScannedBytesMax &&
         fiber.now() < end) {
    const auto room = static_cast<int64_t>(kPageEntries - tree.entries.size());
    request.set_limit(is_after_folder ? std::min(room, kKeysAfterFolder) : room);
    RETURN_IF_ERROR(Scan(fiber, cluster, request, tree));
    is_after_folder = !tree.entries.empty() && tree.entries.back().is_folder;
    if (is_after_folder) SkipLastFolder(request.range_end(), tree);
    // The first read has brought the member up to date, so the others need no quorum round.
    request.set_serializable(true);
  }
  return TreeJson(tree, /*has_sizes=*/false);
}

absl::StatusOr<std::string> MeasureKeys(Fiber& fiber, Cluster& cluster, const std::string& range,
                                        size_t depth) {
  ASSIGN_OR_RETURN(RangeRequest request, PlainRange(range));
  request.set_limit(kMeasuredKeysMax);
  Tree tree{depth, request.key()};
  RETURN_IF_ERROR(Scan(fiber, cluster, request, tree));
  if (std::ssize(tree.entries) > kLargestEntries + 2) {
    const auto first = tree.entries.begin() + 1;
    const auto last = tree.entries.end() - 1;
    std::partial_sort(first, first + kLargestEntries, last,
                      [](const TreeEntry& a, const TreeEntry& b) { return a.bytes > b.bytes; });
    tree.entries.erase(first + kLargestEntries, last);
  }
  return TreeJson(tree, /*has_sizes=*/true);
}

}  // namespace lockstep::console
