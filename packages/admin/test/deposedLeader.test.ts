/** The reader of offsets, against real leaders. */

import { END } from "@chronik-effect/client/admin/LogOffsets.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { listOffset, offsetOn } from "../../../test/support/Offsets.ts"

const topic = "orders"
const start = () =>
  startCluster({ topics: [{ name: topic, partitions: 1, replicationFactor: 3 }], waitTimeout: "60 seconds" })

it("gets an error instead of the old end from a leader that was cut off", async () => {
  await using cluster = await start()
  await cluster.produce(topic, { value: "before" })
  const deposed = cluster.node(cluster.leaderOf(topic, 0))
  await cluster.partition(deposed.id)
  await cluster.produce(topic, { value: "after" })
  const { bootstrap } = cluster.node(cluster.leaderOf(topic, 0))
  await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap })
    const { leaderEpoch } = (yield* client.placement(topic)).partitions[0]!
    const connection = yield* client.dedicated(deposed)
    // Without an epoch, the node returns its old end until it notices that it is cut off.
    const unfenced = yield* Effect.catch(offsetOn(connection, { topic, partition: 0 }, END), ({ code }) =>
      Effect.succeed({ code })
    )
    expect([1, { code: ErrorCode.NOT_LEADER_OR_FOLLOWER }]).toContainEqual(unfenced)
    const error = yield* Effect.flip(offsetOn(connection, { topic, partition: 0, leaderEpoch }, END))
    expect(error.code).toBe(ErrorCode.UNKNOWN_LEADER_EPOCH)
    expect(yield* listOffset(client, topic, 0, LATEST)).toBe(2)
  }).pipe(Effect.scoped, Effect.runPromise)
})

it("needs no retry after the leadership has left the cached leader and returned", async () => {
  await using cluster = await start()
  await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: cluster.bootstrap })
    const { leaderId } = (yield* client.placement(topic)).partitions[0]!
    yield* Effect.promise(async () => {
      await cluster.moveLeader(topic, 0)
      await cluster.moveLeader(topic, 0, leaderId)
      await cluster.produce(topic, { value: "a" })
      await cluster.waitUntilHealthy()
    })
    expect(yield* Effect.provideService(listOffset(client, topic, 0, LATEST), RetryMsMax, 0)).toBe(1)
  }).pipe(Effect.scoped, Effect.runPromise)
})
