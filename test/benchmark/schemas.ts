/**
 * `npm run bench -- schemas [--schemas 50000]`: the start time, lookup latency and memory of a broker whose data directory
 * has many schemas, and the time that the registry adds to `startBroker`. It measures the built package with a warm page
 * cache and compile cache. CPU time is printed too, because it varies less on a busy host.
 *
 * Exits with 1 if a target is missed.
 */
import { strictEqual } from "node:assert"
import { rmSync } from "node:fs"
import { createRequire } from "node:module"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type * as Testing from "@chronik-effect/testkit/index.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { buildBundle, cpuMs, describeHost, PATHS, residentMb } from "./Host.ts"
import { median } from "./Numbers.ts"
import { call, storeVersions, versionWithId } from "./SchemaLoads.ts"

const STARTS = 5
const WARM_UP_LOOKUPS = 2_000
const LOOKUPS = 10_000
const WARM_UP_RUNS = 10
const RUNS = 30

const { values: flags } = parseArgs({ options: { schemas: { type: "string", default: "50000" } } })
const schemas = Number(flags.schemas)

function report(title: string, value: number, unit: string, note = "", below = Number.POSITIVE_INFINITY): void {
  const isMet = value < below
  if (!isMet) process.exitCode = 1
  const target = Number.isFinite(below) ? `${isMet ? "ok" : "MISSED"}: below ${below}` : ""
  const figure = value.toFixed(value < 10 ? 2 : 0).padStart(8)
  console.log(`${title.padEnd(56)}${figure} ${unit.padEnd(3)} ${[target, note].join(" ").trim()}`)
}

interface Cost {
  readonly ms: number
  readonly cpuMs: number
}

const medianOf = (costs: ReadonlyArray<Cost>): Cost => ({
  ms: median(costs.map(({ ms }) => ms)),
  cpuMs: median(costs.map(({ cpuMs }) => cpuMs))
})

const reportCost = (title: string, { ms, cpuMs }: Cost, below?: number): void =>
  report(title, ms, "ms", `(CPU time ${cpuMs.toFixed(0)} ms)`, below)

async function register(url: string, id: number): Promise<void> {
  const { subject, schema, schemaType } = versionWithId(id)
  const { status, text } = await call(`${url}/subjects/${subject}/versions`, { schema, schemaType })
  strictEqual(status, 200, text)
}

/** Returns the latency of a lookup, after checking its response. */
async function lookUp(url: string, id: number): Promise<number> {
  const beganMs = performance.now()
  const { text } = await call(`${url}/schemas/ids/${id}`)
  const ms = performance.now() - beganMs
  strictEqual(JSON.parse(text).schema, versionWithId(id).schema, text)
  return ms
}

async function untilRunning(url: string): Promise<void> {
  for (let tries = 0; (await call(`${url}/schemas/types`)).status === 503; tries++) {
    if (tries === 10_000) throw new Error("the registry does not start")
  }
}

/** Restarts the broker several times, and reports the time from the spawn until the last schema has been read. */
async function starts(broker: BrokerProcess, url: string, last: number, below?: number): Promise<void> {
  const [costs, readyMs]: [Array<Cost>, Array<number>] = [[], []]
  for (let run = 0; run < STARTS; run++) {
    await broker.end("SIGTERM")
    const beganMs = performance.now()
    await broker.start()
    await untilRunning(url)
    await lookUp(url, last)
    costs.push({ ms: performance.now() - beganMs, cpuMs: cpuMs(broker.pid) ?? Number.NaN })
    readyMs.push(broker.readyMs)
  }
  reportCost(`From the spawn to the lookup of id ${last}`, medianOf(costs), below)
  report("  until the first Kafka response", median(readyMs), "ms")
  report("  resident memory", residentMb(broker.pid) ?? 0, "MiB")
}

async function lookups({ pid }: BrokerProcess, url: string): Promise<void> {
  const random = new Prng(1)
  for (let i = 0; i < WARM_UP_LOOKUPS; i++) await lookUp(url, random.between(1, schemas))
  const [times, beforeMs]: [Array<number>, number] = [[], cpuMs(pid) ?? Number.NaN]
  while (times.length < LOOKUPS) times.push(await lookUp(url, random.between(1, schemas)))
  const eachMs = ((cpuMs(pid) ?? Number.NaN) - beforeMs) / LOOKUPS
  report("Lookup by id, p50", median(times), "ms", `(CPU time of the broker ${eachMs.toFixed(2)} ms)`, 1)
  report("  p99", times.sort((a, b) => a - b)[Math.floor(LOOKUPS * 0.99)]!, "ms")
  report("  resident memory afterwards", residentMb(pid) ?? 0, "MiB")
}

async function manySchemas(): Promise<void> {
  const [port, registryPort, cache] = [await freePort(), await freePort(), temporaryDirectory()]
  const url = `http://127.0.0.1:${registryPort}`
  const args = ["--admin-port", "0", "--schema-registry", "--schema-registry-port", String(registryPort)]
  const broker = new BrokerProcess({ port, dataDir: temporaryDirectory(), args, entry: PATHS.bundle })
  // The launcher of the published package enables this cache.
  process.env.NODE_COMPILE_CACHE = cache
  try {
    await broker.start()
    await untilRunning(url)
    await register(url, 1)
    await starts(broker, url, 1)
    const versions = Array.from({ length: schemas }, (_, i) => versionWithId(i + 1))
    await storeVersions(broker.bootstrap, versions.slice(1))
    const bytes = versions.splice(0).reduce((sum, { schema }) => sum + schema.length, 0)
    report(`Text of ${schemas} schemas`, bytes / 1e6, "MB")
    await starts(broker, url, schemas, 1_000)
    await lookups(broker, url)
  } finally {
    await broker.dispose()
    rmSync(cache, { recursive: true, force: true })
  }
}

async function inTests(): Promise<void> {
  const { startBroker }: typeof Testing = createRequire(import.meta.url)(join(PATHS.bundle, "../testing.cjs"))
  const costOf = async (schemaRegistry: boolean, registers: boolean): Promise<Cost> => {
    const [beganMs, usage] = [performance.now(), process.cpuUsage()]
    await using broker = await startBroker({ schemaRegistry })
    if (registers) await register(broker.schemaRegistryUrl!, 1)
    const { user, system } = process.cpuUsage(usage)
    return { ms: performance.now() - beganMs, cpuMs: (user + system) / 1_000 }
  }
  // The runs alternate, so that all variants meet the same noise.
  const runs: Array<ReadonlyArray<Cost>> = []
  while (runs.length < WARM_UP_RUNS + RUNS) {
    runs.push([await costOf(false, false), await costOf(true, false), await costOf(true, true)])
  }
  const warm = (variant: number): Cost => medianOf(runs.slice(WARM_UP_RUNS).map((run) => run[variant]!))
  const added = ({ ms, cpuMs }: Cost): Cost => ({ ms: ms - warm(0).ms, cpuMs: cpuMs - warm(0).cpuMs })
  reportCost("Warm startBroker()", warm(0))
  reportCost("  added by schemaRegistry: true", added(warm(1)), 50)
  reportCost("  added together with the first registration", added(warm(2)), 50)
  reportCost("  added by the first registry of the process", added(runs[0]![1]!))
  reportCost("  added by the first registration of the process", added(runs[0]![2]!))
}

buildBundle()
console.log(JSON.stringify(describeHost()))
await inTests()
await manySchemas()
