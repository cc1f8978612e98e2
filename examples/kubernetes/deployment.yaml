# A service that must run only once, with a standby. Apply role.yaml as well.
#
# Both pods start lockrun. One gets the lease and runs the command, and the other waits. The standby takes over as soon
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
    type: Recreate # a rolling update would wait for ever for a standby to become ready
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
          # Only the holder is ready, so a Service sends nothing to the standby. The Deployment then stays at 1/2, and
          # kubectl rollout status does not succeed. If the command takes no requests, remove this and the strategy.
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
