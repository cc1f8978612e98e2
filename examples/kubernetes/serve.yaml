# lockrun's web page and Prometheus /metrics. There is no login, so use kubectl port-forward service/lockrun 9170 or an
# authenticating proxy. It only reads, using the permissions from role.yaml.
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
          command: ["lockrun", "serve", "--backend", "kubernetes://default", "--listen", ":9170"]
          ports: [{name: http, containerPort: 9170}]
          readinessProbe:
            httpGet: {path: /healthz, port: http}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: lockrun
spec:
  selector: {app: lockrun}
  ports: [{port: 9170, targetPort: http}]
