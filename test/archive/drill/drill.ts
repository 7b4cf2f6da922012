/**
 * The disaster drill. Each round kills all nodes under load, deletes their directories, and restores new nodes from the
 * archive, which is on a real S3 server behind a failing proxy. The restored cluster is the next round's victim.
 * It continues on the packs and pages of its ancestors, whose timelines expire meanwhile.
 *
 *   npm run drill -- [--rounds 20] [--seed 1] [--store seaweedfs|minio|garage] [--versioning] [--lag-ms 10000] [--failures 0.1]
 */
import assert from "node:assert/strict"
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { KEYS } from "../../../packages/transfer/test/objects/Endpoint.ts"
import { FAULTS, startFailingProxy, TRANSIENT_FAULTS } from "../../../packages/transfer/test/objects/FailingProxy.ts"
import { REAL_SERVERS, startRealServer } from "../../../packages/transfer/test/objects/RealServers.ts"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import useBundle from "../../support/bundleSetup.ts"
import { expectSuccess } from "../../support/CommandProcess.ts"
import { NODES, Nodes } from "../../support/cluster/Nodes.ts"
import { reportStall } from "../../support/stalls/Stalls.ts"
import { eventually, untilSuccess } from "../../support/Until.ts"
import { lastConsistentPoint, type Rewind, withStore } from "./ConsistentPoint.ts"
import { DrillCluster, PASSWORD, SECRET } from "./DrillCluster.ts"
import { History, type Restored } from "./History.ts"
import { Load } from "./Load.ts"
import { PagedTier } from "./PagedTier.ts"

const POLL_MS = 250
/** The cluster of this round, or of the last one, lives until its first ancestor has expired. */
const EXPIRY_ROUND = 4
const OUTPUT_CHARACTERS_MAX = 4_000

const option = (value: string) => ({ type: "string", default: value }) as const
const { values } = parseArgs({
  options: {
    rounds: option("20"),
    seed: option("1"),
    store: option("seaweedfs"),
    versioning: { type: "boolean", default: false },
    "lag-ms": option("10000"),
    failures: option("0.1")
  }
})
const number = (name: keyof typeof values, min: number): number => {
  assert(Number(values[name]) >= min, `--${name} must be a number, ${min} or more.`)
  return Number(values[name])
}
const [rounds, seed, lagMaxMs, rate] = [
  number("rounds", 1),
  number("seed", 0),
  number("lag-ms", 100),
  number("failures", 0)
]
const kind =
  REAL_SERVERS.find((name) => name === values.store) ?? assert.fail(`--store must be one of ${REAL_SERVERS}.`)
assert(!values.versioning || kind !== "garage", "Garage has no versioning.")

process.on("exit", useBundle())
const server = await startRealServer(kind, { isVersioned: values.versioning })
const proxy = await startFailingProxy(server, { seed, rate })
Object.assign(process.env, proxy.environment)
const folder = temporaryDirectory()
const secretFile = join(folder, "secret")
writeFileSync(secretFile, SECRET, { mode: 0o600 })
const random = new Prng(seed)
const history = new History()
const paged = new PagedTier(server.location("drill"))

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

function checkOutput(output: string): void {
  for (const secret of [...Object.values(KEYS), PASSWORD, SECRET])
    assert(!output.includes(secret), `the output contains ${secret}`)
  assert.doesNotMatch(output, /AssertionError|TypeError|RangeError|Signature=/)
}

function makeNodes(count: 1 | typeof NODES, disaster: Disaster | undefined): Promise<Nodes> {
  const location = proxy.location("drill")
  const settings = [
    `archive.lag.max.ms=${lagMaxMs}`,
    `archive.retention.ms=${2 * lagMaxMs}ms`,
    "authorizer.class.name=standard",
    "offsets.topic.num.partitions=6",
    "transaction.state.log.num.partitions=6",
    "log.cleaner.backoff.ms=500",
    "group.initial.rebalance.delay.ms=0"
  ]
  const args = [
    ...["--archive", location, "--admin-key-file", secretFile],
    ...(disaster === undefined ? [] : ["--restore-from", location]),
    ...(disaster?.rewind === undefined ? [] : ["--restore-at", disaster.rewind.at]),
    ...(count === 1 ? [] : ["--cluster-secret-file", secretFile]),
    ...settings.flatMap((setting) => ["--set", setting])
  ]
  const entry = process.env.TEST_LAUNCHER
  return Nodes.make({ count, args, entry, links: false, registry: true, admin: true, sasl: true, logLevel: "debug" })
}

interface Disaster {
  readonly killedMs: number
  /** The latest time up to which a node has called the archive complete. */
  readonly dueMs: number
  /** Defined if the newest point is partial. */
  readonly rewind: Rewind | undefined
  readonly events: ReadonlyArray<string>
}

/** Waits for a random moment, sometimes after another fault, and kills all nodes. */
async function strike(site: DrillCluster, load: Load, isFirst: boolean): Promise<Disaster> {
  const { nodes } = site
  const [beganMs, events] = [performance.now(), [] as Array<string>]
  let [dueMs, turn] = [-Infinity, 0]
  const watch = async (isOver: () => boolean): Promise<void> => {
    for (; !isOver(); await pause(POLL_MS)) {
      const askedMs = performance.now()
      assert(askedMs < beganMs + 120_000 + 4 * lagMaxMs, "archiving, offloading or cold reads make no progress")
      dueMs = Math.max(dueMs, askedMs - (await site.statedLagMs(turn++ % nodes.processes.length)))
    }
  }
  if (!isFirst && random.chance(0.25)) {
    const node = random.pick(nodes.processes)
    events.push("a node crashed first")
    await node.end("SIGKILL")
    checkOutput(node.output)
    await node.start()
    await nodes.ready()
  }
  // Otherwise a restored cluster may be lost before it has a point of its own.
  if (isFirst || random.chance(0.8)) await watch(() => dueMs > beganMs && load.hasReadCold)
  if (!isFirst && rate > 0 && random.chance(0.15)) {
    events.push("every request to the store failed")
    proxy.rate = 1
  }
  const endMs = performance.now() + random.below(lagMaxMs)
  await watch(() => performance.now() > endMs)
  assert(
    nodes.processes.every(({ running }) => running),
    "a node has exited"
  )
  const killedMs = performance.now()
  await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
  proxy.rate = rate
  const { rewind } = await withStore(server.location("drill"), lastConsistentPoint)
  if (rewind !== undefined) events.push("the newest point was partial")
  return { killedMs, dueMs, rewind, events }
}

async function setUp(site: DrillCluster): Promise<void> {
  proxy.rate = 0
  await site.setUp()
  await paged.fill(site)
  proxy.rate = rate
}

async function verify(rewind: Rewind | undefined): Promise<void> {
  const args = ["archive", "verify", server.location("drill")]
  if (rewind !== undefined) args.push("--at", rewind.at)
  const { stdout, stderr } = await expectSuccess(args, { entry: process.env.TEST_LAUNCHER })
  checkOutput(stdout + stderr)
}

/** The restored cluster needs a point of its own first. */
async function retire(site: DrillCluster, { timeline }: Rewind): Promise<void> {
  // A sync makes hundreds of requests, and fails if one is denied, as it should.
  proxy.faults = TRANSIENT_FAULTS
  await untilSuccess(() => site.admin.syncArchive())
  proxy.faults = FAULTS
  await withStore(server.location("drill"), (store) => retireTimeline(store, timeline))
}

async function check(site: DrillCluster, round: number, { killedMs, dueMs, events }: Disaster): Promise<Restored> {
  const downMs = performance.now() - killedMs
  const restored = await site.read()
  const lostMs = history.restore(restored, dueMs)
  await site.checkState(history.tenants)
  await paged.read(site)
  const parts = [
    `stated lag ${dueMs > -Infinity ? seconds(killedMs - dueMs) : "unknown"}`,
    `real lag ${seconds(killedMs - Math.min(killedMs, ...lostMs))} (${lostMs.length} writes)`,
    `${restored.records.length} records on ${site.nodes.processes.length === 1 ? "one node" : "three nodes"} after ${seconds(downMs)}`
  ]
  console.log(`round ${round}: ${[...parts, ...events].join(", ")}`)
  return restored
}

try {
  let disaster: Disaster | undefined
  for (let round = 0; round <= rounds; round++) {
    const nodes = await makeNodes(round > 1 && random.chance(0.2) ? 1 : NODES, disaster)
    try {
      // A node that is denied access before its restore exits, as it should.
      proxy.faults = TRANSIENT_FAULTS
      await Promise.all([nodes.start(), disaster && verify(disaster.rewind)])
      await nodes.ready()
      proxy.faults = FAULTS
      const site = new DrillCluster(nodes)
      if (disaster === undefined) await setUp(site)
      const load = new Load(site, history, random.fork(), disaster && (await check(site, round, disaster)))
      await load.works()
      if (disaster?.rewind !== undefined) await retire(site, disaster.rewind)
      if (round === rounds || round === EXPIRY_ROUND) await paged.outliveTimeline()
      if (round < rounds) disaster = await strike(site, load, round === 0)
      else await eventually("a cold read", () => load.hasReadCold)
      load.stop()
      for (const { output } of nodes.processes) checkOutput(output)
    } catch (error) {
      await reportStall(String(error))
      for (const [i, { output }] of nodes.processes.entries())
        console.error(`--- node ${i + 1}\n${output.replace(/.* DEBUG .*\n/g, "").slice(-OUTPUT_CHARACTERS_MAX)}`)
      throw new Error(`seed ${seed}, round ${round}`, { cause: error })
    } finally {
      await nodes.dispose()
    }
  }
  await verify((await withStore(server.location("drill"), lastConsistentPoint)).rewind)
  console.log(
    `Passed on ${kind}${values.versioning ? " with versioning" : ""}. Requests by fault: ${JSON.stringify(proxy.counts)}`
  )
} finally {
  await proxy.close()
  await server.close()
  rmSync(folder, { recursive: true })
}
// The clients of the last cluster are still closing.
process.exit(0)
