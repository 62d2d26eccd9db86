#include "framework/telemetry/load_meter.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/ascii.h"

namespace lockstep::telemetry {
namespace {

constexpr size_t kWordBytesMax = 32;

bool IsSeparator(char byte) { return byte == '/' || byte == ':'; }

// Two or three names in one buffer, each after its length.
class FlowNames final {
 public:
  void Append(NameKind kind, std::string_view name) {
    bytes_[size_++] = static_cast<char>(name.size() + 1);
    bytes_[size_++] = kind;
    size_ += name.copy(&bytes_[size_], name.size());
  }
  std::string_view bytes() const { return {bytes_.data(), size_}; }

  // Returns an empty name after the last one.
  static std::string_view TakeFirst(std::string_view& names) {
    if (names.empty()) return {};
    const std::string_view name = names.substr(1, static_cast<unsigned char>(names[0]));
    names.remove_prefix(1 + name.size());
    return name;
  }

 private:
  size_t size_ = 0;
  std::array<char, kClientBytesMax + kMethodBytesMax + kPrefixBytesMax + 7> bytes_;
};

}  // namespace

std::string_view PrefixOfKey(std::string_view key) {
  // etcd's way to say "from the first key".
  if (key.size() == 1 && key[0] == '\0') return {};
  key = key.substr(0, kPrefixBytesMax);
  size_t end = 0;
  for (size_t i = 1, depth = 0; i < key.size() && depth < kPrefixDepthMax; ++i) {
    if (!IsSeparator(key[i])) continue;
    end = i + 1;
    ++depth;
  }
  if (end > 0) return key.substr(0, end);
  const auto is_in_word = [](unsigned char byte) {
    return absl::ascii_isgraph(byte) && !absl::ascii_isdigit(byte);
  };
  key = key.substr(0, kWordBytesMax);
  end = static_cast<size_t>(std::ranges::find_if_not(key, is_in_word) - key.begin());
  return key.substr(0, std::max<size_t>(end, 1));
}

std::string OwnerTag(std::string_view user) {
  return static_cast<char>(user.size()) + std::string(user);
}

void AddSlowRequests(const std::vector<SlowRequest>& more, std::vector<SlowRequest>& all) {
  for (const SlowRequest& request : more) {
    all.insert(std::ranges::upper_bound(all, request.end, {}, &SlowRequest::end), request);
    if (all.size() > kSlowRequestsMax) all.erase(all.begin());
  }
}

void Traffic::Add(const Traffic& other) {
  requests += other.requests;
  bytes += other.bytes;
  refused += other.refused;
  for (size_t i = 0; i < latencies.size(); ++i) latencies[i] += other.latencies[i];
}

void Tally::Merge(const Tally& other) {
  total.Add(other.total);
  traffic.Add(other.traffic);
  clients.Merge(other.clients);
  methods.Merge(other.methods);
  for (size_t i = 0; i < prefixes.size(); ++i) prefixes[i].Merge(other.prefixes[i]);
  by_user.Merge(other.by_user);
  AddSlowRequests(other.slow, slow);
}

void Tally::Shrink() {
  for (HeavyHitters* const table : {&clients, &methods, &by_user}) table->Shrink();
  for (HeavyHitters& table : prefixes) table.Shrink();
}

void LoadMeter::Add(const Request& request) {
  const auto micros = static_cast<uint64_t>(
      std::max<int64_t>(0, request.took.value_or(Duration(0)) / Microseconds(1)));
  if (!request.is_poll) {
    Traffic& traffic = tally_.traffic;
    ++traffic.requests;
    traffic.bytes += request.bytes;
    const auto bucket = static_cast<size_t>(std::bit_width(micros / 16));
    if (request.is_refused) ++traffic.refused;
    if (request.took) ++traffic.latencies[std::min(bucket, traffic.latencies.size() - 1)];
  }
  LoadOf(request).Add({1, request.bytes, micros, request.has_failed ? 1U : 0U, micros});
}

void LoadMeter::AddBytes(const Request& request, uint64_t bytes) {
  if (!request.is_poll) tally_.traffic.bytes += bytes;
  LoadOf(request).bytes += bytes;
}

Load& LoadMeter::LoadOf(const Request& request) {
  __attribute__((uninitialized)) FlowNames names;
  names.Append(request.client_kind, request.client.substr(0, kClientBytesMax));
  names.Append(kMethodName, request.method.substr(0, kMethodBytesMax));
  if (request.key) names.Append(request.key_kind, PrefixOfKey(*request.key));
  Flow& flow = flows_[HashOfName(names.bytes()) % flows_.size()];
  if (flow.names != names.bytes()) {
    Flush(flow);
    flow.names = names.bytes();
  }
  return flow.load;
}

Tally LoadMeter::Take() {
  for (Flow& flow : flows_) Flush(flow);
  return std::exchange(tally_, {});
}

void LoadMeter::Flush(Flow& flow) {
  const Load load = std::exchange(flow.load, {});
  if (load.is_empty()) return;
  std::string_view names = flow.names;
  const std::string_view client = FlowNames::TakeFirst(names);
  const std::string_view method = FlowNames::TakeFirst(names);
  const std::string_view prefix = FlowNames::TakeFirst(names);
  const bool has_user = client[0] == kUserName;
  if (has_user) scratch_.assign(OwnerTag(client.substr(1)));
  const auto add = [&](HeavyHitters& table, std::string_view name) {
    table.Add(name, load);
    if (!has_user) return;
    scratch_.resize(client.size());
    tally_.by_user.Add(scratch_.append(name), load);
  };
  tally_.total.Add(load);
  tally_.clients.Add(client, load);
  add(tally_.methods, method);
  size_t depth = 0;
  for (size_t i = 0; i < prefix.size(); ++i) {
    // The first two bytes are the kind and a leading separator, if there is one.
    if (i + 1 == prefix.size() || (i >= 2 && IsSeparator(prefix[i])))
      add(tally_.prefixes[depth++], prefix.substr(0, i + 1));
  }
}

}  // namespace lockstep::telemetry
