/** Restores of a tiered topic, which must never need the disk space for all its records. */

import { rmSync } from "node:fs"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { choosePoint } from "@chronik-effect/transfer/archive/Points.ts"
import { verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import { checkArchiveRestore } from "@chronik-effect/transfer/backup/ArchiveRestore.ts"
import { copyTopics } from "@chronik-effect/transfer/backup/BackupCopy.ts"
import { planBackup } from "@chronik-effect/transfer/backup/BackupPlan.ts"
import { checkBackupRestore } from "@chronik-effect/transfer/backup/Restore.ts"
import { verifyTopics } from "@chronik-effect/transfer/backup/Verify.ts"
import { Effect } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { TerminalProgress } from "../../../../packages/cli/src/render/TerminalProgress.ts"
import { HandMadeArchive, TIMELINE, topicOf } from "../../../../packages/transfer/test/import/HandMadeArchive.ts"
import { MemoryStore, type StoreFault, storeFailure } from "../../../../packages/transfer/test/objects/MemoryStore.ts"
import { temporaryDirectory } from "../../../support/BrokerProcess.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import { crashing } from "../scenes/adoptions.ts"
import { playScene, type Scene } from "../scenes/Scene.ts"
import { adoptionScene } from "./AdoptionScene.ts"

const START = 2 ** 33
/** A restore reads one extent of this many batches at a time. */
const BATCHES = 43
const END = START + 2 * BATCHES
const OLD_MS = EPOCH_MS - 86_400_000
const TIERED = { "remote.storage.enable": "true", "local.retention.ms": "3600000", "retention.ms": "-1" }
const OPTIONS = {
  topics: new Map(),
  withGroups: false,
  replicationFactor: undefined,
  configs: {},
  unset: [],
  allowExpired: false,
  atMs: undefined,
  timeline: undefined
}
const WAITS = /^The restore has to wait: [\d.]+[KM]iB must move to the archive first.*\(rejected\)/

const sourceArchive = async (timestamp = OLD_MS) => {
  const store = new MemoryStore()
  const archive = new HandMadeArchive(store, OLD_MS)
  for (const first of [START, START + BATCHES]) {
    const batches = Array.from({ length: BATCHES }, (_, i) =>
      buildBatch([{ timestamp, value: new Uint8Array(100_000).fill(first + i - START) }], { baseOffset: first + i })
    )
    await archive.add(
      [topicOf("t", { configs: TIERED, replicationFactor: 1 })],
      [{ topicId: "t", startOffset: START, batches }]
    )
  }
  return store
}

const play = (nodes: number, steps: (scene: Scene) => void) => {
  const broker = { "archive.lag.max.ms": "2000", "default.replication.factor": "1" }
  expect(playScene({ name: "", nodes, broker, startsNodes: true, play: steps }).cluster.complaints).toEqual([])
}

const restart = ({ cluster }: Scene, from: MemoryStore | undefined, archive: MemoryStore | undefined) => {
  for (const node of cluster.nodes) {
    if (node.up) node.crash("lost")
    node.settings = {
      ...(from && { restore: { from: from.location } }),
      ...(archive ? { archive: archive.location } : { isArchiveOff: true })
    }
    node.sizes = { ...node.sizes, objectStore: (at) => (at === from?.location ? from : archive!) }
    node.archiveTuning = { ...node.archiveTuning, packBytes: 256 * 1024 }
    node.hasTimeServer = true
    node.start()
  }
}

const ready = (scene: Scene) => scene.until("all nodes are ready", () => scene.cluster.serves, 60_000)
const newProgress = () => new TerminalProgress({ isTerminal: false, print: () => undefined }, true)
const warningsOf = ({ cluster }: Scene) => cluster.nodes.flatMap(({ warnings }) => [...warnings])
const logOf = (scene: Scene, topic = "t") => scene.partition(scene.leaderOf(topic), topic)!

const noPacks: StoreFault = ({ operation, key }, perform) =>
  operation === "put" && key.includes("packs/") ? storeFailure("rejected") : perform

const expectRecords = (scene: Scene, topic = "t", start = START) => {
  expect(logOf(scene, topic).logStartOffset).toBe(start)
  const records = scene.ask("the records", (kafka) => readPartition(kafka, topic, 0, start, start + 2 * BATCHES))
  expect(records.map(({ offset, value }) => offset - value![0]!)).toEqual(Array(2 * BATCHES).fill(start))
}

/** A restore from a copy cannot inherit the tier, although its own archive has the same timeline. */
const copyOf = ({ objects }: MemoryStore): MemoryStore => {
  const copy = new MemoryStore("s3://copy")
  for (const [key, bytes] of objects) copy.objects.set(key, bytes)
  return copy
}

/** Runs a restore until it has offloaded the first half, and cannot read the second. */
const restoreHalf = (scene: Scene, from: MemoryStore, archive: MemoryStore) => {
  const last = [...from.objects.keys()].findLast((key) => key.startsWith(`${TIMELINE}/packs/`))
  from.fault = ({ key }, perform) => (key === last ? storeFailure("unavailable") : perform)
  restart(scene, from, archive)
  scene.pass(6_000)
  const entries = [...archive.objects.keys()].filter((key) => key.includes("journal/") && !key.startsWith(TIMELINE))
  expect(new Set(entries.map((key) => key.split("-")[2]))).toEqual(new Set(["progress"]))
  from.fault = undefined
}

it("a cluster's restore waits for the archive, survives crashes, and offloads records without timestamps", async () => {
  const store = await sourceArchive(-1)
  const from = copyOf(store)
  play(3, (scene) => {
    store.fault = noPacks
    restart(scene, from, store)
    scene.until("the restore waits", () => warningsOf(scene).some((line) => WAITS.test(line)), 20_000)
    store.fault = undefined
    restoreHalf(scene, from, store)
    restart(scene, from, store)
    ready(scene)
    expect(logOf(scene).localStartOffset).toBeGreaterThanOrEqual(START + BATCHES)
    expectRecords(scene)
  })
})

it.each(["the same", "another"])("an abandoned attempt does not block a second one into %s prefix", async (which) => {
  const from = await sourceArchive()
  const archive = which === "another" ? new MemoryStore("s3://other") : copyOf(from)
  play(1, (scene) => restoreHalf(scene, from, archive))
  expect((await Effect.runPromise(choosePoint(which === "another" ? from : archive, {}))).timeline).toBe(TIMELINE)
  play(1, (scene) => {
    // Each simulation starts at the same time, but this attempt comes after the first.
    scene.pass(60_000)
    // The same seed would repeat the first attempt's ids.
    restart(scene, undefined, undefined)
    restart(scene, from, archive)
    ready(scene)
    scene.pass(3_000)
    expect(logOf(scene).localStartOffset).toBe(END)
    expect(warningsOf(scene).join()).toContain("archive retire")
  })
  const { timeline, ...result } = await Effect.runPromise(verifyArchive(archive, {}))
  expect(timeline).not.toBe(TIMELINE)
  expect(result).toMatchObject({ problems: [], warnings: [] })
  expect(result.batches).toBeGreaterThanOrEqual(2 * BATCHES)
})

it("restores from an archive and from a backup of the tier wait longer than the client's timeout", async () => {
  const [from, archive, directory] = [await sourceArchive(), new MemoryStore("s3://other"), temporaryDirectory()]
  onTestFinished(() => rmSync(directory, { recursive: true }))
  play(1, (scene) => {
    const progress = newProgress()
    const duringOutage = (
      topic: string,
      start: number,
      call: (kafka: KafkaClient) => Effect.Effect<unknown, unknown>
    ) => {
      archive.fault = noPacks
      const running = scene.start(Effect.flatMap(scene.kafka, call))
      scene.pass(8_000)
      expect(progress.warnings.splice(0).at(-1)).toMatch(WAITS)
      expect(logOf(scene, topic).logEndOffset - start).toBeLessThan(1.2 * BATCHES)
      archive.fault = undefined
      expect(scene.ended("the restore", running)._tag).toBe("Success")
      expect(logOf(scene, topic).localStartOffset).toBeGreaterThan(start)
    }
    restart(scene, undefined, archive)
    ready(scene)
    duringOutage("t", START, (kafka) =>
      Effect.flatMap(checkArchiveRestore(kafka, from, OPTIONS, progress), ({ run }) => run)
    )
    const plan = scene.ask("the plan", (kafka) => planBackup(kafka, { topics: [], withGroups: false }, progress))
    const backup = scene.ask("the backup", (kafka) => copyTopics(kafka, directory, plan, progress))
    const saved = scene.finish("the verification", verifyTopics(directory, backup, ["t"], progress))
    const options = { ...OPTIONS, topics: new Map([["t", "copy"]]), configs: { "max.message.bytes": "150000" } }
    duringOutage("copy", 0, (kafka) =>
      Effect.flatMap(checkBackupRestore(kafka, saved, options, progress), ({ run }) => run)
    )
    expectRecords(scene, "copy", 0)
  })
})

it("without an archive, the topic becomes untiered, unless the user insists", async () => {
  const from = await sourceArchive()
  play(1, (scene) => {
    const progress = newProgress()
    const restore = (kafka: KafkaClient, configs = {}) =>
      Effect.flatMap(
        checkArchiveRestore(kafka, from, { ...OPTIONS, topics: new Map([["t", "copy"]]), configs }, progress),
        ({ run }) => run
      )
    restart(scene, from, undefined)
    ready(scene)
    const { message } = scene.ask("a tiered copy", (kafka) => Effect.flip(restore(kafka, TIERED)))
    expect(message).toContain("Tiered Storage functionality is disabled")
    scene.ask("a copy", (kafka) => restore(kafka))
    for (const topic of ["t", "copy"]) {
      const warning = `Topic ${topic} is restored without tiered storage, so it needs [78](\\.\\d)?MiB of disk space`
      expect([...warningsOf(scene), ...progress.warnings].join()).toMatch(new RegExp(warning))
      expect(logOf(scene, topic)).toMatchObject({
        localStartOffset: START,
        logEndOffset: END,
        settings: { isTiered: false }
      })
    }
  })
})

it("a node inherits its tier in spite of a crash in any millisecond", { tags: ["full"], timeout: 600_000 }, () => {
  expect(
    playScene(
      adoptionScene(
        "",
        1,
        crashing((ms) => ms + 1)
      )
    ).cluster.unexplained
  ).toEqual([])
})
