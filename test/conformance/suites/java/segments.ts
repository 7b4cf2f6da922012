/**
 * Runs DumpLogSegments on chronik-effect's files: batches, indexes, and the records of __consumer_offsets.
 *
 * Batches are flushed to a partition's files when a WAL segment is full, so the cases write enough to fill one.
 */
import { equal, match } from "node:assert/strict"
import { copyFileSync, existsSync, mkdtempDisposableSync, readdirSync, statSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { Peer } from "../../../support/raw/Peer.ts"
import type { BrokerAddress, Cases } from "../Suite.ts"
import type { JavaTools } from "./JavaTools.ts"

const DUMP = "org.apache.kafka.tools.DumpLogSegments"
const PARTITIONS = 100
const COMMITS = 100
const SETTLED_MS_MAX = 60_000

/** Commits enough offsets for a group without members that its partition is flushed to segment files. */
const commitOffsets = async (bootstrap: string): Promise<void> => {
  using peer = await Peer.connect(Number(bootstrap.split(",")[0]!.split(":")[1]))
  await peer.call(FindCoordinatorApi, 4, { keyType: 0, coordinatorKeys: ["dumped"] })
  for (let round = 1; round <= COMMITS; round++) {
    const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
      partitionIndex,
      committedOffset: round,
      committedMetadata: `round ${round}`
    }))
    const request = { groupId: "dumped", generationIdOrMemberEpoch: -1, topics: [{ name: "offsets", partitions }] }
    const response = await peer.call(OffsetCommitApi, 8, request)
    const codes = new Set(response.topics.flatMap((topic) => topic.partitions.map((partition) => partition.errorCode)))
    equal([...codes].join(), "0", "the error codes of a commit")
  }
}

/** Returns a topic's non-empty log files. */
const logFiles = (dataDir: string, topic: string): ReadonlyArray<string> =>
  readdirSync(join(dataDir, "topics"))
    .filter((name) => name.startsWith(`${topic}-`))
    .flatMap((name) => readdirSync(join(dataDir, "topics", name)).map((file) => join(dataDir, "topics", name, file)))
    .filter((path) => path.endsWith(".log") && statSync(path).size > 0)

const flushedLogFile = async (dataDir: string, topic: string, isWanted = (_: string) => true): Promise<string> => {
  const deadline = performance.now() + SETTLED_MS_MAX
  for (;;) {
    const file = logFiles(dataDir, topic).find(isWanted)
    if (file !== undefined) return file
    if (performance.now() > deadline) throw new Error(`no file of ${topic} within ${SETTLED_MS_MAX} ms`)
    await new Promise((next) => setTimeout(next, 50))
  }
}

/** Checks that the dumped batches are valid and contiguous from offset 0. Returns their sizes. */
const dumpedBatchSizes = (told: string): ReadonlyArray<number> => {
  match(told, /Log starting offset: 0/)
  let next = 0
  const sizes: Array<number> = []
  for (const found of told.matchAll(
    /baseOffset: (\d+) lastOffset: (\d+) count: (\d+) .*size: (\d+) .*isvalid: (\w+)/g
  )) {
    const [line, base, last, count, size, valid] = found
    equal(Number(base), next, line)
    equal(Number(last) - Number(base) + 1, Number(count), line)
    equal(valid, "true", line)
    next = Number(last) + 1
    sizes.push(Number(size))
  }
  return sizes
}

/** Large batches are written directly to the segment files. */
const largeBatchCase = (cases: Cases, tools: JavaTools, dataDir: string) =>
  cases.add("DumpLogSegments reads directly written batches", async () => {
    await tools.admin("org.apache.kafka.tools.TopicCommand", "--create", "--topic", "large", "--partitions", "1")
    await tools.run("org.apache.kafka.tools.ProducerPerformance", [
      ...["--topic", "large", "--num-records", "20000", "--record-size", "1000", "--throughput", "-1"],
      ...["--producer-props", `bootstrap.servers=${tools.bootstrap}`, "acks=all", "compression.type=none"],
      ...["batch.size=600000", "linger.ms=200"]
    ])
    const sizes = dumpedBatchSizes(await tools.run(DUMP, ["--files", await flushedLogFile(dataDir, "large")]))
    equal(sizes.filter((size) => size >= 256 * 1024).length > 10, true, `batches of ${sizes.join(", ")} bytes`)
  })

const checkIndexes = async (tools: JavaTools, log: string): Promise<void> => {
  for (const kind of ["index", "timeindex"]) {
    const file = log.replace(/log$/, kind)
    const told = await tools.run(DUMP, ["--index-sanity-check", "--files", file])
    match(told, /passed sanity check/)
    const entries = await tools.run(DUMP, ["--files", file])
    match(entries, kind === "index" ? /offset: \d+ position: \d+/ : /timestamp: \d+ offset: \d+/)
    equal(/mismatch|Found|out of order/i.test(entries), false, entries.slice(-2000))
  }
}

/** A cleaned file has the base offset of the file that it replaces, so it is named `<base>.<id>.log`. */
const cleanedFileCase = (cases: Cases, tools: JavaTools, dataDir: string) =>
  cases.add("DumpLogSegments reads a compacted file and its indexes", async () => {
    await tools.admin(
      "org.apache.kafka.tools.TopicCommand",
      ...["--create", "--topic", "cleaned", "--partitions", "1", "--config", "segment.ms=100"]
    )
    const keyed = ["--property", "parse.key=true", "--property", "key.separator=:"]
    const lines = (value: string) => Array.from({ length: 500 }, (_, i) => `key-${i}:${value}-${"x".repeat(100)}`)
    await tools.produce("cleaned", [...lines("old"), ...lines("new")], ...keyed)
    // This record rolls the segment. Compaction starts afterwards, so that one pass cleans all earlier records.
    await tools.produce("cleaned", ["last:1"], ...keyed)
    await tools.admin(
      "org.apache.kafka.tools.ConfigCommand",
      ...["--alter", "--topic", "cleaned", "--add-config", "cleanup.policy=compact"]
    )
    // The indexes are written once the file is complete.
    const isCleaned = (path: string) => /0{20}\.\d+\.log$/.test(path) && existsSync(path.replace(/log$/, "timeindex"))
    const log = await flushedLogFile(dataDir, "cleaned", isCleaned)
    const told = await tools.run(DUMP, ["--deep-iteration", "--print-data-log", "--files", log])
    match(told, /Log starting offset: 0/)
    match(told, /key: key-0 payload: new-/)
    equal(/isvalid: false|invalid bytes|key: key-0 payload: old/.test(told), false, told.slice(-2000))
    // The tool looks for an index's batches in `<base>.log`, so the indexes can be checked only in a renamed copy.
    using copy = mkdtempDisposableSync(join(tmpdir(), "chronik-dump-"))
    const plain = join(copy.path, "0".repeat(20))
    for (const kind of ["log", "index", "timeindex"]) copyFileSync(log.replace(/log$/, kind), `${plain}.${kind}`)
    await checkIndexes(tools, `${plain}.log`)
  })

export const segmentCases = async (cases: Cases, tools: JavaTools, broker: BrokerAddress): Promise<void> => {
  const { dataDir } = broker
  if (dataDir === undefined) return
  await tools.admin("org.apache.kafka.tools.TopicCommand", "--create", "--topic", "dumped", "--partitions", "1")
  await tools.admin("org.apache.kafka.tools.TopicCommand", "--create", "--topic", "offsets", "--partitions", "100")
  await commitOffsets(broker.bootstrap)
  const records = 80_000
  await tools.run("org.apache.kafka.tools.ProducerPerformance", [
    ...["--topic", "dumped", "--num-records", String(records), "--record-size", "1000", "--throughput", "-1"],
    ...["--producer-props", `bootstrap.servers=${tools.bootstrap}`, "acks=all", "compression.type=none"]
  ])

  await cases.add("DumpLogSegments reads the segment files, batch by batch", async () => {
    const told = await tools.run(DUMP, ["--files", await flushedLogFile(dataDir, "dumped")])
    equal(dumpedBatchSizes(told).length > 100, true, told.slice(0, 2000))
  })

  await largeBatchCase(cases, tools, dataDir)

  await cases.add("DumpLogSegments passes its sanity check on the indexes", async () => {
    await checkIndexes(tools, await flushedLogFile(dataDir, "dumped"))
  })

  await cleanedFileCase(cases, tools, dataDir)

  await cases.add("DumpLogSegments decodes __consumer_offsets", async () => {
    const told = await tools.run(DUMP, [
      "--offsets-decoder",
      "--files",
      await flushedLogFile(dataDir, "__consumer_offsets")
    ])
    match(told, /"group":"dumped","topic":"offsets","partition":99/)
    match(told, new RegExp(`"offset":${COMMITS},.*"metadata":"round ${COMMITS}"`))
  })
}
