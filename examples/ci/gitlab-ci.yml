# .gitlab-ci.yml: deployments never overlap, whichever project or person starts them. GitLab's resource_group covers only one
# project. Set LOCKRUN_BACKEND as a masked project or group variable.
deploy:
  stage: deploy
  timeout: 1h
  variables:
    LOCKRUN_HOLDER: $CI_PROJECT_PATH#$CI_JOB_ID
  script:
    - lockrun --key "deploy-production" --run-id "$CI_COMMIT_SHA" --wait 20m --ttl 5m --timeout 30m --exit-code done=0 -- ./deploy.sh
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
