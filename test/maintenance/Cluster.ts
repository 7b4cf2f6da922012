/** The cluster on which procedures run in one state. It remembers its nodes' options, so that any of them can restart a node. */
import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect } from "effect"
import { expect } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { type NodeOptions, Site } from "../support/Site.ts"

/** Only catches hangs. The queue library can pause for 30 s between two attempts. */
export const PATIENCE = { timeout: 60_000, interval: 100 }
export const OFFSETS_RETENTION_MS = 12 * 3_600_000

const CONFIG = {
  // The nodes share one event loop.
  "broker.session.timeout.ms": 9_000,
  "broker.heartbeat.interval.ms": 500,
  // One coordinator has all groups, so one group shows that its check for expired offsets has run.
  "offsets.topic.num.partitions": 1,
  "offsets.retention.minutes": OFFSETS_RETENTION_MS / 60_000,
  "offsets.retention.check.interval.ms": 200,
  "log.retention.check.interval.ms": 1_000,
  "transaction.state.log.num.partitions": 2,
  "group.initial.rebalance.delay.ms": 0
}

export class Cluster implements AsyncDisposable {
  readonly site: Site = new Site()
  /** Closes the clients that outlast a state. */
  readonly clients: AsyncDisposableStack = new AsyncDisposableStack()
  /** Each adds to the options of every later start of a node. */
  readonly options: Set<(node: number) => NodeOptions> = new Set()
  #lastId = 3

  /** No state and no procedure takes node 1 away. */
  get admin(): AdminApi {
    return this.site.node(1).admin
  }

  get brokers(): Array<string> {
    return this.site.bootstrap.split(",")
  }

  get running(): ReadonlyArray<number> {
    return this.site.nodes.map(({ report }) => report.nodeId)
  }

  #optionsOf(nodeId: number): NodeOptions & { readonly nodeId: number } {
    const parts = [...this.options].map((of) => of(nodeId))
    const config = Object.assign({}, CONFIG, ...parts.map((one) => one.config))
    const around: NodeOptions["around"] = (node) => parts.reduce((inner, one) => one.around?.(inner) ?? inner, node)
    return Object.assign({ nodeId }, ...parts, { config, around })
  }

  form(): Promise<void> {
    return this.site.startCluster(this.#lastId, (node) => this.#optionsOf(node))
  }

  async start(node: number): Promise<void> {
    await this.site.start(this.#optionsOf(node))
  }

  /** Restarts a node, and waits until it has caught up. */
  async restart(node: number): Promise<void> {
    await this.site.stop(node)
    const { report } = await this.site.start(this.#optionsOf(node))
    const status = async (): Promise<string> => {
      const response = await fetch(`http://127.0.0.1:${report.admin!.port}/caught-up`)
      return `${response.status} ${await response.text()}`
    }
    await expect.poll(status, PATIENCE).toMatch(/^200/)
  }

  /** Starts a node with an unused id, adds it to the cluster, and returns the id. */
  async addNode(): Promise<number> {
    const node = ++this.#lastId
    await Promise.all([this.site.join(this.#optionsOf(node)), this.run(`cluster add-node ${node}`)])
    return node
  }

  /** Waits until a node that is being removed has left, and stops it, as its process would. */
  async untilLeft(node: number): Promise<void> {
    const members = async (): Promise<ReadonlyArray<number>> => {
      const [{ nodes }, { voters, observers }] = [await this.admin.cluster(), await this.admin.quorum()]
      return [...nodes.map((one) => one.node), ...voters, ...observers]
    }
    await expect.poll(members, PATIENCE).not.toContain(node)
    if (this.running.includes(node)) await this.site.stop(node)
  }

  async untilCalm(): Promise<void> {
    await expect.poll(() => this.admin.cluster(), PATIENCE).toMatchObject({ healthy: true, moves: [], trouble: [] })
  }

  /** Runs a round of retention on each node, so that no outcome depends on whether the periodic check was due. */
  async checkRetention(): Promise<void> {
    for (const { services } of this.site.nodes) await Effect.runPromise(Context.get(services, Retention).check)
  }

  /** Runs a command against node 1, and returns its output. */
  run(line: string, options?: Parameters<typeof command>[1]): Promise<string> {
    return command(`${line} -b ${this.site.node(1).bootstrap}`, options)
  }

  /** Like `run`, for a command that uses the admin port. */
  runAsAdmin(line: string): Promise<string> {
    return command(`${line} --admin 127.0.0.1:${this.site.node(1).report.admin!.port}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _ = this.site
    await this.clients.disposeAsync()
  }
}

/** Runs a command, and returns its output. With `isStrict`, a warning counts as an error. */
export async function command(line: string, { isStrict = false } = {}): Promise<string> {
  const { code, stdout, stderr } = await commandLine(...line.split(" "))
  if (code !== 0 || (isStrict && stderr.includes("warning:")))
    throw new Error(`"${line}" exited with ${code}: ${stderr}${stdout}`)
  return stdout
}
