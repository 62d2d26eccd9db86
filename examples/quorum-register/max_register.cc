#include "max_register.h"

#include <algorithm>

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"

namespace max_register {
namespace {

namespace base = lockstep::base;
namespace runtime = lockstep::runtime;

constexpr lockstep::Duration kTimeout = lockstep::Milliseconds(300);

absl::StatusOr<uint64_t> Receive(Fiber& fiber, runtime::Stream& stream) {
  stream.SetReadDeadline(fiber.now() + kTimeout);
  std::string bytes(sizeof(uint64_t), 0);
  for (absl::Span<char> rest = absl::MakeSpan(bytes); !rest.empty();) {
    ASSIGN_OR_RETURN(const size_t count, stream.Read(fiber, rest));
    if (count == 0) return absl::UnavailableError("the connection was closed");
    rest.remove_prefix(count);
  }
  return base::ReadBigEndian(bytes);
}

absl::StatusOr<uint64_t> Load(Fiber& fiber, runtime::Disk& disk) {
  const auto file = disk.Open(fiber, "value", runtime::OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return 0;
  RETURN_IF_ERROR(file.status());
  std::string bytes(sizeof(uint64_t), 0);
  RETURN_IF_ERROR((*file)->Read(fiber, 0, absl::MakeSpan(bytes)).status());
  return base::ReadBigEndian(bytes);
}

absl::Status Store(Fiber& fiber, runtime::Disk& disk, uint64_t value, Bug bug) {
  disk.Remove(fiber, "value.new").IgnoreError();  // a crash may have left it
  ASSIGN_OR_RETURN(const auto file, disk.Open(fiber, "value.new", runtime::OpenMode::kCreate));
  RETURN_IF_ERROR(file->WriteAndSync(fiber, 0, base::BigEndian64(value)));
  RETURN_IF_ERROR(disk.Rename(fiber, "value.new", "value"));
  return bug == Bug::kRenameNotSynced ? absl::OkStatus() : disk.SyncDirectory(fiber, "");
}

absl::StatusOr<uint64_t> Ask(Fiber& fiber, runtime::Network& network, const std::string& replica,
                             uint64_t value) {
  ASSIGN_OR_RETURN(const auto stream, network.Dial(fiber, replica, fiber.now() + kTimeout));
  RETURN_IF_ERROR(stream->Write(fiber, base::BigEndian64(value)));
  return Receive(fiber, *stream);
}

}  // namespace

absl::Status Serve(Fiber& fiber, Environment& environment, const std::string& address, Bug bug) {
  ASSIGN_OR_RETURN(uint64_t highest, Load(fiber, environment.disk));
  // The last process may have died between its rename and its sync.
  RETURN_IF_ERROR(Store(fiber, environment.disk, highest, bug));
  ASSIGN_OR_RETURN(const auto listener, environment.network.Listen(address));
  for (;;) {
    ASSIGN_OR_RETURN(const auto stream, listener->Accept(fiber));
    const absl::StatusOr<uint64_t> offered = Receive(fiber, *stream);
    if (!offered.ok()) continue;
    if (*offered > highest) RETURN_IF_ERROR(Store(fiber, environment.disk, *offered, bug));
    highest = std::max(highest, *offered);
    stream->Write(fiber, base::BigEndian64(highest)).IgnoreError();
  }
}

absl::StatusOr<uint64_t> Offer(Fiber& fiber, Environment& environment,
                               const std::vector<std::string>& replicas, uint64_t value) {
  const size_t first = environment.random.Draw("register.first") % replicas.size();
  uint64_t highest = 0;
  size_t answers = 0;
  for (size_t i = 0; i < replicas.size(); ++i) {
    const auto held =
        Ask(fiber, environment.network, replicas[(first + i) % replicas.size()], value);
    if (!held.ok()) continue;
    highest = std::max(highest, *held);
    if (++answers > replicas.size() / 2) return highest;
  }
  return absl::UnavailableError("no majority answered");
}

}  // namespace max_register
