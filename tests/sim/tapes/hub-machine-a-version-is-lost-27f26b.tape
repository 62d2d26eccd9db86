# hub machine (retention, turn 27)
# found by seed 3911000000937, 11 of 33 entries, 170 replays
tape 2
seed 38e99c409a9
with hash 9d9b5e9fed02bc3a
with length short
with signature hub machine: a version is lost
with workload all
client.turn 0 7 8
limit.hub.spare_versions 0 0 1
client.turn 0 8 9
client.turn 0 19 20
client.turn 0 20 21
client.turn 0 21 22
client.turn 0 22 23
client.turn 0 23 24
client.turn 0 24 25
client.turn 0 25 26
client.turn 0 26 27
