# Runs each CronJob of a kustomization under lockrun without modifying its image. See ../wrapped for an example, and
# docs/kubernetes.md for details. Requires kustomize 5, which kubectl 1.27 includes.
#
#   - The key is the CronJob's name, and the ticks follow its schedule and timeZone (UTC by default).
#   - The Secret "lockrun" contains the store's URL ("backend") and this cluster's name ("holder").
#   - Set any option as an environment variable of the container, such as LOCKRUN_TIMEOUT or LOCKRUN_KEY.
#   - If lockrun would change a CronJob's behaviour, the build fails with that CronJob's name. refuse.yaml lists the cases.
#   - A CronJob with the label "lockrun: skip" is not modified.
#
# A kustomization applies its components before its own patches. If your kustomization patches schedule, timeZone, command,
# completions, resources or securityContext, add this component in a separate overlay on top of it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
transformers:
  - inspect.yaml
  - schedule.yaml
  - refuse.yaml
  - wrap.yaml
configurations:
  - key.yaml
