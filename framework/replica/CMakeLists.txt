lockstep_library(replica
  SOURCES applier.cc build_check.cc build_check_absence.cc build_check_probation.cc build_claims.cc build_report.cc client_sessions.cc effect_runner.cc keyed_results.cc late_registration.cc leader_calls.cc log_backlog.cc log_feed.cc proposals.cc reads.cc reconfiguration.cc replica.cc
          version_agreement.cc replica_ids.cc replica_leadership.cc replica_stamps.cc row_segments.cc snapshot_store.cc stamping.cc
          store_space.cc write_window.cc majority_clock.cc replica_time.cc time_jumps.cc
          journal_end.cc outcome_journal.cc outcome_records.cc postponement.cc promotion_check.cc refusal_notice.cc replay_check.cc
          apply_failure.cc crash_report.cc digesting_transaction.cc divergence_check.cc entry_digest.cc hash_comparison.cc hash_history.cc
          divergence_alarm.cc divergence_alarm_rows.cc proposal_tracker.cc dormancy.cc founding.cc term_history.cc well_formed.cc
          crash_file.cc crashed_queries.cc entry_decision.cc entry_hold.cc held_entry.cc skipped_entries.cc
          logged_commands.cc state_gap.cc
  HEADERS appended_requests.h applier.h build_check.h build_claims.h build_report.h group_build.h client_sessions.h effect_runner.h entry_digest.h keyed_results.h late_registration.h leader_calls.h leader_office.h log_backlog.h log_feed.h marks.h mutants.h observer.h
          proposals.h reads.h reconfiguration.h refusals.h replica.h replica_ids.h row_segments.h snapshot_store.h stamping.h store_space.h round_pacing.h write_window.h window_observer.h
          journal_end.h outcome_journal.h outcome_records.h postponement.h promotion_check.h refusal_notice.h replay_check.h
          apply_failure.h crash_report.h digesting_transaction.h divergence_check.h hash_comparison.h hash_history.h
          premise_observer.h proposal_tracker.h placement.h majority_clock.h time_jumps.h divergence_alarm.h dormancy.h founding.h malformed_row.h term_history.h well_formed.h version_agreement.h
          crash_file.h watched_call.h crashed_queries.h entry_decision.h entry_hold.h held_entry.h skipped_entries.h
          logged_commands.h mirror.h same_program.h state_gap.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_machine lockstep_raft lockstep_wire lockstep_log
          lockstep_members
  LIBS absl::status absl::statusor absl::strings absl::str_format absl::cleanup absl::flat_hash_map absl::inlined_vector absl::span)
