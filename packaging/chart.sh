#!/usr/bin/env bash
# packaging/chart.sh OUT: makes the Helm chart OUT/lockstep-chart-VERSION.tgz, with the manual's alerts. Needs no Helm.
set -euo pipefail
out=${1:?usage: packaging/chart.sh OUT}
charts=$(dirname "${BASH_SOURCE[0]}")/helm
version=$(sed -n 's/^version: //p' "$charts/lockstep/Chart.yaml")
mkdir -p "$out"
rm -f "$out"/lockstep-chart-*.tgz
tar --sort=name --owner=0 --group=0 --mode=u=rwX,go=rX --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" \
  --transform='s,^alerts.yml$,lockstep/files/&,' \
  -czf "$out/lockstep-chart-$version.tgz" -C "$charts" lockstep -C ../../docs/operations alerts.yml
