/* Commit offers and direct reads (docs/protocol.md, "One round trip"). check.sh runs this model.
 *
 * Node 0 leads term 1, has committed its no-op, and replicates one more entry. Node 1 may win term 2
 * and write there. One read begins at any time on any node. A message that was sent stays set, so
 * it arrives late, often or never. Nodes crash, and one may lose its log and abstain.
 * The voters are fixed, because a leader takes neither shortcut while they change.
 *
 * -DN=3 sets the number of voters. Each -DWRONG_...=1 breaks one rule, and must fail.
 */
#define ABSENT 0
#define WRITING 1
#define DURABLE 2
#define NOBODY 255
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define IS_QUORUM(set) (2 * (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4)) > N)
#define IN_TERM_1(n) (!HAS(in_term_2, n))

byte entry[N];
bool leads = true;
/* Sets of nodes. */
byte in_term_2, votes, abstaining, acknowledged, offered, holds_offer, committed, in_ceiling;
bool candidate_has_entry;
/* What clients may have seen. */
bool entry_answered, term_2_answered;

byte reader = NOBODY, confirmed, may_have_committed;
bool is_direct, needs_entry, needs_term_2, has_index, index_covers_entry;

inline Commit() {
  committed = committed | BIT(me);
  in_ceiling = in_ceiling | BIT(me);
  entry_answered = true
}

inline LeaveRole() {
  holds_offer = holds_offer & ~BIT(me);
  leads = leads && me != 0
}

inline Restart() {
  LeaveRole();
  entry[me] = (entry[me] == DURABLE -> DURABLE : ABSENT);
  committed = committed & ~BIT(me);
  in_ceiling = in_ceiling & ~BIT(me);
  in_ceiling = in_ceiling | (entry[me] == DURABLE && !WRONG_CEILING_AFTER_RESTART -> BIT(me) : 0)
}

inline BeginRead(direct) {
  reader = me;
  is_direct = direct;
  confirmed = BIT(me);
  needs_entry = entry_answered;
  needs_term_2 = term_2_answered
}

proctype Node(byte me) {
end:
  do
  /* Replication */
  :: d_step { me != 0 && IN_TERM_1(me) && entry[me] == ABSENT -> entry[me] = WRITING }
  :: d_step { entry[me] == WRITING -> entry[me] = DURABLE }
  :: d_step { leads && IN_TERM_1(me) && entry[me] == DURABLE -> acknowledged = acknowledged | BIT(me) }
  :: d_step { me == 0 && leads && IS_QUORUM(acknowledged) -> Commit() }
  :: d_step { me != 0 && leads && (entry[0] == DURABLE || WRONG_OFFER_BEFORE_FSYNC) &&
              (IS_QUORUM(BIT(0) | BIT(me)) || WRONG_OFFER_WITHOUT_QUORUM) -> offered = offered | BIT(me) }
  :: d_step { HAS(offered, me) && IN_TERM_1(me) && entry[me] != ABSENT && !HAS(abstaining, me) ->
              holds_offer = holds_offer | BIT(me) }
  :: d_step { HAS(holds_offer, me) && (entry[me] == DURABLE || WRONG_COMMIT_BEFORE_FSYNC) -> Commit() }

  /* Faults. With more voters they make too many states. */
  :: d_step { N <= 3 -> Restart() }
  :: d_step { N <= 3 && abstaining == 0 -> abstaining = BIT(me); entry[me] = ABSENT; Restart() }

  /* Term 2. A vote leaves only after all earlier writes are durable. */
  :: d_step { me == 1 && votes == 0 && !HAS(abstaining, me) && entry[me] != WRITING ->
              votes = BIT(me); in_term_2 = BIT(me); candidate_has_entry = entry[me] == DURABLE; LeaveRole() }
  :: d_step { votes != 0 && !HAS(abstaining, me) && (candidate_has_entry || entry[me] == ABSENT) ->
              votes = votes | BIT(me); in_term_2 = in_term_2 | BIT(me); LeaveRole() }
  :: d_step { me == 1 && IS_QUORUM(votes) -> term_2_answered = true; assert(candidate_has_entry || !entry_answered) }

  /* Any read: a node confirms term 1. Its reply to a heartbeat also has its commit ceiling. */
  :: d_step { reader != NOBODY && me != 0 && IN_TERM_1(me) && !HAS(confirmed, me) ->
              confirmed = confirmed | BIT(me);
              if
              :: !HAS(in_ceiling, me) && (!HAS(abstaining, me) || WRONG_CEILING_AFTER_REPAIR) ->
                 may_have_committed = may_have_committed & ~BIT(me)
              :: else
              fi }

  /* The leader's round of heartbeats */
  :: d_step { me == 0 && leads && reader == NOBODY ->
              BeginRead(false);
              index_covers_entry = HAS(committed, 0);
              may_have_committed = (WRONG_ROUND_IGNORES_OFFERS -> 0 : offered) }
  :: d_step { me == 0 && leads && reader == 0 && IS_QUORUM(confirmed) ->
              assert(!needs_term_2 && (!needs_entry || index_covers_entry || may_have_committed != 0)) }

  /* A direct read */
  :: d_step { me != 0 && IN_TERM_1(me) && reader == NOBODY -> BeginRead(true) }
  :: d_step { me == 0 && leads && is_direct && !has_index ->
              has_index = true;
              confirmed = confirmed | BIT(0);
              index_covers_entry = HAS(committed, 0) || (offered != 0 && !WRONG_DIRECT_IGNORES_OFFERS) }
  :: d_step { me == reader && has_index && (IS_QUORUM(confirmed) || WRONG_DIRECT_WITHOUT_QUORUM) ->
              assert(!needs_term_2 && (!needs_entry || index_covers_entry)) }
  od
}

init {
  byte node;
  atomic {
    entry[0] = WRITING;
    for (node : 0 .. N - 1) { run Node(node) }
  }
}
