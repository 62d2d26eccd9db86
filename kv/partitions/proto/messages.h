// The names of the generated messages, for headers. Sources include the .pb.h files.
#ifndef LOCKSTEP_KV_PARTITIONS_PROTO_MESSAGES_H_
#define LOCKSTEP_KV_PARTITIONS_PROTO_MESSAGES_H_

namespace lockstep::ranges {

namespace v1 {
class BeginResponse;
class ChangesRequest;
class ChangesResponse;
class CommitRequest;
class CommitResponse;
class KeyRange;
class OutcomeRequest;
class OutcomeResponse;
class RangeRead;
class RangeRows;
class ReadRequest;
class ReadResponse;
class Write;
}  // namespace v1

namespace internal {
class Answer;
class Command;
class Conclude;
class Facts;
class Part;
class Query;
class Query_Garbage;
class Query_Read;
class Query_Validate;
class Query_Export;
class Query_Written;
class ReplicaDescription;
class ReplicaRequest;
class Result;
class Settle;
class Sweep;
class TransferStep;
}  // namespace internal

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_PROTO_MESSAGES_H_
