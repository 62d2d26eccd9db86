# component model (groups, step 180)
# found by seed 9100002650, 8 of 185 entries, 127 replays
tape 2
seed 21e67055a
with hash d807177b66bfb05e
with length short
with signature component model: the group does not serve again
with workload all
client.turn 78 0 1
client.turn 85 0 1
client.turn 93 0 1
client.turn 95 0 1
client.turn 96 0 1
client.turn 97 0 1
client.turn 98 0 1
client.turn 9b 0 1
