/** Sends delayed jobs while their movers fail, and checks that no job is lost, early, repeated or left behind. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { splitRepeats, withHistory, withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { identified } from "@chronik-effect/client/jobs/JobId.ts"
import {
  PRECISION_MS,
  partitionFor,
  retryTopicOf,
  STAY_MS,
  waitTopicOf
} from "@chronik-effect/client/jobs/JobTopics.ts"
import { ensureWaitTopic } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { Effect } from "effect"
import { lastStableOffset } from "../../../support/Offsets.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import type { Play, Scene } from "../scenes/Scene.ts"
import { type Fault, type Kind, MoverFleet } from "./MoverFleet.ts"

const BURSTS = 25
const BURST_EVERY_MS_MAX = 4_000
const DELAYS_MS = [1, 200, 700, 3_000, 20_000]
/** Covers the session of a crashed mover, the longest delay, and the wait of a refused job. */
const CALM_MS = 50_000

interface Plot {
  readonly name: string
  readonly kinds: ReadonlyArray<Kind>
  readonly faults: ReadonlyArray<Fault>
  /** Whether the destination is compacted at times, so that it refuses the jobs without a key. */
  readonly refuses?: boolean
}

class MoverRun {
  readonly #scene: Scene
  readonly #random: Prng
  readonly #destination: string
  readonly #fleet: MoverFleet
  /** By the broker's clock. A job's value is its index. */
  readonly #dueAtMs: Array<number> = []

  constructor(scene: Scene, seed: number) {
    const name = seed % 2 === 0 ? "jobs" : retryTopicOf("group", "jobs")
    const configs = new Map([["message.timestamp.type", "LogAppendTime"]])
    this.#scene = scene
    this.#random = new Prng(seed)
    this.#destination = name
    this.#fleet = new MoverFleet(scene, this.#random.fork(), name)
    scene.ask("the topics", (kafka) =>
      Effect.andThen(createTopic(kafka, { name, partitions: 1, configs }), ensureWaitTopic(kafka, name))
    )
  }

  play(plot: Plot): void {
    const { kinds, faults, refuses = false } = plot
    const fleet = this.#fleet
    const random = this.#random
    fleet.kinds = kinds
    fleet.start()
    // The first round has several refused jobs, whatever the seed is.
    if (refuses) this.#setPolicy("compact")
    this.#send(1, [null, "key", null, null])
    this.#scene.pass(5_000)
    fleet.faults = faults
    for (let burst = 0; burst < BURSTS; burst++) {
      if (refuses && random.chance(0.3)) this.#setPolicy(random.pick(["compact", "delete"]))
      const keys = Array.from({ length: random.between(1, 4) }, () => random.pick([null, "key"]))
      this.#send(random.pick(DELAYS_MS), keys)
      this.#scene.pass(random.below(BURST_EVERY_MS_MAX))
    }
    fleet.faults = []
    this.#setPolicy("delete")
    if (faults.length > 0) {
      fleet.stopAll()
      fleet.start()
    }
    this.#scene.pass(CALM_MS)
    fleet.stopAll()
    this.#check(plot)
  }

  /** Sends a steady stream of jobs whose delays differ. */
  playStream(): void {
    this.#fleet.kinds = ["transactional"]
    this.#fleet.start()
    this.#scene.pass(5_000)
    for (let job = 0; job < 300; job++) this.#send(this.#random.between(1_000, 2_500), [null])
    this.#scene.pass(5_000)
    const lateMs = [...this.#arrived()].map(([job, [first]]) => first!.timestamp - this.#dueAtMs[job]!)
    // About a tenth of the jobs are up to 250 ms late, so the mean depends on the seed.
    const medianMs = lateMs.toSorted((a, b) => a - b)[lateMs.length >> 1]!
    this.#scene.must(`all jobs arrive, but ${lateMs.length} do`, lateMs.length === this.#dueAtMs.length)
    this.#scene.must(`the median job is ${medianMs} ms late`, medianMs < 25)
  }

  #setPolicy(value: string): void {
    const topic = { kind: "topic", name: this.#destination } as const
    this.#scene.ask("a policy", (kafka) => alterConfigs(kafka, topic, [{ _tag: "Set", name: "cleanup.policy", value }]))
  }

  #send(delayMs: number, keys: ReadonlyArray<string | null>): void {
    const records = keys.map((key, index) => {
      const place = { topic: "jobs", partition: 0, offset: this.#dueAtMs.length + index, timestamp: 0 }
      const job = { key: key === null ? null : utf8Bytes(key), value: utf8Bytes(`${place.offset}`), headers: [] }
      const content =
        this.#destination === "jobs"
          ? identified("jobs", place, job)
          : withHistory(job, { ...place, attempts: 1, error: "" })
      return { ...withWait(content, { delayMs, sinceMs: 0 }), timestamp: 0 }
    })
    const { logAppendTimeMs } = this.#scene.ask("delayed jobs", (kafka) =>
      Effect.flatMap(makeProducer(kafka), (producer) =>
        producer.send(waitTopicOf(this.#destination), partitionFor(delayMs), records)
      )
    )
    this.#dueAtMs.push(...keys.map(() => logAppendTimeMs + delayMs))
  }

  #arrived(): ReadonlyMap<number, ReadonlyArray<ReadRecord>> {
    const name = this.#destination
    const records = this.#scene.ask("the due jobs", (kafka) =>
      Effect.flatMap(lastStableOffset(kafka, name, 0), (end) => readPartition(kafka, name, 0, 0, end))
    )
    return Map.groupBy(records, ({ value }) => Number(Buffer.from(value!)))
  }

  #check({ kinds, faults, refuses }: Plot): void {
    const { must } = this.#scene
    const { errors, hasIntent, injected } = this.#fleet
    const defect = errors.find((message) => message.includes("unexpectedly"))
    must(`no mover has a defect: ${defect}`, defect === undefined)
    must("the faults happen", injected > 0 === faults.length > 0)
    must("a round has several refused jobs", !refuses || errors.some((message) => message.startsWith("3 due jobs")))
    // docs/internals/queue.md lists the cases in which a job may be repeated.
    const mayStall = faults.includes("pause") || faults.includes("outage")
    const mayRepeatUncounted = mayStall && hasIntent
    const arrived = this.#arrived()
    for (const [job, dueAtMs] of this.#dueAtMs.entries()) {
      const copies = arrived.get(job) ?? []
      const lateMs = copies.map(({ timestamp }) => timestamp - dueAtMs)
      const counts = copies.map((copy) => splitRepeats(copy).repeats)
      must(`job ${job} is not lost`, copies.length > 0)
      must(`job ${job} is not early: ${lateMs}`, Math.min(...lateMs) > 0)
      must(`job ${job} is on time: ${lateMs}`, faults.length > 0 || lateMs[0]! < PRECISION_MS + 100 || job < 4)
      must(`job ${job} has few copies: ${counts}`, copies.length <= 8)
      if (mayRepeatUncounted) continue
      if (!kinds.includes("blind")) must(`job ${job} arrives once: ${counts}`, String(counts) === "0")
      const areCounted = counts.every((repeats, earlier) => repeats >= earlier)
      must(`each repeat of job ${job} counts as an attempt: ${counts}`, areCounted)
    }
    for (const partition of STAY_MS.keys()) {
      const { logStartOffset, logEndOffset } = this.#scene.partition(1, waitTopicOf(this.#destination), partition)!
      must(`the moved jobs of partition ${partition} are deleted`, logStartOffset === logEndOffset)
    }
  }
}

const BRIEF: ReadonlyArray<Fault> = ["crash", "reset", "deploy"]
const ALL: ReadonlyArray<Fault> = [...BRIEF, "pause", "outage"]

const PLOTS: ReadonlyArray<Plot> = [
  { name: "each job moves once and on time without faults", kinds: ["transactional"], faults: [] },
  { name: "each job moves once with transactions, whatever fails", kinds: ["transactional"], faults: ALL },
  { name: "each refused job moves once without transactions", kinds: ["plain"], faults: BRIEF, refuses: true },
  {
    name: "each job moves once if movers with and without transactions follow each other",
    kinds: ["transactional", "plain"],
    faults: BRIEF,
    refuses: true
  },
  { name: "each repeat is an attempt if a mover cannot search", kinds: ["blind", "blind", "plain"], faults: BRIEF },
  {
    name: "no job is lost among movers of all kinds",
    kinds: ["transactional", "plain", "blind"],
    faults: ALL
  }
]

const SETTING = {
  nodes: 1,
  sets: ["clockDrift=0", "fsyncJitterMs=0.1"],
  broker: {
    "authorizer.class.name": "standard",
    "allow.everyone.if.no.acl.found": "true",
    "log.cleaner.enable": "false",
    "log.retention.check.interval.ms": "300000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000"
  }
}

export const moverRuns = (seed: number): ReadonlyArray<Play> =>
  PLOTS.map((plot) => ({
    ...SETTING,
    name: `${plot.name}, with seed ${seed}`,
    play: (scene) => new MoverRun(scene, seed).play(plot)
  }))

export const MOVER_SCENES: ReadonlyArray<Play> = [
  ...moverRuns(1),
  ...moverRuns(2),
  {
    ...SETTING,
    name: "jobs with different delays do not hold each other up",
    play: (scene) => new MoverRun(scene, 2).playStream()
  }
]
