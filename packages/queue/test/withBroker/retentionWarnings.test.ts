/** A job or a dead letter is either kept, or its process gets a warning. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it, onTestFinished, vi } from "vitest"
import { RejectJob } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

const MODE = "retention.unfinished"
const broker = await startBroker({ config: { "authorizer.class.name": "standard" }, users: { alice: "secret" } })
afterAll(() => broker.close())
const admin = broker.adminClient

type Operation = "all" | "write"

const allow = (resourceType: "topic" | "group", resourceName: string, operation: Operation) =>
  admin.createAcls({
    acls: [{ principal: "User:alice", operation, resourceType, resourceName }]
  })

async function asAlice() {
  const t = await setUp(broker, { sasl: { username: "alice", password: "secret" } })
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const warnings = () => warn.mock.calls.map(([text]) => `${text}`).filter((text) => text.includes("can expire"))
  return { ...t, warnings }
}

async function createAgain(topic: string): Promise<void> {
  await admin.deleteTopic({ topic })
  await admin.createTopic({ topic })
}

it.each<[Operation, Record<string, string>, Array<string>]>([
  ["write", {}, ["which this client cannot confirm"]],
  ["write", { "retention.ms": "86400000" }, ["which this client cannot confirm"]],
  ["write", { "retention.ms": "-1" }, []],
  ["write", { [MODE]: "keep" }, []],
  ["write", { [MODE]: "expire" }, []],
  ["all", { "retention.ms": "86400000" }, ["because it has its own retention.ms"]],
  ["all", { "retention.ms": "86400000", [MODE]: "expire" }, []]
])("tells a sender with %s on a topic with %o whether its jobs can expire", async (operation, configs, texts) => {
  const t = await asAlice()
  await admin.createTopic({ topic: t.topic, configs })
  await allow("topic", t.topic, operation)
  for (const value of ["a", "b"]) await t.send(value)
  expect(t.warnings()).toEqual(texts.map((text) => expect.stringContaining(text)))
})

it.each<[Operation, string | undefined, number]>([
  ["all", "keep", 0],
  ["write", undefined, 1]
])("notices that its topic was created again, as a sender with %s", async (operation, mode, warnings) => {
  const t = await asAlice()
  await admin.createTopic({ topic: t.topic, configs: { [MODE]: "keep" } })
  await allow("topic", t.topic, operation)
  await t.send("a")
  await createAgain(t.topic)
  await t.send("b")
  const { configs } = await admin.topic({ topic: t.topic })
  expect([configs[MODE], t.warnings().length]).toEqual([mode, warnings])
})

it.each<[Operation, string | undefined, number, number]>([
  ["all", "keep", 0, 0],
  ["write", undefined, 1, 2]
])("looks at each new dead-letter topic, as a worker with %s", async (operation, mode, atStart, atEnd) => {
  const t = await asAlice()
  const deadLetter = `dlq.${t.topic}`
  await admin.createTopic({ topic: deadLetter })
  await Promise.all([allow("topic", t.topic, "all"), allow("group", t.topic, "all")])
  await allow("topic", deadLetter, operation)
  await admin.alterConfigs({ kind: "group", name: t.topic, set: { "share.auto.offset.reset": "earliest" } })
  await t.work(() => Promise.reject(new RejectJob()), { deadLetter, configureGroup: false })
  expect(t.warnings()).toHaveLength(atStart)
  await t.send("a")
  await t.untilConfirmed("reject a#1")
  await createAgain(deadLetter)
  await t.send("b")
  await t.untilConfirmed("reject a#1", "reject b#1")
  const { configs } = await admin.topic({ topic: deadLetter })
  expect([configs[MODE], t.warnings().length]).toEqual([mode, atEnd])
})
