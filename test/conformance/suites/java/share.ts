/**
 * Tests share groups with KafkaShareConsumer, the console share consumer and the share groups tool. Kafka 3.9 has none
 * of them.
 */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict"
import { join } from "node:path"
import { addReported, caseFilter } from "../External.ts"
import type { Cases } from "../Suite.ts"
import { column, type JavaTools } from "./JavaTools.ts"

const PROGRAM = join(import.meta.dirname, "programs", "ShareCases.java")
const CONSUMER = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"
const GROUPS = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
const [TOPIC, GROUP] = ["jobs", "workers"]
const TARGET = ["--group", GROUP, "--topic", TOPIC]

/** Returns the group's start offset and lag. */
const progress = async (tools: JavaTools): Promise<ReadonlyArray<string>> => {
  const table = await tools.admin(GROUPS, "--describe", "--group", GROUP)
  return ["START-OFFSET", "LAG"].flatMap((name) => column(table, name, TOPIC))
}

const consume = async (tools: JavaTools, count: number, ...args: ReadonlyArray<string>): Promise<string> => {
  const format = ["--formatter-property", "print.delivery=true"]
  const printed = await tools.admin(CONSUMER, ...TARGET, "--max-messages", String(count), ...format, ...args)
  return printed.trim().replaceAll(/\s+/g, " ")
}

const consoleCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  await cases.add("kafka-configs sets and describes a share group's configs", async () => {
    const configs = (...args: ReadonlyArray<string>): Promise<string> =>
      tools.admin("org.apache.kafka.tools.ConfigCommand", "--entity-type", "groups", "--entity-name", GROUP, ...args)
    await configs("--alter", "--add-config", "share.auto.offset.reset=earliest")
    match(await configs("--describe"), /share\.auto\.offset\.reset=earliest/)
  })
  await cases.add("kafka-console-share-consumer releases, rejects and accepts", async () => {
    await tools.admin("org.apache.kafka.tools.TopicCommand", "--create", "--topic", TOPIC, "--partitions", "1")
    await tools.produce(TOPIC, ["a"])
    equal(await consume(tools, 1, "--release"), "Delivery:1 a")
    equal(await consume(tools, 1, "--reject"), "Delivery:2 a")
    await tools.produce(TOPIC, ["b", "c"])
    equal(await consume(tools, 2), "Delivery:1 b Delivery:1 c")
  })
}

const groupToolCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  await cases.add("kafka-share-groups lists groups, and shows the lag", async () => {
    await tools.produce(TOPIC, ["last"])
    // Kafka reports the start offset from before the last acknowledgement, so only the lag is certain.
    equal((await progress(tools))[1], "1")
    deepEqual(column(await tools.admin(GROUPS, "--list", "--state"), "STATE", GROUP), ["Empty"])
    deepEqual(column(await tools.admin("org.apache.kafka.tools.GroupsCommand", "--list"), "TYPE", GROUP), ["Share"])
  })
  await cases.add("kafka-share-groups shows members, and cannot delete a group that has some", async () => {
    const member = tools.start(CONSUMER, ["--bootstrap-server", tools.bootstrap, ...TARGET])
    try {
      await member.waitForOutput(/^last$/m)
      match(await tools.admin(GROUPS, "--describe", "--group", GROUP, "--members"), /console-share-consumer.*jobs:0/)
      match(await tools.admin(GROUPS, "--describe", "--group", GROUP, "--state"), /Stable\s+1/)
      await tools.rejects(/not empty/i, GROUPS, "--delete", "--group", GROUP)
    } finally {
      await member.end()
    }
  })
  await cases.add("kafka-share-groups resets offsets", async () => {
    await tools.admin(GROUPS, "--reset-offsets", ...TARGET, "--to-earliest", "--execute")
    equal(await consume(tools, 1), "Delivery:1 a")
    await tools.admin(GROUPS, "--reset-offsets", ...TARGET, "--to-latest", "--execute")
    deepEqual(await progress(tools), ["4", "0"])
  })
  await cases.add("kafka-share-groups deletes offsets and the group", async () => {
    match(await tools.admin(GROUPS, "--delete-offsets", ...TARGET), /jobs\s+Successful/)
    equal(await consume(tools, 1), "Delivery:1 a")
    match(await tools.admin(GROUPS, "--delete", "--group", GROUP), /was successful/)
    doesNotMatch(await tools.admin(GROUPS, "--list"), /workers/)
  })
}

export const shareCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  if (!tools.modern) return
  await consoleCases(cases, tools)
  await groupToolCases(cases, tools)
  const finished = await tools.attempt(PROGRAM, [tools.bootstrap], { env: caseFilter(cases), timeoutMs: 600_000 })
  const isFilteredOut = cases.only.length > 0 && finished.code === 0 && finished.stdout === ""
  if (!isFilteredOut) addReported(cases, finished)
}
