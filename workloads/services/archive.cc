#include "workloads/services/archive.h"

#include <optional>
#include <stdexcept>
#include <tuple>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"

namespace lockstep::services::archive {

constexpr char kOddText[] = "ODD";

template <bool kIsStrict>
struct Abstract final {
  std::string text{};
};

}  // namespace lockstep::services::archive

template <bool kIsStrict>
struct lockstep::Codec<lockstep::services::archive::Abstract<kIsStrict>> {
  using Value = services::archive::Abstract<kIsStrict>;
  static constexpr std::string_view kStoredName = "Abstract";
  static std::string Encode(const Value& value) { return value.text; }
  static std::optional<Value> Decode(std::string_view bytes) {
    if (kIsStrict && bytes == services::archive::kOddText) return std::nullopt;
    return Value{std::string(bytes)};
  }
};

namespace lockstep::services::archive {
namespace {

using PaperKey = std::tuple<std::string, uint64_t>;  // shelf, number

constexpr Table<PaperKey, std::string> kPapers{"papers"};
constexpr Table<PaperKey, uint64_t> kLengths{"lengths"};
template <bool kIsStrict>
constexpr Table<PaperKey, Abstract<kIsStrict>> kAbstracts{"abstracts"};

uint64_t LengthOf(const std::string& text, bool is_corrected) {
  if (text == kOddText && !is_corrected)
    throw std::runtime_error("an odd paper");  // lint: allow(throw) as a faulty migration does
  return text.size();
}

Command<Filing, Empty> FileBy(Routing routing) {
  constexpr std::string (*kKeys[])(const Filing&) = {
      [](const Filing& filing) { return KeyOf(Routing::kByShelf, filing.shelf); },
      [](const Filing& filing) { return KeyOf(Routing::kWithPrefix, filing.shelf); },
      [](const Filing& filing) { return KeyOf(Routing::kInLowerCase, filing.shelf); },
      [](const Filing& filing) { return KeyOf(Routing::kByHash, filing.shelf); }};
  return {kFile.name, kKeys[static_cast<size_t>(routing)]};
}

uint32_t VersionOf(const Edition& edition) {
  if (edition.work == Work::kNone) return 1;
  // Commands call a conversion too, so its correction needs a version.
  return edition.work == Work::kConversion && edition.is_corrected ? 3 : 2;
}

class Archive final : public Service {
 public:
  explicit Archive(const Edition& edition)
      : Service("archive", VersionOf(edition)), edition_(edition) {
    Declare(Slots{edition.slots});
    Handle(FileBy(edition.routing), &Archive::File);
    if (edition.naming != Naming::kDeclared) return;
    Declare(kPapers);
    Declare(kLengths);
    Stumbles(Work::kCodec) ? Declare(kAbstracts<true>) : Declare(kAbstracts<false>);
    const auto by_text = [folds = Stumbles(Work::kIndexFunction)](const PaperKey&,
                                                                  const std::string& text) {
      return std::tuple(folds ? absl::AsciiStrToLower(text) : text);
    };
    Declare(SecondaryIndex(kPapers, "by-text", by_text));
    AddMigration();
  }

  void Migrate(Transaction& tx, uint32_t /*version*/) const override {
    if (edition_.work != Work::kMigrate) return;
    for (const auto& [key, text] : kPapers.Walk(tx))
      kLengths.Put(tx, key, LengthOf(text, edition_.is_corrected));
  }

  absl::Status CheckInvariants(View& view) const override {
    if (!Stumbles(Work::kInvariant)) return absl::OkStatus();
    for (const auto& row : kPapers.Walk(view)) {
      if (row.value == kOddText) return absl::InternalError("an odd paper");
    }
    return absl::OkStatus();
  }

 private:
  bool Stumbles(Work work) const { return edition_.work == work && !edition_.is_corrected; }

  void AddMigration() {
    const auto length = [is_corrected = edition_.is_corrected](const std::string& text) {
      return LengthOf(text, is_corrected);
    };
    if (edition_.work == Work::kConversion) {
      const Conversion conversion{kPapers, kLengths};
      Handle(
          conversion, [](const std::string& text) { return LengthOf(text, false); }, Since{2});
      if (edition_.is_corrected) Handle(conversion, length, Since{3});
    } else if (edition_.work == Work::kBackfill) {
      const auto measure = [length](Transaction& tx, const PaperKey& key, const std::string& text) {
        kLengths.Put(tx, key, length(text));
      };
      Handle(Backfill{kPapers}, measure, Since{2});
    } else if (edition_.work == Work::kNewIndex) {
      const auto by_length = [length](const PaperKey&, const std::string& text) {
        return std::tuple(length(text));
      };
      Declare(SecondaryIndex(kPapers, "by-length", by_length), Since{2});
    }
  }

  Empty File(Transaction& tx, const Filing& filing) const {
    for (uint64_t number = 1; number <= filing.count; ++number) {
      const PaperKey key(filing.shelf, number);
      const std::string text = number == filing.odd ? kOddText : absl::StrCat("paper ", number);
      if (edition_.naming == Naming::kRenamed) {
        Table<PaperKey, std::string>("documents").Put(tx, key, text);
      } else if (edition_.naming == Naming::kRetyped) {
        Table<PaperKey, uint64_t>("papers").Put(tx, key, text.size());
      } else {
        kPapers.Put(tx, key, text);
      }
      kAbstracts<false>.Put(tx, key, {text});
    }
    return {};
  }

  const Edition edition_;
};

}  // namespace

std::string KeyOf(Routing routing, const std::string& shelf) {
  if (routing == Routing::kWithPrefix) return kPrefix + shelf;
  if (routing == Routing::kInLowerCase) return absl::AsciiStrToLower(shelf);
  return routing == Routing::kByHash ? absl::StrCat(base::Checksum64(shelf)) : shelf;
}

std::shared_ptr<Service> MakeArchive(const Edition& edition) {
  return std::make_shared<Archive>(edition);
}

}  // namespace lockstep::services::archive
