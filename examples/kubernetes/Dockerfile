# Adds lockrun to your job's image. Build it from the root of the lockrun repository:
#
#     docker build -f examples/kubernetes/Dockerfile --build-arg JOB_IMAGE=registry.example/order-reconcile:plain \
#         -t registry.example/order-reconcile:1.0 .
#
# The binary is statically linked, so any base image works. To connect to the store over TLS, the image needs CA certificates.
ARG JOB_IMAGE=gcr.io/distroless/static-debian12:nonroot

# This stage runs on the image's own architecture, so it needs no cross compiler. musl is used for static linking.
FROM docker.io/library/golang:1.26-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools
WORKDIR /src
COPY Makefile go.mod go.sum *.go ./
COPY backends backends
COPY internal internal
COPY lease lease
RUN make build

FROM $JOB_IMAGE
COPY --from=build /src/lockrun /usr/local/bin/lockrun
ENTRYPOINT ["lockrun"]
