/** Restores a new cluster while its nodes crash and the store fails, and compares what clients read with the point. */

import { isDeepStrictEqual } from "node:util"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { planOf } from "@chronik-effect/server/restore/Plan.ts"
import { Context, Effect } from "effect"
import { lastStableOffset, listOffset } from "../../../support/Offsets.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { Violation } from "../../check/Checker.ts"
import { exponential } from "../../kernel/Draw.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import { Scene } from "../scenes/Scene.ts"
import { type ArchiveReader, endOf, type Point } from "./ArchiveReader.ts"
import type { ArchiveWatch } from "./ArchiveWatch.ts"
import { OFFSETS, offsetIn, tableOf } from "./PointChecks.ts"
import { LOCATION, SimObjectStore } from "./SimObjectStore.ts"
import { textOf } from "./WrittenLogs.ts"

const CRASHES = 3
const RESTORE_MS = 120_000

const mustEqual = (what: string, found: unknown, expected: unknown): void => {
  if (isDeepStrictEqual(found, expected)) return
  const [a, b] = [found, expected].map((value) => JSON.stringify(value)?.slice(0, 300))
  throw new Violation("restore-differs", `${what}: ${a} instead of ${b}`)
}

const compare = Effect.fnUntraced(function* (
  kafka: KafkaClient,
  reader: ArchiveReader,
  point: Point
): Effect.fn.Return<void, ClientError> {
  const { state, logs } = point
  for (const log of logs.values()) {
    const { name } = state.topics.find(({ topicId }) => topicId === log.topicId)!
    const expected = reader.committedRecords(point, log)
    if (name === OFFSETS) {
      for (const { groupId, topic, partition, value } of tableOf(expected).flatMap((one) => offsetIn(one) ?? [])) {
        const end = endOf(logs.get(`${state.topics.find(({ name }) => name === topic)?.topicId}/${partition}`))
        const stored = yield* storedOffsets(kafka, { groupId, isShare: false })
        const found = stored.find((one) => one.topic === topic && one.partition === partition)
        mustEqual(`the offset of ${groupId} in ${topic}/${partition}`, found?.offset, Math.min(value!.offset, end))
      }
      continue
    }
    const start = yield* listOffset(kafka, name, log.partition, EARLIEST)
    const end = yield* lastStableOffset(kafka, name, log.partition)
    mustEqual(`the range of ${name}/${log.partition}`, [start, end], [log.startOffset, endOf(log)])
    const records = yield* readPartition(kafka, name, log.partition, start, end)
    const found = records.map(({ offset, timestamp, key, value }) => ({
      offset,
      timestamp,
      key: textOf(key),
      value: textOf(value)
    }))
    for (let i = 0; i < Math.max(found.length, expected.length); i++)
      mustEqual(`a record of ${name}/${log.partition}`, found[i], expected[i])
  }
})

/** `kernel` is that of the archived cluster. */
export const checkRestore = (
  kernel: Kernel,
  { points, reader }: ArchiveWatch,
  objects: ReadonlyMap<string, Buffer>,
  nodes: number
): void => {
  const random = kernel.stream("restore")
  const archive = kernel.stream("restored archive").pick(["none", "continued", "continued", "read-only"])
  const scene = new Scene(nodes, kernel.history, ["storeDelayMs=1", "storePageKeys=20"], {
    "archive.read.only": String(archive === "read-only"),
    "log.cleaner.backoff.ms": "3600000",
    ...(kernel.options.tiers && { "log.retention.check.interval.ms": "3600000" })
  })
  const { cluster } = scene
  const store = new SimObjectStore(scene.kernel)
  for (const entry of objects) store.objects.set(...entry)
  store.faults.add(({ key }) =>
    key.includes("/packs/") && !cluster.serves && random.chance(0.03) ? "down" : undefined
  )
  let reads = 0
  store.onRequest = ({ key }) => {
    if (key.includes("/packs/")) reads++
  }
  for (const node of cluster.nodes) {
    node.settings = {
      restore: { from: LOCATION },
      ...(archive === "none" ? { isArchiveOff: true } : { archive: LOCATION })
    }
    node.sizes = { ...node.sizes, objectStore: () => store }
  }
  const hasEnded = (): boolean => cluster.serves || cluster.unexplained.length > 0
  cluster.start()
  for (let i = 0; i < CRASHES; i++) {
    const count = random.chance(0.7) ? () => reads : () => store.requests
    const before = count()
    scene.until("the restore reads", () => count() > before || hasEnded(), RESTORE_MS)
    scene.pass(exponential(random, 30))
    if (hasEnded()) break
    kernel.cover("archive.crash in restore")
    for (const node of random.chance(0.3) ? cluster.nodes : [random.pick(cluster.nodes)]) {
      cluster.crash(node.node)
      node.start()
    }
  }
  scene.until("the restore ends", hasEnded, RESTORE_MS)
  mustEqual("the errors", [...cluster.unexplained, ...cluster.complaints], [])
  const { entry } = planOf(Context.get(cluster.node(1).services!, MetadataStore).image())!
  const point = points.find(({ key }) => key.endsWith(entry))!
  const isStored = (key: string): boolean =>
    objects.has(key) || objects.has(key.replace("/journal/", "/spare/journal/"))
  const newest = points.findLast(({ key, kind }) => kind === "point" && isStored(key))!
  mustEqual("the restored point", [point.kind, point.sequence], [newest.kind, newest.sequence])
  scene.ask("the comparison", (kafka) => compare(kafka, reader, point))
  kernel.cover("archive.restored")
}
