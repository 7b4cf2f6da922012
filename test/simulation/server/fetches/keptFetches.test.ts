/**
 * A node skips the partitions that a connection or session has found empty. Its consumers must not be able to tell.
 * They are checked after every change, so the periodic recheck of all partitions cannot hide a lost notification.
 */

import { isDeepStrictEqual } from "node:util"
import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import { expect, test } from "vitest"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { atLeader } from "../../../support/OnePartition.ts"
import type { ServerNode } from "../ServerNode.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import { playScene, type Scene } from "../scenes/Scene.ts"
import { Writer } from "../scenes/Writer.ts"
import { Fetcher, type Position, type View } from "./Fetcher.ts"

const TOPICS = ["a", "b"]
const PARTITIONS = [0, 1, 2]
const STEPS = 60
const WAIT_MS = 200
/** The time for a response to reach its client. */
const DELIVERY_MS = 2

const hasNews = (view: View): boolean =>
  [...view.values()].some(({ errorCode, records }) => errorCode !== ErrorCode.NONE || records!.length > 0)

class Run {
  readonly counts = { comparisons: 0, wakeUps: 0, idleTargets: 0 }
  readonly #scene: Scene
  readonly #random: Prng
  readonly #fetchers: ReadonlyArray<Fetcher>
  readonly #writer = new Writer("writer", 2)
  #isInTransaction = false

  constructor(scene: Scene, seed: number) {
    this.#scene = scene
    this.#random = new Prng(seed)
    for (const topic of TOPICS) this.#create(topic)
    scene.ask("a producer id", (kafka) => this.#writer.initialize(kafka, 60_000))
    // Followers reject version 10, and version 16 names topics by id.
    this.#fetchers = [10, 12, 16].flatMap((version) => [true, false].map((uses) => new Fetcher(scene, version, uses)))
    for (const fetcher of this.#fetchers) {
      fetcher.isolationLevel = this.#below(2)
      for (const topic of TOPICS) for (const index of PARTITIONS) fetcher.seek(this.#endOf(fetcher, topic, index))
      this.#compare(fetcher)
    }
  }

  step(): void {
    for (const fetcher of this.#fetchers) {
      this.#catchUp(fetcher)
      if (this.#below(3) === 0) this.#changeRequest(fetcher)
      const waits = this.#pick([[], [0], [WAIT_MS], [WAIT_MS], [WAIT_MS, 0], [WAIT_MS, WAIT_MS], [1, WAIT_MS]])
      for (const waitMs of waits) fetcher.send(waitMs)
    }
    this.#scene.pass(DELIVERY_MS)
    const waiting = this.#fetchers.filter(({ inFlight }) => inFlight > 0)
    const timeoutMs = this.#scene.kernel.nowMs() - DELIVERY_MS + WAIT_MS
    this.#changeLog(this.#pick(TOPICS), this.#pick(PARTITIONS))
    this.#scene.pass(10)
    for (const fetcher of waiting.filter((one) => hasNews(one.freshView()))) {
      this.#scene.pass(DELIVERY_MS)
      expect(fetcher.inFlight, "the fetches that wait although there is news").toBe(0)
      if (this.#scene.kernel.nowMs() < timeoutMs) this.counts.wakeUps++
    }
    for (const fetcher of this.#fetchers) this.#compare(fetcher)
  }

  #below(limit: number): number {
    return this.#random.uint32() % limit
  }

  #pick<A>(choices: ReadonlyArray<A>): A {
    return choices[this.#below(choices.length)]!
  }

  #create(name: string): void {
    const assignments = PARTITIONS.map(() => [1, ...this.#scene.othersThan(1)])
    this.#scene.ask("a new topic", (kafka) => createTopic(kafka, { name, assignments }))
  }

  #endOf({ isolationLevel }: Fetcher, topic: string, partition: number): Position {
    const { topicId, highWatermark, lastStableOffset, epoch } = this.#scene.partition(1, topic, partition)!
    const fetchOffset = isolationLevel === 0 ? highWatermark : lastStableOffset
    return { topic, topicId, partition, fetchOffset, currentLeaderEpoch: this.#pick([-1, epoch]) }
  }

  /** Moves past most records and errors, so that the next fetch can wait. */
  #catchUp(fetcher: Fetcher): void {
    for (const [key, { errorCode, records }] of fetcher.view) {
      if ((errorCode === ErrorCode.NONE && records!.length === 0) || this.#below(10) === 0) continue
      const { topic, partition } = fetcher.positions.get(key)!
      fetcher.positions.delete(key)
      if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER || fetcher.positions.size === 0)
        fetcher.seek(this.#endOf(fetcher, topic, partition))
    }
  }

  #changeRequest(fetcher: Fetcher): void {
    const { positions } = fetcher
    const end = this.#endOf(fetcher, this.#pick(TOPICS), this.#pick(PARTITIONS))
    const kind = this.#pick(["add", "seek", "epoch", "remove", "isolation"] as const)
    if (kind === "add") fetcher.seek(end)
    else if (kind === "seek") fetcher.seek({ ...end, fetchOffset: this.#below(end.fetchOffset + 2) })
    else if (kind === "epoch") fetcher.seek({ ...end, currentLeaderEpoch: this.#below(3) })
    else if (kind === "isolation") fetcher.isolationLevel ^= 1
    else if (positions.size > 1) positions.delete(this.#pick([...positions.keys()]))
  }

  #changeLog(topic: string, index: number): void {
    const scene = this.#scene
    const { watchers } = scene.partition(1, topic, index)!
    expect(watchers.size, "the watchers of a partition").toBeLessThanOrEqual(this.#fetchers.length)
    this.counts.idleTargets += watchers.size
    const kind = this.#below(16)
    if (kind === 0) {
      this.#endTransaction()
      scene.ask("a topic's deletion", (kafka) => deleteTopic(kafka, topic))
      this.#create(topic)
    } else if (kind < 3 && scene.cluster.nodes.length > 1) {
      const leader = scene.leaderOf(topic, index) === 1 ? 2 : 1
      scene.ask("a new order", (kafka) => reassign(kafka, topic, [index], [leader, ...scene.othersThan(leader)]))
      const preferredAt = ({ services }: ServerNode) =>
        Context.get(services!, MetadataStore).image().topic(topic)!.partitions[index]!.replicas[0]
      scene.until("the reassignment ends", () => scene.cluster.nodes.every((node) => preferredAt(node) === leader))
      scene.ask("an election", electPreferred)
      expect(scene.leaderOf(topic, index)).toBe(leader)
    } else if (kind < 6) scene.ask("a deletion of records", (kafka) => deleteRecords(kafka, topic, index, -1))
    else if (kind < 8) this.#endTransaction()
    else if (kind < 12) {
      scene.ask("a transactional record", (kafka) => this.#writer.send(kafka, topic, { value: null }, index))
      this.#isInTransaction = true
    } else {
      const partitionData = [{ index, records: buildBatch([{ timestamp: EPOCH_MS, value: null }]) }]
      const request = { acks: -1, timeoutMs: 5_000, topicData: [{ name: topic, partitionData }] }
      scene.ask("a record", (kafka) => atLeader(kafka, topic, index, (one) => one.requestIn(ProduceApi, 9, request)))
    }
  }

  #endTransaction(): void {
    if (!this.#isInTransaction) return
    this.#scene.ask("the end of a transaction", (kafka) => this.#writer.end(kafka, this.#below(2) === 0))
    this.#isInTransaction = false
  }

  #compare(fetcher: Fetcher): void {
    fetcher.awaitResponses()
    const fresh = fetcher.freshView()
    fetcher.send(0)
    fetcher.awaitResponses()
    // A follower may have learned a high watermark between the two fetches.
    if (!isDeepStrictEqual(fetcher.view, fresh) && !isDeepStrictEqual(fetcher.freshView(), fresh)) return
    expect(fetcher.view, `version ${fetcher.version}, session ${fetcher.usesSession}`).toEqual(fresh)
    if (!fetcher.usesSession) expect([...fetcher.view.keys()]).toEqual([...fresh.keys()])
    this.counts.comparisons++
  }
}

const SETS = ["delayMs=0.05", "jitterMs=0", "fsyncJitterMs=0", "clockDrift=0"]

test.each([1, 2, 3, 10])(
  "a long-lived connection promptly learns what a fresh one learns, with seed %i",
  (seed) => {
    const play = (scene: Scene): void => {
      const run = new Run(scene, seed)
      for (let step = 0; step < STEPS; step++) run.step()
      expect(run.counts.comparisons).toBeGreaterThan(5 * STEPS)
      expect(run.counts.wakeUps).toBeGreaterThan(STEPS / 3)
      expect(run.counts.idleTargets).toBeGreaterThan(STEPS)
    }
    playScene({ name: "kept fetches", nodes: seed % 2 === 0 ? 3 : 1, sets: SETS, play })
  },
  120_000
)
