# lockrun's image, which is also the init container of examples/kubernetes/component. Build it from
# the root of the repository:
#
#     docker build -f packaging/Dockerfile -t registry.example/platform/lockrun:1.0 .
#
# Add --platform linux/amd64 or --platform linux/arm64 if your nodes' architecture differs from this
# machine's.

# This stage runs on the image's own architecture, so it needs no cross compiler. musl is used for
# static linking.
FROM docker.io/library/golang:1.26-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools
WORKDIR /src
COPY Makefile go.mod go.sum *.go ./
COPY backends backends
COPY internal internal
COPY lease lease
RUN make build

# TLS connections to a store need CA certificates, and --schedule needs the time zone database.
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

# Set the user here instead of in the pod spec, because OpenShift rejects a pod that sets its own
# user ID.
USER 65532
ENTRYPOINT ["/usr/bin/lockrun"]
