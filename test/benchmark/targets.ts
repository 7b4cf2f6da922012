/**
 * Checks the targets of the original design (docs/design.md) on its own load: `npm run bench -- targets`. Run it on an
 * idle host.
 *
 * Prints each measurement beside its target, and exits with 1 if one is missed.
 */
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine, DevCluster } from "../support/DevCluster.ts"
import { createInTurn } from "./Creation.ts"
import { median } from "./Numbers.ts"

/** `bench` reads all records back, and fails if one is missing. */
const LOAD = "bench --shared-producer --concurrency 64 --record-size 1024 --acks all --duration 20s --quiet --json -"
const CREATION_ROUNDS = 5

function report(what: string, measured: number, side: "at least" | "under", target: number): void {
  const isMet = side === "under" ? measured < target : measured >= target
  if (!isMet) process.exitCode = 1
  const figure = measured.toLocaleString("en", { maximumFractionDigits: 2 })
  console.log(`${isMet ? "met   " : "MISSED"} ${what}: ${figure} (${side} ${target.toLocaleString("en")})`)
}

async function produce(bootstrap: string): Promise<{ readonly rate: number; readonly p99Ms: number }> {
  const { code, stdout, stderr } = await commandLine(bootstrap, LOAD.split(" "))
  if (code !== 0) throw new Error(`"${LOAD}" exited with ${code}:\n${stderr}`)
  const [{ recordsPerSecond, latency }] = JSON.parse(stdout).runs
  return { rate: recordsPerSecond, p99Ms: latency.p99Ms }
}

/** Returns the median latency, from the first topic of a new cluster on. */
async function createTopics(port: number, nodes: number): Promise<number> {
  const medians: Array<number> = []
  for (let round = 0; round < CREATION_ROUNDS; round++) {
    const { p50, errors } = await createInTurn({ port, nodes }, `round-${round}`, [])
    if (errors !== 0) throw new Error(`${errors} topics could not be created.`)
    medians.push(p50!)
  }
  return median(medians)
}

const broker = new BrokerProcess(await freePort(), temporaryDirectory(), [])
try {
  await broker.start()
  report("one node, median time to create a topic, ms", await createTopics(broker.port, 1), "under", 10)
  report("one node, records/s", (await produce(broker.bootstrap)).rate, "at least", 27_000)
} finally {
  await broker.dispose()
}

const cluster = await DevCluster.start()
try {
  report("three nodes, median time to create a topic, ms", await createTopics(cluster.port, 3), "under", 10)
  const { rate, p99Ms } = await produce(cluster.bootstrap)
  report("three nodes, records/s", rate, "at least", 10_000)
  report("three nodes, p99 latency, ms", p99Ms, "under", 200)
} finally {
  await cluster.dispose()
}
