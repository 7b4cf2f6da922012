/** `npm run test:mirror:kafka`: mirrors three nodes to three nodes, and lets Apache's Java client judge the result. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { streamOf } from "../../../../../test/simulation/kernel/Streams.ts"
import bundle from "../../../../../test/support/bundleSetup.ts"
import { exitOnSignals } from "../../../../../test/support/Children.ts"
import { reportStall } from "../../../../../test/support/stalls/Stalls.ts"
import { type Cluster, startChronik, startKafka } from "./Clusters.ts"
import { divergence } from "./Divergence.ts"
import { hardship } from "./Hardship.ts"
import { move, overtake } from "./Move.ts"
import { makeRun, say } from "./Run.ts"

const SOURCES = ["4.4.0", "3.9.2", "2.8.2", "2.1.1", "chronik"] as const

const { values } = parseArgs({
  options: {
    kafka: { type: "string", default: SOURCES[0] },
    seed: { type: "string", default: "1" },
    partitions: { type: "string", default: "3" },
    rounds: { type: "string", default: "3" },
    only: { type: "string" }
  }
})
const version = SOURCES.find((one) => [one, one.replace(/\d+$/, "x")].includes(values.kafka))
const [seed, partitions, rounds] = [Number(values.seed), Number(values.partitions), Number(values.rounds)]
if (version === undefined) throw new Error(`--kafka must be one of ${SOURCES.join(", ")}.`)
if (![seed, partitions, rounds].every(Number.isInteger))
  throw new Error("--seed, --partitions and --rounds must be integers.")
if (![undefined, "move", "hardship", "divergence"].includes(values.only))
  throw new Error("--only must be move, hardship or divergence.")

exitOnSignals()
process.on("exit", bundle())
const directory = mkdtempSync(join(tmpdir(), "chronik-mirror-"))
const clusters: Array<Cluster> = []
say(`from ${version} with seed ${seed}. A failed run leaves its logs in ${directory}`)
try {
  clusters.push(await (version === "chronik" ? startChronik(directory, "source") : startKafka(directory, version)))
  clusters.push(await startChronik(directory, "target"))
  const run = await makeRun(directory, clusters[0]!, clusters[1]!, seed)
  say("both clusters are ready")
  const protocol = /^[23]/.test(version) ? "classic" : "consumer"
  const wants = (scenario: string): boolean => (values.only ?? scenario) === scenario
  if (wants("move"))
    await move(run, { random: streamOf(seed, "move"), partitions, rounds, protocol, keepsMirror: seed % 2 === 0 })
  if (wants("hardship") && run.source.isOldest) await overtake(run)
  if (wants("hardship")) await hardship(run)
  if (wants("divergence")) await divergence(run, version !== "chronik")
} catch (error) {
  await reportStall(String(error))
  throw error
} finally {
  await Promise.all(clusters.map((cluster) => cluster.stop()))
}
rmSync(directory, { recursive: true, force: true })
say("passed")
// The exit ends the clients' JVM.
process.exit(0)
