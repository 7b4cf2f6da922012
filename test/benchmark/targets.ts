/**
 * Checks the targets of the original design (docs/design.md) on its own load: `npm run bench -- targets`. Run it on an
 * idle host.
 *
 * Prints each measurement beside its target, and exits with 1 if one is missed.
 */
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { runCommandAt } from "../support/CommandProcess.ts"
import { DevCluster } from "../support/cluster/DevCluster.ts"
import { createInTurn } from "./Creation.ts"
import { median } from "./Numbers.ts"

/** `bench` reads all records back, and fails if one is missing. */
const LOAD = "bench --shared-producer --concurrency 64 --record-size 1024 --acks all --duration 20s --quiet --json -"
/** A round creates 30 topics. The code is still being compiled during the first rounds. */
const WARM_UP_ROUNDS = 15
const MEASURED_ROUNDS = 5

function report(what: string, measured: number, side: "at least" | "under", target: number): void {
  const isMet = side === "under" ? measured < target : measured >= target
  if (!isMet) process.exitCode = 1
  const figure = measured.toLocaleString("en", { maximumFractionDigits: 2 })
  console.log(`${isMet ? "met   " : "MISSED"} ${what}: ${figure} (${side} ${target.toLocaleString("en")})`)
}

async function produce(bootstrap: string): Promise<{ readonly rate: number; readonly p99Ms: number }> {
  const { code, stdout, stderr } = await runCommandAt(bootstrap, LOAD.split(" "))
  if (code !== 0) throw new Error(`"${LOAD}" exited with ${code}:\n${stderr}`)
  const [{ recordsPerSecond, latency }] = JSON.parse(stdout).runs
  return { rate: recordsPerSecond, p99Ms: latency.p99Ms }
}

async function createTopics(where: string, port: number, nodes: number): Promise<void> {
  const medians: Array<number> = []
  for (let round = 0; round < WARM_UP_ROUNDS + MEASURED_ROUNDS; round++) {
    const { p50, errors } = await createInTurn({ port, nodes }, `round-${round}`, [])
    if (errors !== 0) throw new Error(`${errors} topics could not be created.`)
    medians.push(p50!)
  }
  console.log(`       ${where}, median time to create one of the first topics, ms: ${medians[0]!.toFixed(1)}`)
  report(`${where}, median time to create a topic when warm, ms`, median(medians.slice(WARM_UP_ROUNDS)), "under", 10)
}

const broker = await BrokerProcess.make()
try {
  await broker.start()
  await createTopics("one node", broker.port, 1)
  report("one node, records/s", (await produce(broker.bootstrap)).rate, "at least", 27_000)
} finally {
  await broker.dispose()
}

const cluster = await DevCluster.start()
try {
  await createTopics("three nodes", cluster.port, 3)
  const { rate, p99Ms } = await produce(cluster.bootstrap)
  report("three nodes, records/s", rate, "at least", 10_000)
  report("three nodes, p99 latency, ms", p99Ms, "under", 200)
} finally {
  await cluster.dispose()
}
