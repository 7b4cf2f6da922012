/** Installs the other job queues, and starts their servers. Each server ends with this process. */
import { execFileSync } from "node:child_process"
import { chownSync, existsSync, globSync, mkdirSync, readFileSync } from "node:fs"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { hasExited, spawnLogged } from "../../support/Children.ts"
import { freePort } from "../../support/Ports.ts"
import { eventually } from "../../support/Until.ts"
import type { Candidate } from "../Candidates.ts"
import { PATHS, succeeds } from "../Host.ts"

const PACKAGES = ["bullmq@6.9.14", "ioredis@6.2.0", "pg-boss@12.45.0"]
const FOLDER = join(PATHS.results, PACKAGES.join("+"))
const UNPRIVILEGED_ID = 65_534

export type Served = Pick<Candidate, "port" | "pids">

export const requirePeer: NodeJS.Require = createRequire(join(FOLDER, "package.json"))

export function installPeers(): void {
  console.log(PACKAGES.join(", "))
  if (existsSync(join(FOLDER, "package-lock.json"))) return
  mkdirSync(FOLDER, { recursive: true })
  execFileSync("npm", ["install", "--prefix", FOLDER, "--ignore-scripts", "--no-audit", ...PACKAGES], { cwd: FOLDER })
}

/** Returns the server's process id. */
async function serve(folder: string, command: string, args: ReadonlyArray<string>, user = {}): Promise<number> {
  console.log(execFileSync(command, ["--version"], { encoding: "utf8" }).trim())
  const child = spawnLogged(command, args, `${folder}.log`, { cwd: folder, ...user })
  const log = (): string => readFileSync(`${folder}.log`, "utf8")
  await eventually(`the start of ${command}`, () => hasExited(child) || /ready to accept connections/i.test(log()), 50)
  if (hasExited(child)) throw new Error(`${command} did not start:\n${log()}`)
  return child.pid!
}

export async function startRedis(folder: string): Promise<Served> {
  if (!succeeds("redis-server", "--version")) throw new Error("Redis is not installed (Debian package redis-server).")
  mkdirSync(folder)
  const port = await freePort()
  const durable = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
  const pid = await serve(folder, "redis-server", ["--bind", "127.0.0.1", "--port", String(port), ...durable])
  return { port, pids: [pid] }
}

export async function startPostgres(folder: string): Promise<Served> {
  const initdb = globSync("/usr/lib/postgresql/*/bin/initdb").sort().at(-1)
  if (initdb === undefined) throw new Error("PostgreSQL is not installed (Debian package postgresql).")
  mkdirSync(folder)
  // PostgreSQL does not run as root.
  const user = process.getuid?.() === 0 ? { uid: UNPRIVILEGED_ID, gid: UNPRIVILEGED_ID } : undefined
  if (user !== undefined) chownSync(folder, UNPRIVILEGED_ID, UNPRIVILEGED_ID)
  execFileSync(initdb, ["-D", folder, "-U", "bench", "-A", "trust", "-E", "UTF8", "--no-locale"], {
    cwd: folder,
    ...user
  })
  const port = await freePort()
  // With mmap, a killed server leaves no files in /dev/shm.
  const settings = ["--shared_buffers=512MB", "--dynamic_shared_memory_type=mmap"]
  const pid = await serve(
    folder,
    join(dirname(initdb), "postgres"),
    ["-D", folder, "-h", "127.0.0.1", "-p", String(port), "-k", "", ...settings],
    user
  )
  return { port, pids: [pid] }
}
