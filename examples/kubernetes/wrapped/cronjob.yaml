# An ordinary CronJob with no lockrun settings.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: sales-report
spec:
  schedule: "0 6 * * *"
  timeZone: Europe/Berlin
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: report
              image: vendor.example/reports:4.2
              command: [report]
              args: [--yesterday]
              securityContext:
                runAsNonRoot: true
                runAsUser: 1000
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
                seccompProfile: {type: RuntimeDefault}
