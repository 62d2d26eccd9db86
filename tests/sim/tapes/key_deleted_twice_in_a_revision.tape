# conformance (kv-machine 1, machine_queries.cc:229)
# found by seed 103004533, 4 of 1978 entries, 96 replays
tape 2
seed 623b975
with hash 0e844ac5f363fb41
with length short
with signature conformance: expected
with workload all
client.turn 5f5ba9d9e5c67feb 0 1
client.step 13c513b98552cfa4 0 771
client.step 793e3809454bb954 0 771
client.step 748ed65bcdcd5e17 0 2215
