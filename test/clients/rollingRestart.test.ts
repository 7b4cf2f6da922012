/**
 * A graceful rolling restart of three nodes while an unmodified client writes. The client must see no error, and every
 * acknowledged record must be in the log.
 */
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { afterAll, beforeAll, expect, it } from "vitest"
import { makeTopic, untilHealthy } from "../durability/cluster/Cluster.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { readPartition } from "../support/readPartition.ts"

const PATIENCE_MS = 120_000
const PARTITIONS = 3
const TOPIC = "rolling"

let nodes: Nodes

beforeAll(async () => {
  nodes = await Nodes.make({ links: false })
  await nodes.start()
  await makeTopic(nodes, TOPIC, PARTITIONS)
}, PATIENCE_MS)
afterAll(() => nodes.dispose(), PATIENCE_MS)

it(
  "a rolling restart causes no error in a kafkajs producer",
  async () => {
    const kafka = new Kafka({ clientId: "rolling", brokers: [...nodes.bootstraps], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    const told = Array.from({ length: PARTITIONS }, () => new Map<number, string>())
    let stopped = false
    const write = async (partition: number): Promise<void> => {
      for (let i = 0; !stopped; i++) {
        // Any error that the client's own retries do not resolve fails the test.
        const [response] = await producer.send({ topic: TOPIC, acks: -1, messages: [{ partition, value: String(i) }] })
        told[partition]!.set(Number(response!.baseOffset), String(i))
      }
    }
    const writing = Promise.all(told.map((_, partition) => write(partition)))
    const restarting = (async () => {
      for (const node of nodes.processes) {
        await untilHealthy(nodes.bootstrap, PATIENCE_MS)
        expect(await node.end("SIGTERM")).toBe(0)
        await node.start()
      }
      await untilHealthy(nodes.bootstrap, PATIENCE_MS)
      stopped = true
    })()
    await Promise.race([restarting, Promise.all([writing, restarting])])
    await writing
    await producer.disconnect()
    for (const [partition, records] of told.entries()) {
      const values = await readPartition(nodes.bootstrap, TOPIC, partition)
      expect(records.size).toBeGreaterThan(0)
      for (const [offset, value] of records) expect(values[offset]).toBe(value)
    }
  },
  2 * PATIENCE_MS
)
