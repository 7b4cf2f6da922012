/**
 * `npm run bench -- commands`: times commands and library calls on a small and a large cluster state, directly and over a
 * link with a delay. The difference, divided by the delay, is the number of round trips that a call waits for in turn.
 *
 *   --sizes 7,230     topics, groups, and partitions of one topic; that topic gets 300 records per partition,
 *                     and the queue a tenth as many jobs
 *   --delay-ms 20     the link's round trip
 */
import { execFile } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { type AddressInfo, connect, createServer, type Socket } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs, promisify } from "node:util"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { JobQueue } from "@chronik-effect/queue/effect.ts"
import { connectQueue, RejectJob } from "@chronik-effect/queue/index.ts"
import { Topic, Topics } from "@chronik-effect/topics/index.ts"
import { Deferred, Effect, Schema, Stream } from "effect"
import { exitOnSignals } from "../support/Children.ts"
import { freePort } from "../support/Ports.ts"
import { FOR_CLIENTS, startOurs } from "./Candidates.ts"
import { buildBundle, describeHost } from "./Host.ts"
import { positive } from "./PeerOptions.ts"

const BUNDLE = join(import.meta.dirname, "../../packages/cli/dist/main.cjs")
const RECORDS_PER_PARTITION = 300

type Call = readonly [name: string, run: () => Promise<unknown>]

/** Returns a port that forwards to `target()`, and holds the bytes of each direction for half of the round trip. */
async function startLink(roundTripMs: number, target: () => number): Promise<number> {
  const later = (act: () => void): unknown => (roundTripMs === 0 ? act() : setTimeout(act, roundTripMs / 2))
  const forward = (from: Socket, to: Socket): void => {
    from.on("data", (chunk) => later(() => to.write(chunk)))
    from.on("close", () => later(() => to.end())).on("error", () => to.destroy())
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: target(), noDelay: true })
    forward(near, far)
    forward(far, near)
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  return (server.address() as AddressInfo).port
}

function topicCalls(bootstrap: string, count: number): ReadonlyArray<Call> {
  const Numbers = Topic.make("typed", Schema.Int, { key: String })
  const numbers = Array.from({ length: count }, (_, at) => at)
  const run =
    <A, E>(effect: Effect.Effect<A, E, Topics>) =>
    () =>
      Effect.runPromise(Effect.provide(effect, Topics.layer({ brokers: [bootstrap] })))
  const consume = Effect.flatMap(Deferred.make<void>(), (done) => {
    let left = count
    const handle = () => (--left === 0 ? Deferred.succeed(done, undefined) : Effect.void)
    return Effect.raceFirst(Numbers.consume(handle, { group: "typed" }), Deferred.await(done))
  })
  return [
    ["topics: sendAll", run(Numbers.sendAll(numbers))],
    ["topics: stream", run(Stream.runDrain(Numbers.stream()))],
    ["topics: consume", run(consume)]
  ]
}

/** The same jobs are worked off by three groups. */
function queueCalls(bootstrap: string, count: number): ReadonlyArray<Call> {
  const options = { brokers: [bootstrap] }
  const send = async (): Promise<void> => {
    await using queue = await connectQueue(options)
    await Promise.all(Array.from({ length: count }, (_, job) => queue.send("jobs", job)))
  }
  const work = (group: string, isRejected: boolean) => async (): Promise<void> => {
    await using queue = await connectQueue(options)
    const { promise, resolve } = Promise.withResolvers<void>()
    let left = count
    const finish = (): void => void (--left === 0 && resolve())
    const handle = isRejected ? () => Promise.reject(new RejectJob("It cannot succeed")) : finish
    await queue.work("jobs", handle, { group, concurrency: 100, onDead: finish, onError: () => {} })
    await promise
  }
  const stream = JobQueue.use((queue) =>
    Stream.runDrain(
      queue
        .topic("jobs", Schema.Int)
        .stream({ group: "streamed", concurrency: 100 })
        .pipe(
          Stream.mapEffect((job) => job.accept, { concurrency: 100 }),
          Stream.take(count)
        )
    )
  )
  return [
    ["queue: send", send],
    ["queue: work", work("jobs", false)],
    ["queue: stream", () => Effect.runPromise(Effect.provide(stream, JobQueue.layer(options)))],
    ["queue: work, all jobs die", work("dying", true)]
  ]
}

function adminCalls(address: string, count: number): ReadonlyArray<Call> {
  const admin = connectAdmin({ address })
  const records = Array.from({ length: 1_000 }, (_, at) => ({ key: `key-${at}`, value: "x".repeat(90) }))
  const produce = async (): Promise<void> => {
    for (let sent = 0; sent < count; sent += records.length) await admin.produce({ topic: "topic-0", records })
  }
  return [
    ["admin: status", () => admin.status()],
    ["admin: topics", () => admin.topics()],
    ["admin: topic", () => admin.topic({ topic: "wide" })],
    ["admin: groups", () => admin.groups({ lag: true })],
    ["admin: produce", produce],
    ["admin: records", () => Array.fromAsync(admin.records({ topic: "wide" }))],
    ["admin: records, search", () => Array.fromAsync(admin.records({ topic: "wide", search: "absent" }))]
  ]
}

/** In order, because the later calls use and delete what the earlier ones have made. */
function callsOf(folder: string, bootstrap: string, admin: string, size: number): ReadonlyArray<Call> {
  const topics = Array.from({ length: size }, (_, at) => `topic-${at}`)
  const lines = Array.from({ length: size * RECORDS_PER_PARTITION }, (_, at) => `key-${at}:${"x".repeat(90)}\n`)
  writeFileSync(join(folder, "lines"), lines.join(""))
  const changes = topics.map((name) => `  ${name}: { configs: { retention.ms: 30d } }\n`)
  writeFileSync(join(folder, "state.yaml"), `topics:\n${changes.join("")}`)
  const command = (name: string, rest = ""): Call => {
    const words = [BUNDLE, ...`${name} ${rest}`.trim().split(" "), "-b", bootstrap]
    return [name, () => promisify(execFile)(process.execPath, words, { cwd: folder, maxBuffer: 2 ** 30 })]
  }
  const commit = Effect.flatMap(makeKafkaClient({ bootstrap }), (client) =>
    Effect.forEach(topics, (topic) => setGroupOffsets(client, `group-${topic}`, [{ topic, partition: 0, offset: 0 }]), {
      concurrency: 50
    })
  )
  return [
    command("topic create", topics.join(" ")),
    command("topic create wide typed", `--partitions ${size}`),
    ["", () => Effect.runPromise(Effect.scoped(commit))],
    command("produce wide", "-K : --file lines"),
    command("consume wide"),
    command("consume wide --from -5"),
    command("consume wide --group all"),
    ...topicCalls(bootstrap, lines.length),
    ...queueCalls(bootstrap, lines.length / 10),
    command("group jobs dying"),
    command("group redrive dying"),
    ...adminCalls(admin, lines.length / 10),
    command("topic list"),
    command("topic describe wide"),
    command("group list"),
    command("group reset all", "--to-earliest --execute --yes"),
    command("group describe all"),
    command("group reset all --skip 1", "--topic wide --execute --yes"),
    command("config describe topic wide"),
    command("transaction list"),
    command("cluster status"),
    command("doctor"),
    command("apply", "state.yaml --yes"),
    command("backup", "backup"),
    command("topic delete-records wide", "--all --yes"),
    command("group delete", "--prefix group- --yes"),
    command("topic delete", `${topics.join(" ")} wide --yes`),
    command("restore", `backup --topic ${[...topics, "wide"].join(" --topic ")} --yes`)
  ]
}

async function measure(root: string, size: number, roundTripMs: number): Promise<Map<string, number>> {
  const folder = mkdtempSync(join(root, "run-"))
  const port = await startLink(roundTripMs, () => broker.port)
  const settings = { ...FOR_CLIENTS, "advertised.listeners": `PLAINTEXT://127.0.0.1:${port}` }
  const adminPort = await freePort()
  const admin = `127.0.0.1:${await startLink(roundTripMs, () => adminPort)}`
  const broker = await startOurs(join(folder, "node"), 1, { settings, adminPort })
  const seconds = new Map<string, number>()
  for (const [name, run] of callsOf(folder, `127.0.0.1:${port}`, admin, size)) {
    const startMs = performance.now()
    await run()
    if (name !== "") seconds.set(name, (performance.now() - startMs) / 1_000)
  }
  await broker.stop()
  return seconds
}

const { values } = parseArgs({
  options: { sizes: { type: "string", default: "7,230" }, "delay-ms": { type: "string", default: "20" } }
})
exitOnSignals()
buildBundle()
console.log(JSON.stringify(describeHost()))
const root = mkdtempSync(join(tmpdir(), "chronik-commands-"))
process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
const columns = new Map<string, Map<string, number>>()
for (const size of values.sizes.split(",").map((one) => positive("sizes", one)))
  for (const delayMs of [0, positive("delay-ms", values["delay-ms"])])
    columns.set(`${size}, ${delayMs} ms`, await measure(root, size, delayMs))
const rows = [...[...columns.values()][0]!.keys()].map((name) => [
  name,
  ...columns.values().map((one) => one.get(name)!.toFixed(2))
])
for (const row of [["Seconds", ...columns.keys()], ...rows]) console.log(`| ${row.join(" | ")} |`)
process.exit(0)
