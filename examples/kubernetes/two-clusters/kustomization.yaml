# One CronJob in two clusters. Each tick succeeds once, in whichever cluster acquires the lease first, even if the other
# cluster is down. Both clusters use the same store, which must survive the loss of either one. Each cluster sets its own
# holder name, which "lockrun hosts" shows.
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
                      # Lets the job survive a restart of the store. If the job's cluster dies, the other cluster takes over
                      # within this time.
                      - name: LOCKRUN_TTL
                        value: 10m
                      # The other cluster's pod waits. It takes over after a failure or a crash, and exits 0 after a success.
                      # Keep the wait within two intervals of the schedule, or waiting pods can take all of the store's connections.
                      - name: LOCKRUN_WAIT
                        value: 3h
                      # Three attempts in total. backoffLimit alone would allow three in each cluster.
                      - name: LOCKRUN_ATTEMPTS
                        value: "3"
