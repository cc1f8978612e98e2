# Serves lockrun's web page and Prometheus /metrics. There is no authentication, so use "kubectl port-forward service/lockrun
# 9170" or an authenticating proxy. The server only reads from the store, using the service account from cronjob.yaml and the
# permissions from role.yaml.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: lockrun
spec:
  selector:
    matchLabels: {app: lockrun}
  template:
    metadata:
      labels: {app: lockrun}
    spec:
      serviceAccountName: order-reconcile
      containers:
        - name: lockrun
          image: registry.example/order-reconcile:1.0 # any image that has lockrun
          command: ["lockrun", "serve", "--listen", ":9170"]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: LOCKRUN_BACKEND
              value: kubernetes://$(NAMESPACE)
          ports: [{name: http, containerPort: 9170}]
          readinessProbe:
            httpGet: {path: /healthz, port: http}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 256Mi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: ["ALL"]}
            seccompProfile: {type: RuntimeDefault}
---
apiVersion: v1
kind: Service
metadata:
  name: lockrun
spec:
  selector: {app: lockrun}
  ports: [{port: 9170, targetPort: http}]
