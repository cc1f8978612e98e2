# Puts a CronJob under lockrun, and leaves its manifest and its image as they are. Copy ../component beside your manifests.
#
# Build lockrun's image as docs/kubernetes.md shows, push it to your registry, and name it below. Then:
#
#     kubectl create secret generic lockrun --from-literal=backend=redis://:PASSWORD@redis.example --from-literal=holder=eu
#     kubectl apply -k wrapped
#
# To keep the leases in the cluster, write backend=kubernetes://NAMESPACE, and add the job's account to ../role.yaml.
resources:
  - cronjob.yaml
components:
  - ../component
images:
  - name: registry.example/lockrun
    newName: registry.example/platform/lockrun # yours
    newTag: "1.0"
