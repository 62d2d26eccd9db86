# component model (groups, step 60)
# found by seed 1498, 18 of 65 entries, 77 replays
tape 2
seed 5da
with hash 00649522494788ca
with signature component model: index # is # and then #
with workload replication
profile.on 62 0 1
profile.rate 62 0 22
limit.log.batch_bytes 0 0 18
limit.digest.sorted_writes 0 0 4
client.turn 5 0 1
client.turn b 0 1
limit.replica.freed_entries_step 0 0 1
client.turn c 0 1
client.turn d 0 1
client.turn e 0 1
client.turn 10 0 1
client.turn 11 0 1
client.turn 14 0 1
client.turn 15 0 1
client.turn 1e 0 1
client.turn 24 0 1
client.turn 25 0 1
client.turn 35 0 1
