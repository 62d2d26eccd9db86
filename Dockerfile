# The image of packaging/image.sh, built from source: docker build -t lockstep:0.6.0 .
FROM debian:12 AS build
# `./dev install` uses it to put gcc, CMake and Node into build/toolchain.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
ENV PATH=/src/build/toolchain/bin:$PATH
WORKDIR /src
COPY dev ./
COPY ci ci
RUN ./dev install --up
COPY . .
RUN cmake -S . -B build -G Ninja -DLOCKSTEP_DEVELOPER=OFF -DLOCKSTEP_UNITY=ON \
 && ninja -C build -j "$(nproc)" lockstep \
 && packaging/image_root.sh build /image

FROM scratch
COPY --from=build /image /
LABEL org.opencontainers.image.title=lockstep org.opencontainers.image.version=0.6.0
ENV PATH=/usr/local/bin
WORKDIR /var/lib/lockstep
EXPOSE 2379/tcp 2380/tcp
CMD ["lockstep", "serve"]
