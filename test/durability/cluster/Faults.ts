/**
 * Node and network faults. Each fault is injected, lasts for a while, and is then ended.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { NODES, type Nodes } from "../../support/cluster/Nodes.ts"
import { withinMs } from "../../support/Until.ts"
import { deleteFile, flipBit } from "./Damage.ts"
import { fillDisk, setDisk, stallDisk } from "./DiskFaults.ts"
import { laggingReassignment } from "./Reassignments.ts"
import { restore } from "./Restore.ts"

export interface Fault {
  readonly kind: string
  /** The description for the history. */
  readonly text: string
  /** The nodes that may be unable to lead during the fault. */
  readonly hit: ReadonlyArray<number>
  /** How long the fault lasts after the other nodes have resumed service. */
  readonly durationMs: number
  /** Whether a disk is lost. The next fault then waits until all replicas are rebuilt. */
  readonly wipes: boolean
  /**
   * Whether the node needs the other nodes to recover. No second fault is injected with it, and the next fault waits
   * until the node has rejoined.
   */
  readonly isAlone?: true
  /** What `doctor` must report for each node that is hit, if the fault lasts long enough. */
  readonly condition?: ConditionCode
  readonly strike: () => Promise<void>
  readonly end: () => Promise<void>
}

/** The time limit for a graceful shutdown, including the leadership transfer. */
const STOP_MS_MAX = 10_000

type Make = (
  nodes: Nodes,
  node: number,
  random: Prng,
  limits: Limits
) => Omit<Fault, "hit"> & Partial<Pick<Fault, "hit">>

export interface Limits {
  /** The longest time for which a node is paused or a link is down. */
  readonly durationMsMax: number
}

/** Returns a fault duration that is usually short and occasionally up to the limit. */
const stands = (random: Prng, { durationMsMax }: Limits): number =>
  random.below(random.chance(0.15) ? durationMsMax : Math.min(durationMsMax, 3_000)) + 1

const name = (node: number): string => `node ${node + 1}`

export const killNodes = (nodes: Nodes, hit: ReadonlyArray<number>, durationMs: number): Fault => ({
  kind: "kill -9",
  condition: "down",
  text: `kill -9 ${hit.map(name).join(", ")}`,
  hit,
  durationMs,
  wipes: false,
  strike: async () => void (await Promise.all(hit.map((node) => nodes.processes[node]!.end("SIGKILL")))),
  end: async () => void (await Promise.all(hit.map((node) => nodes.processes[node]!.start())))
})

export const killAll = (nodes: Nodes, durationMs: number): Fault =>
  killNodes(nodes, [...nodes.processes.keys()], durationMs)

const kill: Make = (nodes, node) => killNodes(nodes, [node], 0)

const wipe: Make = (nodes, node, random, limits) => ({
  ...kill(nodes, node, random, limits),
  kind: "disk lost",
  text: `kill -9 ${name(node)}, which restarts with an empty disk`,
  wipes: true,
  end: async () => {
    nodes.wipe(node)
    await nodes.processes[node]!.start()
  }
})

export const pauseNode = (nodes: Nodes, node: number, durationMs: number): Fault => ({
  kind: "SIGSTOP",
  condition: "down",
  text: `${name(node)} is paused for ${durationMs} ms`,
  hit: [node],
  durationMs,
  wipes: false,
  strike: async () => nodes.pause(node),
  end: async () => nodes.resume(node)
})

const sleep: Make = (nodes, node, random, limits) => pauseNode(nodes, node, stands(random, limits))

const stop: Make = (nodes, node) => ({
  kind: "SIGTERM",
  condition: "down",
  text: `stop ${name(node)}`,
  durationMs: 0,
  wipes: false,
  strike: async () => {
    const code = await withinMs(nodes.processes[node]!.end("SIGTERM"), STOP_MS_MAX, `the stop of ${name(node)}`)
    if (code !== 0) throw new Error(`${name(node)} stopped with ${code}`)
  },
  end: () => nodes.processes[node]!.start()
})

const isolate: Make = (nodes, node, random, limits) => {
  const durationMs = stands(random, limits)
  return {
    kind: "isolated",
    text: `${name(node)} is isolated for ${durationMs} ms`,
    durationMs,
    wipes: false,
    strike: async () => nodes.around(node).forEach((link) => void link.cut()),
    end: async () => nodes.around(node).forEach((link) => void link.heal())
  }
}

/** Either end of the link may lose its leaderships. */
const cutLink: Make = (nodes, node, random, limits) => {
  const other = (node + 1 + random.below(NODES - 1)) % NODES
  const oneWay = random.chance(0.5)
  const links = oneWay ? [nodes.links[node]![other]!] : nodes.between(node, other)
  const durationMs = stands(random, limits)
  return {
    kind: oneWay ? "link cut one way" : "link cut",
    text:
      `${name(node)} ${oneWay ? "cannot reach" : "and"} ` +
      `${name(other)}${oneWay ? "" : " cannot reach each other"} for ${durationMs} ms`,
    hit: [node, other],
    durationMs,
    wipes: false,
    strike: async () => links.forEach((link) => void link.cut()),
    end: async () => links.forEach((link) => void link.heal())
  }
}

const slowLinks: Make = (nodes, node, random, limits) => {
  const delayMs = 5 + random.below(100)
  const durationMs = stands(random, limits)
  return {
    kind: "slow links",
    text: `all links of ${name(node)} take ${delayMs} ms longer for ${durationMs} ms`,
    durationMs,
    wipes: false,
    strike: async () => nodes.around(node).forEach((link) => void link.slow(delayMs)),
    end: async () => nodes.around(node).forEach((link) => void link.heal())
  }
}

const fullDisk: Make = (nodes, node, random, limits) => {
  let free: () => Promise<void>
  return {
    kind: "disk full",
    condition: "disk-full",
    text: `the disk of ${name(node)} is full`,
    durationMs: stands(random, limits),
    wipes: false,
    isAlone: true,
    strike: async () => {
      free = await fillDisk(nodes, node)
    },
    end: () => free()
  }
}

const stalledDisk: Make = (nodes, node, random, limits) => ({
  kind: "disk stalled",
  text: `no fsync of ${name(node)} returns`,
  durationMs: stands(random, limits),
  wipes: false,
  strike: () => stallDisk(nodes.processes[node]!),
  end: () => setDisk(nodes.processes[node]!, "healthy"),
  isAlone: true
})

const MAKERS = {
  kill,
  wipe,
  flipBit,
  deleteFile,
  sleep,
  stop,
  isolate,
  cutLink,
  slowLinks,
  restore,
  fullDisk,
  stalledDisk,
  move: laggingReassignment
}
export type FaultName = keyof typeof MAKERS
export const FAULTS = Object.keys(MAKERS) as ReadonlyArray<FaultName>
export const isFaultName = (name: string): name is FaultName => Object.hasOwn(MAKERS, name)

export const makeFault = (make: FaultName, nodes: Nodes, node: number, random: Prng, limits: Limits): Fault => ({
  hit: [node],
  ...MAKERS[make](nodes, node, random, limits)
})

/** Draws a node for the fault `chosen`, and occasionally adds one of `names` on another node. */
export const drawFaults = (
  chosen: FaultName,
  names: ReadonlyArray<FaultName>,
  nodes: Nodes,
  random: Prng,
  limits: Limits
): ReadonlyArray<Fault> => {
  const node = random.below(NODES)
  const first = makeFault(chosen, nodes, node, random, limits)
  if (!random.chance(0.2)) return [first]
  const next = (node + 1 + random.below(NODES - 1)) % NODES
  const second = makeFault(names[random.below(names.length)]!, nodes, next, random, limits)
  // At most one disk may be lost, and only while the other nodes can rebuild it.
  return [first, second].some(({ wipes, isAlone }) => wipes || isAlone) ? [first] : [first, second]
}
