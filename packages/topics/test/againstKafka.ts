/** `npm run test:topics:kafka [-- --nodes 3]`: runs the `anyBroker` tests against Apache Kafka. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { freeNodePorts, LIGHT_JVM, launchKafka } from "../../../test/kafka/Launcher.ts"

const { values } = parseArgs({ options: { nodes: { type: "string", default: "1" } } })
if (!["1", "3"].includes(values.nodes)) throw new Error(`--nodes must be 1 or 3, not "${values.nodes}".`)
const nodes = await freeNodePorts(Number(values.nodes))
const directory = mkdtempSync(join(tmpdir(), "chronik-topics-"))
const settings = {
  "group.consumer.min.heartbeat.interval.ms": "200",
  "group.consumer.heartbeat.interval.ms": "200",
  "offsets.topic.num.partitions": "3"
}
try {
  const kafka = await launchKafka({ directory, nodes, settings, jvm: LIGHT_JVM })
  const env = { ...process.env, TOPICS_TEST_BROKERS: nodes.map(({ client }) => `127.0.0.1:${client}`).join() }
  const vitest = spawn("vitest", ["run", "packages/topics/test/anyBroker"], { env, stdio: "inherit" })
  const [code] = await once(vitest, "exit").finally(kafka.stop)
  process.exitCode = code ?? 1
} finally {
  rmSync(directory, { recursive: true, force: true })
}
