// Finds and stops the processes that a job's steps left running. It reads /proc, so finding them
// works only on Linux.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

// How long a process may take to exit after a signal, in milliseconds. The runner gives a cancelled
// step the same time.
const patience = 10_000;

export const canSeeProcesses = existsSync("/proc/self/stat");

// describe returns the details of a live process, or undefined. The start time distinguishes the
// process from a later one with the same pid.
export function describe(pid) {
  const stat = read(pid, "stat");
  const end = stat.lastIndexOf(")");
  const fields = stat.slice(end + 2).split(" ");
  if (stat === "" || fields[0] === "Z") {
    return undefined;
  }

  const name = stat.slice(stat.indexOf("(") + 1, end);
  const [parent, group, session] = fields.slice(1, 4).map(Number);
  return { pid: Number(pid), name, parent, group, session, start: Number(fields[19]) };
}

// startTime returns the start time of a live process, or undefined. It also works without /proc,
// where the empty environment keeps the text independent of a step's locale and time zone.
export function startTime(pid) {
  if (canSeeProcesses) {
    return describe(pid)?.start;
  }
  return spawnSync("/bin/ps", ["-o", "lstart=", "-p", `${pid}`], { env: {}, encoding: "utf8" }).stdout?.trim() || undefined;
}

export function isSame(a, b) {
  return a?.pid === b.pid && a.start === b.start;
}

// variable returns a variable from p's initial environment. The environment of another user's
// process is unreadable.
export function variable(p, name) {
  const entry = read(p.pid, "environ").split("\0").find((entry) => entry.startsWith(`${name}=`));
  return entry?.slice(name.length + 1);
}

// showsEnvironment returns false if p's environment is unreadable or empty.
export function showsEnvironment(p) {
  return read(p.pid, "environ") !== "";
}

function read(pid, file) {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

// follow returns a function that lists the processes for which isRoot is true, and their
// descendants. A process stays in the list when its parent dies. This process and its ancestors are
// never listed.
export function follow(isRoot) {
  const ourselves = new Set();
  for (let p = describe(process.pid); p; p = describe(p.parent)) {
    ourselves.add(p.pid);
  }

  let known = [];
  return () => {
    const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    const others = pids.map(describe).filter((p) => p && !ourselves.has(p.pid));

    const found = new Set(others.filter((p) => known.some((old) => isSame(old, p)) || isRoot(p)));
    for (const parent of found) {
      others.filter((p) => p.parent === parent.pid).forEach((child) => found.add(child));
    }

    known = [...found];
    return known;
  };
}

// stop sends SIGTERM and then SIGKILL to the processes in list() for which maySignal is true. It
// returns the listed processes that remain.
export async function stop(list, maySignal) {
  for (const signal of ["SIGTERM", "SIGKILL"]) {
    const targets = list().filter(maySignal);
    if (signal === "SIGKILL" && targets.length === 0) {
      break;
    }
    targets.forEach((p) => send(p, signal));

    const deadline = Date.now() + patience;
    while (list().length > 0 && Date.now() < deadline) {
      await sleep(200);
    }
  }

  return list();
}

export function send(p, signal) {
  try {
    process.kill(p.pid, signal);
  } catch {
    // The process has exited or belongs to another user. The next poll shows which.
  }
}
