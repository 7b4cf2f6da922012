/**
 * A cluster of real processes for a test: `cluster dev`, with pipes in place of a terminal.
 *
 * Every wait is for a process event or a matching response. The nodes exit with the test's process, even if it is killed.
 */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type Ended, runCommandAt } from "../CommandProcess.ts"
import { LAUNCHER } from "../Launcher.ts"
import { takePort } from "../Ports.ts"
import { pendingReport, watchNode } from "../stalls/Stalls.ts"

/** Below the ephemeral port range, so that no outgoing connection takes the port of a node that restarts. */
const PORTS = { first: 20_000, last: 28_000 }
export const ADMIN_DISTANCE = 2_000
/** Offsets from a node's Kafka port to its Kafka, peer and admin ports. */
const DISTANCES = [0, 1_000, ADMIN_DISTANCE]

/** The timeout for tests that need a cluster. It only catches hangs. */
export const PATIENCE_MS = 240_000
/** The pause between two `cluster status` commands, each of which starts a process. */
export const STATUS_PAUSE_MS = 500

export interface Status {
  readonly healthy: boolean
  readonly controller: number
  readonly nodes: ReadonlyArray<{ readonly node: number; readonly alive: boolean }>
  readonly moves: ReadonlyArray<unknown>
  readonly leaderless: ReadonlyArray<unknown>
  /** Partitions with a lagging replica. */
  readonly behind: ReadonlyArray<unknown>
}

const freeRange = async (count: number): Promise<number> => {
  for (let first = PORTS.first + (process.pid % 700) * 10; first < PORTS.last; first += 10) {
    const wanted = Array.from({ length: count }, (_, i) => DISTANCES.map((distance) => first + i + distance)).flat()
    if ((await Promise.all(wanted.map(takePort))).every((taken) => taken)) return first
  }
  throw new Error("no free ports")
}

export interface DevClusterWishes {
  readonly nodes?: number
  /** Broker configs by Kafka's names, as `--set` takes them. */
  readonly config?: Readonly<Record<string, string>>
  readonly flags?: ReadonlyArray<string>
  readonly env?: Readonly<Record<string, string>>
  /** The script of an installed package. Default: this repository's. */
  readonly launcher?: string
}

export class DevCluster {
  readonly port: number
  readonly nodes: number
  readonly directory = mkdtempSync(join(tmpdir(), "chronik-dev-"))
  readonly terminal: ChildProcess
  shown = ""

  private constructor(
    port: number,
    nodes: number,
    { config = {}, flags = [], env, launcher = LAUNCHER }: DevClusterWishes
  ) {
    this.port = port
    this.nodes = nodes
    const args = [
      ...["cluster", "dev", "--nodes", String(nodes), "--kafka-port", String(port), "--data-dir", this.directory],
      ...flags,
      ...Object.entries(config).flatMap(([name, value]) => ["--set", `${name}=${value}`])
    ]
    this.terminal = spawn(process.execPath, [launcher, ...args], { env: { ...process.env, NO_COLOR: "1", ...env } })
    for (let i = 0; i < nodes; i++) {
      const locate = () => ({ address: `127.0.0.1:${port + i + ADMIN_DISTANCE}` })
      this.terminal.once("exit", watchNode({ name: `node ${i + 1} at 127.0.0.1:${port + i}`, locate }))
    }
    for (const stream of [this.terminal.stdout!, this.terminal.stderr!]) {
      stream.on("data", (text) => {
        this.shown += text
      })
    }
  }

  /** Starts the nodes, three by default, and waits until they serve. */
  static async start({ nodes = 3, ...wishes }: DevClusterWishes = {}): Promise<DevCluster> {
    const cluster = new DevCluster(await freeRange(nodes), nodes, wishes)
    const ended = once(cluster.terminal, "close").then(() => Promise.reject(new Error(cluster.shown)))
    ended.catch(() => {})
    while (!cluster.shown.includes("In another terminal")) {
      await Promise.race([once(cluster.terminal.stdout!, "data"), ended])
    }
    return cluster
  }

  get bootstrap(): string {
    return Array.from({ length: this.nodes }, (_, i) => `127.0.0.1:${this.port + i}`).join(",")
  }

  /** Runs a command against this cluster. */
  run(...args: ReadonlyArray<string>): Promise<Ended> {
    return runCommandAt(this.bootstrap, args)
  }

  order(action: string, node: number): Promise<Ended> {
    return this.run("cluster", "dev", action, String(node), "--data-dir", this.directory)
  }

  /** Polls the status until it matches. */
  async statusWhere(fits: (status: Status) => boolean): Promise<Status> {
    while (true) {
      const { stdout } = await this.run("cluster", "status", "--json")
      const status = stdout === "" ? undefined : (JSON.parse(stdout) as Status)
      if (status !== undefined && fits(status)) return status
      await new Promise((next) => setTimeout(next, STATUS_PAUSE_MS))
    }
  }

  async dispose(): Promise<void> {
    await pendingReport()
    if (this.terminal.exitCode === null && this.terminal.signalCode === null) {
      const gone = once(this.terminal, "close")
      this.terminal.kill("SIGTERM")
      await gone
    }
    rmSync(this.directory, { recursive: true, force: true })
  }
}
