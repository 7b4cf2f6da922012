/**
 * `npm run bench -- ticks [--only calls|expiry|failover|wide] [--profile] [--entry PROGRAM]`: the longest event-loop tick
 * during each operation on nodes that are a year old (`test/endurance`). It counts CPU time, so the host may be busy.
 */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { listTransactions } from "@chronik-effect/client/admin/TransactionAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { DIRECT_BYTES_MIN } from "@chronik-effect/server/storage/log/DirectWrites.ts"
import { Effect, type Scope } from "effect"
import { YEAR } from "../endurance/OldHistory.ts"
import { makeOldNodes } from "../endurance/OldNodes.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { makeProducer } from "../support/Producer.ts"
import { eventually } from "../support/Until.ts"
import type { TickReport } from "./TickProbe.ts"

const TARGET_MS = 25
const TIMEOUT_MS = 300_000
const KEY = "the-key-of-the-benchmark"

const { values } = parseArgs({
  options: { only: { type: "string" }, profile: { type: "boolean" }, entry: { type: "string" } }
})
const reports = temporaryDirectory()
writeFileSync(join(reports, "key"), KEY, { mode: 0o600 })
let nodes: Nodes

const takeReports = (): Promise<Array<TickReport>> =>
  Promise.all(
    nodes.processes
      .filter(({ running }) => running)
      .map(async ({ pid }) => {
        const path = join(reports, String(pid))
        rmSync(path, { force: true })
        process.kill(pid, "SIGUSR2")
        await eventually("a report", () => existsSync(path))
        return JSON.parse(readFileSync(path, "utf8"))
      })
  )

const printRow = (name: string, cells: ReadonlyArray<string>): void =>
  console.log(name.padEnd(40) + cells.map((cell) => cell.padStart(12)).join(""))

/** Measures from the end of the previous operation, so that no tick is left out. */
const measure = async (name: string, operation: () => Promise<unknown>): Promise<void> => {
  const startedMs = performance.now()
  await operation()
  const seconds = (performance.now() - startedMs) / 1_000
  await pause(200)
  const all = (await takeReports()).sort((a, b) => b.withoutGcMs - a.withoutGcMs)
  const cells = (["longestMs", "withoutGcMs", "gcMs"] as const).map((key) => Math.max(...all.map((one) => one[key])))
  printRow(name, [...cells.map((ms) => ms.toFixed(0)), seconds.toFixed(1), cells[0]! > TARGET_MS ? "too long" : ""])
  if (cells[1]! > TARGET_MS) for (const stack of all[0]!.stacks) console.log(`    ${stack}`)
}

const until = async (holds: () => boolean | Promise<boolean>): Promise<void> => {
  for (const endMs = performance.now() + TIMEOUT_MS; !(await holds()); await pause(1_000))
    if (performance.now() > endMs) throw new Error(`Timed out waiting for ${holds}`)
}

const http = async (path: string, payload?: object): Promise<string> => {
  const headers = { authorization: `Bearer ${KEY}`, "content-type": "application/json" }
  const response = await fetch(`http://${nodes.adminAddresses[0]}${path}`, {
    headers,
    ...(payload && { method: "POST", body: JSON.stringify(payload) })
  })
  if (!response.ok) throw new Error(`${path} failed: ${await response.text()}`)
  return response.text()
}

const kafka = <A>(use: (client: KafkaClient) => Effect.Effect<A, unknown, Scope.Scope>): Promise<A> =>
  Effect.runPromise(
    Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: nodes.bootstrap, timeoutMs: TIMEOUT_MS }), use))
  )

const pathOf = (...names: ReadonlyArray<string>): string => join(nodes.processes[0]!.dataDir, ...names)
const segmentFolders = (): ReadonlyArray<string> =>
  readdirSync(pathOf("topics")).filter((name) => name.startsWith("segments-"))
const groupsLoaded = (): Promise<void> => until(async () => (await kafka(listGroups)).length === YEAR.groups)

const allPartitions = (client: KafkaClient) =>
  Effect.map(client.send(MetadataApi, { topics: null }), ({ topics }) => topics.flatMap(({ partitions }) => partitions))

/** Writes until the flusher has released a WAL segment, which takes a checkpoint and a metadata snapshot. */
const fillWal = Effect.fnUntraced(function* (client: KafkaClient) {
  const { send } = yield* makeProducer(client, { idempotent: true })
  const startedMs = Date.now()
  while (["partitions.checkpoint", "metadata"].some((name) => statSync(pathOf(name)).mtimeMs < startedMs))
    yield* send("filler", 0, [{ timestamp: Date.now(), value: new Uint8Array(DIRECT_BYTES_MIN >> 1) }])
})

const CALLS: ReadonlyArray<readonly [name: string, payload: object]> = [
  ["Status", {}],
  ["Cluster", {}],
  ["Fibers", {}],
  ["Topics", { records: true }],
  ["Topic", { topic: "segments" }],
  ["Groups", { lag: true }],
  ["Groups", { topic: "jobs" }],
  ["Transactions", {}],
  ["HangingTransactions", {}],
  ["DiskUsage", { node: 1 }],
  ["Metrics", {}]
]

const calls = async (): Promise<void> => {
  await measure("Coordinator load", groupsLoaded)
  await measure("ListGroups", () => kafka(listGroups))
  await measure("ListTransactions", () => kafka(listTransactions))
  await measure("DescribeLogDirs", () =>
    kafka((client) => client.atEach((at) => at.request(DescribeLogDirsApi, { topics: null })))
  )
  await measure("First admin call", () => http("/api/Features"))
  await measure("Console page", () => http("/"))
  await measure("First scrape", () => http("/metrics"))
  await measure("Three scrapes at once", () => Promise.all([1, 2, 3].map(() => http("/metrics"))))
  for (const [name, payload] of CALLS)
    await measure(`${name} ${JSON.stringify(payload)}`, () => http(`/api/${name}`, payload))
  await http("/api/CreateTopic", { topic: "filler" })
  await measure("Checkpoint and snapshots", () => kafka(fillWal))
  await measure("Deleting the topic of all groups", async () => {
    await http("/api/DeleteTopic", { topic: "jobs" })
    await until(async () => !(await http("/metrics")).includes('topic="jobs"'))
    await until(
      async () => JSON.parse(await http("/api/Fibers", { search: "coordinator" })).fibers[0].activity === "idle"
    )
  })
  await measure("Deleting the topic of all segments", async () => {
    await http("/api/DeleteTopic", { topic: "segments" })
    await until(async () => {
      const [{ activity, waitsFor }] = JSON.parse(await http("/api/Fibers", { search: "file remover" })).fibers
      if (activity === "stuck") console.log(`    The file remover is shown as stuck on ${waitsFor}.`)
      return activity === "idle" && segmentFolders().length === 0
    })
  })
}

const expiry = async (): Promise<void> => {
  await http("/api/Features")
  await kafka(listGroups)
  await takeReports()
  await measure("Expiry of groups and transactional ids", () =>
    until(async () => (await kafka(listGroups)).length + (await kafka(listTransactions)).length === 0)
  )
  await measure("Expiry of producers", async () => {
    await http("/api/AlterConfigs", { kind: "broker", name: "", set: { "producer.id.expiration.ms": "1" } })
    await pause(3_000)
    await until(async () => JSON.parse(await http("/api/Producers", { topic: "jobs", partition: 0 })).length === 0)
  })
  await measure("Retention of all segments", async () => {
    await http("/api/AlterConfigs", { kind: "topic", name: "segments", set: { "retention.bytes": "1" } })
    await until(() => segmentFolders().every((name) => readdirSync(pathOf("topics", name)).length < 10))
  })
}

const failover = async (): Promise<void> => {
  await groupsLoaded()
  const { leader } = JSON.parse(await http("/api/Topic", { topic: "segments" })).partitions[0]
  await takeReports()
  await measure("Failover", () => nodes.processes[leader - 1]!.end().then(groupsLoaded))
}

/** Runs on a new cluster, whose 10,000 partitions have one replica on each node. */
const wide = async (): Promise<void> => {
  const create = (topic: string, partitions: number) => http("/api/CreateTopic", { topic, partitions })
  for (let i = 0; i < 89; i++) await create(`narrow-${i}`, 100)
  await takeReports()
  await measure("Creating 100 partitions", () => create("narrow", 100))
  await measure("Creating 1,000 partitions", () => create("wide", 1_000))
  await measure("Metadata of 10,000 partitions", () => kafka(allPartitions))
  await measure("Scrape of 10,000 partitions", () => http("/metrics"))
  for (const name of ["Fibers", "Cluster"])
    await measure(`${name} with 10,000 partitions`, () => http(`/api/${name}`, {}))
  await measure("A new default for 10,000 partitions", () =>
    http("/api/AlterConfigs", { kind: "broker", name: "", set: { "message.max.bytes": "2000000" } })
  )
  await measure("Failover with 10,000 partitions", async () => {
    await nodes.processes[2]!.end()
    await until(async () => (await kafka(allPartitions)).every(({ leaderId }) => leaderId === 1 || leaderId === 2))
  })
  await measure("Deleting 1,000 partitions", () => http("/api/DeleteTopic", { topic: "wide" }))
}

const EXPIRING = [
  "log.retention.check.interval.ms=1000",
  "offsets.retention.minutes=1",
  "offsets.retention.check.interval.ms=30000",
  "transactional.id.expiration.ms=1",
  "transaction.remove.expired.transaction.cleanup.interval.ms=30000"
]

const parts = [calls, expiry, failover, wide].filter(({ name }) => (values.only ?? name) === name)
if (parts.length === 0) throw new Error("--only takes calls, expiry, failover or wide.")
printRow("Longest tick, in ms of CPU time", ["in all", "without GC", "GC alone", "seconds"])
for (const part of parts) {
  const settings = ["log.segment.delete.delay.ms=0", ...(part === expiry ? EXPIRING : [])]
  const args = ["--admin-key-file", join(reports, "key"), ...settings.flatMap((setting) => ["--set", setting])]
  const options = { count: part === calls || part === expiry ? 1 : 3, args, entry: values.entry, links: false } as const
  nodes = part === wide ? await Nodes.make(options) : (await makeOldNodes(YEAR, options)).nodes
  const probe = { NODE_OPTIONS: `--import ${new URL("./TickProbe.ts", import.meta.url).href}`, TICK_REPORTS: reports }
  Object.assign(process.env, probe, values.profile && { TICK_PROFILE: "1" })
  try {
    await nodes.start()
    await pause(100)
    await takeReports()
    await part()
  } finally {
    delete process.env.NODE_OPTIONS
    await nodes.dispose()
  }
}
rmSync(reports, { recursive: true })
