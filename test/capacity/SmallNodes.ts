/** One node or three, each with the budgets and the heap that it has in a small container. Nothing else limits their memory. */
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import type { BrokerProcess } from "../support/BrokerProcess.ts"
import { commandLine, type Printed } from "../support/CommandLine.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { Peer } from "../support/raw/Peer.ts"
import { eventually } from "../support/Until.ts"

/** The client id of the application with the bug. */
export const CULPRIT = "runaway"

const CONNECTIONS = 31

const SETTINGS = [
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:ANONYMOUS",
  "group.initial.rebalance.delay.ms=0"
]

export interface Size {
  readonly count: 1 | 3
  readonly mib: number
  readonly entry?: string | undefined
  readonly args?: ReadonlyArray<string>
}

export class SmallNodes implements AsyncDisposable {
  readonly nodes: Nodes
  readonly #peers = new Map<string, Promise<Peer>>()

  #turn = 0

  private constructor(nodes: Nodes) {
    this.nodes = nodes
  }

  static async start({ count, mib, entry, args = [] }: Size): Promise<SmallNodes> {
    const flags = ["--unsafe-no-fsync", ...SETTINGS.flatMap((setting) => ["--set", setting]), ...args]
    const nodes = await Nodes.make({ links: false, count, entry, registry: true, args: flags })
    // Node.js gives a process half of its container's memory as its heap.
    const heap = `--max-old-space-size=${mib / 2} --max-semi-space-size=4`
    const probe = `--expose-gc --require=${JSON.stringify(join(import.meta.dirname, "HeapProbe.cjs"))}`
    for (const node of nodes.processes) node.env = { NODE_OPTIONS: `${heap} ${probe}`, TEST_MEMORY_MIB: String(mib) }
    const small = new SmallNodes(nodes)
    await nodes.start().catch(async (error) => {
      await nodes.dispose()
      throw error
    })
    return small
  }

  get running(): ReadonlyArray<BrokerProcess> {
    return this.nodes.processes.filter(({ running }) => running)
  }

  /** Returns one of several shared connections, because a node handles most requests of a connection one at a time. */
  async peer(port: number = this.running[0]!.port, clientId: string = CULPRIT): Promise<Peer> {
    const key = `${port} ${clientId} ${this.#turn++ % CONNECTIONS}`
    const known = await this.#peers.get(key)?.catch(() => undefined)
    if (known?.isClosed === false) return known
    const connecting = Peer.connect(port).then((peer) => Object.assign(peer, { clientId }))
    this.#peers.set(key, connecting)
    return connecting
  }

  /** Returns a connection to the coordinator of a group (0) or a transactional id (1). */
  async coordinator(key: string, keyType: 0 | 1, clientId: string = CULPRIT): Promise<Peer> {
    const { errorCode, port } = await (await this.peer()).call(FindCoordinatorApi, 3, { key, keyType })
    if (errorCode !== ErrorCode.NONE) throw new Error(`FindCoordinator failed with ${errorCode}`)
    return this.peer(port, clientId)
  }

  /** Kills all nodes, and starts them with further flags. */
  async restart(flags: ReadonlyArray<string> = []): Promise<void> {
    await Promise.all(this.running.map((node) => node.end()))
    for (const node of this.nodes.processes) node.flags = [...flags]
    await this.nodes.start()
  }

  /** Collects the garbage of a node, and returns the bytes that remain in its heap and in its buffers. */
  async liveBytes(node: BrokerProcess): Promise<{ readonly heap: number; readonly external: number }> {
    const from = node.output.length
    const printed = () => /live heap (\d+) external (\d+)\./.exec(node.output.slice(from))
    process.kill(node.pid, "SIGUSR2")
    await eventually("the size of the heap", () => printed() !== null)
    return { heap: Number(printed()![1]), external: Number(printed()![2]) }
  }

  /** Scrapes a node, and returns the used share of each limit. */
  async ratios(node: BrokerProcess): Promise<Readonly<Record<string, number>>> {
    const response = await fetch(`http://${this.nodes.adminAddresses[this.nodes.processes.indexOf(node)]}/metrics`)
    if (!response.ok) throw new Error(`The scrape failed with status ${response.status}.`)
    const lines = (await response.text()).matchAll(/^chronik_limit_usage_ratio\{.*?limit="(\w+)".*?\} (\S+)/gm)
    return Object.fromEntries([...lines].map(([, limit, ratio]) => [limit, Number(ratio)]))
  }

  command(...args: ReadonlyArray<string>): Promise<Printed> {
    return commandLine(...args, "-b", this.running.map(({ bootstrap }) => bootstrap).join(","))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const peer of await Promise.allSettled(this.#peers.values()))
      if (peer.status === "fulfilled") peer.value[Symbol.dispose]()
    await this.nodes.dispose()
  }
}
