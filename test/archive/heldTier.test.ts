/** Unfinished jobs of a tiered topic leave the disk, but stay in the tier. */
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Context, Effect } from "effect"
import { expect, test } from "vitest"
import { LARGE, startTieredNode } from "./TieredNode.ts"

const HOUR_MS = 3_600_000

test("a tier keeps expired jobs until their group has finished them", async () => {
  await using node = await startTieredNode({ "retention.ms": `${HOUR_MS}`, "retention.unfinished": "keep" })
  const timestamp = Date.now() - 2 * HOUR_MS
  for (const value of "abcd") {
    await node.write(node.topic, value.padEnd(LARGE), { timestamp })
    // A tier expires by the upload.
    await node.sync()
  }
  const starts = async () => {
    await Effect.runPromise(Context.get(node.services, Retention).round)
    return { log: node.log.logStartOffset, local: node.log.localStartOffset }
  }
  expect(await starts()).toEqual({ log: 0, local: 4 })

  await Effect.runPromise(Context.get(node.services, GroupCoordinator).find("workers"))
  for (const startOffset of [0, 2, 4]) {
    const topics = [{ topicName: "orders", partitions: [{ partitionIndex: 0, startOffset }] }]
    const finish = () => node.peer.call(AlterShareGroupOffsetsApi, 0, { groupId: "workers", topics })
    await expect.poll(finish).toMatchObject({ errorCode: 0 })
    await expect.poll(starts).toEqual({ log: startOffset, local: 4 })
  }
})
