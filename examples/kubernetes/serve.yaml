# Serves lockrun's web dashboard and Prometheus metrics, with a service account that can only read Leases.
#
# The dashboard shows job output and has no authentication, so it listens on the pod's loopback address, which other pods
# cannot reach. Open it with "kubectl port-forward deployment/lockrun 9170", or add an authenticating proxy to this pod.
#
# The Service exposes only the metrics, which include job and host names but no output.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lockrun-reader
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lockrun-reader
rules:
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["get", "list"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lockrun-reader
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lockrun-reader
subjects:
  - kind: ServiceAccount
    name: lockrun-reader
---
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
      serviceAccountName: lockrun-reader
      containers:
        - name: lockrun
          image: registry.example/order-reconcile:1.0 # any image that has lockrun
          command: ["lockrun", "serve", "--listen", "127.0.0.1:9170"]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: LOCKRUN_BACKEND
              value: kubernetes://$(NAMESPACE)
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
        - name: metrics
          image: registry.example/order-reconcile:1.0
          command: ["lockrun", "metrics", "--listen", ":9171"]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: LOCKRUN_BACKEND
              value: kubernetes://$(NAMESPACE)
          ports: [{name: http, containerPort: 9171}]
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
