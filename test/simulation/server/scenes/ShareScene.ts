/** The setting of the share group scenarios: one partition with a few records, and workers that are driven step by step. */

import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { Cause, Effect, Exit, Scope } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { auditShares } from "../clients/ShareAudit.ts"
import { ShareSession } from "../clients/ShareSession.ts"
import { sharePlaces } from "../clients/ShareWorkers.ts"
import { DEAD_LETTER_CONFIGS, DEAD_LETTERS, SHARE_GROUP, ShareWorld } from "../clients/ShareWorld.ts"
import type { Client } from "../ServerCluster.ts"
import type { Verdict } from "../ShareHistory.ts"
import type { Scene } from "./Scene.ts"

export const JOBS = "jobs"
export const RECORDS = 6
const OFFSETS = "__consumer_offsets"
const OFFSETS_PARTITION = coordinatorPartition(SHARE_GROUP, 2)
const RECORD_LIMIT = 1
const WAIT_MS = 1_000
const AUDIT_MS = 5_000

/** Waits for the response to a request that was sent, and returns its error codes. */
type Sent = () => ReadonlyArray<number>

export class SceneWorker {
  readonly #scene: Scene
  readonly #client: Client
  readonly #session: ShareSession

  constructor({ scene, shares }: ShareScene, node: number) {
    this.#scene = scene
    const places = scene.ask("the partition", (kafka) => sharePlaces(shares, kafka))
    this.#client = scene.cluster.makeClient()
    const connection = this.#start(Scope.provide(scene.connection(node), Scope.makeUnsafe()))()
    this.#session = new ShareSession(shares, connection, node, `worker-${shares.sessions}`, places)
  }

  #start<A>(effect: Effect.Effect<A, ClientError>): () => A {
    const begun = this.#scene.start(effect, this.#client)
    return () => {
      const exit = this.#scene.ended("a worker's request", begun)
      if (Exit.isFailure(exit)) throw Cause.squash(exit.cause)
      return exit.value
    }
  }

  sendFetch(maxRecords: number): Sent {
    return this.#start(
      this.#session.fetch(new Map(), { maxRecords, maxWaitMs: WAIT_MS, shareAcquireMode: RECORD_LIMIT })
    )
  }

  send(verdict: Verdict): Sent {
    return this.#start(this.#session.acknowledge(this.#session.all(verdict)))
  }

  mustHold(offsets: ReadonlyArray<number>): this {
    const held = this.#session.held.map(({ offset }) => offset).join()
    this.#scene.must(`the worker holds [${held}] instead of [${offsets}]`, held === offsets.join())
    return this
  }

  mustBeFirstAttempts(): this {
    const counts = this.#session.held.map(({ count }) => count)
    this.#scene.must(
      `the delivery counts are [${counts}]`,
      counts.every((count) => count === 1)
    )
    return this
  }

  /** Fetches as many records as there are offsets, and must get exactly these. */
  acquires(...offsets: ReadonlyArray<number>): this {
    this.sendFetch(offsets.length)()
    return this.mustHold(offsets)
  }

  acknowledges(verdict: Verdict): this {
    const errors = this.send(verdict)()
    this.#scene.must(`"${verdict}" fails with ${errors}`, errors.length === 0)
    return this
  }
}

export class ShareScene {
  readonly scene: Scene
  readonly shares: ShareWorld
  /** The first coordinator and the first leader. Neither is the controller. */
  readonly coordinator: number
  readonly leader: number

  constructor(scene: Scene, leaderCoordinates = false) {
    const shares = new ShareWorld(scene.cluster, [JOBS])
    const [coordinator, other] = scene.othersThan(scene.controller) as [number, number]
    const ledBy = (node: number): Array<number> => [node, ...scene.othersThan(node)]
    this.scene = scene
    this.shares = shares
    this.coordinator = coordinator
    this.leader = leaderCoordinates ? coordinator : other
    const assignments = [ledBy(this.leader)]
    const records = Array.from({ length: RECORDS }, (_, i) => ({ value: Buffer.from(`r${i}`) }))
    scene.ask("the group", (kafka) =>
      Effect.gen(function* () {
        yield* shares.configure(kafka, false)
        yield* createTopic(kafka, { name: JOBS, assignments })
        yield* (yield* makeProducer(kafka)).send(JOBS, 0, records)
        yield* shares.heartbeat(kafka, "founder", 0)
        yield* shares.heartbeat(kafka, "founder", -1)
        yield* reassign(kafka, OFFSETS, [OFFSETS_PARTITION], ledBy(coordinator))
        while (scene.partition(coordinator, OFFSETS, OFFSETS_PARTITION)?.leads !== true) yield* electPreferred(kafka)
      })
    )
  }

  workerAt(node: number): SceneWorker {
    return new SceneWorker(this, node)
  }

  nextLeader(): number {
    return this.scene.leaderOf(JOBS, 0, this.leader)
  }

  nextCoordinator(): number {
    return this.scene.leaderOf(OFFSETS, OFFSETS_PARTITION, this.coordinator)
  }

  restart(node: number): void {
    const { cluster, until } = this.scene
    if (cluster.node(node).up) cluster.node(node).crash("lost")
    cluster.node(node).start()
    until("all nodes are ready", () => cluster.serves)
  }

  /** Creates the dead-letter topic only now, and checks that every record ends accepted or in that topic. */
  audit(): void {
    const topic = { name: DEAD_LETTERS, partitions: 1, replicationFactor: 2, configs: DEAD_LETTER_CONFIGS }
    this.scene.ask("the audit", (kafka) =>
      Effect.andThen(createTopic(kafka, topic), auditShares(this.shares, kafka, AUDIT_MS))
    )
  }
}
