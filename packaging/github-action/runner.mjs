// Helpers through which both steps of action.yml interact with GitHub's runner.
import { spawn } from "node:child_process";
import { appendFileSync, writeSync } from "node:fs";
import { constants } from "node:os";

export const onGitea = process.env.GITEA_ACTIONS === "true";

// input returns an action input, trimmed, because a folded YAML scalar ends with a newline that
// would change the key.
export function input(name) {
  return (process.env[`INPUT_${name.toUpperCase()}`] ?? "").trim();
}

// saveState saves a value for the post step. The value survives a cancellation.
export function saveState(name, value) {
  report("GITHUB_STATE", `${name}=${JSON.stringify(value)}`);
}

export function state(name) {
  return JSON.parse(process.env[`STATE_${name}`] || "null");
}

// report adds a line to one of the runner's files, such as GITHUB_OUTPUT.
export function report(file, line) {
  appendFileSync(process.env[file], `${line}\n`);
}

// fail ends the step, and shows the message in the workflow's summary.
export function fail(message, code = 1) {
  annotate("error", message);
  process.exit(code);
}

export function warn(message) {
  annotate("warning", message);
}

function annotate(level, message) {
  const escaped = message.replace(/[%\r\n]/g, encodeURIComponent);
  writeSync(2, `::${level}::lockrun: ${escaped}\n`);
}

// stepEnvironment returns the environment that a "run:" step would have. It removes the variables
// that the runner gives only to actions, because they contain secrets.
export function stepEnvironment() {
  const actionsOnly = /^(INPUT_(KEY|RUN|BACKEND|TTL|WAIT|SLOTS|TIMEOUT|WITH|(FINAL-)?JOB-STATUS)|STATE_(lease|program)|ACTIONS_(RUNTIME_TOKEN|(RUNTIME|CACHE|RESULTS)_URL))$/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !actionsOnly.test(name)));
}

// execute runs a program and returns its exit code. It forwards signals, because the runner signals
// only this process when it cancels a step.
export async function execute(program, args, env, { stdout = "inherit", onStart } = {}) {
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"];
  const forward = (signal) => child.kill(signal);
  signals.forEach((signal) => process.on(signal, forward));

  const child = spawn(program, args, { env, stdio: ["inherit", stdout, "inherit"] });
  onStart?.(child.pid);

  const code = await new Promise((resolve) => {
    child.on("error", (error) => fail(`cannot start ${program}: ${error.code}`));
    child.on("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal]));
  });

  signals.forEach((signal) => process.off(signal, forward));
  return code;
}
