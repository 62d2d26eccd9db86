# service model (desk, turn 19)
# found by seed 342, 20 of 722 entries, 195 replays
tape 2
seed 156
with hash a21ba588dd35c08d
with length short
with signature service model: wrong version after FAILED_PRECONDITION
with workload service-api
limit.service.rows_per_pause 0 0 4
client.turn 0 0 1
client.turn 0 1 2
client.turn 0 2 3
client.turn 0 3 4
client.turn 0 4 5
client.turn 0 5 6
client.turn 0 6 7
client.turn 0 7 8
client.turn 0 8 9
client.turn 0 9 10
client.turn 0 10 11
client.turn 0 11 12
client.turn 0 12 13
client.turn 0 13 14
client.turn 0 14 15
client.turn 0 15 16
client.turn 0 16 17
client.turn 0 17 18
client.turn 0 18 19
