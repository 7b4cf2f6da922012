/** The memory of a consumer with many large batches. @isolated */
import { setFlagsFromString } from "node:v8"
import { runInNewContext } from "node:vm"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, describe, expect, it } from "vitest"
import { makeProducer } from "../../../test/support/Producer.ts"
import { PageBudget } from "../src/engine/PageBudget.ts"
import { makeGate, range, setUp, until } from "./Fixture.ts"

setFlagsFromString("--expose-gc")
const collectGarbage: () => void = runInNewContext("gc")
const MIB = 1024 * 1024

const broker = await startBroker()
afterAll(() => broker.close())

describe("a budget of 100 bytes", () => {
  function budgetOf() {
    const events: Array<number | "room"> = []
    const budget = new PageBudget<number>(() => events.push("room"), 100)
    const request = (partition: number) => budget.request(partition, () => events.push(partition))
    return { budget, request, told: () => events.splice(0) }
  }

  it("has four turns for pages of any size, and gives the next in the order of arrival", () => {
    const { budget, request, told } = budgetOf()
    for (const partition of range(7)) request(partition)
    budget.resize(0, 1_000)
    expect(told()).toEqual([0, 1, 2, 3])
    budget.release(5)
    for (const partition of [1, 2, 3]) {
      budget.release(partition)
      request(partition)
    }
    expect(told()).toEqual([4, 6, 1])
  })

  it("has more turns for smaller pages, and room only when no partition waits", () => {
    const { budget, request, told } = budgetOf()
    for (const partition of range(11)) request(partition)
    for (const partition of range(10)) budget.resize(partition, 10)
    expect([told(), budget.isFull]).toEqual([range(10), true])
    budget.release(0)
    expect([told(), budget.isFull]).toEqual([[10], true])
    budget.resize(10, 1)
    expect([told(), budget.isFull]).toEqual([["room"], false])
  })
})

describe("a consumer of batches that decompress to 8 MiB", () => {
  const [PARTITIONS, AT_ONCE] = [24, 16]

  async function filled() {
    const test = await setUp(broker, PARTITIONS)
    const value = new Uint8Array(8 * MIB)
    await test.withClient((client) =>
      Effect.flatMap(makeProducer(client, { codec: Codec.ZSTD }), ({ send }) =>
        Effect.forEach(range(PARTITIONS), (partition) => send(test.name, partition, [{ value }]))
      )
    )
    const begun: Array<number> = []
    const consume = (wait: (partition: number) => Effect.Effect<void>) => {
      const handle = ({ partition }: { partition: number }) => {
        begun.push(partition)
        return wait(partition)
      }
      return test.start(test.Bytes.consume(handle, { group: test.group }))
    }
    return { ...test, begun, consume }
  }

  it("begins and fetches no more while its handlers hold 128 MiB, and then goes on past one that is stuck", async () => {
    const { name, group, begun, consume, committed } = await filled()
    const [slow, stuck] = [makeGate(), makeGate()]
    using fetches = broker.faults.on("Fetch", { topic: name }).delay(1)
    using heartbeats = broker.faults.on("ConsumerGroupHeartbeat", { group }).delay(1)
    consume((partition) => (partition === begun[0] ? stuck : slow).await)
    await until(() => begun.length >= AT_ONCE)
    const { hits } = fetches
    for (const partition of range(PARTITIONS)) {
      await broker.produce(name, [{ partition, value: "small" }])
      await heartbeats.waitForHits(heartbeats.hits + 1, { timeout: 60_000 })
    }
    expect(begun).toHaveLength(AT_ONCE)
    // Each of the two connections may have had a fetch on its way.
    expect(fetches.hits).toBeLessThanOrEqual(hits + 2)
    slow.openUnsafe()
    const others = range(PARTITIONS).map((partition) => (partition === begun[0] ? 0 : 2))
    await expect.poll(committed, { timeout: 60_000 }).toEqual(others)
  })

  it("begins no record of a waiting partition once it stops", async () => {
    const { begun, consume, committed } = await filled()
    const gate = makeGate()
    const consumer = consume(() => gate.await)
    await until(() => begun.length >= AT_ONCE)
    const stopped = consumer.stop()
    await new Promise(setImmediate)
    gate.openUnsafe()
    await stopped
    expect(begun).toHaveLength(AT_ONCE)
    expect(await committed()).toEqual(range(PARTITIONS).map((partition) => (begun.includes(partition) ? 1 : 0)))
  })

  it("keeps no page of an idle partition", async () => {
    const { consume, committed } = await filled()
    const heldBytes = () => {
      collectGarbage()
      return process.memoryUsage().arrayBuffers
    }
    const before = heldBytes()
    consume(() => Effect.void)
    await expect.poll(committed, { timeout: 60_000 }).toEqual(Array(PARTITIONS).fill(1))
    await expect.poll(() => heldBytes() - before).toBeLessThan(64 * MIB)
  })
})
