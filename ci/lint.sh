#!/usr/bin/env bash
# ci/lint.sh BUILD [--recent | FILE...]: the usual linters over files that are new since 3847626, or over the given ones: clang-tidy
# (.clang-tidy), shellcheck, flake8, mypy for Python outside of tests/, ESLint (ci/eslint) and tsc. BUILD holds compile_commands.json.
# Files from before are exempt, also if they were moved. Skipped (77) where git does not know that commit.
# With --recent, clang-tidy reads only the sources that differ from the upstream branch, or else from the previous commit.
# In CI, whose clone equals its upstream, it reads those that changed in the 12 hours up to the last commit.
# LOCKSTEP_TIDY=off leaves clang-tidy out.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2
build=${1:?usage: ci/lint.sh BUILD [--recent | FILE...]}
shift
since=3847626
recent=
if [ "${1:-}" = --recent ]; then
  shift
  recent=$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD~)
  if [ -n "${CI:-}" ]; then
    recent=$(git rev-list -1 --first-parent --min-age=$(($(git log -1 --format=%ct) - 12 * 3600)) HEAD)
    : "${recent:=$since}"
  fi
fi

# Follows moves commit by commit: one diff loses a file that was both rewritten and moved.
old_files() {
  {
    git ls-tree -r --name-only "$since"
    git log --reverse --topo-order --format= -M --diff-filter=R --name-status "$since..HEAD"
    git diff -M --diff-filter=R --name-status HEAD
  } | awk -F '\t' 'NF == 1 || $2 in old { old[$NF]; print $NF }'
}

if [ $# -gt 0 ]; then
  files=("$@")
else
  git cat-file -e "$since^{commit}" 2>/dev/null || { echo "lint: commit $since is not in this clone: skipped"; exit 77; }
  # Compared with the working tree, so that it can be asked before a commit.
  mapfile -t files < <({ git diff -M --diff-filter=A --name-only "$since"; git ls-files -o --exclude-standard; } |
    sort -u | grep -vxFf <(old_files))
fi

cc=() headers=() shell=() python=() typed=() scripts=()
for file in "${files[@]}"; do
  [ -f "$file" ] || continue
  case $file in
    *.cc) grep -qxF "$file" ci/lint_exempt.txt || cc+=("$file") ;;
    *.h) headers+=("$file") ;;
    *.sh) shell+=("$file") ;;
    *.js|*.[cm]js|*.ts|*.tsx|*.[cm]ts) scripts+=("$file") ;;
    *.py) python+=("$file"); [[ $file == tests/* ]] || typed+=("$file") ;;
    *) if [[ $file != *.* ]] && head -c 64 "$file" | grep -aq '^#!.*\(bash\|/sh\)'; then shell+=("$file"); fi ;;
  esac
done
if [ -n "$recent" ]; then
  mapfile -t cc < <({ git diff --name-only "$recent"; git ls-files -o --exclude-standard; } | sed 's/\.h$/.cc/' |
    sort -u | grep -xFf <(printf '%s\n' "${cc[@]}"))
fi
if [ "${LOCKSTEP_TIDY:-}" = off ]; then
  echo "skipped: clang-tidy, for which CI has no time after a long build (LOCKSTEP_TIDY=off)"
  cc=()
fi
echo "lint: ${#cc[@]} sources, ${#headers[@]} headers, ${#shell[@]} shell scripts, ${#python[@]} Python files, ${#scripts[@]} JavaScript and TypeScript files"

failed=0
if [ ${#cc[@]} -gt 0 ]; then
  filter=$(IFS='|'; echo "${headers[*]:-no-header}")
  ci/tidy_sources.py "$build" "/(${filter//./\\.})\$" "${cc[@]}" || failed=1
fi
[ ${#shell[@]} -eq 0 ] || shellcheck "${shell[@]}" || failed=1
[ ${#python[@]} -eq 0 ] || flake8 --max-line-length 140 "${python[@]}" || failed=1
[ ${#typed[@]} -eq 0 ] || MYPYPATH=bindings:bindings/python mypy --disallow-untyped-defs --ignore-missing-imports --no-error-summary "${typed[@]}" || failed=1
if [ ${#scripts[@]} -gt 0 ]; then
  modules=$(ci/npm_install.sh ci/eslint/package.json "$build/npm-eslint") || exit 1
  NODE_PATH=$modules "$modules/.bin/eslint" --config ci/eslint/eslint.config.cjs --max-warnings 0 "${scripts[@]}" || failed=1
fi
if [[ ${scripts[*]} == *bindings/node/* ]]; then
  modules=$(ci/npm_install.sh package.json "$build/npm-binding") || exit 1
  frameworks=$(ci/npm_install.sh tests/bindings/frameworks/package.json "$build/npm-frameworks") || exit 1
  ci/tsc.sh bindings/node "$modules" "$frameworks" --noEmit || failed=1
fi
if [[ ${scripts[*]} == *bindings/client/node/* ]]; then
  modules=$(ci/npm_install.sh package.json "$build/npm-binding") || exit 1
  ci/tsc.sh bindings/client/node "$modules" --noEmit || failed=1
fi
if [[ ${scripts[*]} == *cli/console/web/* ]]; then
  modules=$(ci/npm_install.sh package.json "$build/npm-binding") || exit 1
  console=$(ci/npm_install.sh cli/console/web/package.json "$build/cli/console/npm") || exit 1
  ci/tsc.sh cli/console/web "$modules" "$console" || failed=1
fi
exit $failed
