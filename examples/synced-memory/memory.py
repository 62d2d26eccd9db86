"""Remembers across restarts, syncs two directories through a hub, and recalls with reasons.

  LOCKSTEP_HUB=URL LOCKSTEP_TOKEN=TOKEN python3 memory.py QUESTION [FACT]...
"""

import os
import sys

from lockstep_docs import Store

if len(sys.argv) < 2 or not {"LOCKSTEP_HUB", "LOCKSTEP_TOKEN"} <= os.environ.keys():
    sys.exit(__doc__)
question, *facts = sys.argv[1:]
hub, token = os.environ["LOCKSTEP_HUB"], os.environ["LOCKSTEP_TOKEN"]

with Store("laptop") as laptop:
    memory = laptop.memory(user="ann")
    print(f"The laptop has {memory.summary()['count']} memories from earlier runs.")
    for fact in facts:
        for other in memory.remember(fact)["related"]:
            print(f"'{fact}' {other['type']} '{other['text']}'")
    laptop.sync(hub, token, tenant="acme")

with Store("phone") as phone:
    phone.sync(hub, token, tenant="acme")
    for result in phone.memory(user="ann").recall(question, limit=3, max_chars=500):
        print(f"The phone recalls: {result['text']}\n  score {result['score']:.2f}: {result['why']}")
