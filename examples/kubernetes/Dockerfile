# The job's image, with lockrun added. `make build` produces a static binary, so any base image works. TLS needs root
# certificates, which this one includes.
#
#     make build && docker build -f examples/kubernetes/Dockerfile -t registry.example/order-reconcile:1.0 .
FROM gcr.io/distroless/static-debian12:nonroot
COPY lockrun /usr/local/bin/lockrun
COPY order-reconcile /usr/local/bin/order-reconcile
ENV PATH=/usr/local/bin
ENTRYPOINT ["lockrun"]
