# .gitlab-ci.yml: deployments never overlap, whichever project or person starts them. GitLab's resource_group covers
# only one project. Set LOCKRUN_BACKEND as a masked project or group variable, and copy newest.sh into your repository.
#
# A job succeeds only if it has deployed its commit. To roll back, run a pipeline with the variable ROLLBACK. Do not use the
# commit as a run id, because lockrun would then skip a rollback as already done.
#
# After a cancellation, the programs that ./deploy started have --grace to clean up, and the lock is held until they exit.
deploy:
  stage: deploy
  timeout: 1h
  variables:
    LOCKRUN_HOLDER: $CI_PROJECT_PATH#$CI_JOB_ID
    LOCKRUN_ABOUT: $CI_JOB_URL
  script:
    # The packaged shell runner starts this script through su, so a cancellation kills only the outer shell ($$). This line then
    # sends SIGTERM to the rest of the job. That takes up to three seconds, so the job sleeps for four before it deploys.
    # The runner's shell must be bash, which is the default.
    - sh -c '(while kill -0 $0 && ! grep -q zombie /proc/$0/status; do sleep 1; done; kill -0 $PPID && kill -TERM -$0) &' $$ >/dev/null 2>&1
    - (set +x; test "${LOCKRUN_BACKEND:?is empty, so the lock would cover only this runner}") || exit
    - ./newest.sh "$CI_DEFAULT_BRANCH" # keeps an outdated commit out of the queue
    - lockrun --key deploy-production --wait 20m --ttl 10m --grace 2m --timeout 30m -c 'sleep 4 && ./newest.sh "$CI_DEFAULT_BRANCH" && ./deploy'
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
