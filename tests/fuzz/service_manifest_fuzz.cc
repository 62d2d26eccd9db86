// A manifest file: what parses can be written and parsed again, and a service can be checked
// against it.
#include <cstdint>

#include "framework/service/manifest_file.h"
#include "framework/service/manifest_text.h"

namespace lockstep::service {
namespace {

struct Booking final {
  std::string seat;
  int64_t price = 0;
};

void CheckAgainst(std::string_view text) {
  constexpr Table<std::string, Booking> kSeats{"seats"};
  Service program("seats");
  program.Declare(Slots{4});
  program.Declare(kSeats);
  program.Declare(SlotKey{kSeats, [](const std::string& seat) { return seat; }});
  program.Declare(SecondaryIndex(kSeats, "by-price", [](const std::string&, const Booking& one) {
    return std::tuple(one.price);
  }));
  program.Handle(Command<Booking, Empty>{"book", [](const Booking& one) { return one.seat; }},
                 [](Transaction&, const Booking&) { return Empty(); });
  CHECK_OK(CheckManifest(program, text).status());
}

}  // namespace
}  // namespace lockstep::service

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using lockstep::service::ManifestText;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto manifest = ManifestText::Parse(text);
  if (!manifest.ok()) return 0;
  const std::string written = manifest->Write();
  CHECK(ManifestText::Parse(written).value().Write() == written);
  lockstep::service::CheckAgainst(text);
  return 0;
}
