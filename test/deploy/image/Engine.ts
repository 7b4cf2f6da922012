/** What the image's test needs from a container engine. */
import { readFileSync } from "node:fs"
import { parse } from "yaml"
import { REPOSITORY, run } from "../../install/InstallEnvironment.ts"

export type Command = ReadonlyArray<string>

/** The containers of one Compose file. Disposal removes them and their volumes. */
export interface Project extends AsyncDisposable {
  /** Starts a new container for each service that is not running, and waits until all health checks pass. */
  readonly up: () => Promise<void>
  /** Runs a command in a container, as the image's user. */
  readonly exec: (service: string, command: Command) => Promise<string>
  /** Runs a command where the ports are published. */
  readonly onHost: (command: Command) => Promise<string>
  /** Signals a container's first process, removes the container, and returns its exit code. */
  readonly remove: (service: string, signal: "SIGTERM" | "SIGKILL") => Promise<number>
  readonly logs: () => Promise<string>
}

export type Engine = (composeFile: string) => Promise<Project>

export interface Service {
  readonly environment?: Readonly<Record<string, string | number>>
  readonly ports?: ReadonlyArray<string>
  readonly volumes: ReadonlyArray<string>
  readonly read_only?: boolean
}

export const servicesOf = (composeFile: string): ReadonlyMap<string, Service> =>
  new Map(Object.entries(parse(readFileSync(composeFile, "utf8"), { merge: true }).services))

/** Runs a command in the repository, and returns its trimmed output. */
export const output = async ([program, ...args]: Command): Promise<string> =>
  (await run(program!, args, { cwd: REPOSITORY })).trim()
