#include "workloads/components/storage/memory_target.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::components {
namespace {

class MemoryFile final : public backups::Upload, public runtime::ByteSource {
 public:
  MemoryFile(TargetFiles& state, std::string name, std::string bytes)
      : state_(state), name_(std::move(name)), bytes_(std::move(bytes)) {}

  absl::Status Append(Fiber&, std::string_view bytes) override {
    RETURN_IF_ERROR(state_.fault("Append"));
    bytes_ += bytes;
    return absl::OkStatus();
  }
  absl::Status Commit(Fiber&) override {
    RETURN_IF_ERROR(state_.fault("Commit"));
    state_.uploads.erase(name_);
    state_.files[name_] = bytes_;
    return absl::OkStatus();
  }
  void Abort(Fiber&) override { state_.uploads.erase(name_); }

  absl::Status Read(Fiber&, uint64_t offset, absl::Span<char> into) override {
    RETURN_IF_ERROR(state_.fault("Read"));
    CHECK_EQ(bytes_.copy(into.data(), into.size(), offset), into.size());
    return absl::OkStatus();
  }
  uint64_t size() const override { return bytes_.size(); }

 private:
  TargetFiles& state_;
  const std::string name_;
  std::string bytes_;
};

class MemoryTarget final : public backups::Target {
 public:
  explicit MemoryTarget(TargetFiles& state) : state_(state) {}

  absl::StatusOr<std::unique_ptr<backups::Upload>> Create(Fiber&,
                                                          const std::string& name) override {
    RETURN_IF_ERROR(state_.fault("Create"));
    state_.uploads.insert(name);
    return std::make_unique<MemoryFile>(state_, name, "");
  }
  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber&,
                                                            const std::string& name) override {
    RETURN_IF_ERROR(state_.fault("Open"));
    if (!state_.files.contains(name)) return absl::NotFoundError(name);
    return std::make_unique<MemoryFile>(state_, name, state_.files.at(name));
  }
  absl::StatusOr<std::vector<std::string>> List(Fiber&, const std::string& prefix) override {
    RETURN_IF_ERROR(state_.fault("List"));
    std::vector<std::string> names;
    for (const auto& [name, bytes] : state_.files) {
      if (name.starts_with(prefix)) names.push_back(name);
    }
    return names;
  }
  absl::Status Remove(Fiber&, const std::string& name) override {
    RETURN_IF_ERROR(state_.fault("Remove"));
    state_.files.erase(name);
    return absl::OkStatus();
  }
  absl::Status AbortUploads(Fiber&, const NameFilter& is_chosen) override {
    std::erase_if(state_.uploads, is_chosen);
    return absl::OkStatus();
  }

 private:
  TargetFiles& state_;
};

}  // namespace

std::unique_ptr<backups::Target> MakeMemoryTarget(TargetFiles& state) {
  return std::make_unique<MemoryTarget>(state);
}

}  // namespace lockstep::components
