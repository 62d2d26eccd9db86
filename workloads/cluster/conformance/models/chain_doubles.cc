#include "workloads/cluster/conformance/models/chain_doubles.h"

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::mixed {

ranges::Client ModelCluster::Connect() {
  const auto call = [this](Fiber&, size_t, std::string_view method, const std::string& request,
                           MonoTime) -> edge::GrpcResult {
    using enum edge::GrpcOutcome;
    if (interfere) interfere(method);
    script_.NoteRequest(std::string(method), request);
    if (script_.Chance(4))
      return {edge::GrpcCode::kUnavailable, "lost", script_.OneOf({kNeverSent, kUnknown}), ""};
    const absl::StatusOr<std::string> answer = Serve(method, request);
    if (script_.Chance(4)) return {edge::GrpcCode::kDeadlineExceeded, "lost", kUnknown, ""};
    return {static_cast<edge::GrpcCode>(answer.status().code()),
            std::string(answer.status().message()), kAnswered, answer.value_or("")};
  };
  return {{2, call}, script_.environment().random, {.patience = Seconds(900)}};
}

absl::StatusOr<std::string> ModelCluster::Serve(std::string_view method,
                                                const std::string& request) {
  namespace v1 = ranges::v1;
  RETURN_IF_ERROR(failing_.Next());
  ++now;
  if (method == ranges::kReadMethod) return Read(Parse<v1::ReadRequest>(request));
  if (method == ranges::kChangesMethod) return Changes(Parse<v1::ChangesRequest>(request));
  if (method == ranges::kHoldMethod) return Hold(Parse<v1::HoldRequest>(request));
  if (method == ranges::kBeginMethod) {
    v1::BeginResponse response;
    response.set_read_stamp(now);
    response.set_transaction_id(ranges::MakeId(now, 0));
    return response.SerializeAsString();
  }
  if (method == ranges::kCommitMethod) {
    const auto commit = Parse<v1::CommitRequest>(request);
    script_.Require(commits_.emplace(commit.transaction_id(), now).second, "a commit is sent once");
    history.Commit(commit.writes(), now);
    v1::CommitResponse response;
    response.set_stamp(now);
    return response.SerializeAsString();
  }
  if (method == ranges::kOutcomeMethod) {
    v1::OutcomeResponse response;
    response.set_stamp(commits_[Parse<v1::OutcomeRequest>(request).transaction_id()]);
    response.set_outcome(response.stamp() == 0 ? v1::OutcomeResponse::NEVER
                                               : v1::OutcomeResponse::COMMITTED);
    return response.SerializeAsString();
  }
  CHECK(method == ranges::kNoteRestoreMethod);
  has_noted_restore = true;
  return "";
}

std::string ModelCluster::Read(const ranges::v1::ReadRequest& request) {
  ranges::v1::ReadResponse response;
  response.set_read_stamp(request.read_stamp() == 0 ? now : request.read_stamp());
  const auto add = [](const ranges::Change& row, ranges::v1::Row& out) {
    out.set_key(row.key);
    out.set_value(*row.value);
    out.set_stamp(row.stamp);
  };
  for (const std::string& key : request.keys()) {
    for (const auto& row : history.Rows(system::OnlyKey(key), response.read_stamp()))
      add(row, *response.add_rows());
  }
  for (const ranges::v1::RangeRead& read : request.ranges()) {
    ranges::v1::RangeRows& page = *response.add_ranges();
    for (const auto& row : history.Rows(ranges::Span::Of(read.range()), response.read_stamp())) {
      if (script_.Chance(30)) {
        (*page.mutable_rest() = read.range()).set_begin(row.key);
        break;
      }
      add(row, *page.add_rows());
    }
  }
  return response.SerializeAsString();
}

absl::StatusOr<std::string> ModelCluster::Changes(const ranges::v1::ChangesRequest& request) {
  if (request.after() < horizon) return absl::OutOfRangeError("swept");
  const ranges::Stamp until = request.until() == 0 ? now : request.until();
  const auto changes = history.Changes(ranges::Span::Of(request.range()), request.after(), until);
  ranges::v1::ChangesResponse response;
  size_t next = request.resume().empty() ? 0 : std::stoul(request.resume());
  for (; next < changes.size() && script_.Chance(75); ++next) {
    ranges::v1::Change& out = *response.add_changes();
    out.set_key(changes[next].key);
    out.set_value(changes[next].value.value_or(""));
    out.set_deleted(!changes[next].value);
    out.set_stamp(changes[next].stamp);
  }
  if (next < changes.size()) response.set_resume(absl::StrCat(next));
  response.set_complete_up_to(next < changes.size() ? request.after() : until);
  return response.SerializeAsString();
}

std::string ModelCluster::Hold(const ranges::v1::HoldRequest& request) {
  const std::string& name = request.name();
  holds[name] = {name, request.stamp() == 0 ? now : request.stamp(),
                 now + Seconds(request.ttl_seconds()).count()};
  if (name.empty() || request.release()) holds.erase(name);
  ranges::v1::HoldResponse response;
  response.set_cluster_id(id);
  for (const auto& [listed, hold] : holds) {
    auto& out = *response.add_holds();
    out.set_name(listed);
    out.set_stamp(hold.stamp);
    out.set_expires(hold.expires);
  }
  return response.SerializeAsString();
}

class ModelDirectory::File final : public backups::Upload, public runtime::ByteSource {
 public:
  File(ModelDirectory& directory, std::string name, std::string bytes)
      : directory_(directory), name_(std::move(name)), bytes_(std::move(bytes)) {}

  absl::Status Append(Fiber& /*fiber*/, std::string_view bytes) override {
    RETURN_IF_ERROR(directory_.failing_.Next());
    bytes_ += bytes;
    return absl::OkStatus();
  }
  absl::Status Commit(Fiber& /*fiber*/) override {
    RETURN_IF_ERROR(directory_.failing_.Next());
    directory_.files[name_] = bytes_;
    return directory_.failing_.Next();
  }
  void Abort(Fiber& /*fiber*/) override { bytes_.clear(); }
  absl::Status Read(Fiber& /*fiber*/, uint64_t offset, absl::Span<char> into) override {
    RETURN_IF_ERROR(directory_.failing_.Next());
    CHECK_LE(offset + into.size(), bytes_.size());
    bytes_.copy(into.data(), into.size(), offset);
    return absl::OkStatus();
  }
  uint64_t size() const override { return bytes_.size(); }

 private:
  ModelDirectory& directory_;
  const std::string name_;
  std::string bytes_;
};

absl::StatusOr<std::unique_ptr<backups::Upload>> ModelDirectory::Create(Fiber& /*fiber*/,
                                                                        const std::string& name) {
  RETURN_IF_ERROR(failing_.Next());
  return std::make_unique<File>(*this, name, "");
}

absl::StatusOr<std::unique_ptr<runtime::ByteSource>> ModelDirectory::Open(Fiber& /*fiber*/,
                                                                          const std::string& name) {
  RETURN_IF_ERROR(failing_.Next());
  return std::make_unique<File>(*this, name, files.at(name));
}

absl::StatusOr<std::vector<std::string>> ModelDirectory::List(Fiber& /*fiber*/,
                                                              const std::string& /*prefix*/) {
  RETURN_IF_ERROR(failing_.Next());
  std::vector<std::string> names = {"0-9.changes"};  // neither it nor the last one is of a chain
  for (const auto& [name, bytes] : files) names.push_back(name);
  names.emplace_back("notes.txt");
  return names;
}

absl::Status ModelDirectory::Remove(Fiber& /*fiber*/, const std::string& name) {
  files.erase(name);
  return absl::OkStatus();
}

absl::Status ModelDirectory::AbortUploads(Fiber& /*fiber*/, const NameFilter& is_chosen) {
  CHECK(!is_chosen("notes.txt") && !is_chosen("0000000000000000001-9000000000000000000.changes"))
      << "an upload that may still run is aborted";
  return absl::OkStatus();
}

}  // namespace lockstep::mixed
