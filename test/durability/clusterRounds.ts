/**
 * Injects faults into real broker processes, while workloads (`workloads/`) check the results.
 *
 * Each round injects one fault, or sometimes two (`cluster/Faults`). Every chosen fault gets a round before any gets
 * another. At the end, a cluster's nodes are killed and `cluster/Disks` compares their disks byte for byte.
 *
 *   npm run kill:cluster -- [--workloads records,queue,schemas,topics | producers,groups] [--minutes 10 | --rounds N]
 *     [--seed N] [--faults kill,sleep] [--stands-ms 40000] [--light] [--partitions 12] [--large-every N]
 *     [--recovery-ms 2000] [--delayed 100000]
 */
import assert from "node:assert/strict"
import { parseArgs } from "node:util"
import useBundle from "../support/bundleSetup.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { ask, untilHealthy } from "./cluster/Cluster.ts"
import { QUICK_SCRUB } from "./cluster/Damage.ts"
import { FAULTY_NODE, STALL_MS } from "./cluster/DiskFaults.ts"
import { drawFaults, FAULTS, isFaultName, killAll } from "./cluster/Faults.ts"
import { heldByAll } from "./cluster/Produced.ts"
import { type Plan, type Report, type RoundOptions, runRounds } from "./Rounds.ts"
import { groups } from "./workloads/Groups.ts"
import { producers } from "./workloads/Producers.ts"
import { queue } from "./workloads/Queue.ts"
import { records } from "./workloads/Records.ts"
import { schemas } from "./workloads/Schemas.ts"
import { topics } from "./workloads/Topics.ts"
import { type Totals, WAIT_MS_MAX, type Workload } from "./workloads/Workload.ts"

const WORKLOADS: Readonly<Record<string, Workload>> = { records, queue, schemas, topics, producers, groups }
const ALL_DOWN_MS_MAX = 3_000

export interface ClusterOptions extends RoundOptions {
  readonly workloads: ReadonlyArray<string>
  readonly faults?: ReadonlyArray<string> | undefined
  readonly durationMsMax?: number | undefined
}

const makeNodes = (workloads: ReadonlyArray<Workload>, faults: ReadonlyArray<string>): Promise<Nodes> => {
  const count = workloads[0]!.nodes
  assert(
    workloads.every(({ nodes }) => nodes === count),
    "These workloads need different numbers of nodes."
  )
  const known = new Set([...(count === 1 ? [] : FAULTS), "killAll", ...workloads.flatMap((one) => one.faults)])
  for (const name of faults) assert(known.has(name), `Unknown fault "${name}". Choose from ${[...known].join(", ")}.`)
  const hasNodeFaults = faults.some(isFaultName)
  const settings = [
    `default.replication.factor=${count}`,
    ...workloads.flatMap((one) => one.settings),
    ...(hasNodeFaults ? QUICK_SCRUB : []),
    ...(faults.includes("stalledDisk") ? [`disk.stall.timeout.ms=${STALL_MS}`] : [])
  ]
  return Nodes.make({
    count,
    links: hasNodeFaults,
    registry: workloads.includes(schemas),
    args: settings.flatMap((setting) => ["--set", setting]),
    entry: faults.some((name) => name.endsWith("Disk")) ? FAULTY_NODE : process.env.TEST_LAUNCHER
  })
}

const drawAny =
  (durationMsMax: number): Plan["draw"] =>
  async (name, { nodes, random, faults }) => {
    if (name === "killAll")
      return [killAll(nodes, nodes.processes.length === NODES ? random.below(ALL_DOWN_MS_MAX) : 0)]
    // A fork, because the numbers that a fault draws can depend on the files that it finds.
    if (isFaultName(name)) return drawFaults(name, faults.filter(isFaultName), nodes, random.fork(), { durationMsMax })
    return undefined
  }

async function compareNodes({ bootstrap, processes }: Nodes): Promise<Totals> {
  // The import is costly, and a single node does not need it.
  const { compareDisks } = await import("./cluster/Disks.ts")
  const { clusterId, partitions } = await untilHealthy(bootstrap, WAIT_MS_MAX)
  // In sync does not mean up to date: the last writes have only just ended.
  for (const [topic, { length }] of Map.groupBy(partitions, (one) => one.topic)) {
    if (!topic.startsWith("_")) await ask(bootstrap, (client) => heldByAll(client, topic, length), WAIT_MS_MAX)
  }
  // Leaders that move back write epoch start records, so wait for that to finish before comparing the disks.
  await untilHealthy(bootstrap, WAIT_MS_MAX)
  await Promise.all(processes.map((node) => node.end("SIGKILL")))
  const { metadataEntries } = await compareDisks(
    processes.map(({ dataDir }) => dataDir),
    clusterId
  )
  return { metadataEntries }
}

/** Returns the totals of each workload, of the `faults` and of the `disks`. Rejects at the first violation. */
export async function clusterRounds(options: ClusterOptions): Promise<Report> {
  const workloads = options.workloads.map(
    (name) =>
      WORKLOADS[name] ?? assert.fail(`Unknown workload "${name}". Choose from ${Object.keys(WORKLOADS).join(", ")}.`)
  )
  const faults = options.faults ?? [...new Set(workloads.flatMap((one) => one.faults))]
  const nodes = await makeNodes(workloads, faults)
  return runRounds(options, {
    nodes,
    workloads: Object.fromEntries(options.workloads.map((name, i) => [name, workloads[i]!])),
    faults,
    start: () => nodes.start(),
    draw: drawAny(options.durationMsMax ?? 40_000),
    conclude: async () => (nodes.processes.length === NODES ? { disks: await compareNodes(nodes) } : {})
  })
}

if (import.meta.main) {
  const text = { type: "string" } as const
  const { values } = parseArgs({
    options: {
      workloads: { ...text, default: "records" },
      light: { type: "boolean" },
      ...{ minutes: text, rounds: text, seed: text, faults: text, partitions: text },
      ...{ "stands-ms": text, "large-every": text, "recovery-ms": text, delayed: text }
    }
  })
  const number = (name: keyof typeof values): number | undefined => {
    assert(Number(values[name] ?? 0) >= 0, `--${name} must be a number, 0 or more.`)
    return values[name] === undefined ? undefined : Number(values[name])
  }
  const seed = number("seed") ?? Date.now() % 1_000_000
  console.log(`seed ${seed}`)
  process.on("exit", useBundle())
  const report = await clusterRounds({
    seed,
    workloads: values.workloads.split(","),
    faults: values.faults?.split(","),
    rounds: number("rounds") ?? Infinity,
    minutes: number("minutes") ?? (values.rounds === undefined ? 10 : undefined),
    durationMsMax: number("stands-ms"),
    light: values.light,
    partitions: number("partitions"),
    largeEvery: number("large-every"),
    recoveryMsMax: number("recovery-ms"),
    delayed: number("delayed"),
    say: console.log
  })
  console.log(JSON.stringify(report))
  // A kafkajs consumer that crashes while it disconnects restarts itself and would keep the process running.
  process.exit(0)
}
