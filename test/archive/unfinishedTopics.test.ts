/** `restore` commits a topic's offsets before it copies the records, and does not commit them again when it resumes. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, test } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { findCoordinator, GroupClient } from "../support/raw/GroupClient.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { IN_TIME } from "../support/Time.ts"
import { newDisk, startNode } from "./ArchivingNode.ts"

test("a cluster's restore keeps an offset beyond the end only in a topic that is still being restored", async () => {
  const store = new MemoryStore()
  const configs = { "offsets.topic.num.partitions": "1" }
  await using source = await startNode(store, configs)
  await createTopic(source.peer, "unfinished", { "import.source": "earlier" })
  await source.write(await createTopic(source.peer, "whole"), "a")
  await findCoordinator(source.peer)
  for (const topic of ["unfinished", "whole"]) {
    const commit = () => new GroupClient(source.peer, "billing").commit(topic, [{ partition: 0, offset: 7 }])
    await expect.poll(commit, IN_TIME).toEqual([ErrorCode.NONE])
  }
  await source.sync()
  await source.stop()
  await using restored = await startNode(store, configs, newDisk(), { restore: { from: store.location } })
  const committed = async () => Object.fromEntries(await new GroupClient(restored.peer, "billing").committed())
  await expect.poll(committed, IN_TIME).toHaveProperty("whole-0", 1)
  expect(await committed()).toHaveProperty("unfinished-0", 7)
})
