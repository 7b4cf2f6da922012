/** Measures one row: starts three nodes and the clients, injects the fault, and keeps it until the clients have resumed. */

import { mkdirSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { Effect } from "effect"
import { Nodes } from "../../support/cluster/Nodes.ts"
import { eventually } from "../../support/Until.ts"
import { ask, balanced, makeWriters, untilHealthy } from "../cluster/Cluster.ts"
import { FAULTY_NODE } from "../cluster/DiskFaults.ts"
import { WAIT_MS_MAX } from "../workloads/Workload.ts"
import { Application, type Library, type Programs, ROLES, type Role } from "./Application.ts"
import { PARTITIONS } from "./Progress.ts"
import { type Cast, type Limit, RECOMMENDED, type Row, USUAL_LIMIT } from "./Rows.ts"

/** Consumers read what `Writer`s append, so that a producer's pause does not count as theirs. */
const TOPICS: Readonly<Record<Role, string>> = { produce: "written", consume: "read" }
const SETTINGS = ["default.replication.factor=3", "offsets.topic.num.partitions=1"]
const PACE_MS = 200
const BUSY_BATCH_MS = 400
/** A client has resumed once it has had no pause of `STEADY_GAP_MS` for `STEADY_MS`. Some work for five seconds between pauses. */
const STEADY_MS = 9_000
const STEADY_GAP_MS = 3_000
/** A client may stop late, for example when its next commit fails, or when a stalled disk is noticed. */
const FAULT_MS_MIN = 20_000
/** How long the fault outlasts the limit of a client that has not resumed. */
const GRACE_MS = 30_000
const WAIT_FOR_ALL_MS = 400_000

export interface Options {
  readonly programs: Programs
  readonly libraries: ReadonlyArray<Library>
  readonly isVictimController: boolean
  /** Whether to wait for the clients that have no limit. */
  readonly waitsForAll: boolean
  readonly logs: string
}

export interface Cell {
  readonly application: Application
  readonly limit: Limit
  readonly seconds: number
  /** Whether the longest pause has ended. */
  readonly hasEnded: boolean
  readonly hasResumed: boolean
}

/** Places the leaders and the coordinator. */
async function castOf(nodes: Nodes, row: Row, isVictimController: boolean): Promise<Cast> {
  const { controller } = await untilHealthy(nodes.operator, WAIT_MS_MAX)
  const ids = [0, 1, 2].map((i) => ((controller + i + (isVictimController ? 2 : 1)) % 3) + 1)
  const assignments = PARTITIONS.map((partition) => [...ids.slice(partition), ...ids.slice(0, partition)])
  await ask(nodes.operator, (client) =>
    Effect.gen(function* () {
      for (const name of Object.values(TOPICS)) yield* createTopic(client, { name, assignments })
      yield* client.at(toGroup("any"), () => Effect.void)
      yield* reassign(client, "__consumer_offsets", [0], assignments[row.hasHealthyCoordinator ? 2 : 0]!)
    })
  )
  await balanced(nodes.operator, WAIT_MS_MAX)
  return { nodes, victim: ids[0]! - 1, second: ids[1]! - 1, third: ids[2]! - 1 }
}

const isSteady = ({ progress }: Application, partitions?: ReadonlyArray<number>): boolean =>
  progress.pauseMs(performance.now() - STEADY_MS, performance.now(), partitions) < STEADY_GAP_MS

async function observe(row: Row, cast: Cast, applications: ReadonlyArray<Application>, options: Options) {
  await eventually("progress of all clients", () => applications.every((one) => isSteady(one)), PACE_MS)
  for (const application of applications) application.errors.length = application.restarts = 0
  const struckMs = performance.now()
  const end = await row.strike(cast)
  const look = (): ReadonlyArray<Cell> =>
    applications.map((application) => {
      const limit = row.limits?.[`${application.library} ${application.role}`] ?? USUAL_LIMIT
      const nowMs = performance.now()
      const until = (toMs: number): number => application.progress.pauseMs(struckMs, toMs, limit.partitions) / 1_000
      const hasResumed = isSteady(application, limit.partitions)
      const hasEnded = hasResumed || until(nowMs + 1) === until(nowMs)
      return { application, limit, seconds: until(nowMs), hasEnded, hasResumed }
    })
  const isDecided = ({ hasResumed, limit }: Cell): boolean => {
    const patienceMs =
      limit.seconds === Infinity ? Number(options.waitsForAll) * WAIT_FOR_ALL_MS : limit.seconds * 1_000
    return hasResumed || performance.now() - struckMs > patienceMs + GRACE_MS
  }
  await pause(Math.max(STEADY_MS, struckMs + FAULT_MS_MIN - performance.now()))
  while (!look().every(isDecided)) await pause(PACE_MS)
  const cells = look()
  if (typeof end === "function") await end()
  return cells
}

export async function measure(row: Row, options: Options): Promise<ReadonlyArray<Cell>> {
  const { programs, libraries, logs } = options
  const args = SETTINGS.flatMap((setting) => ["--set", setting])
  const nodes = await Nodes.make({ links: row.hasLinks === true, entry: FAULTY_NODE, logLevel: "info", args })
  const stop = new AbortController()
  const running: Array<Promise<void>> = []
  mkdirSync(logs)
  for (const [i, node] of nodes.processes.entries()) node.logPath = join(logs, `node-${i + 1}.log`)
  try {
    await nodes.start()
    const cast = await castOf(nodes, row, options.isVictimController)
    const { victim, second, third } = cast
    const bootstrap = (row.listsVictimSecond ? [second, victim, third] : [victim, second, third])
      .map((node) => nodes.bootstraps[node])
      .join()
    for (const writer of await makeWriters(nodes, TOPICS.consume, PARTITIONS.length, PACE_MS)) {
      writer.expectsDiskFaults = true
      // A job must be JSON.
      writer.valueFor = String
      running.push(writer.run(stop.signal))
    }
    const applications = libraries.flatMap((library) => ROLES.map((role) => new Application(library, role)))
    for (const application of applications) {
      const { library, role } = application
      const settings = row.isTuned ? { ...RECOMMENDED[library].both, ...RECOMMENDED[library][role] } : {}
      const pairs = Object.entries(settings).map((pair) => pair.join("="))
      if (row.hasBusyHandler && library === "kafkajs") pairs.push(`batchMs=${BUSY_BATCH_MS}`)
      const command = [...programs[library], library, role, bootstrap, TOPICS[role], ...pairs]
      running.push(application.run(command, join(logs, `${library}-${role}.log`), stop.signal))
    }
    // The writers and the applications end early only by failing.
    return await Promise.race([observe(row, cast, applications, options), Promise.all(running).then(() => [])])
  } finally {
    stop.abort()
    await nodes.dispose()
    await Promise.allSettled(running)
  }
}
