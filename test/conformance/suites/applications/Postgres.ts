/** Debian's PostgreSQL with logical replication, on a temporary directory and a free port. */
import { execFileSync } from "node:child_process"
import { appendFileSync, chownSync, existsSync, globSync, rmSync } from "node:fs"
import { dirname, join } from "node:path"
import { freePort, temporaryDirectory } from "../../../support/BrokerProcess.ts"

/** PostgreSQL does not start as root, so root runs it as the user `nobody`. */
const OWNER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

/** Returns the folder with the programs of the newest installed version. */
const programs = (): string | undefined => globSync("/usr/lib/postgresql/*/bin/initdb").sort().map(dirname).at(-1)

export const missingForPostgres = (): string | undefined =>
  programs() === undefined ? "PostgreSQL is not installed. Install the Debian package postgresql." : undefined

export interface Postgres {
  readonly port: number
  /** Runs the statements in one transaction. */
  readonly execute: (statements: ReadonlyArray<string>) => void
  readonly stop: () => void
}

/** Starts a server whose user `postgres` has this password. The server stops at the latest when this process exits. */
export async function startPostgres(password: string): Promise<Postgres> {
  const port = await freePort()
  const directory = temporaryDirectory()
  const data = join(directory, "data")
  const env = { PGDATA: data, PGHOST: directory, PGPORT: String(port), PGUSER: "postgres" }
  const call = (program: string, args: ReadonlyArray<string>, input?: string): void => {
    execFileSync(join(programs()!, program), args, { ...OWNER, cwd: directory, env, input, stdio: "pipe" })
  }
  const execute = (statements: ReadonlyArray<string>): void =>
    call("psql", ["--no-psqlrc", "--single-transaction", "--set=ON_ERROR_STOP=1", "--file=-"], statements.join(";\n"))
  const stop = (): void => {
    process.off("exit", stop)
    if (existsSync(join(data, "postmaster.pid"))) call("pg_ctl", ["stop", "--mode=immediate"])
    rmSync(directory, { recursive: true, force: true })
  }
  process.once("exit", stop)
  if (OWNER !== undefined) chownSync(directory, OWNER.uid, OWNER.gid)
  call("initdb", [
    "--username=postgres",
    "--auth-local=trust",
    "--auth-host=scram-sha-256",
    "--encoding=UTF8",
    "--no-sync"
  ])
  const settings = ["wal_level=logical", "listen_addresses='127.0.0.1'", `unix_socket_directories='${directory}'`]
  appendFileSync(join(data, "postgresql.conf"), `${settings.join("\n")}\n`)
  call("pg_ctl", ["start", "--log=server.log"])
  execute([`ALTER USER postgres PASSWORD '${password}'`])
  return { port, execute, stop }
}
