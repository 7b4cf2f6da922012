/** A group refuses to admit a real client, and `group describe`, `events` and the admin API name that client. */
import { clientSettings, startBroker } from "@chronik-effect/testkit/index.ts"
import { Consumer } from "@platformatic/kafka"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const broker = await startBroker({
  adminPort: 0,
  topics: ["orders"],
  config: { "group.max.session.timeout.ms": 100_000 }
})
afterAll(() => broker.close())

const cli = async (line: string) => (await commandLine(...line.split(" "), "-b", broker.bootstrap)).stdout

async function startOldMember(groupId: string): Promise<void> {
  const kafka = new Kafka({ brokers: broker.brokers, clientId: "old", logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ maxWaitTimeInMs: clientSettings.kafkajs.consumer.maxWaitTimeInMs, groupId })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({ eachMessage: async () => {} })
}

async function joinWith(groupId: string, options: object): Promise<unknown> {
  const consumer = new Consumer({
    bootstrapBrokers: broker.brokers,
    clientId: "new\n",
    groupId,
    retries: 0,
    ...options
  })
  onTestFinished(() => consumer.close(true))
  return consumer.consume({ topics: ["orders"] })
}

it.each([
  {
    group: "assignor",
    options: {},
    error: "INCONSISTENT_GROUP_PROTOCOL",
    reason: "It offers the assignors [roundrobin]"
  },
  {
    group: "session",
    options: { sessionTimeout: 100_001, rebalanceTimeout: 200_000 },
    error: "INVALID_SESSION_TIMEOUT",
    reason: "group.max.session.timeout.ms"
  },
  {
    group: "remote",
    options: { groupProtocol: "consumer", groupRemoteAssignor: "none" },
    error: "UNSUPPORTED_ASSIGNOR",
    reason: "group.remote.assignor"
  }
])("names a client that is rejected with $error", async ({ group, options, error, reason }) => {
  await startOldMember(group)
  expect(await broker.adminClient.group({ group })).not.toHaveProperty("rejectedMembers")
  expect(JSON.parse(await cli(`group describe ${group} --json`))).not.toHaveProperty("rejectedMembers")

  await expect(joinWith(group, options)).rejects.toSatisfy((thrown) => thrown.findBy("apiId", error) !== null)

  const rejectedMembers = [{ clientId: "new\n", host: "127.0.0.1", error, message: expect.stringContaining(reason) }]
  expect(await broker.adminClient.group({ group })).toMatchObject({ members: [{ clientId: "old" }], rejectedMembers })
  expect(JSON.parse(await cli(`group describe ${group} --json`))).toMatchObject({ rejectedMembers })
  const described = await cli(`group describe ${group}`)
  expect(described).toMatch(
    new RegExp(`^rejected new\\\\u\\{a\\} 127.0.0.1 \\(\\d+ attempts?, the last \\w+ ago\\)\\n  ${error}: `, "m")
  )
  expect(described).toContain(reason)
  const events = (
    await commandLine("events", "--kind", "member-rejected", "--no-follow", "--admin", broker.admin!)
  ).stdout.split("\n")
  expect(events.filter((line) => line.includes(`Group ${group} `))).toEqual([
    expect.stringContaining(`rejected the client new\\u{a} /127.0.0.1 with ${error}.`)
  ])
  const filtered = await Array.fromAsync(
    broker.adminClient.events({ kinds: ["member-rejected"], last: 100, follow: false })
  )
  expect(filtered.filter((event) => event.group === group)).toMatchObject([{ kind: "member-rejected" }])
})

it("explains that a group does not exist because it has rejected its first member", async () => {
  const error = "INVALID_SESSION_TIMEOUT"
  const joining = joinWith("first", { sessionTimeout: 100_001, rebalanceTimeout: 200_000 })
  await expect(joining).rejects.toSatisfy((thrown) => thrown.findBy("apiId", error) !== null)

  const { code, stdout, stderr } = await commandLine("group", "describe", "first", "-b", broker.bootstrap)
  expect({ code, stdout }).toEqual({ code: 1, stdout: "" })
  expect(stderr).toMatch(new RegExp(`^warning: The group has rejected new.* ago\\)\\. ${error}: .*\\n.*first`))
})
