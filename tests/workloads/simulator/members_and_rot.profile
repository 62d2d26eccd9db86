# Members change while any disk rots: the cluster may stop, and must not lie.
base membership
beyond_budget 100% 1 1 0
damage_every_ns 100% 3s 30s 0
kill_every_ns 100% 2s 10s 0
down_ns 100% 10ms 1s 500ms
compaction_ns 100% 20ms 200ms 100ms
