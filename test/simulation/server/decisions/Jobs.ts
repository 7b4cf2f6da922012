/** The decisions to let a job expire, or to count it as moved. */

import { setShareOffsets, shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { createTopic, EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { partitionFor, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ensureWaitTopic } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { lettersGroupOf } from "@chronik-effect/core/model/LettersGroup.ts"
import { Arrivals } from "@chronik-effect/queue/mover/Arrivals.ts"
import { runMover } from "@chronik-effect/queue/mover/Mover.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Deferred, Effect } from "effect"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { lastStableOffset, listOffset } from "../../../support/Offsets.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { DAY_MS } from "../expiry/Ledger.ts"
import type { Deployment } from "./Deployment.ts"
import { LETTERS, leap, offsetsIn, queue, RETRIES, write, writeLetter } from "./Situations.ts"
import type { Decision } from "./Sweep.ts"

/** Returns whether a reader of committed records finds the latest mark in partition 0. */
const hasArrived = (world: Deployment, topic: string): boolean =>
  world
    .ask((kafka) =>
      Effect.flatMap(Effect.all([listOffset(kafka, topic, 0, EARLIEST), lastStableOffset(kafka, topic, 0)]), (ends) =>
        readPartition(kafka, topic, 0, ...ends)
      )
    )
    .some(({ value }) => Buffer.from(value ?? []).toString() === world.lastMark)

/** Each node leads one partition of `jobs`, in which `workers` is at offset 1. The groups on other nodes have finished. */
export const keepsJobs = (mode: "keep" | "auto"): Decision => ({
  name: `retention.unfinished=${mode} keeps unfinished jobs`,
  situation: async (world) => {
    await queue(world, { "retention.unfinished": mode })
    for (const group of ["first", "second", "third"])
      world.ask((kafka) => setShareOffsets(kafka, group, offsetsIn("jobs", 3, 3)))
    leap(world, 30 * DAY_MS)
  },
  decide: (world) => {
    for (const node of world.site.nodes)
      world.inside(
        node,
        Retention.use(({ round }) => round)
      )
    world.site.scene.pass(50)
  },
  judge: (_, world) => {
    const starts = world.ask((kafka) => Effect.forEach([0, 1, 2], (at) => listOffset(kafka, "jobs", at, EARLIEST)))
    return starts.every((start) => start <= 1) ? "safe" : `The partitions start at ${starts}.`
  },
  opposite: (world) => world.ask((kafka) => setShareOffsets(kafka, "workers", offsetsIn("jobs", 3, 3))),
  hasNoEntrance: true
})

/** The first letter is never redriven. A second try must find a job that the first has not moved. */
export const redrives: Decision<boolean> = {
  name: "group redrive loses no job, and releases no other letter",
  situation: queue,
  arrange: (world) => {
    world.offset = writeLetter(world, world.mark())
  },
  decide: async (world) => (await world.command(`group redrive workers --id 0:${world.offset}`)).isSuccess,
  judge: async (isSuccess, world) => {
    if (!isSuccess) await world.must(`group redrive workers --id 0:${world.offset}`)
    const [released] = world.ask((kafka) => shareOffsets(kafka, lettersGroupOf(LETTERS)))
    if ((released?.offset ?? 0) > 0) return `The letters below ${released!.offset} may expire.`
    if (!hasArrived(world, RETRIES)) return "The job is not in its retry topic."
    world.ask((kafka) => deleteRecords(kafka, RETRIES, 0, -1))
    return isSuccess ? "safe" : "unknown"
  }
}

/** Runs a mover for a while, and stops it gracefully. */
function move(world: Deployment, forMs: number): void {
  const { scene } = world.site
  const stopped = Deferred.makeUnsafe<void>()
  const mover = Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: scene.cluster.bootstrap, waitForBroker: true, timeoutMs: 1_000 })
    const scope = yield* Effect.scope
    const parts = {
      client,
      producer: new BatchingProducer(client, scope, { jobs: true }),
      arrivals: new Arrivals(client, scope)
    }
    yield* Effect.forkScoped(Effect.delay(Deferred.succeed(stopped, undefined), forMs))
    yield* runMover({ ...parts, destination: "jobs", onError: ({ message }) => world.shell.say(message) }, stopped)
  })
  world.shell.runProgram(mover, scene)
}

/** A job that one mover has not delivered must still wait for the next. */
export const movesJob: Decision = {
  name: "the mover confirms only a job that has arrived",
  situation: (world) => {
    world.found(1, { "group.initial.rebalance.delay.ms": 0 }).start()
    world.ask((kafka) =>
      Effect.andThen(createTopic(kafka, { name: "jobs", partitions: 1 }), ensureWaitTopic(kafka, "jobs"))
    )
  },
  arrange: (world) => {
    const job = { key: null, value: Buffer.from(world.mark()), headers: [] }
    write(world, waitTopicOf("jobs"), partitionFor(1), withWait(job, { delayMs: 1, sinceMs: 0 }))
  },
  decide: (world) => move(world, 1_000),
  judge: (_, world) => {
    if (hasArrived(world, "jobs")) return "safe"
    move(world, 40_000)
    return hasArrived(world, "jobs") ? "unknown" : "The job is lost."
  },
  hasNoEntrance: true
}
