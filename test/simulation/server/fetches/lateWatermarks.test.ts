/** Followers learn the high watermark late. Clients must not suffer from that after a leader change. */

import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { Effect, Exit } from "effect"
import { expect, test } from "vitest"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { Producer, startConsumer, TOPIC, withTopic } from "../../cost/Everyday.ts"

test("a consumer without leader epochs, which stays with the former leader, gets a lone record soon", () =>
  withTopic(3, 1, (scene) => {
    const consumer = startConsumer(scene, [0], false)
    scene.ask("a new order", (kafka) => reassign(kafka, TOPIC, [0], [2, 1, 3]))
    scene.ask("an election", electPreferred)
    const producer = new Producer(scene, scene.leaderOf(TOPIC, 0, 1))
    for (const count of [1, 2, 3]) {
      scene.pass(300)
      producer.send(0)
      scene.pass(40)
      expect(consumer.records).toBe(count)
    }
  }))

test.each([-1, 1])("a new leader does not judge a deletion up to offset %i by its old high watermark", (offset) =>
  withTopic(3, 1, (scene) => {
    const producer = new Producer(scene, 1)
    producer.send(0)
    scene.until("the record is acknowledged", () => producer.inFlight === 0)
    scene.part(1, [2, 3])
    const leads = (node: number): boolean => scene.partition(node, TOPIC)!.leads
    scene.until("there is a new leader", () => [2, 3].some(leads))
    const leader = [2, 3].find(leads)!
    const request = { timeoutMs: 3_000, topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset }] }] }
    const deletion = scene.connection(leader).pipe(
      Effect.flatMap((connection) => connection.request(DeleteRecordsApi, request)),
      Effect.map(({ topics }) => topics[0]!.partitions[0]!)
    )
    scene.part(2, [3])
    const early = scene.start(deletion)
    scene.pass(10)
    expect(scene.partition(leader, TOPIC)!.highWatermark).toBe(0)
    scene.part(2, [3], false)
    const exit = scene.ended("the early deletion", early)
    expect(Exit.isSuccess(exit) && exit.value).toMatchObject({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
    scene.leaderOf(TOPIC, 0, 1)
    expect(scene.finish("the retry", deletion)).toMatchObject({ errorCode: ErrorCode.NONE, lowWatermark: 1 })
  })
)

test("a deletion in an empty partition completes before its followers have responded", () =>
  withTopic(3, 1, (scene) => {
    scene.ask("a new topic", (kafka) => createTopic(kafka, { name: "new", assignments: [[1, 2, 3]] }))
    expect(scene.ask("the deletion", (kafka) => deleteRecords(kafka, "new", 0, -1))).toBe(0)
  }))
