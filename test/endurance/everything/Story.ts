/** What happens to the cluster: an upgrade with faults between its steps, further faults, and a restore. */
import assert from "node:assert/strict"
import type { ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { FORMATS } from "@chronik-effect/core/metadata/Formats.ts"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { untilHealthy } from "../../durability/cluster/Cluster.ts"
import { FAULTY_NODE } from "../../durability/cluster/DiskFaults.ts"
import { type Fault, isFaultName, killAll, makeFault } from "../../durability/cluster/Faults.ts"
import type { Plan, Report } from "../../durability/Rounds.ts"
import { type Load, type Run, type Totals, WAIT_MS_MAX } from "../../durability/workloads/Workload.ts"
import { formatOf } from "../../releases/Formats.ts"
import { NODES } from "../../support/cluster/Nodes.ts"
import { eventually } from "../../support/Until.ts"
import type { SecuredCluster } from "./SecuredCluster.ts"

const NEWEST_FORMAT = FORMATS.at(-1)!.format
/** The disk fills up while the upgrade is held. */
export const OPENING = ["upgrade", "kill", "upgrade", "sleep", "upgrade", "fullDisk", "finishUpgrade", "wipe"] as const
const LATER = ["kill", "sleep", "fullDisk", "wipe", "killWorkers"] as const
const LIMITS = { durationMsMax: 15_000 }
const INDEXES: ReadonlyArray<number> = Array.from({ length: NODES }, (_, node) => node)

export class Story {
  #lasting: ReadonlyArray<ConditionCode> = []
  readonly #site: SecuredCluster
  /** The node that is upgraded first. It is never killed afterward, so that a leak has time to show. */
  #survivor: number | undefined

  constructor(site: SecuredCluster) {
    this.#site = site
  }

  /** The conditions that the cluster rightly has between its faults. */
  get lasting(): ReadonlyArray<ConditionCode> {
    return this.#lasting
  }

  plan(workloads: Plan["workloads"]): Plan {
    return {
      nodes: this.#site.nodes,
      workloads,
      opening: OPENING,
      faults: LATER,
      start: () => this.#start(),
      draw: async (name, run) => this.#draw(name, run),
      conclude: (run, loads) => this.#restore(run, loads)
    }
  }

  async #start(): Promise<void> {
    await this.#site.nodes.start()
    await this.#site.nodes.ready()
    await this.#reaches(FORMAT_BASE)
  }

  #draw(name: string, run: Run): ReadonlyArray<Fault> | undefined {
    if (name === "upgrade") return [this.#upgrade(run)]
    if (name === "finishUpgrade") return [this.#finishUpgrade()]
    if (!isFaultName(name)) return undefined
    const isFatal = name === "kill" || name === "wipe"
    const node = run.random.pick(INDEXES.filter((one) => !isFatal || one !== this.#survivor))
    return [makeFault(name, run.nodes, node, run.random.fork(), LIMITS)]
  }

  /** Loses all disks, restores the cluster from its archive, and repeats the final checks. */
  async #restore({ nodes, note }: Run, loads: ReadonlyMap<string, Load>): Promise<Report> {
    for (const load of loads.values()) await load.beforeRestore?.()
    await this.#site.run("archive", "sync", "--timeout", String(WAIT_MS_MAX / 1_000))
    note("all nodes lose their disks")
    await killAll(nodes, 0).strike()
    for (const [i, node] of nodes.processes.entries()) {
      nodes.wipe(i)
      // Without `--apply`, the users and the ACLs must come from the archive.
      node.flags = ["--hold-upgrade", "--restore-from", this.#site.archive]
    }
    await Promise.all([nodes.start(), this.#site.run("archive", "verify", this.#site.archive)])
    await nodes.ready()
    await untilHealthy(nodes.operator, WAIT_MS_MAX)
    // The lost cluster's timeline stays until it expires.
    this.#lasting = ["archive-old-timelines"]
    const report: Record<string, Totals> = {}
    for (const [name, load] of loads) {
      note(`checking ${name} in the restored cluster`)
      report[`restored ${name}`] = await load.finish()
    }
    return report
  }

  #upgrade({ nodes, random }: Run): Fault {
    const index = random.pick(INDEXES.filter((one) => nodes.processes[one]!.entry !== FAULTY_NODE))
    const node = nodes.processes[index]!
    const stop = makeFault("stop", nodes, index, random.fork(), LIMITS)
    this.#survivor ??= index
    return {
      ...stop,
      text: `node ${index + 1} restarts with today's build`,
      end: () => {
        node.entry = FAULTY_NODE
        node.flags = [...node.flags, "--hold-upgrade"]
        if (NEWEST_FORMAT > FORMAT_BASE) this.#lasting = ["unfinished-upgrade"]
        return stop.end()
      }
    }
  }

  #finishUpgrade(): Fault {
    const { nodes } = this.#site
    return {
      kind: "end of the upgrade",
      text: "the data format rises",
      hit: [],
      durationMs: 0,
      wipes: false,
      strike: async () => {
        for (const node of nodes.processes) assert.equal(formatOf(node), FORMAT_BASE, "the hold has ended early")
        await this.#site.run("cluster", "finish-upgrade")
        this.#lasting = []
      },
      end: () => this.#reaches(NEWEST_FORMAT)
    }
  }

  #reaches(format: number): Promise<void> {
    const { processes } = this.#site.nodes
    return eventually(`data format ${format}`, () => processes.every((node) => formatOf(node) === format))
  }
}
