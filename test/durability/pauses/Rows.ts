/** The rows of the table: each fault, and the limits of its cells. */

import type { Link } from "../../support/cluster/Link.ts"
import type { Nodes } from "../../support/cluster/Nodes.ts"
import { fillDisk, setDisk, stallDisk } from "../cluster/DiskFaults.ts"
import type { Library, Role } from "./Application.ts"
import { dropPort } from "./Blackhole.ts"

/** Indexes of nodes. The victim leads partition 0, and by default coordinates all groups and comes first in every bootstrap list. */
export interface Cast {
  readonly nodes: Nodes
  readonly victim: number
  /** Leads partition 1. It is the controller, unless the victim is. */
  readonly second: number
  readonly third: number
}

export interface Limit {
  /** Infinity if the fault does not last as long as the client's timer. */
  readonly seconds: number
  /** Why the limit is not the usual one. */
  readonly because?: string
  /** The partitions that must continue. Default: all. */
  readonly partitions?: ReadonlyArray<number>
  /** An error that the client must report. */
  readonly reports?: string
}

export interface Row {
  readonly title: string
  /** Resolves when the fault is in effect, maybe with a function that must be called before the nodes stop. */
  readonly strike: (cast: Cast) => Promise<unknown>
  /** Relays accept connections to a node that has exited, so only the rows that cut links have them. */
  readonly hasLinks?: true
  readonly isTuned?: true
  /** A consumer that loses its coordinator refreshes its metadata, which can hide a leader that keeps it. */
  readonly hasHealthyCoordinator?: true
  /** The KafkaJS consumer spends its time in its handler, so no waiting fetch tells it that the leader has changed. */
  readonly hasBusyHandler?: true
  /** A client that rotates its bootstrap list after a failure then begins with the victim. */
  readonly listsVictimSecond?: true
  readonly limits?: { readonly [Cell in `${Library} ${Role}`]?: Limit }
}

export const USUAL_LIMIT: Limit = { seconds: 15 }

type Settings = Readonly<Record<string, number | string>>

/** What docs/clients.md recommends. `replacesConsumer` stands for the loop in `client.ts`. */
export const RECOMMENDED: { readonly [Name in Library]: Partial<Record<Role | "both", Settings>> } = {
  kafkajs: {
    produce: { requestTimeout: 2000, metadataMaxAge: 2000 },
    consume: {
      requestTimeout: 4000,
      maxWaitTimeInMs: 1000,
      sessionTimeout: 6000,
      heartbeatInterval: 1000,
      replacesConsumer: 1
    }
  },
  platformatic: {
    both: { requestTimeout: 4000, connectTimeout: 1000, retries: 100 },
    consume: { maxWaitTime: 1000 }
  },
  librdkafka: {
    both: { "socket.timeout.ms": 4000, "socket.connection.setup.timeout.ms": 3000 }
  },
  java: {
    both: { "request.timeout.ms": 4000, "socket.connection.setup.timeout.ms": 2000 }
  },
  queue: {}
}

const cut = async (links: ReadonlyArray<Link>): Promise<void> => {
  for (const link of links) link.cut()
}

const cutOff: Row = {
  title: "Cut from its peers",
  hasLinks: true,
  strike: ({ nodes, victim }) => cut(nodes.around(victim))
}
const fullDisk: Row = { title: "Full disk", strike: ({ nodes, victim }) => fillDisk(nodes, victim) }
const frozen: Row = { title: "Frozen", strike: async ({ nodes, victim }) => nodes.pause(victim) }
const unreachable: Row = {
  title: "Unreachable",
  hasLinks: true,
  strike: ({ nodes, victim }) => Promise.all([cut(nodes.around(victim)), dropPort(nodes.processes[victim]!.port)])
}

const timer = (seconds: number, because: string): Limit => ({ seconds, because })

/** A silent node sends nothing that could end a client's wait. */
const SILENT: Row["limits"] & {} = {
  "kafkajs produce": timer(Infinity, "metadataMaxAge, 300 s, because a timeout does not refresh the metadata"),
  "kafkajs consume": timer(Infinity, "metadataMaxAge, 300 s, because a timeout does not refresh the metadata"),
  "platformatic produce": timer(45, "requestTimeout, 30 s"),
  "platformatic consume": timer(Infinity, "requestTimeout, 30 s, for each attempt at the first node of its list"),
  "librdkafka produce": timer(75, "socket.timeout.ms, 60 s"),
  "librdkafka consume": timer(120, "socket.timeout.ms, 60 s, and socket.connection.setup.timeout.ms, 30 s"),
  "java produce": timer(45, "request.timeout.ms, 30 s"),
  "java consume": timer(45, "request.timeout.ms, 30 s")
}

export const ROWS: Readonly<Record<string, Row>> = {
  "cut-from-peers": cutOff,
  "cut-from-peers-2": { ...cutOff, title: "Cut from its peers, healthy coordinator", hasHealthyCoordinator: true },
  "cut-from-controller": {
    title: "Cut from the controller",
    hasLinks: true,
    strike: ({ nodes, victim, second }) => cut(nodes.between(victim, second))
  },
  "cut-from-follower": {
    title: "Cut from the other follower",
    hasLinks: true,
    strike: ({ nodes, victim, third }) => cut(nodes.between(victim, third)),
    limits: {
      "queue consume": {
        ...USUAL_LIMIT,
        because: "partition 2 stops and does not count, because its leader cannot reach the coordinator",
        partitions: [0, 1],
        reports: "cannot reach the group's coordinator"
      }
    }
  },
  "full-disk": fullDisk,
  "full-disk-2": {
    ...fullDisk,
    title: "Full disk, healthy coordinator",
    hasHealthyCoordinator: true,
    hasBusyHandler: true
  },
  "slow-disk": { title: "Slow disk", strike: ({ nodes, victim }) => setDisk(nodes.processes[victim]!, "slow") },
  "stalled-disk": { title: "Stalled disk", strike: ({ nodes, victim }) => stallDisk(nodes.processes[victim]!) },
  killed: {
    title: "Killed",
    strike: ({ nodes, victim }) => nodes.processes[victim]!.end("SIGKILL"),
    limits: { "kafkajs consume": timer(45, "sessionTimeout, 30 s, because it rejoins under a new member ID") }
  },
  frozen: { ...frozen, limits: SILENT },
  unreachable: { ...unreachable, limits: SILENT },
  "frozen-tuned": { ...frozen, title: "Frozen, recommended settings", isTuned: true },
  "frozen-tuned-2": {
    ...frozen,
    title: "Frozen, recommended settings, listed second",
    isTuned: true,
    listsVictimSecond: true
  },
  "unreachable-tuned": { ...unreachable, title: "Unreachable, recommended settings", isTuned: true }
}
