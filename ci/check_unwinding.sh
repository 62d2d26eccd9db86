#!/usr/bin/env bash
# ci/check_unwinding.sh PROGRAM...: fails if two entries of a program's unwind index start at one
# address. An exception that passes there aborts the program (docs/decisions/0050).
set -euo pipefail
index=$(mktemp)
trap 'rm -f "$index"' EXIT
for program in "$@"; do
  objcopy -O binary --only-section=.eh_frame_hdr "$program" "$index"
  # A header of 12 bytes precedes the sorted pairs of code address and entry address.
  shared=$(od -An -v -j12 -w8 -t d4 "$index" | awk '{print $1}' | uniq -d | wc -l)
  if [ "$shared" -ne 0 ]; then
    echo "$program: $shared addresses have two unwind entries. Link it with gold or GNU ld."
    exit 1
  fi
done
