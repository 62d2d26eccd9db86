# A leader waited at an entry for a member without state, and did not store the earlier entries of its batch.
# So it had no snapshot that the member could take.
tape 2
seed 475
with length short
with signature component model: the group does not serve again
with workload replication
client.turn 3c 0 1
client.turn 3d 0 1
client.turn 46 0 1
client.turn 4f 0 1
client.turn 50 0 1
client.turn 5b 0 1
client.turn 5d 0 1
client.turn 60 0 1
