# Set the repository variable LOCKSTEP_PACKAGES to the URL of a tar archive with the files
# liblockstep-dev_*.deb and liblockstep-docs1_*.deb that `./dev package` builds.
name: test
on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * *"
jobs:
  test:
    runs-on: ubuntu-latest
    container: debian:12
    steps:
      - name: Install git, so that the checkout has a history
        run: apt-get update && apt-get install -y bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install Lockstep, gcc and CMake
        env:
          PACKAGES: ${{ vars.LOCKSTEP_PACKAGES }}
        run: |
          : "${PACKAGES:?set the repository variable LOCKSTEP_PACKAGES}"
          apt-get install -y curl libgtest-dev ninja-build
          curl -fsSL "$PACKAGES" -o /tmp/packages.tar && tar -xf /tmp/packages.tar -C /tmp
          apt-get install -y /tmp/liblockstep-dev_*.deb /tmp/liblockstep-docs1_*.deb
          /usr/share/lockstep/toolchain.sh /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"
      - name: Build, and run the fixed seeds
        run: cmake -B build -G Ninja && cmake --build build && ctest --test-dir build --output-on-failure
      - name: Check that this build can take over the data of the one before
        env:
          BEFORE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: |
          if git -c safe.directory='*' show "${BEFORE:-HEAD}:./counter.manifest" >before.manifest; then
            build/counter --check-deploy before.manifest
          else
            build/counter --check-deploy counter.manifest
          fi
          build/counter --print-manifest | diff counter.manifest - ||
            { echo "run build/counter --print-manifest >counter.manifest, and commit that file"; exit 1; }
      - name: Run seeds that no earlier run has tried
        run: build/counter_test --seed "$((GITHUB_RUN_NUMBER * 1000))" --seeds 1000 --double 5
      - name: Keep the tapes and timelines of failures
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failures
          path: "**/failures/"
