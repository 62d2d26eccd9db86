#include "docs-memory/embedding/model_files.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>

#include "absl/strings/str_cat.h"
#include "disk/whole_files.h"
#include "framework/base/computed_once.h"
#include "framework/base/status_macros.h"
#include "framework/store/fork_safety.h"

namespace lockstep::docs {
namespace {

namespace fs = std::filesystem;

constexpr uintmax_t kModelFileBytesMax = uintmax_t{1} << 30;

// The one file named *PART*SUFFIX in the directory, or in its subfolder as in WordLlama's package.
absl::StatusOr<std::string> ReadModelFile(runtime::WholeFiles& files, const fs::path& directory,
                                          const char* subfolder, const std::string& part,
                                          const std::string& suffix) {
  std::vector<fs::path> found;
  for (const fs::path& folder : {directory, directory / subfolder}) {
    for (const std::string& name : files.List(folder)) {
      if (!name.starts_with('.') && name.ends_with(suffix) && name.find(part) != std::string::npos)
        found.push_back(folder / name);
    }
  }
  // Hugging Face saves tokenizer_config.json beside tokenizer.json.
  const auto is_inexact = [&](const fs::path& one) { return one.filename() != part + suffix; };
  if (!std::ranges::all_of(found, is_inexact)) std::erase_if(found, is_inexact);
  if (found.size() != 1) {
    return absl::InvalidArgumentError(absl::StrCat("found ", found.size(), " files named ",
                                                   part.empty() ? "" : "*", part, "*", suffix,
                                                   " there or in ", subfolder, "/ instead of one"));
  }
  const auto size = files.Size(found[0]);
  if (!size || *size > kModelFileBytesMax)
    return absl::InvalidArgumentError(found[0].string() + " is not a regular file of up to 1 GiB");
  std::string bytes(*size, '\0');
  if (!files.Read(found[0], bytes))
    return absl::InvalidArgumentError("cannot read " + found[0].string());
  return bytes;
}

}  // namespace

absl::StatusOr<const StaticModel*> ModelCache::Load(runtime::WholeFiles& files,
                                                    const std::string& directory) {
  const std::lock_guard lock(mutex_);
  if (const auto known = by_directory_.find(directory); known != by_directory_.end())
    return &known->second;
  if (files.List(directory).empty())
    return absl::InvalidArgumentError("the directory is missing, empty or unreadable");
  ASSIGN_OR_RETURN(std::string weights,
                   ReadModelFile(files, directory, "weights", "", ".safetensors"));
  ASSIGN_OR_RETURN(const std::string tokenizer,
                   ReadModelFile(files, directory, "tokenizers", "tokenizer", ".json"));
  ASSIGN_OR_RETURN(StaticModel model, StaticModel::Parse(std::move(weights), tokenizer));
  return &by_directory_.emplace(directory, std::move(model)).first->second;
}

absl::StatusOr<const StaticModel*> LoadStaticModel(const std::string& directory) {
  const store::ForkGuard no_fork;
  ModelCache& cache = *base::ComputedOnce([] { return std::make_unique<ModelCache>(); });
  return cache.Load(disk::SystemWholeFiles(), directory);
}

}  // namespace lockstep::docs
