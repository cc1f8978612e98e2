# lockrun's image, which is also the init container of examples/kubernetes/component. Build it at the top of a clone:
#
#     docker build -f packaging/Dockerfile -t registry.example/platform/lockrun:1.0 .
#
# Add --platform linux/amd64 or --platform linux/arm64 if your nodes have another architecture than this machine.

# This stage runs on the image's own architecture, so it needs no cross compiler. musl makes the program static.
FROM docker.io/library/golang:1.26-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools
WORKDIR /src
COPY Makefile go.mod go.sum *.go ./
COPY backends backends
COPY internal internal
COPY lease lease
RUN make build

# Root certificates are for TLS to a store, and time zones for --schedule.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates tzdata
COPY LICENSE ./
COPY scripts/licenses scripts/
RUN scripts/licenses >THIRD-PARTY-LICENSES

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /usr/share/zoneinfo /usr/share/zoneinfo
COPY --from=build /src/THIRD-PARTY-LICENSES /usr/share/doc/lockrun/THIRD-PARTY-LICENSES
COPY --from=build /src/LICENSE /usr/share/doc/lockrun/copyright
COPY --from=build /src/lockrun /usr/bin/lockrun

# The user is named here and not in the pod, because OpenShift refuses a pod that chooses its own user id.
USER 65532
ENTRYPOINT ["/usr/bin/lockrun"]
