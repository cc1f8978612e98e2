# Adds lockrun to your job's image. Build it at the top of a clone of lockrun:
#
#     docker build -f examples/kubernetes/Dockerfile --build-arg JOB_IMAGE=registry.example/order-reconcile:plain \
#         -t registry.example/order-reconcile:1.0 .
#
# The program is static, so any image works. For TLS to the store, that image needs root certificates.
ARG JOB_IMAGE=gcr.io/distroless/static-debian12:nonroot

# This stage runs on the image's own architecture, so it needs no cross compiler. musl makes the program static.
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
