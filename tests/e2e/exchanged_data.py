#!/usr/bin/env python3
"""One build opens the data that another has written with other versions of RocksDB and the other libraries.

  exchanged_data.py BUILD --write FOLDER
  exchanged_data.py BUILD --read FOLDER
"""

import os
import sys

import released_data
from support import Tools, main

if __name__ == "__main__":
    if len(sys.argv) != 4 or sys.argv[2] not in ("--write", "--read"):
        sys.exit(__doc__)
    released_data.ARCHIVES = os.path.abspath(sys.argv.pop())
    if sys.argv.pop() == "--write":
        released_data.MADE = ["kv-format-5", "kv-format-6"]
        released_data.make(Tools(os.path.abspath(sys.argv[1])), "exchanged")
    elif not os.path.exists(os.path.join(released_data.ARCHIVES, "exchanged.tar.xz")):
        sys.exit(released_data.ARCHIVES + " has no data; run --write first")
    else:
        main([released_data.nodes_open_their_data, released_data.stores_open_their_data, released_data.hub_and_store_sync_on])
