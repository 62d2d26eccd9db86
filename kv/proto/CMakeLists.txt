# etcd's messages.
lockstep_messages(kv_proto auth election hash_checks health kv lease_commands lock revisions rpc standby)
