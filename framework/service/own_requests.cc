#include "framework/service/own_requests.h"

#include <string>
#include <tuple>
#include <vector>

#include "framework/service/channels.h"
#include "framework/service/inspector.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_map.h"

namespace lockstep::service {
namespace {

template <typename T>
bool DecodesAs(std::string_view bytes) {
  return Codec<T>::Decode(bytes).has_value();
}

}  // namespace

bool IsWellFormedOwnCommand(const CallParts& call) {
  const std::string_view bytes = call.message;
  if (call.method == kTickCommand) return DecodesAs<std::tuple<uint64_t, int64_t, uint64_t>>(bytes);
  if (call.method == kResolveCommand) return DecodesAs<std::tuple<uint64_t, bool>>(bytes);
  if (call.method == kReceiveCommand) return DecodesAs<std::vector<LetterBatch>>(bytes);
  if (call.method == kSlotMapCommand) return DecodesAs<SlotMap>(bytes);
  if (call.method == kOutcomesCommand) return DecodesAs<std::vector<Outcome>>(bytes);
  if (call.method == kDeliveredCommand) return bytes.size() % (2 * sizeof(uint64_t)) == 0;
  return call.method != kAcknowledgeCommand ||
         DecodesAs<std::vector<std::tuple<uint32_t, uint64_t>>>(bytes);
}

bool IsWellFormedOwnQuery(const CallParts& call) {
  const std::string_view bytes = call.message;
  if (call.method == kLettersQuery) return DecodesAs<std::tuple<uint32_t, uint64_t>>(bytes);
  if (call.method == kInspectQuery) return DecodesAs<Inspection>(bytes);
  if (call.method == kDryRunQuery || call.method == kGrowthQuery)
    return bytes.size() >= sizeof(int64_t);
  return call.method != kAuthenticateQuery ||
         DecodesAs<std::tuple<std::string, bool, std::string, std::string>>(bytes);
}

}  // namespace lockstep::service
