/**
 * A backup and a restore in the simulated cluster, each with a leader failure in the middle. The backup's files are
 * real.
 */

import { rmSync } from "node:fs"
import { createTopic, topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { copyTopics } from "@chronik-effect/transfer/backup/BackupCopy.ts"
import { planBackup } from "@chronik-effect/transfer/backup/BackupPlan.ts"
import { checkBackupRestore } from "@chronik-effect/transfer/backup/Restore.ts"
import { verifyTopics } from "@chronik-effect/transfer/backup/Verify.ts"
import { Clock, Effect, Exit } from "effect"
import { afterAll, expect, it } from "vitest"
import { TerminalProgress } from "../../../packages/cli/src/render/TerminalProgress.ts"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { lastStableOffset } from "../../support/Offsets.ts"
import { makeProducer } from "../../support/Producer.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"

const RECORDS = 10
const directory = temporaryDirectory()
afterAll(() => rmSync(directory, { recursive: true, force: true }))

const contentOf = (scene: Scene, topic: string) =>
  scene
    .ask(`the records of ${topic}`, (kafka) =>
      Effect.flatMap(lastStableOffset(kafka, topic, 0), (end) => readPartition(kafka, topic, 0, 0, end))
    )
    .map(({ offset, timestamp, value }) => [offset, timestamp, value!.length, value![0]])

/** Kills the topic's leader as soon as `isTime`, and returns the result of the call. */
const withFailover = <A, E>(
  scene: Scene,
  topic: string,
  isTime: () => boolean,
  call: (kafka: KafkaClient) => Effect.Effect<A, E>
) => {
  const running = scene.start(Effect.flatMap(scene.kafka, call))
  scene.until("the command is under way", isTime)
  expect(running.exit).toBeUndefined()
  const leader = scene.leaderOf(topic)
  scene.cluster.node(leader).crash("killed")
  const exit = scene.ended("the command", running)
  if (!Exit.isSuccess(exit)) throw new Error(String(exit.cause))
  return { value: exit.value, leader }
}

it("a backup and a restore survive a leader failure, and a restore fits into a smaller cluster", () => {
  const play = (scene: Scene): void => {
    const configs = new Map([
      ["min.insync.replicas", "2"],
      ["max.message.bytes", "10000"]
    ])
    scene.ask("a topic with records", (kafka) =>
      Effect.gen(function* () {
        yield* createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 3, configs })
        const producer = yield* makeProducer(kafka, { idempotent: true })
        // The backup has copied this topic when the leader of the other one dies.
        yield* createTopic(kafka, { name: "first", partitions: 1, replicationFactor: 3 })
        yield* producer.send("first", 0, [{ value: null }])
        for (let i = 0; i < RECORDS; i++) {
          yield* producer.send("t", 0, [
            { value: new Uint8Array(4_500).fill(i), timestamp: yield* Clock.currentTimeMillis }
          ])
        }
      })
    )
    const progress = new TerminalProgress({ isTerminal: false, print: () => undefined }, true)
    const plan = scene.ask("the plan", (kafka) => planBackup(kafka, { topics: [], withGroups: true }, progress))
    const backup = withFailover(
      scene,
      "t",
      () => progress.percent > 0 && progress.percent < 100,
      (kafka) => copyTopics(kafka, directory, plan, progress)
    )
    const verified = scene.finish("the verification", verifyTopics(directory, backup.value, ["t"], progress))
    const restoreAs =
      (name: string, replicationFactor?: number, saved = verified) =>
      (kafka: KafkaClient) => {
        const options = { withGroups: true, replicationFactor, configs: {}, unset: [], allowExpired: false }
        return Effect.flatMap(
          checkBackupRestore(kafka, saved, { ...options, topics: new Map([["t", name]]) }, progress),
          ({ run }) => run
        )
      }
    const rejected = scene.ask("a restore while a node is down", (kafka) => Effect.flip(restoreAs("down")(kafka)))
    expect(rejected.message).toContain(`needs 3 replicas, but node ${backup.leader} is down`)
    scene.ask("a restore with one replica", restoreAs("single", 1))
    expect(scene.ask("its configs", (kafka) => topicConfigs(kafka, "single"))).toContainEqual({
      name: "min.insync.replicas",
      value: "1",
      source: 1
    })
    scene.cluster.node(backup.leader).start()
    scene.until("all nodes serve", () => scene.cluster.serves)
    const fromLargerCluster = verified.map((topic) => ({ ...topic, replicationFactor: 5 }))
    scene.ask("a restore into a smaller cluster", restoreAs("smaller", undefined, fromLargerCluster))
    expect(progress.warnings).toContain("Topic smaller gets replication factor 3 instead of 5.")
    const fromSingleNode = verified.map((topic) => ({ ...topic, replicationFactor: 1 }))
    scene.ask("a restore from a single node", restoreAs("larger", undefined, fromSingleNode))
    expect(scene.partition(1, "larger")?.replicas).toBe(3)
    // All replicas have the second batch, and the restore has no response yet: it must send that batch again.
    const isUnacknowledged = () =>
      scene.cluster.nodes.every(({ node }) => (scene.partition(node, "copy")?.logEndOffset ?? 0) > 2)
    withFailover(scene, "copy", isUnacknowledged, restoreAs("copy", 3))
    expect(contentOf(scene, "t")).toHaveLength(RECORDS)
    expect(contentOf(scene, "copy")).toEqual(contentOf(scene, "t"))
  }
  playScene({ name: "backup and restore", nodes: 3, play })
})
