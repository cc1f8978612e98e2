# One CronJob in two clusters. Each tick succeeds once, in whichever cluster asks first, and also if the other one is down.
# Both name the same store, which has to outlive either of them. Each names itself as the holder, for lockrun hosts.
#
#     kubectl --context eu create secret generic lockrun --from-literal=backend=redis://:PASSWORD@redis.example --from-literal=holder=eu
#     kubectl --context us create secret generic lockrun --from-literal=backend=redis://:PASSWORD@redis.example --from-literal=holder=us
#     kubectl --context eu apply -k two-clusters
#     kubectl --context us apply -k two-clusters
resources:
  - ../wrapped
patches:
  - patch: |-
      apiVersion: batch/v1
      kind: CronJob
      metadata:
        name: sales-report
      spec:
        jobTemplate:
          spec:
            backoffLimit: 2
            template:
              spec:
                containers:
                  - name: report
                    env:
                      - name: LOCKRUN_TIMEOUT
                        value: 1h
                      # The job outlasts a restart of the store. If its cluster dies, the other waits this long.
                      - name: LOCKRUN_TTL
                        value: 10m
                      # The other cluster's pod waits. It takes over after a failure or a crash, and exits 0 after a success.
                      - name: LOCKRUN_WAIT
                        value: 3h
                      # Three tries in all. backoffLimit alone would allow three in each cluster.
                      - name: LOCKRUN_ATTEMPTS
                        value: "3"
