// The main step of action.yml. It runs the "run" input under the lock or, without that input,
// acquires the lock for the rest of the job.
import { createHash } from "node:crypto";
import { accessSync, constants, mkdtempSync, readFileSync, statSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

import { describe, startTime } from "./processes.mjs";
import { execute, fail, input, onGitea, report, saveState, stepEnvironment } from "./runner.mjs";

// Without a URL, lockrun would use a local file that no other runner can see.
if (input("backend") === "") {
  fail("the input backend is empty; GitHub gives no secrets to pull requests from forks");
}

// Do not use input(), which trims, because a script may end with an escaped newline.
const command = process.env.INPUT_RUN ?? "";
if (command === "" && input("timeout") !== "") {
  fail("the input timeout needs the input run, because lockrun cannot stop other steps; use timeout-minutes for those");
}

const folder = mkdtempSync(join(process.env.RUNNER_TEMP, "lockrun."));
const lockrun = installed() ?? (await download());
const furtherKeys = input("with").split("\n").map((key) => key.trim()).filter(Boolean);

const env = {
  ...stepEnvironment(),
  LOCKRUN_KEY: input("key"),
  LOCKRUN_BACKEND: input("backend"),
  LOCKRUN_TTL: input("ttl") || process.env.LOCKRUN_TTL,
  LOCKRUN_HOLDER: process.env.LOCKRUN_HOLDER || `${process.env.GITHUB_REPOSITORY}#${process.env.GITHUB_RUN_ID}`,
};

// Pass these as flags instead of environment variables, so that an older lockrun rejects an option
// that it does not support, and a nested lockrun does not inherit them.
const flags = [
  ...["wait", "slots", "timeout"].filter((name) => input(name) !== "").map((name) => `--${name}=${input(name)}`),
  ...furtherKeys.map((key) => `--with=${key}`),
];

if (command === "") {
  await hold();
} else {
  const shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", command];
  process.exit(await execute(lockrun, [...flags, "--", ...shell], env, { onStart: saveProgram }));
}

// saveProgram records this step's lockrun process, so that post.mjs can stop it if a cancellation
// does not reach it.
function saveProgram(pid) {
  saveState("program", describe(pid) ?? null);
}

// installed returns the path of the lockrun in PATH, or undefined.
function installed() {
  const folders = process.env.PATH.split(delimiter);
  return folders.map((folder) => resolve(folder, "lockrun")).find(isProgram);
}

function isProgram(path) {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

// download fetches lockrun, adds it to the PATH of later steps, and returns its path.
async function download() {
  // Gitea does not say which server the action came from. On the workflow's own server, anyone
  // could register the action's name and supply the program that receives the store's secret.
  if (onGitea) {
    fail("on Gitea, the action downloads nothing; put lockrun on the PATH in an earlier step");
  }

  const script = fileURLToPath(new URL("download", import.meta.url));
  const code = await execute("bash", [script, folder], stepEnvironment());
  if (code !== 0) {
    process.exit(code);
  }

  report("GITHUB_PATH", folder);
  return join(folder, "lockrun");
}

// hold acquires the lease, and saves the state that post.mjs needs to release it.
async function hold() {
  // Tie the lease to the parent, the runner's process for this job, so that the lease ends even if
  // the post step never runs. In a container job, the parent is outside the container (ppid is 0),
  // but process 1 lives as long as the job. Gitea has no process per job, so the parent outlives
  // the job there, and post.mjs must stop the renewals.
  const job = process.ppid || 1;
  const result = join(folder, "lease.json");

  const args = ["acquire", ...flags, "--while-pid", `${job}`, "--result-file", result];
  const code = await execute(lockrun, args, env, { stdout: "ignore", onStart: saveProgram });
  if (code !== 0) {
    fail(`did not get the lock "${input("key")}" (exit code ${code})`, code);
  }

  // pid identifies lockrun's background process, which renews the lease.
  const { key, token, slot, host, pid } = JSON.parse(readFileSync(result, "utf8"));
  const marks = [key, ...furtherKeys].map((key) => `${digest(key)}:${digest(`${host} ${pid}`)}`);

  // This variable lets a lockrun in a later step detect that it would wait for its own job. The
  // format is defined in internal/cli/nested.
  report("GITHUB_ENV", `LOCKRUN_ENCLOSING=${[process.env.LOCKRUN_ENCLOSING, ...marks].join(" ").trim()}`);
  report("GITHUB_OUTPUT", `token=${token}`);
  report("GITHUB_OUTPUT", `slot=${slot}`);

  saveState("lease", {
    lockrun, key, token,
    mark: marks[0],
    renewer: { pid, start: startTime(pid) ?? 0 },
    options: Object.fromEntries(Object.entries(env).filter(([name]) => name.startsWith("LOCKRUN_"))),
    inCompositeUnderAct: Boolean((process.env.ACT || onGitea) && process.env.GITHUB_ACTION_PATH),
  });

  console.log(`lockrun: this job holds ${JSON.stringify(key)} until it ends (token ${token}, slot ${slot}). ` +
    "If the lock is lost, its steps are not stopped, and it fails at its end.");
}

function digest(text) {
  return createHash("sha256").update(text).digest("hex").slice(0, 12);
}
