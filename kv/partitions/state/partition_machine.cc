#include "kv/partitions/state/partition_machine.h"

#include <google/protobuf/io/coded_stream.h>

#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/expansion.h"
#include "kv/partitions/state/export.h"
#include "kv/partitions/state/garbage.h"
#include "kv/partitions/state/invariants.h"
#include "kv/partitions/state/marks.h"
#include "kv/partitions/state/part.h"
#include "kv/partitions/state/reading.h"
#include "kv/partitions/state/settlement.h"
#include "kv/partitions/state/spans.h"
#include "kv/partitions/state/transfer.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kReusedCommandBytesMax{"ranges.reused_command_bytes", 1024, 0,
                                                         128};

// Clearing the command would free its part, and clearing the part keeps that memory. A command of
// no known kind so becomes an empty part, which is malformed too.
void Parse(std::string_view bytes, internal::Command& command) {
  command.mutable_part()->Clear();
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  if (!command.MergeFromCodedStream(&input) || !input.ConsumedEntireMessage()) command.Clear();
}

// A source that has released a span keeps its rows until the target is in the catalog.
Span StoredSpan(const PartitionState& state) {
  const internal::TransferState& transfer = state.transfer;
  const bool has_kept = transfer.phase() == internal::TransferState::RELEASED &&
                        transfer.has_leftover() && !transfer.has_drop_from();
  return has_kept ? Hull(state.descriptor.range, Span::Of(transfer.span()))
                  : state.descriptor.range;
}

void CheckCommandEffect(const Head& head, uint64_t epoch, const PartitionState& state) {
  CHECK(state.head.horizon >= head.horizon && state.head.swept >= head.swept &&
        state.head.refused >= head.refused)
      << "a mark of the history has gone back";
  CHECK_LE(state.head.swept, state.head.horizon);
  const Descriptor& own = state.descriptor;
  CHECK(own.epoch == epoch || (own.epoch == epoch + 1 && own.resized_at == state.head.time));
  const Span span = Span::Of(state.transfer.span());
  CHECK(!state.is_exporting() || own.range.Covers(span)) << "it exports keys of another partition";
  CHECK(!HasForeignRows(state.transfer) || !own.range.Overlaps(span))
      << "it would drop its own keys";
  for (const std::string& id : state.locks.holders()) {
    const Vote* const vote = state.votes.Find(id);
    CHECK(vote != nullptr && !vote->is_committed) << "a lock has no open vote";
  }
}

void TellUsage(const PartitionState& state, internal::Usage& usage) {
  usage.set_loaded_at(state.loaded_at);
  usage.set_epoch(state.descriptor.epoch);
  usage.set_requests(state.requests.count());
  usage.set_written_bytes(state.journal.written_bytes());
  usage.set_swept_bytes(state.swept_bytes);
  usage.set_load_key(state.requests.SplitKey(state.descriptor.range));
}

}  // namespace

PartitionMachine::PartitionMachine(Descriptor first)
    : first_(std::move(first)), command_(std::make_unique<internal::Command>()) {}

PartitionMachine::~PartitionMachine() = default;

absl::Status PartitionState::LoadOpenRow(std::string_view row_key, std::string_view row) {
  ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(row_key));
  if (place.suffix.starts_with(kVoteTag)) return votes.LoadRow(row);
  if (place.suffix.starts_with(kTombstoneTag)) return tombstones.LoadRow(place, row);
  if (place.suffix.starts_with(kOptimisticLockTag)) return optimistic_locks.LoadRow(row);
  return locks.LoadRow(place, row);
}

std::string EncodeDescriptor(const Descriptor& descriptor) {
  internal::Descriptor message;
  descriptor.range.CopyTo(*message.mutable_range());
  message.set_epoch(descriptor.epoch);
  message.set_resized_at(descriptor.resized_at);
  message.set_repaired_at(descriptor.repaired_at);
  message.set_lifetime_ns(descriptor.lifetime.count());
  for (const auto& [node, replica] : descriptor.replicas) {
    message.add_nodes(node.value());
    message.add_replicas(replica.value());
  }
  return message.SerializeAsString();
}

std::optional<Descriptor> DecodeDescriptor(std::string_view bytes) {
  internal::Descriptor message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      message.lifetime_ns() <= 0 || message.nodes_size() != message.replicas_size()) {
    return std::nullopt;
  }
  Descriptor descriptor{Span::Of(message.range()), message.epoch(),
                        Nanoseconds(message.lifetime_ns())};
  for (int i = 0; i < message.nodes_size(); ++i) {
    descriptor.replicas.emplace(message.nodes(i), message.replicas(i));
  }
  descriptor.resized_at = message.resized_at();
  descriptor.repaired_at = message.repaired_at();
  return descriptor;
}

absl::StatusOr<std::string> PartitionMachine::Apply(Fiber& fiber, std::string_view command,
                                                    machine::ApplyContext& context) {
  state_.journal.set_is_exporting(state_.is_exporting());
  JournalingTransaction store(context.store(), state_.journal, context.time().ns);
  if (state_.head.index == 0) {
    store.Put(machine::Column::kSystem, kDescriptorKey, EncodeDescriptor(state_.descriptor));
  }
  const Head before = state_.head;
  const uint64_t epoch = state_.descriptor.epoch;
  state_.head.index = context.index();
  state_.head.time = context.time().ns;
  state_.optimistic_locks.Expire(store, state_.head.time - state_.descriptor.lifetime.count());
  internal::Command& parsed = *command_;
  Parse(command, parsed);
  internal::Result result;
  if (parsed.has_part()) {
    const internal::Part& part = parsed.part();
    state_.requests.Note(part.writes().empty() ? part.anchor() : part.writes(0).key());
    RETURN_IF_ERROR(ApplyPart(fiber, state_, store, *parsed.mutable_part(), result));
  } else if (parsed.has_settle()) {
    RETURN_IF_ERROR(ApplySettle(fiber, state_, store, parsed.settle(), result));
  } else if (parsed.has_conclude()) {
    RETURN_IF_ERROR(ApplyConclude(fiber, state_, store, parsed.conclude(), result));
  } else if (parsed.has_sweep()) {
    RETURN_IF_ERROR(ApplySweep(fiber, state_, store, parsed.sweep(), result));
  } else if (parsed.has_expand()) {
    RETURN_IF_ERROR(ApplyExpand(fiber, state_, store, result));
  } else if (parsed.has_transfer()) {
    RETURN_IF_ERROR(ApplyTransferStep(fiber, state_, context.store(), parsed.transfer(), result));
  }
  if (base::AreCostlyChecksOn()) CheckCommandEffect(before, epoch, state_);
  if (command.size() > kReusedCommandBytesMax()) parsed.Clear();
  store.Put(machine::Column::kSystem, kHeadKey, EncodeHead(state_.head));
  return result.SerializeAsString();
}

void PartitionMachine::TellFacts(uint32_t votes_max, internal::Facts& facts) const {
  facts.set_locks(state_.locks.size());
  StoredSpan(state_).CopyTo(*facts.mutable_stored());
  facts.set_time(state_.head.time);
  facts.set_unfinished_votes(state_.votes.unfinished().size());
  facts.set_tombstones(state_.tombstones.committed());
  facts.set_has_unswept(state_.head.changed > state_.head.swept);
  for (const auto& [id, vote] : state_.votes.unfinished()) {
    if (static_cast<uint32_t>(facts.votes_size()) == votes_max) break;
    facts.add_votes(id);
  }
}

absl::StatusOr<std::string> PartitionMachine::Query(Fiber& fiber, std::string_view request,
                                                    const machine::StoreView& view) {
  internal::Query query;
  internal::Answer answer;
  if (!query.ParseFromArray(request.data(), static_cast<int>(request.size()))) query.Clear();
  if (query.has_read()) {
    const internal::Query::Read& read = query.read();
    // A split would not divide the polls of a change feed.
    if (read.changes_after() == 0)
      state_.requests.Note(read.keys().empty() ? read.range().range().begin() : read.keys(0));
    RETURN_IF_ERROR(ReadRows(fiber, state_, view, query.read(), answer));
  } else if (query.has_validate()) {
    RETURN_IF_ERROR(ValidateRange(fiber, state_, view, query.validate(), answer));
  } else if (query.has_swept_bytes()) {
    answer.set_swept_bytes(state_.swept_bytes);
  } else if (query.has_garbage()) {
    RETURN_IF_ERROR(FindGarbage(fiber, view, query.garbage(), answer));
  } else if (query.has_facts()) {
    TellFacts(query.facts(), *answer.mutable_facts());
  } else if (query.has_vote_of()) {
    answer.mutable_result()->set_code(internal::Result::DONE);
    const Vote* vote = state_.votes.Find(query.vote_of());
    if (vote != nullptr) {
      Describe(*vote, *answer.mutable_result());
      answer.mutable_result()->set_key(vote->anchor);
    }
  } else if (query.has_export_page()) {
    RETURN_IF_ERROR(ExportPage(fiber, view, query.export_page(), answer));
  } else if (query.has_written()) {
    RETURN_IF_ERROR(ExportWritten(fiber, state_, view, query.written(), answer));
  } else if (query.has_measure_from()) {
    RETURN_IF_ERROR(
        MeasureRows(fiber, view, state_.descriptor.range, query.measure_from(), answer));
  } else if (query.has_usage()) {
    TellUsage(state_, *answer.mutable_usage());
  }
  return answer.SerializeAsString();
}

absl::StatusOr<PartitionState> PartitionMachine::StateOf(Fiber& fiber,
                                                         const machine::StoreView& view) const {
  PartitionState state;
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kDescriptorKey));
  const std::optional<Descriptor> descriptor = row ? DecodeDescriptor(*row) : first_;
  if (!descriptor) return MalformedRow("descriptor");
  state.descriptor = *descriptor;
  ASSIGN_OR_RETURN(state.head, ReadHead(fiber, view));
  state.loaded_at = state.head.index;
  ASSIGN_OR_RETURN(const auto transfer, view.Get(fiber, machine::Column::kSystem, kTransferKey));
  if (transfer && !state.transfer.ParseFromString(*transfer)) return MalformedRow("transfer");
  const std::unique_ptr<machine::Iterator> rows = view.NewIterator(kOpenRows);
  for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
    RETURN_IF_ERROR(state.LoadOpenRow(rows->key(), rows->value()));
  }
  RETURN_IF_ERROR(rows->status());
  return state;
}

absl::Status PartitionMachine::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(state_, StateOf(fiber, view));
  marks::Sometimes(state_.locks.size() > 0, kMarkLocksLoaded);
  return absl::OkStatus();
}

absl::Status PartitionMachine::CheckInvariants(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const PartitionState state, StateOf(fiber, view));
  return CheckPartition(fiber, state, view);
}

}  // namespace lockstep::ranges
