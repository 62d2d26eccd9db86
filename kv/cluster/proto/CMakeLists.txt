lockstep_messages(system_proto admin)
