# component model (groups, step 29)
# found by seed 14079, 5 of 37 entries, 70 replays
tape 2
seed 36ff
with hash f070bd8585dcf1ca
with signature component model: index # is # and then #
with workload replication
client.turn 15 0 1
client.turn 16 0 1
client.turn 18 0 1
client.turn 19 0 1
client.turn 1d 0 1
