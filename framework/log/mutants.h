// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_FRAMEWORK_LOG_MUTANTS_H_
#define LOCKSTEP_FRAMEWORK_LOG_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A damaged batch ends the log, silently.
inline constexpr Id kM22DamageTakenForTornTail{22};
// A failed data sync is retried and believed.
inline constexpr Id kM23SyncFailureRetried{23};
// New log segment without a directory sync.
inline constexpr Id kM24SegmentDirectoryNotSynced{24};
// Log recovery goes on past a bad record.
inline constexpr Id kM25ReplayPastGap{25};
// A batch is read past its body's checksum.
inline constexpr Id kM26BodyChecksumIgnored{26};
// Term forgotten when the log is empty.
inline constexpr Id kM27TermBackwardAfterSnapshot{27};
// A batch without space counts as durable.
inline constexpr Id kM97NoSpaceAcknowledged{97};
// What a data sync found no space for is written again to the same place.
inline constexpr Id kM271WrittenAgainInPlace{271};
// Every start seals with the same nonces.
inline constexpr Id kM121NonceUsedTwice{121};
// A ballot is written once, whatever rots.
inline constexpr Id kM242BallotToldOnce{242};
// A follower is sent what a later leader has replaced.
inline constexpr Id kM260ReplacedEntriesRead{260};
// The next batch is written behind the zeros that make a file grow ahead.
inline constexpr Id kM422ZerosTakenForBatch{422};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_FRAMEWORK_LOG_MUTANTS_H_
