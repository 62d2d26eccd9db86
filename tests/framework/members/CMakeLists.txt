lockstep_test(members_test
  SOURCES agreement_test.cc envelope_test.cc member_book_test.cc member_change_test.cc
  DEPS lockstep_members lockstep_store MUTANTS)
