#!/usr/bin/env bash
# ci/toolchain.sh FOLDER: if gcc, CMake or Node on the PATH is missing or too old, installs it from conda-forge and puts its commands
# into FOLDER/bin. Add that folder to the front of the PATH, as `./dev` does. This gcc uses the system's headers and libraries.
set -euo pipefail
folder=$(realpath -m "${1:?usage: ci/toolchain.sh FOLDER}")
cd "$(dirname "${BASH_SOURCE[0]}")"
export PATH=$folder/bin:$PATH
gcc=16 cmake=4.4 node=26

# is_at_least VERSION COMMAND...: whether the first number that the command prints is that version or later.
is_at_least() {
  [[ $("${@:2}" 2>/dev/null) =~ [0-9][0-9.]* ]] && printf '%s\n' "$1" "${BASH_REMATCH[0]}" | sort --check=quiet --version-sort
}

# Each tool gets an environment of its own, because gcc would link the libraries of the others in place of the system's.
fetch() {
  local name=$1 version=$2 package=$3
  echo "installing $name $version from conda-forge into $folder" >&2
  ./fetch_conda.sh "$folder/$name" "$package=$version" || {
    echo "Lockstep needs $name $version or later. Put it on the PATH, or install micromamba: see docs/platforms.md" >&2
    exit 1
  }
  mkdir -p "$folder/bin"
}

install_gcc() {
  local machine name runtime
  machine=$(uname -m)
  fetch gcc $gcc "gxx_impl_linux-${machine#x86_}"
  # It came with binutils, and would hide the system's from the linker.
  rm -f "$folder/gcc/lib/libzstd.so"
  runtime=$(echo "$folder"/gcc/lib/gcc/*/$gcc.*)
  for name in gcc cc g++ c++; do
    # The run path finds this gcc's libstdc++, which is newer than the system's.
    printf '#!/usr/bin/env bash\nexec %q --sysroot=/ -B%q -idirafter %q -Wl,-rpath,%q "$@"\n' "$folder/gcc/bin/$machine-conda-linux-gnu-$name" \
      "/usr/lib/$machine-linux-gnu" "/usr/include/$machine-linux-gnu" "$runtime" >"$folder/bin/$name"
    chmod +x "$folder/bin/$name"
  done
}

is_at_least $gcc c++ -dumpversion || install_gcc
if ! is_at_least $cmake cmake --version; then
  fetch cmake $cmake cmake
  ln -sf ../cmake/bin/{cmake,ctest} "$folder/bin"
fi
if ! is_at_least $node node --version || ! command -v npm >/dev/null; then
  fetch node $node nodejs
  ln -sf ../node/bin/{node,npm,npx} "$folder/bin"
fi
