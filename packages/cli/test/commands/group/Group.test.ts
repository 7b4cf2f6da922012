import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import * as Effect from "effect/Effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { makeProducer } from "../../../../../test/support/Producer.ts"

let broker: EmbeddedBroker
let at: ReadonlyArray<string>

const using = <A>(use: (client: KafkaClient) => Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: broker.bootstrap }), use)))

/** Writes ten records to each partition, with timestamps one second apart from the epoch. */
const fill = (client: KafkaClient, topic: string, partitions: number) =>
  Effect.gen(function* () {
    yield* Admin.createTopic(client, { name: topic, partitions, configs: new Map([["retention.ms", "-1"]]) })
    const producer = yield* makeProducer(client, {})
    for (let partition = 0; partition < partitions; partition++) {
      const records = Array.from({ length: 10 }, (_, i) => ({ value: Buffer.from(`${i}`), timestamp: i * 1_000 }))
      yield* producer.send(topic, partition, records)
    }
  })

const committed = (groupId: string) =>
  using((client) =>
    Effect.map(GroupAdmin.groupOffsets(client, groupId), (offsets) =>
      offsets.map(({ topic, partition, offset }) => [topic, partition, offset])
    )
  )

beforeAll(async () => {
  broker = await startEmbedded()
  at = ["--bootstrap-server", broker.bootstrap]
})
afterAll(() => broker.close())

describe("group list and describe", () => {
  it("report that there is no group", async () => {
    await using empty = await startEmbedded()
    const listed = await commandLine("group", "list", "--bootstrap-server", empty.bootstrap)
    expect(listed).toEqual({ code: 0, stdout: "There are no groups.\n", stderr: "" })
    const unknown = await commandLine("group", "describe", "nobody", "--bootstrap-server", empty.bootstrap)
    expect(unknown.code).toBe(1)
    expect(unknown.stderr).toContain("Group nobody: the broker returned GROUP_ID_NOT_FOUND (69)")
  })

  it("show members, assignments, committed offsets and lag", async () => {
    await using((client) => fill(client, "watched", 2))
    const kafka = new Kafka({ clientId: "watcher", brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: "watching" })
    await consumer.connect()
    await consumer.subscribe({ topics: ["watched"], fromBeginning: false })
    const joined = new Promise((resolve) => consumer.on(consumer.events.GROUP_JOIN, resolve))
    await consumer.run({ eachMessage: async () => {}, autoCommit: false })
    await joined
    await consumer.commitOffsets([{ topic: "watched", partition: 1, offset: "4" }])
    const described = await commandLine("group", "describe", "watching", ...at)
    const listed = await commandLine("group", "list", ...at)
    const json = await commandLine("group", "describe", "watching", "--json", ...at)
    await consumer.disconnect()

    expect(listed.stdout).toMatch(/^watching +classic +Stable +consumer +(≥ )?\d+ +\w/m)
    const [title, , first, second] = rowsOf(described.stdout)
    expect(title).toEqual(["Group watching", "classic", "Stable", "1 member", "assignor RoundRobinAssigner"])
    expect(first!.slice(0, 5)).toEqual(["watched", "0", "-", "10", "-"])
    expect(second!.slice(0, 5)).toEqual(["watched", "1", "4", "10", "6"])
    expect(second![5]).toMatch(/^watcher-/)
    expect(second![6]).toBe("watcher /127.0.0.1")
    expect(JSON.parse(json.stdout).positions).toMatchObject([
      { partition: 0, committed: null, lag: 10, lagMax: 10 },
      { partition: 1, committed: 4, end: 10, lag: 6 }
    ])
  })
})

describe("group reset", () => {
  beforeAll(() => using((client) => fill(client, "moved", 2)))

  it("shows the plan and changes nothing without --execute", async () => {
    const planned = await commandLine("group", "reset", "planner", "--topic", "moved", "--to-latest", ...at)
    expect(rowsOf(planned.stdout).slice(1)).toEqual([
      ["moved", "0", "-", "10"],
      ["moved", "1", "-", "10"],
      ["Nothing has changed. Add --execute to reset the offsets."]
    ])
    expect(await committed("planner")).toEqual([])
  })

  it.each<readonly [what: string, flags: ReadonlyArray<string>, to: number]>([
    ["the start", ["--to-earliest"], 0],
    ["the end", ["--to-latest"], 10],
    ["an offset", ["--to-offset", "3"], 3],
    ["an offset beyond the log", ["--to-offset", "300", "--yes"], 10],
    ["further back", ["--shift-by", "-2"], 3],
    ["further back than the log goes", ["--shift-by=-100"], 0],
    ["a time", ["--to-datetime", "1970-01-01T00:00:07Z"], 7],
    ["a time after the last record", ["--to-datetime", "2020-01-01T00:00:00Z"], 10]
  ])("moves to %s", async (_, flags, to) => {
    const groupId = `mover${flags.join("")}`
    await using((client) => GroupAdmin.setGroupOffsets(client, groupId, [{ topic: "moved", partition: 1, offset: 5 }]))
    const done = await commandLine("group", "reset", groupId, ...flags, "--execute", ...at)
    expect(done).toMatchObject({ code: 0, stderr: expect.stringContaining(`will move from offset 5 to ${to},`) })
    expect(done.stderr.includes("The shift leads outside the log of moved-1")).toBe(flags[0] === "--shift-by=-100")
    expect(rowsOf(done.stdout)[1]).toEqual(["moved", "1", "5", String(to)])
    expect(await committed(groupId)).toEqual([["moved", 1, to]])
  })

  it("says how it corrects a shift", async () => {
    await using((client) => GroupAdmin.setGroupOffsets(client, "half", [{ topic: "moved", partition: 1, offset: 9 }]))
    const flags = ["--topic", "moved", "--shift-by", "2", "--json"]
    expect(JSON.parse((await commandLine("group", "reset", "half", ...flags, ...at)).stdout)).toMatchObject({
      findings: [
        { reason: { _tag: "shift-limited", partitions: [{ partition: 1 }] } },
        { reason: { _tag: "shift-without-offset", partitions: [{ partition: 0 }] } }
      ]
    })
  })

  it("accepts individual partitions of a topic", async () => {
    await commandLine("group", "reset", "one", "--topic", "moved:1", "--to-offset", "2", "--execute", ...at)
    expect(await committed("one")).toEqual([["moved", 1, 2]])
  })

  it.each<readonly [flags: ReadonlyArray<string>, problem: string]>([
    [[], "none was given"],
    [["--to-latest", "--to-offset", "1"], "--to-latest and --to-offset were given"],
    [["--to-offset", "-1"], '--to-offset must be a whole number, 0 or more, but is "-1".'],
    [["--shift-by", "x"], '--shift-by must be a whole number, but is "x".'],
    [["--to-datetime", "noon"], "--to-datetime must be an ISO 8601 time"],
    [["--to-latest", "--topic", "moved:x"], 'but is "moved:x"']
  ])("rejects %j", async (flags, problem) => {
    const rejected = await commandLine("group", "reset", "g", ...flags, ...at)
    expect(rejected.code).not.toBe(0)
    expect(rejected.stderr).toContain(problem)
  })
})

describe("group delete", () => {
  it("removes a group and its offsets, and fails for an unknown group", async () => {
    await using((client) => fill(client, "dropped", 1))
    await using((client) => GroupAdmin.setGroupOffsets(client, "gone", [{ topic: "dropped", partition: 0, offset: 5 }]))
    const deleted = await commandLine("group", "delete", "gone", "--yes", ...at)
    expect(deleted).toEqual({
      code: 0,
      stdout: "Group gone deleted.\n",
      stderr: expect.stringContaining("will lose its offset 5")
    })
    expect(await committed("gone")).toEqual([])
    const again = await commandLine("group", "delete", "gone", ...at)
    expect(again.code).toBe(1)
    expect(again.stderr).toContain("GROUP_ID_NOT_FOUND")
  })

  it("with --prefix, needs a yes only if one of the groups has unread records", async () => {
    const commit = (id: string, offset: number) =>
      using((client) => GroupAdmin.setGroupOffsets(client, id, [{ topic: "visits", partition: 0, offset }]))
    await using((client) => Admin.createTopic(client, { name: "visits", partitions: 1 }))
    await using((client) =>
      Effect.flatMap(makeProducer(client), (to) =>
        to.send("visits", 0, [{ key: null, value: null, timestamp: Date.now() }])
      )
    )
    for (let i = 10; i < 50; i++) await commit(`visit-${i}`, i === 43 ? 0 : 1)
    const remove = () => commandLine("group", "delete", "--prefix", "visit-", ...at)
    expect(await remove()).toMatchObject({ code: 1, stderr: expect.stringContaining("only stopped") })
    await commit("visit-43", 1)
    expect(await remove()).toMatchObject({ code: 0, stdout: 'Deleted 40 groups with the prefix "visit-".\n' })
  })

  it("with --prefix, shows a short plan, deletes in batches, and skips other groups and those with members", async () => {
    const ids = Array.from({ length: 1_001 }, (_, at) => `req-${String(at).padStart(4, "0")}`)
    const offsets = [{ topic: "requests", partition: 0, offset: 5 }]
    await using((client) =>
      Effect.all([
        fill(client, "requests", 1),
        Effect.forEach([...ids, "a-req-1", "req"], (id) => GroupAdmin.setGroupOffsets(client, id, offsets))
      ])
    )
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: "req-live", maxWaitTimeInMs: 50 })
    await consumer.subscribe({ topics: ["requests"] })
    await consumer.run({ eachMessage: async () => {} })
    const reset = ["--share", "--topic", "requests", "--to-earliest", "--execute"]
    expect((await commandLine("group", "reset", "req-share", ...reset, ...at)).code).toBe(0)
    const remaining = async () =>
      (await using(GroupAdmin.listGroups)).map(({ groupId }) => groupId).filter((id) => id.includes("req"))

    const preview = await commandLine("group", "delete", "--prefix", "req-", "--dry-run", ...at)
    expect(preview.stdout).toContain(
      `1,002 groups will be deleted, with all offsets: ${ids.slice(0, 10).join(", ")} and 992 more.\n`
    )
    expect(preview.stderr).toContain("This includes 1 share group.")
    expect(await remaining()).toHaveLength(1_005)

    const deleted = await commandLine("group", "delete", "--prefix", "req-", "--yes", ...at)
    expect(await remaining()).toEqual(["a-req-1", "req", "req-live"])
    await consumer.disconnect()
    expect(deleted).toEqual({
      code: 0,
      stdout: 'Deleted 1,002 groups with the prefix "req-".\n',
      stderr: expect.stringContaining("Skipping 1 group with members: req-live.")
    })
  })

  it("says that * is not a wildcard if such a prefix matches no group", async () => {
    const { stdout, stderr } = await commandLine("group", "delete", "--prefix", "req-*", ...at)
    expect([stdout, stderr]).toEqual([expect.stringContaining("Deleted 0"), expect.stringContaining("not a wildcard")])
  })

  it.each([
    [["--prefix", ""], /--prefix.* (is empty|needs a value)/],
    [["billing", "--prefix", "b"], /either a group ID or --prefix/],
    [[], /either a group ID or --prefix/]
  ])("rejects the arguments %j", async (given, reason) => {
    const { code, stderr } = await commandLine("group", "delete", ...given, ...at)
    expect([code, stderr]).toEqual([2, expect.stringMatching(reason)])
  })
})
