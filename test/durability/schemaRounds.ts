/**
 * Injects faults into three nodes while clients register schemas through all of them. No acknowledged schema may be
 * lost, no id may ever have two schemas, and a schema that one node has acknowledged must be readable on the others.
 * `cluster/SchemaClients` has the checks.
 *
 * Each round kills the leader of `_schemas`, a follower or all nodes with kill -9, or pauses the leader so that it wakes
 * as a stale leader. Some rounds first delete the schema with the highest id and wait until compaction has removed it.
 *
 *   npm run kill:schemas -- [--rounds 50] [--seed N] [--minutes N]
 */
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { untilHealthy } from "./cluster/Cluster.ts"
import { NODES } from "./cluster/Nodes.ts"
import { SchemaClients } from "./cluster/SchemaClients.ts"

const FAULTS = ["kill the leader", "kill a follower", "kill all", "pause the leader", "compact, kill all"] as const
const QUICK_COMPACTION = ["log.roll.ms=500", "log.cleaner.backoff.ms=200", "log.cleaner.min.cleanable.ratio=0"]
const CALM_MS_MAX = 600
/** Some faults end before an election, and most after it. */
const FAULT_MS_MAX = 4_000
const HEALTHY_MS_MAX = 120_000
const COMPACTION_TRIES = 100
const VERIFY_EVERY_ROUNDS = 10
const OUTPUT_CHARACTERS_MAX = 4_000

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "50" },
    minutes: { type: "string", default: "Infinity" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) }
  }
})
const random = new Prng(Number(flags.seed))
const freePorts = (): Promise<Array<number>> => Promise.all(Array.from({ length: NODES }, freePort))
const [kafkaPorts, peerPorts, registryPorts] = [await freePorts(), await freePorts(), await freePorts()]
const nodes = kafkaPorts.map((port, node) => {
  const args = [
    ...["--node-id", String(node + 1), "--log-level", "warn", "--admin-port", "0"],
    ...["--schema-registry", "--schema-registry-port", String(registryPorts[node])],
    ...peerPorts.flatMap((peerPort, peer) => ["--peer", `${peer + 1}@127.0.0.1:${peerPort}`]),
    ...QUICK_COMPACTION.flatMap((setting) => ["--set", setting])
  ]
  return new BrokerProcess(port, temporaryDirectory(), args, PATHS.bundle)
})
const bootstrap = nodes.map((node) => node.bootstrap).join(",")
const clients = new SchemaClients(
  registryPorts.map((port) => `http://127.0.0.1:${port}`),
  random.fork()
)

async function leaderOfSchemas(): Promise<BrokerProcess> {
  const { partitions } = await untilHealthy(bootstrap, HEALTHY_MS_MAX)
  return nodes[partitions.find(({ topic }) => topic === "_schemas")!.leader - 1]!
}

async function crash(victims: ReadonlyArray<BrokerProcess>, downMs: number): Promise<void> {
  await Promise.all(victims.map((node) => node.end("SIGKILL")))
  await pause(downMs)
  await Promise.all(victims.map((node) => node.start()))
}

async function loseHighestId(): Promise<void> {
  const id = await clients.registerAndDelete(0)
  for (let tries = 0; (await clients.verifyTopic(bootstrap)).has(id); tries++) {
    if (tries === COMPACTION_TRIES) throw new Error(`compaction does not remove the deleted schema ${id}`)
    await pause(300)
    // Only a write rolls the segment. This one uses no id.
    await clients.request(0, "PUT", "config/unused", { compatibility: tries % 2 === 0 ? "FULL" : "NONE" })
  }
}

async function inject(fault: (typeof FAULTS)[number]): Promise<void> {
  const [calmMs, faultMs] = [random.below(CALM_MS_MAX), random.below(FAULT_MS_MAX)]
  await pause(calmMs)
  const leader = await leaderOfSchemas()
  if (fault === "kill all") return crash(nodes, 0)
  if (fault === "kill the leader") return crash([leader], faultMs)
  if (fault === "kill a follower") return crash([random.pick(nodes.filter((node) => node !== leader))], faultMs)
  process.kill(leader.pid, "SIGSTOP")
  await pause(faultMs)
  process.kill(leader.pid, "SIGCONT")
}

async function round(fault: (typeof FAULTS)[number]): Promise<void> {
  const stopped = new AbortController()
  const isQuiet = fault === "compact, kill all"
  // The clients start after this fault, because a new schema would take the place of the highest id.
  if (isQuiet) await loseHighestId().then(() => crash(nodes, 0))
  const faulted = (isQuiet ? Promise.resolve() : inject(fault))
    .then(leaderOfSchemas)
    .then(() => pause(CALM_MS_MAX / 2))
    .finally(() => stopped.abort())
  // After a violation, the fault must still end. Otherwise it would start nodes that nothing stops.
  await Promise.all([clients.run(stopped.signal), faulted]).finally(() => faulted)
}

const rounds: Record<string, number> = {}
buildBundle()
console.log(`seed ${flags.seed}, ${NODES} nodes`)
try {
  await Promise.all(nodes.map((node) => node.start()))
  await untilHealthy(bootstrap, HEALTHY_MS_MAX)
  await clients.registerAndDelete(0)
  const endMs = performance.now() + Number(flags.minutes) * 60_000
  for (let count = 1, isLast = false; !isLast; count++) {
    const fault = random.pick(FAULTS)
    console.log(`round ${count}: ${fault} (${clients.counts.acknowledged} acknowledged)`)
    await round(fault)
    rounds[fault] = (rounds[fault] ?? 0) + 1
    isLast = !(count < Number(flags.rounds) && performance.now() < endMs)
    await clients.verifyTopic(bootstrap)
    if (isLast || count % VERIFY_EVERY_ROUNDS === 0) await clients.verifyNodes()
  }
  console.log(JSON.stringify({ rounds, ...clients.counts }))
} catch (error) {
  for (const [i, { output }] of nodes.entries())
    console.error(`--- node ${i + 1}\n${output.slice(-OUTPUT_CHARACTERS_MAX)}`)
  console.error(`seed ${flags.seed}:`, error)
  process.exitCode = 1
} finally {
  await Promise.all(nodes.map((node) => node.dispose()))
}
// After a violation, other clients are still retrying.
process.exit()
