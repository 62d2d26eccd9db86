#!/usr/bin/env bash
# ci/cluster.sh BUILD [--build-simulator] [--nodes N] [--data DIR] [--base-port P]: runs a cluster on loopback until
# Ctrl-C. `./dev up` calls it as soon as a program that can serve is built, and it builds the others meanwhile.
set -euo pipefail
BUILD=$1; shift
builds_simulator=false
if [ "${1:-}" = --build-simulator ]; then builds_simulator=true; shift; fi
NODES=3 DATA=$PWD/data BASE=2379
die() { printf 'cluster: %s\n' "$*" >&2; exit 1; }
number() { [[ $2 =~ ^[0-9]+$ ]] || die "$1 needs a number, not '$2'"; }
while [ $# -gt 0 ]; do
  [ $# -ge 2 ] || die "$1 needs a value (or is unknown)"
  case $1 in
    --nodes) number "$1" "$2"; NODES=$2 ;;
    --data) DATA=$2 ;;
    --base-port) number "$1" "$2"; BASE=$2 ;;
    *) die "unknown option '$1'; known are --nodes, --data and --base-port" ;;
  esac
  shift 2
done
[ "$NODES" -ge 1 ] && [ "$NODES" -le 9 ] || die "--nodes must be 1 to 9"
[ "$BASE" -ge 1 ] && [ $((BASE + 10 * NODES)) -le 65535 ] || die "--base-port $BASE leaves no room for $NODES nodes"

client_port() { echo $((BASE + 10 * ($1 - 1))); }
peer_port() { echo $((BASE + 10 * ($1 - 1) + 1)); }
taken() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

cluster="" endpoints=""
for i in $(seq "$NODES"); do
  for port in $(client_port "$i") $(peer_port "$i"); do
    ! taken "$port" || die "port $port is taken: stop what listens there, or choose --base-port"
  done
  cluster+="${cluster:+,}n$i=http://127.0.0.1:$(peer_port "$i")"
  endpoints+="${endpoints:+,}127.0.0.1:$(client_port "$i")"
done
mkdir -p "$DATA" || die "cannot create $DATA"

server=$BUILD/bin/lockstep
[ -x "$server" ] || server=$BUILD/early/lockstep

pids=() builder=
stop() {
  trap - INT TERM EXIT
  printf '\ncluster: stopping\n' >&2
  for pid in "${pids[@]}" $builder; do kill -TERM "$pid" 2>/dev/null || true; done
  wait
  exit "${1:-0}"
}
trap 'stop 0' INT TERM
trap 'stop 1' EXIT

for i in $(seq "$NODES"); do
  client=http://127.0.0.1:$(client_port "$i")
  peer=http://127.0.0.1:$(peer_port "$i")
  # In a session of its own, so that Ctrl-C reaches this script only, which stops them in order.
  setsid "$server" serve --name "n$i" --data-dir "$DATA/n$i" \
    --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" \
    --initial-cluster "$cluster" --initial-cluster-token "lockstep-dev" \
    >"$DATA/n$i.log" 2>&1 &
  pids+=($!)
done

failed() {
  for i in $(seq "$NODES"); do
    kill -0 "${pids[$((i - 1))]}" 2>/dev/null && continue
    printf 'cluster: node n%s stopped; the end of %s:\n' "$i" "$DATA/n$i.log" >&2
    tail -n 5 "$DATA/n$i.log" >&2
    return 0
  done
  return 1
}

has_leader() {
  if [ -x "$BUILD/bin/lockstep" ]; then
    "$BUILD/bin/lockstep" status --endpoints "$endpoints" --quiet
  else
    (exec 3<>"/dev/tcp/127.0.0.1/$BASE" && printf 'GET /health HTTP/1.0\r\n\r\n' >&3 && read -r -t 5 _ code _ <&3 && [ "$code" = 200 ])
  fi
}

# In the background, because bash runs no trap until a foreground command has ended.
build_meanwhile() {
  local status=0
  flock --no-fork "$BUILD" nice ninja -C "$BUILD" -j "${LOCKSTEP_JOBS:-$(nproc)}" "$1" >&2 &
  builder=$!
  wait "$builder" || status=$?
  builder=
  return $status
}

for _ in $(seq 100); do
  is_led=false
  if has_leader >/dev/null 2>&1; then is_led=true; fi
  # A node with data ignores --initial-cluster, so new nodes beside it would form a second cluster.
  if grep -qs 'serve.flags_ignored.*--initial-cluster' "$DATA/n1.log"; then
    die "$DATA/n1 belongs to a cluster with other --nodes or another --base-port: use those, or choose another --data"
  fi
  if $is_led; then break; fi
  if failed; then stop 1; fi
  sleep 0.1
done
if [ ! -x "$BUILD/bin/lockstep" ]; then
  if $is_led; then printf '\nThe nodes serve etcd clients at %s.\n' "$endpoints"; fi
  echo "Building the lockstep command."
  build_meanwhile lockstep || die "the build of lockstep failed"
fi
"$BUILD/bin/lockstep" status --endpoints "$endpoints" || die "the cluster has no leader after 10 s; see $DATA/n*.log"

cat <<TEXT

Lockstep runs: $NODES node(s), data in $DATA, logs in $DATA/n*.log

  ETCDCTL_API=3 etcdctl --endpoints=127.0.0.1:$(client_port 1) put greeting hello
  $BUILD/bin/lockstep get greeting --endpoints 127.0.0.1:$(client_port 1)
  $BUILD/bin/lockstep status --endpoints $endpoints
  $BUILD/bin/lockstep sim --seeds 200 --short

Ctrl-C stops it.
TEXT
if $builds_simulator; then
  echo "Building the simulator, which the last example needs."
  if build_meanwhile lockstep-sim; then echo "The simulator is ready."; else echo "cluster: the build failed; the nodes go on" >&2; fi
fi
# If a node dies (killed by hand, say) the others go on; the cluster ends with the last one.
while :; do
  alive=0
  for pid in "${pids[@]}"; do kill -0 "$pid" 2>/dev/null && alive=$((alive + 1)); done
  [ "$alive" -gt 0 ] || { echo "cluster: every node has stopped; see $DATA/n*.log" >&2; stop 1; }
  sleep 1 & wait $! || true
done
