# A nightly job that keeps its lease in the cluster. Apply role.yaml as well.
#
# concurrencyPolicy: Forbid stops a CronJob from starting a second Job while one is running. It does not cover manual Jobs
# (kubectl create job --from=cronjob/order-reconcile), pods still running on an unreachable node, or duplicate pods of one
# Job. lockrun does: they all compete for one lease, and the command is stopped before that lease can change hands. For jobs
# in several clusters, see two-clusters/. To use a job's image unmodified, see wrapped/.
#
# To adapt this file and role.yaml:
#   1. Replace order-reconcile with your job's name throughout.
#   2. Replace the image, and the times in both schedules. The Dockerfile here builds an image with the job and lockrun.
#
# Once the night's run has succeeded, a manual Job does nothing. To force a rerun, see "Run a tick again" in
# docs/kubernetes.md.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: order-reconcile
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: order-reconcile
spec:
  schedule: "30 2 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600 # a controller that was down catches up for ten minutes
  successfulJobsHistoryLimit: 3
  failedJobsHistoryLimit: 5
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          serviceAccountName: order-reconcile
          restartPolicy: Never
          # Allow for the job's shutdown time plus twice --grace and --hook-timeout. lockrun doctor --key KEY prints the
          # time that lockrun adds.
          terminationGracePeriodSeconds: 90
          containers:
            - name: order-reconcile
              image: registry.example/order-reconcile:1.0
              # As PID 1, lockrun forwards SIGTERM to the job's process tree, waits for it to exit, reaps orphans and only then
              # releases the lease.
              command: ["lockrun"]
              # --schedule repeats timeZone and schedule. Without CRON_TZ=, it would use the image's time zone.
              # Once a tick succeeds, later runs exit 0. Failures are retried up to backoffLimit. Keep --wait longer than
              # --ttl, so a new pod can wait for a crashed pod's lease to expire.
              args: ["--key", "order-reconcile", "--schedule", "CRON_TZ=Etc/UTC 30 2 * * *", "--ttl", "10m", "--wait", "15m",
                "--grace", "30s", "--timeout", "2h", "--exit-code", "done=0", "--", "/usr/local/bin/order-reconcile"]
              env:
                - name: NAMESPACE
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.namespace
                - name: LOCKRUN_BACKEND
                  value: kubernetes://$(NAMESPACE)
                - name: LOCKRUN_HOLDER # the holder shown by lockrun status
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.name
              resources:
                requests:
                  cpu: 100m
                  memory: 128Mi
                limits:
                  memory: 512Mi
              securityContext:
                runAsNonRoot: true
                runAsUser: 65532
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
                seccompProfile:
                  type: RuntimeDefault
