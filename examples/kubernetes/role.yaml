# The permissions lockrun needs in the namespace that holds its Leases (kubernetes://NAMESPACE). Apply this with the job.
# Add a subject for each job's service account, and include its namespace if that differs from the Role's. Replacing a subject
# revokes its access.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lockrun
rules:
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["get", "list", "watch", "create", "update", "delete"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lockrun
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lockrun
subjects:
  - kind: ServiceAccount
    name: order-reconcile
  - kind: ServiceAccount
    name: order-relay
