/** It needs Kafka's jars, so only `npm run test:topics:kafka` and the full suite run it. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { delimiter, join } from "node:path"
import { createInterface } from "node:readline"
import { Effect } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { kafkaJars } from "../../../test/kafka/Jars.ts"
import { anyBroker, type Order, orders, range, setUp, sorted, until } from "./Fixture.ts"

const broker = await anyBroker()

it("shares a group and its keys' partitions with a Java member, and nothing repeats", {
  tags: ["full", "java"]
}, async () => {
  const { name, Orders, group, run, start } = await setUp(broker, 6)
  const handled: Array<Order & { by: string; partition: number }> = []
  const ours = () =>
    start(
      Orders.consume(({ value, partition }) => Effect.sync(() => handled.push({ ...value, partition, by: "ours" })), {
        group
      })
    )
  let sent = 0
  /** Keeps records coming until a member has handled a new one. */
  async function untilHandledBy(member: string) {
    const from = handled.length
    const hasHandled = async () => {
      const values = orders(17, sent)
      sent += values.length
      await run(Orders.sendAll(values))
      return handled.slice(from).some(({ by }) => by === member)
    }
    await expect.poll(hasHandled, { interval: 20, timeout: 90_000 }).toBe(true)
  }
  const first = ours()
  await untilHandledBy("ours")
  const program = [join(import.meta.dirname, "JavaMember.java"), broker.brokers.join(), name, group]
  const flags = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", (await kafkaJars()).join(delimiter)]
  const java = spawn("java", [...flags, ...program], { stdio: ["pipe", "pipe", "inherit"] })
  onTestFinished(() => void java.kill("SIGKILL"))
  createInterface(java.stdout).on("line", (line) =>
    handled.push({ ...JSON.parse(line.slice(2)), partition: Number(line[0]), by: "java" })
  )
  await untilHandledBy("java")
  await first.stop()
  await untilHandledBy("java")
  ours()
  await untilHandledBy("ours")
  for (const order of orders(17, sent)) java.stdin.write(`${order.customer} ${JSON.stringify(order)}\n`)
  sent += 17
  java.stdin.end()
  expect(await once(java, "close")).toEqual([0, null])
  await untilHandledBy("ours")
  await until(() => handled.length >= sent)
  expect(sorted(handled.map(({ id }) => id))).toEqual(range(sent))
  for (const own of Map.groupBy(handled, ({ customer }) => customer).values())
    expect(new Set(own.map(({ partition }) => partition)).size).toBe(1)
  for (const own of Map.groupBy(handled, ({ customer, by }) => `${customer} ${by}`).values())
    expect(own.map(({ id }) => id)).toEqual(sorted(own.map(({ id }) => id)))
})
