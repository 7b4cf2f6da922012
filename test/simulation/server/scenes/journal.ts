/** The order in which edits and batches reach the write-ahead log. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"

/** The WAL has space again before the journal's fiber has run. */
const afterBacklog = (scene: Scene): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[1]] }))
  const node = scene.cluster.node(1)
  const { store, leaderEpoch } = scene.partition(1, TOPIC)!
  const { wal } = store.context
  const { reserve } = wal
  const append = (value: string): void => {
    const batch = buildBatch([{ timestamp: store.context.nowMillis(), value: Buffer.from(value) }])
    scene.must("the batch is accepted", store.append(batch, 0, batch.length, 0, leaderEpoch, 0) >= 0)
  }
  node.process!.call(() => {
    append("old")
    Object.assign(wal, { reserve: () => -1 })
    store.truncateTo(0)
    Object.assign(wal, { reserve })
    append("new")
  })
  scene.pass(50)
  node.crash("lost")
  node.start()
  scene.until("it is ready again", () => node.services !== undefined, 1_000)
  const [record] = scene.ask("the record", (kafka) => readPartition(kafka, TOPIC, 0, 0, 1))
  scene.must("the later record has replaced the earlier one", Buffer.from(record!.value!).toString() === "new")
}

export const JOURNAL_SCENES: ReadonlyArray<Play> = [
  { name: "a batch is written after the edits that wait for WAL space", nodes: 1, play: afterBacklog }
]
