/**
 * A cluster of three node processes, with a link between each pair that a test can cut.
 */
import { mkdirSync, rmSync } from "node:fs"
import { BrokerProcess, freePort, temporaryDirectory } from "../BrokerProcess.ts"
import { pendingReport } from "../stalls/Stalls.ts"
import { eventually } from "../Until.ts"
import type { Cluster, Login } from "./Contact.ts"
import { Link } from "./Link.ts"

export const NODES = 3

export interface Logins {
  /** A super user. */
  readonly operator: Login
  readonly application: Login
}

export interface NodesOptions {
  /** Whether to connect the nodes through links. Benchmarks connect them directly. */
  readonly links: boolean
  /** Extra `serve` flags for every node. */
  readonly args?: ReadonlyArray<string>
  /** A program to run instead of the CLI. */
  readonly entry?: string | undefined
  /** 1 starts a standalone node instead of a cluster. */
  readonly count?: 1 | typeof NODES
  /** Whether each node serves the schema registry. */
  readonly registry?: boolean
  /** Whether each node has an admin port with a known address. By default it has, unless `args` sets the port. */
  readonly admin?: boolean
  /** Whether clients must authenticate. */
  readonly sasl?: boolean
  /** Makes clients use TLS and authenticate. `args` must configure the certificate and the users. */
  readonly logins?: Logins
  readonly logLevel?: string
}

/** Nodes are indexed from 0 here. A node's id is its index plus one. */
export class Nodes {
  readonly processes: ReadonlyArray<BrokerProcess>
  /** `links[from][to]`. */
  readonly links: ReadonlyArray<ReadonlyArray<Link | undefined>>
  readonly registryUrls: ReadonlyArray<string>
  readonly adminAddresses: ReadonlyArray<string>
  readonly #logins: Logins | undefined

  private constructor(
    processes: Nodes["processes"],
    links: Nodes["links"],
    ports: Readonly<Record<"registry" | "admin", ReadonlyArray<number>>>,
    logins: Logins | undefined
  ) {
    this.#logins = logins
    this.adminAddresses = ports.admin.map((port) => `127.0.0.1:${port}`)
    this.registryUrls = ports.registry.map((port) => `${logins ? "https" : "http"}://127.0.0.1:${port}`)
    this.processes = processes
    this.links = links
  }

  static async make(options: NodesOptions): Promise<Nodes> {
    const { links: linked, args = [], entry, count = NODES, registry, logins, logLevel = "warn" } = options
    const { admin = !args.includes("--admin-port"), sasl = logins !== undefined } = options
    const protocol = logins ? "SASL_SSL" : "SASL_PLAINTEXT"
    const freePorts = (): Promise<Array<number>> => Promise.all(Array.from({ length: count }, freePort))
    const [ports, own, registryPorts] = [await freePorts(), await freePorts(), registry ? await freePorts() : []]
    const adminPorts = admin ? await freePorts() : []
    const links = await Promise.all(
      own.map((_, from) =>
        Promise.all(own.map((port, to) => (linked && from !== to ? Link.to(port) : Promise.resolve(undefined))))
      )
    )
    const processes = own.map((_, node) => {
      const peers = own.flatMap((port, peer) => ["--peer", `${peer + 1}@127.0.0.1:${links[node]![peer]?.port ?? port}`])
      const identity = count === 1 ? [] : ["--node-id", String(node + 1), ...peers]
      const flags = [...identity, "--log-level", logLevel, ...args]
      if (registry) flags.push("--schema-registry", "--schema-registry-port", String(registryPorts[node]))
      if (admin) flags.push("--admin-port", String(adminPorts[node]))
      if (sasl) flags.push("--listener", `clients=127.0.0.1:${ports[node]},protocol=${protocol}`)
      const broker = new BrokerProcess({
        port: ports[node]!,
        dataDir: temporaryDirectory(),
        args: flags,
        entry,
        hasListeners: sasl
      })
      // Three nodes start at once, and a node that starts alone waits for its links to heal.
      broker.readyMsMax *= NODES
      broker.ca = logins?.operator.ca
      return broker
    })
    return new Nodes(processes, links, { registry: registryPorts, admin: adminPorts }, logins)
  }

  get bootstraps(): ReadonlyArray<string> {
    return this.processes.map(({ bootstrap }) => bootstrap)
  }

  get bootstrap(): string {
    return this.bootstraps.join(",")
  }

  get operator(): Cluster {
    return { bootstrap: this.bootstrap, login: this.#logins?.operator }
  }

  get application(): Cluster {
    return { bootstrap: this.bootstrap, login: this.#logins?.application }
  }

  async start(): Promise<void> {
    await Promise.all(this.processes.map((node) => node.start()))
  }

  /** Waits for each node's ready line, which needs the log level `info`. The Kafka port also responds during a restore. */
  ready(): Promise<void> {
    return eventually("the ready lines", () =>
      this.processes.every(({ running, output }) => {
        if (!running) throw new Error(`a node has exited:\n${output}`)
        return output.includes(" ready in ")
      })
    )
  }

  /** Empties a node's data directory, as if its disk were lost. */
  wipe(node: number): void {
    const { dataDir } = this.processes[node]!
    rmSync(dataDir, { recursive: true, force: true })
    mkdirSync(dataDir, { recursive: true })
  }

  pause(node: number): void {
    process.kill(this.processes[node]!.pid, "SIGSTOP")
  }

  resume(node: number): void {
    process.kill(this.processes[node]!.pid, "SIGCONT")
  }

  /** Returns the links between two nodes in both directions. */
  between(a: number, b: number): ReadonlyArray<Link> {
    return [this.links[a]![b], this.links[b]![a]].filter((link) => link !== undefined)
  }

  around(node: number): ReadonlyArray<Link> {
    return this.processes.flatMap((_, other) => (other === node ? [] : this.between(node, other)))
  }

  async dispose(): Promise<void> {
    // A fault that is still in progress would otherwise start a node that nothing stops.
    for (const node of this.processes) node.start = () => Promise.reject(new Error("the cluster is disposed"))
    await pendingReport()
    for (const node of this.processes) if (node.running) process.kill(node.pid, "SIGCONT")
    await Promise.all(this.processes.map((node) => node.dispose()))
    for (const link of this.links.flat()) link?.close()
  }
}
