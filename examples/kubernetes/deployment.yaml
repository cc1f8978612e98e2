# A singleton service with a standby (leader election). Apply role.yaml as well.
#
# Both pods start lockrun. One acquires the lease and runs the command, and the other waits. The standby takes over as soon
# as the command has ended, or after --ttl if the holder's node dies. A pod that exits is restarted as the new standby.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: order-relay
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: order-relay
spec:
  replicas: 2
  strategy:
    type: Recreate # a rolling update would wait indefinitely for a standby to become ready
  selector:
    matchLabels: {app: order-relay}
  template:
    metadata:
      labels: {app: order-relay}
    spec:
      serviceAccountName: order-relay
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: order-relay}
      containers:
        - name: order-relay
          image: registry.example/order-relay:1.0
          command: ["lockrun"]
          args: ["--key", "order-relay", "--ttl", "30s", "--wait", "forever", "--", "/usr/local/bin/order-relay"]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: LOCKRUN_BACKEND
              value: kubernetes://$(NAMESPACE)
            - name: LOCKRUN_HOLDER
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          # Only the lease holder is ready, so a Service routes no traffic to the standby. The Deployment therefore stays at
          # 1/2, and "kubectl rollout status" never succeeds. If the command serves no requests, remove this probe and the
          # Recreate strategy.
          readinessProbe:
            exec:
              command: ["lockrun", "status", "--mine", "order-relay"]
            periodSeconds: 10
            timeoutSeconds: 6
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: ["ALL"]}
            seccompProfile: {type: RuntimeDefault}
