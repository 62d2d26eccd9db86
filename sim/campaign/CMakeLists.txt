find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)

# Programs that use it link lockstep_mutants_on and lockstep_sim_interpose, too.
lockstep_library(sim_campaign
  SOURCES causality.cc command_line.cc corpus.cc debugger.cc event_form.cc flags.cc guidance.cc hunt.cc investigation.cc mutant_campaign.cc
    seed_pool.cc seed_run.cc simulator.cc tape_facts.cc tape_run.cc test_program.cc trial.cc
  HEADERS causality.h command_line.h corpus.h debugger.h event_form.h flags.h guidance.h hunt.h investigation.h mutant_campaign.h
    seed_pool.h seed_run.h simulator.h tape_facts.h tape_run.h trial.h
  DEPS lockstep_arguments lockstep_base lockstep_health lockstep_sim lockstep_sim_cluster lockstep_sim_report lockstep_sim_shrink
  LIBS Boost::json)

install(FILES test_main.cc DESTINATION lib/cmake/lockstep COMPONENT liblockstep-dev)
