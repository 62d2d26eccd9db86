# The toolchain and libraries from conda-forge, for systems without apt (docs/platforms.md).
name: lockstep
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx_linux-64 =16
  - sysroot_linux-64 =2.28
  - cmake >=4.4
  - ninja
  - nodejs >=26
  - pkg-config
  - python >=3.10
  # For ci/install_conda_extras.sh
  - curl
  - make
  - perl
  # The newest version that is reviewed (docs/decisions/0085).
  - rocksdb =11.8
  - capnproto
  - cli11
  - jemalloc
  - libabseil
  - libboost-devel
  - libbson =1
  - libnghttp2
  - libprotobuf
  - libsqlite
  - libutf8proc
  - libxcrypt
  - openssl =3
  - re2
  - tzdata
  - xxhash
  - yaml-cpp
  - zlib
