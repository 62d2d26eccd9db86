# hub machine (end, turn 60)
# found by seed 901362, 10 of 1064 entries, 170 replays
tape 2
seed dc0f2
with hash 592007f1519646ba
with length short
with signature hub machine: wrong number of dead letters
with workload hub-machine
client.turn 0 19 20
client.turn 0 22 23
client.turn 0 26 27
client.turn 0 35 36
client.turn 0 47 48
client.turn 0 48 49
client.turn 0 51 52
client.turn 0 52 53
client.turn 0 55 56
client.turn 0 57 58
