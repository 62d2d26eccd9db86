# component model (store, step 258)
# found by seed 500088, 8 of 267 entries, 19 replays
tape 2
seed 7a178
with hash 1ae93142d83b48fd
with signature component model: a restart
with workload replication
client.turn f5 0 1
client.turn f6 0 1
client.turn f9 0 1
client.turn fa 0 1
client.turn ff 0 1
client.turn 100 0 1
client.turn 101 0 1
client.turn 102 0 1
