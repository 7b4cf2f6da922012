/** Each recovery of the backup guide takes one command, although the producers never stop. No command names a timeline. */
import { rmSync } from "node:fs"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect, Fiber } from "effect"
import { expect, onTestFinished, test, vi } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { makeProducer } from "../support/Producer.ts"
import { eventually } from "../support/Until.ts"

vi.setConfig({ testTimeout: 180_000 })

const TOPICS = ["orders", "payments", "clicks"]

/** Writes to one topic for good, and records what was acknowledged. With `creates`, it creates a missing topic. */
const produce = (bootstrap: string, name: string, acknowledged: Array<string>, creates: boolean) => {
  let count = 0
  const connection = Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap, timeoutMs: 1_000 })
    if (creates) yield* Effect.ignore(createTopic(client, { name, partitions: 1 }))
    const producer = yield* makeProducer(client)
    for (;;) {
      const value = `${name}-${count++}`
      yield* producer.send(name, 0, [{ value: Buffer.from(value), timestamp: Date.now() }])
      acknowledged.push(value)
      yield* Effect.sleep(10)
    }
  })
  return Effect.forever(Effect.delay(Effect.ignore(Effect.scoped(connection)), 10))
}

const succeed = async (...argv: ReadonlyArray<string>): Promise<string> => {
  const { code, stdout, stderr } = await commandLine(...argv)
  expect({ argv, code, stderr }).toMatchObject({ code: 0 })
  return stdout
}

const setUp = async ({ creates = false } = {}) => {
  const archive = temporaryDirectory()
  const [port, adminPort] = [await freePort(), await freePort()]
  const serve = async (flags: ReadonlyArray<string>, ports = [port, adminPort]): Promise<BrokerProcess> => {
    const settings = ["--admin-port", `${ports[1]}`, "--archive", archive, "--set", "archive.lag.max.ms=400"]
    const node = new BrokerProcess({ port: ports[0]!, dataDir: temporaryDirectory(), args: [...settings, ...flags] })
    onTestFinished(() => node.dispose())
    await node.start()
    return node
  }
  onTestFinished(() => rmSync(archive, { recursive: true }))
  let node = await serve([])
  const address = ["-b", node.bootstrap]
  const acknowledged = new Map(TOPICS.map((name) => [name, [] as string[]]))
  for (const name of TOPICS) await succeed("topic", "create", name, "--partitions", "1", ...address)
  const producers = Effect.runFork(
    Effect.forEach(acknowledged, ([name, values]) => produce(node.bootstrap, name, values, creates), {
      concurrency: "unbounded"
    })
  )
  onTestFinished(() => Effect.runPromise(Fiber.interrupt(producers)))
  return {
    archive,
    address,
    serve,
    /** Waits for new records in the topics, and archives them. Returns the point's time, and the last one of each topic. */
    work: async (topics = TOPICS) => {
      const lists = topics.map((name) => acknowledged.get(name)!)
      const counts = lists.map(({ length }) => length)
      await eventually("the producers write", () => lists.every(({ length }, i) => length > counts[i]! + 3))
      const last = Object.fromEntries(topics.map((name) => [name, acknowledged.get(name)!.at(-1)!]))
      const synced = await succeed("archive", "sync", "--admin", `127.0.0.1:${adminPort}`)
      return { time: /\d{4}-\S+Z/.exec(synced)![0], last }
    },
    /** Loses the node with its disk, and restores it at the same address. Returns the log. */
    replace: async (...flags: ReadonlyArray<string>): Promise<string> => {
      await node.dispose()
      node = await serve(["--restore-from", archive, ...flags])
      return node.output
    },
    read: async (topic: string, bootstrap = node.bootstrap) =>
      (await succeed("consume", topic, "-b", bootstrap)).split("\n")
  }
}

const commandsIn = (text: string): ReadonlyArray<ReadonlyArray<string>> =>
  Array.from(text.matchAll(/run "(restore [^"]+)"/g), ([, command]) => command!.split(" "))

test("a rehearsal, a point in time, a second attempt and a total loss", async () => {
  const site = await setUp()
  const early = await site.work()
  const ports = [await freePort(), await freePort()]
  const rehearsal = await site.serve(["--restore-from", site.archive, "--set", "archive.read.only=true"], ports)
  expect(await site.read("orders", rehearsal.bootstrap)).toContain(early.last.orders)
  await rehearsal.dispose()
  const late = await site.work()

  await site.replace("--restore-at", early.time)
  const attempt = await site.work()
  const first = await site.read("orders")
  expect([early, late, attempt].map(({ last }) => first.includes(last.orders!))).toEqual([true, false, true])

  await site.replace("--restore-at", late.time)
  const production = await site.work()
  const findings: Array<{ level: string; code?: string }> = JSON.parse(
    (await commandLine("doctor", "--json", ...site.address)).stdout
  )
  // A busy host can exceed the lag of 400 ms.
  expect(findings.filter(({ level, code }) => level === "problem" && code !== "archive-behind")).toEqual([])
  await succeed("archive", "verify", site.archive)

  const log = await site.replace()
  const records = await site.read("orders")
  expect([late, attempt, production].map(({ last }) => records.includes(last.orders!))).toEqual([true, false, true])
  const rescued: Array<string> = []
  for (const command of commandsIn(log).filter((words) => words[3]!.startsWith("orders="))) {
    expect(command).not.toContain("--timeline")
    await succeed(...command, ...site.address)
    rescued.push(...(await site.read(command[3]!.split("=")[1]!)))
  }
  expect(rescued).toContain(attempt.last.orders)
})

test.each([
  ["come back with one command", false],
  ["that the producers have created again are all named by one run", true]
])("several deleted topics %s", async (_, creates) => {
  const site = await setUp({ creates })
  const last: Record<string, string> = {}
  for (const [index, name] of TOPICS.entries()) {
    last[name] = (await site.work(TOPICS.slice(index))).last[name]!
    await succeed("topic", "delete", name, "--yes", ...site.address)
  }
  await site.work(creates ? TOPICS : [])
  const restore = ["restore", site.archive, ...TOPICS.flatMap((name) => ["--topic", name])]
  const rejection = creates ? await commandLine(...restore, ...site.address) : undefined
  const commands = rejection === undefined ? [restore] : commandsIn(rejection.stderr)
  for (const command of commands) await succeed(...command, ...site.address)
  const names = creates ? commands.map((words) => words[3]!.split("=")[1]!) : TOPICS
  for (const [index, name] of TOPICS.entries()) expect(await site.read(names[index]!)).toContain(last[name])
})
