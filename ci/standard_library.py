"""Tells clang's tools where the standard library of gcc is. They look only below /usr, where it may be older."""

import functools
import os
import subprocess


@functools.cache
def library_option() -> str:
    libgcc = subprocess.run(["g++", "-print-libgcc-file-name"], capture_output=True, text=True, check=True).stdout.strip()
    return "--gcc-install-dir=" + os.path.dirname(libgcc)
