import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine, type Printed, rowsOf } from "../../../../../test/support/CommandLine.ts"

let broker: EmbeddedBroker
const run = (line: string): Promise<Printed> => commandLine(...line.split(" "), "-b", broker.bootstrap)

beforeAll(async () => {
  broker = await startEmbedded()
  await run("topic create orders")
})
afterAll(() => broker.close())

describe("topic", () => {
  it("creates, alters, describes and deletes several topics", async () => {
    expect((await run("topic create a b -p 1 -r 1")).stdout).toBe(
      "Topic a created with 1 partition and replication factor 1.\nTopic b created with 1 partition and replication factor 1.\n"
    )
    expect((await run("topic alter a b -p 2")).stdout).toBe(
      "Topic a now has 2 partitions.\nTopic b now has 2 partitions.\n"
    )
    const described = (await run("topic describe a b --json")).stdout.trim().split("\n")
    expect(described.map((line) => JSON.parse(line))).toMatchObject([
      { name: "a", partitions: [{}, {}] },
      { name: "b", partitions: [{}, {}] }
    ])
    expect(await run("topic delete a missing b")).toMatchObject({
      code: 1,
      stdout: "Topic a deleted.\n",
      stderr: expect.stringContaining("Topic missing does not exist")
    })
    expect(rowsOf((await run("topic ls")).stdout).map(([name]) => name)).toEqual(["TOPIC", "b", "orders"])
  })

  it.each(["orders", "bad/name", "stop_1"])("creates no topic after %s, which fails", async (name) => {
    expect(await run(`topic create stop.1 stop.2 ${name} never`)).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/^Topic stop.1 created.*\nTopic stop.2 created.*\n$/)
    })
    expect((await run("topic ls")).stdout).not.toContain("never")
    expect((await run("topic delete stop.1 stop.2")).stdout).toBe("Topic stop.1 deleted.\nTopic stop.2 deleted.\n")
  })

  it("accepts --set for --config, and the reverse", async () => {
    await run("topic create mixed --set retention.ms=1h --config segment.ms=2h")
    await run("topic alter mixed --set cleanup.policy=compact")
    await run("config alter topic mixed --config delete.retention.ms=3h")
    expect(JSON.parse((await run("topic describe mixed --json")).stdout).configs).toEqual({
      "retention.ms": "3600000",
      "segment.ms": "7200000",
      "cleanup.policy": "compact",
      "delete.retention.ms": "10800000"
    })
  })

  it.each([
    "topic describe ordres",
    "topic delete ordres",
    "topic alter ordres -p 3",
    "topic alter ordres --config retention.ms=1",
    "config describe topic ordres",
    "config alter topic ordres --set retention.ms=1",
    "consume ordres",
    "bench --topic ordres --timeout 1",
    "cluster reassign ordres --replicas 1",
    "cluster reassign ordres -r 1",
    "group reset billing --topic ordres --to-earliest"
  ])("%s suggests the existing topic", async (line) => {
    expect(await run(line)).toEqual({
      code: 1,
      stdout: "",
      stderr: 'error: Topic ordres does not exist (UNKNOWN_TOPIC_OR_PARTITION). Did you mean "orders"?\n'
    })
  })
})

describe("group reset", () => {
  it("fails for an unknown group, unless it names topics", async () => {
    expect((await run("group reset shipping --topic orders --to-earliest --execute")).code).toBe(0)
    expect((await run("group reset shipping --to-latest")).code).toBe(0)
    expect(await run("group reset shiping --to-earliest")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Group shiping does not exist. Did you mean "shipping"?')
    })
  })
})
