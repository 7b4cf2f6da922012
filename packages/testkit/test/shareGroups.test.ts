/** Share groups as an operator sees them: in the test kit, the admin API, the metrics and the command line. */
// @isolated: the kit prints each warning once per process.

import { mkdtempDisposableSync, readFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import { describe, expect, onTestFinished, test, vi } from "vitest"
import { commandLine, rowsOf } from "../../../test/support/CommandLine.ts"
import { run } from "../../cli/src/Cli.ts"
import { type BrokerOptions, connectBroker, startBroker, startCluster } from "../src/index.ts"
import { connectTo } from "./FaultWire.ts"
import { ACCEPT, REJECT, RELEASE, shareMember } from "./ShareWire.ts"

/** No lock or session ends in real time. */
const OPTIONS = {
  waitTimeout: 60_000,
  config: Object.fromEntries(
    ["record.lock.duration", "max.record.lock.duration", "session.timeout", "max.session.timeout"].map((name) => [
      `group.share.${name}.ms`,
      3_600_000
    ])
  )
}
const NONE = { inFlight: 0, redelivered: 0, deadLettered: 0, deadLettersPending: 0, discarded: 0 }
const FROM_START = { group: "workers", share: true, to: "earliest", topics: [{ topic: "jobs" }] } as const
const JOBS = [..."abcdef"].map((value) => ({ value, partition: 0 }))
const DEAD_LETTERS = "errors.deadletterqueue.topic.name"

async function start(options: BrokerOptions = {}) {
  const broker = await startBroker({ ...OPTIONS, topics: ["jobs"], ...options })
  onTestFinished(broker.close)
  return {
    broker,
    admin: broker.adminClient,
    group: broker.group("workers"),
    member: (id?: string) => shareMember(broker.bootstrap, "workers", "jobs", id),
    cli: (words: string, ...more: Array<string>) => commandLine(...words.split(" "), ...more, "-b", broker.bootstrap)
  }
}

async function withJobs(options?: BrokerOptions) {
  const started = await start(options)
  await started.broker.produce("jobs", JOBS)
  await started.admin.resetGroup(FROM_START)
  return started
}

describe("views", () => {
  test("the configs of a deleted group can be found and removed", async () => {
    const { cli } = await withJobs()
    const name = "share.delivery.count.limit"
    await cli(`config alter group workers --set ${name}=4`)
    expect((await cli("group delete workers --yes")).code).toBe(0)
    expect(rowsOf((await cli("config describe group")).stdout).slice(1)).toEqual([["workers", name, "4"]])
    await cli(`config alter group workers --unset ${name}`)
    expect((await cli("config describe group --json")).stdout).toBe("[]\n")
  })

  test("the kit, the admin API and the metrics show the same counts", async () => {
    const { broker, admin, group, member } = await withJobs({ adminPort: 0, remoteControl: true })
    const worker = await member()
    await member("m2")
    await worker.acquire()
    await worker.acknowledge({ 0: REJECT })
    await admin.alterConfigs({ kind: "group", name: "workers", set: { [DEAD_LETTERS]: "dlq.jobs" } })
    await worker.acknowledge({ 1: RELEASE, 2: REJECT, 3: REJECT })
    expect(await worker.acquire()).toEqual(["0:1-1#2"])

    const deliveries = { inFlight: 3, redelivered: 1, deadLettered: 0, deadLettersPending: 2, discarded: 1 }
    const position = { topic: "jobs", partition: 0, committed: 1, end: 6, lag: 3, deliveries }
    const remote = (await connectBroker(broker.admin!)).group("workers")
    expect(await remote.deliveries()).toEqual(deliveries)
    expect(await group.describe()).toMatchObject({ type: "share", state: "Stable", partitions: [position] })
    expect(await admin.group({ group: "workers" })).toMatchObject({
      deliveries,
      positions: [{ ...position, members: ["m1", "m2"] }]
    })
    const diagnosis = expect.objectContaining({ label: expect.stringContaining("advancing") })
    expect((await admin.groups({ lag: true, topic: "jobs" })).groups).toEqual([
      { group: "workers", type: "share", state: "Stable", lag: 3, deliveries, diagnosis }
    ])
    expect((await admin.groups({ topic: "other" })).groups).toEqual([])
    expect(await broker.report()).toContain("jobs-0: start 1, end 6, lag 3, inFlight 3, redelivered 1")
    const metrics = await (await fetch(`http://${broker.admin}/metrics`)).text()
    const samples = metrics.matchAll(/^chronik_(\w+)\{group="workers",topic="jobs"\} (\d+)$/gm)
    expect(Object.fromEntries(Array.from(samples, ([, name, value]) => [name, Number(value)]))).toEqual({
      group_lag_records: 3,
      share_group_in_flight_records: 3,
      share_group_redeliveries_total: 1,
      share_group_dead_letters_total: 0,
      share_group_dead_letters_pending: 2,
      share_group_deleted_records_total: 0,
      share_group_discarded_records_total: 1
    })
    expect(metrics).toContain('chronik_share_records_total{event="rejected"} 3\n')

    await worker.acknowledge({ 1: ACCEPT, 4: ACCEPT, 5: ACCEPT })
    await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow("It has 2 pending dead letters.")
    await expect(remote.waitForDeliveries({ deadLettered: 2 }, { timeout: 0 })).rejects.toThrow(
      "It has deadLettered 0."
    )
    await admin.createTopic({ topic: "dlq.jobs", configs: { "errors.deadletterqueue.group.enable": true } })
    await group.waitUntilCaughtUp()
    await remote.waitForDeliveries({ deadLettered: 2, inFlight: 0 })
  })

  test("deleted records are counted with and without a member, but not while a member holds them", async () => {
    const { broker, admin, group, member, cli } = await withJobs({ adminPort: 0 })
    await group.waitForDeliveries({ deleted: 0 })
    await broker.clock.advance("8 days")
    expect((await admin.group({ group: "workers" })).deliveries).toEqual({ ...NONE, deleted: 6 })
    expect((await cli("group describe workers")).stdout).toContain("removed 6 records of jobs")
    expect(JSON.parse((await cli("group describe workers --json")).stdout).positions).toMatchObject([{ deleted: 6 }])
    await broker.produce("jobs", JOBS.slice(0, 2))
    const worker = await member()
    await worker.acquire()
    await admin.deleteRecords({ topic: "jobs", partition: 0 })
    expect(await group.deliveries()).toEqual({ ...NONE, inFlight: 2, deleted: 6 })
    await worker.acknowledge({ 6: ACCEPT, 7: RELEASE })
    const metrics = await (await fetch(`http://${broker.admin}/metrics`)).text()
    expect(metrics).toContain('deleted_records_total{group="workers",topic="jobs"} 7\n')
  })

  test.each([
    ["dead_letters_pending", { [DEAD_LETTERS]: "dlq.jobs" }],
    ["discarded_records_total", undefined]
  ])("the metrics cover at most 200 pairs, and keep a group with %s", async (metric, set) => {
    const topics = Array.from({ length: 20 }, (_, index) => ({ topic: `t${index}` }))
    const { broker, admin, member } = await start({ adminPort: 0 })
    for (const { topic } of topics) await broker.produce(topic, { value: "a" })
    for (let index = 0; index < 10; index++) await admin.resetGroup({ ...FROM_START, group: `g${index}`, topics })
    if (set) await admin.alterConfigs({ kind: "group", name: "workers", set })
    await admin.resetGroup(FROM_START)
    await broker.produce("jobs", { value: "a" })
    const worker = await member()
    await worker.acquire()
    await worker.acknowledge({ 0: REJECT })
    const metrics = await (await fetch(`http://${broker.admin}/metrics`)).text()
    expect(metrics.match(/^chronik_share_group_dead_letters_pending/gm)).toHaveLength(200)
    expect(metrics).toContain(`${metric}{group="workers",topic="jobs"} 1\n`)
    expect(metrics).toContain("chronik_share_groups_unnamed 1\n")
  })

  test("a group is ready only once a fetch has chosen its start", async () => {
    const { broker, group, member } = await start()
    await broker.produce("jobs", JOBS)
    const worker = await member()
    await expect(group.waitUntilReady({ timeout: 0 })).rejects.toThrow("has not fetched jobs-0")
    await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow("Its lag is 6 records.")
    const acquired = worker.acquire()
    await group.waitUntilReady({ members: 1 })
    await broker.produce("jobs", { value: "g" })
    expect([await group.lag(), await acquired]).toEqual([1, ["0:6-6#1"]])
    await worker.acknowledge({ 6: ACCEPT })
    using warned = vi.spyOn(console, "warn").mockReturnValue()
    await group.waitUntilCaughtUp()
    expect(warned).toHaveBeenCalledWith(expect.stringContaining("jobs-0 that were written before it joined"))
  })

  test("a group that was reset to the latest offset skips on purpose", async () => {
    const { admin, group, member } = await withJobs()
    await admin.resetGroup({ ...FROM_START, to: "latest" })
    await (await member()).fetch()
    await expect(group.waitUntilCaughtUp()).resolves.toBeUndefined()
  })

  test("calls that do not fit the group say what to do", async () => {
    const { broker, admin, group } = await withJobs()
    await admin.resetGroup({ ...FROM_START, group: "billing", share: false })
    await expect(broker.group("billing").waitForDeliveries({ inFlight: 0 })).rejects.toThrow("Only a share group")
    await expect(admin.resetGroup({ ...FROM_START, group: "billing" })).rejects.toThrow("not a share group")
    await expect(group.waitUntilRebalancing()).rejects.toThrow("never rebalances")
    await expect(group.waitForDeliveries({})).rejects.toThrow("at least one count")
    await expect(admin.deleteOffsets({ group: "workers", topic: "jobs", partitions: [0] })).rejects.toThrow(
      "whole topic"
    )
    await admin.deleteOffsets({ group: "workers", topic: "jobs" })
    expect((await admin.group({ group: "workers" })).positions).toEqual([])
  })

  test("a deletion does not count the accepted records after the start offset as unread", async () => {
    const { admin, member } = await withJobs()
    const worker = await member()
    await worker.acquire()
    await worker.acknowledge({ 2: ACCEPT, 3: ACCEPT })
    const changes = [
      { call: "deleteGroup", group: "workers" },
      { call: "deleteOffsets", group: "workers", topic: "jobs" }
    ] as const
    for (const change of changes) {
      const { findings } = await admin.plan(change)
      expect(findings?.map(({ reason }) => reason)).toContainEqual({
        _tag: "unread-records",
        group: "workers",
        records: 4
      })
    }
  })

  test("a fork keeps the acknowledgements, but no members or locks", async () => {
    const { broker, member } = await withJobs()
    const worker = await member()
    await worker.acquire()
    await worker.acknowledge({ 2: ACCEPT })
    await using fork = await broker.fork()
    expect(await fork.group("workers").describe()).toMatchObject({
      members: [],
      partitions: [{ lag: 5, deliveries: NONE }]
    })
  })
})

test.each([
  ["a broker", startBroker],
  ["a cluster", startCluster]
] as const)("the clock of %s expires locks", async (_, launch) => {
  await using kit = await launch({ ...OPTIONS, topics: ["jobs"] })
  await kit.produce("jobs", JOBS)
  await kit.adminClient.resetGroup(FROM_START)
  const [group, worker] = [kit.group("workers"), await shareMember(kit.bootstrap, "workers", "jobs")]
  await Promise.all([group.waitForDeliveries({ inFlight: 2 }), worker.acquire(2)])
  await kit.clock.advance("30 minutes")
  expect(await group.deliveries()).toEqual({ ...NONE, inFlight: 2 })
  await kit.clock.advance("30 minutes")
  expect(await group.deliveries()).toEqual(NONE)
  expect(await worker.acknowledge({ 0: ACCEPT })).toBe(ErrorCode.INVALID_RECORD_STATE)
  expect(await worker.acquire(2)).toEqual(["0:0-1#2"])
  await kit.clock.advance(0)
  expect(await group.deliveries()).toEqual({ ...NONE, inFlight: 2, redelivered: 2 })
})

describe("faults", () => {
  test("a failed partition of a session acquires nothing, and returns when the fault ends", async () => {
    const { broker, member } = await withJobs({ partitions: 2 })
    const worker = await member()
    await worker.acquire(1)
    const fault = broker.faults.on("ShareFetch", { topic: "jobs", partition: 0 }).error("KAFKA_STORAGE_ERROR")
    await broker.produce("jobs", { value: "x", partition: 1 })
    expect(await worker.acquire()).toEqual(["1:0-0#1"])
    expect(broker.requests({ api: "ShareFetch" }).at(-1)).toMatchObject({
      group: "workers",
      topics: ["jobs"],
      request: { topics: [] },
      errors: ["KAFKA_STORAGE_ERROR"]
    })
    fault.remove()
    expect(await broker.group("workers").deliveries()).toEqual({ ...NONE, inFlight: 2 })
    expect(await worker.acquire()).toEqual(["0:1-5#1"])
    expect(await worker.acknowledge({ 0: ACCEPT })).toBe(0)
  })

  test("a failed acknowledgement has no effect, and keeps the session's epoch", async () => {
    const { broker, group, member } = await withJobs()
    const worker = await member()
    broker.faults.on(["ShareFetch", "ShareAcknowledge"], { group: "workers" }).times(2).error("INVALID_RECORD_STATE")
    await worker.acquire()
    const failed = ErrorCode.INVALID_RECORD_STATE
    expect(await worker.fetch(1, { 0: ACCEPT })).toMatchObject([{ errorCode: 0, acknowledgeErrorCode: failed }])
    expect([await worker.acknowledge({ 0: ACCEPT }), await group.lag()]).toEqual([failed, 6])
    expect(broker.requests({ error: "INVALID_RECORD_STATE" })).toHaveLength(2)
    broker.clearRequests()
    await worker.fetch(1, { 0: ACCEPT })
    await worker.fetch()
    expect(await group.lag()).toBe(5)
    expect([true, false].map((idle) => broker.requests({ idle }).length)).toEqual([1, 1])
  })

  test("members can be evicted", async () => {
    const { broker, group, member } = await start()
    const [first, second] = [await member(), await member("m2")]
    expect(await group.evict("m1")).toEqual(["m1"])
    expect(await first.heartbeat()).toMatchObject({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
    expect(await second.heartbeat()).toMatchObject({ errorCode: 0, heartbeatIntervalMs: 50 })
    broker.faults.on("ShareGroupHeartbeat", { group: "workers" }).evict()
    expect(await second.heartbeat()).toMatchObject({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
  })
})

const CONSUME = "consume jobs --group workers --share"

describe("the command line", () => {
  test("group reset, list, describe and delete", async () => {
    const { broker, group, member, cli } = await start()
    await broker.produce("jobs", JOBS)
    await cli("group reset workers --share --topic jobs --to-offset 1 --execute")
    const worker = await member()
    await worker.acquire()
    await worker.acknowledge({ 3: ACCEPT })
    expect(rowsOf((await cli("group list")).stdout)[1]?.slice(0, 4)).toEqual(["workers", "share", "Stable", "share"])
    const [table, , members] = (await cli("group describe workers")).stdout.split("\n\n")
    expect([...rowsOf(table!), ...rowsOf(members!)]).toEqual([
      ["Group workers", "share", "Stable", "1 member", "assignor simple"],
      ["TOPIC", "PARTITION", "START", "END", "LAG", "MEMBERS", "LAG-TIME", "STATE"],
      ["jobs", "0", "1", "6", "4", "1", expect.stringMatching(/^\d+m?s$/), expect.stringMatching(/advancing$/)],
      ["MEMBER", "CLIENT", "PARTITIONS", "SUBSCRIBES", "THROTTLED"],
      ["m1", "m1 /127.0.0.1", "1", "jobs", "no"]
    ])
    expect((await cli("group reset workers --shift-by 1 --execute")).stderr).toContain("Stop all consumers")
    await group.evict()
    await cli("group reset workers --shift-by 1 --execute")
    expect(JSON.parse((await cli("group describe workers --json")).stdout).positions).toEqual([
      {
        topic: "jobs",
        partition: 0,
        committed: 2,
        end: 6,
        lag: 4,
        member: null,
        members: [],
        diagnosis: expect.objectContaining({ label: "no member" }),
        lagMs: expect.any(Number)
      }
    ])
    await cli("group delete workers --yes")
    expect((await cli("group list")).stdout).toBe("There are no groups.\n")
  })

  test("consume --share acquires and accepts only what it prints", async () => {
    const { group, cli } = await withJobs()
    expect(await cli(`${CONSUME} --count 2`)).toEqual({ code: 0, stdout: "a\nb\n", stderr: "" })
    expect(await cli(CONSUME)).toEqual({ code: 0, stdout: "c\nd\ne\nf\n", stderr: "" })
    expect(await group.describe()).toMatchObject({ members: [], partitions: [{ lag: 0, deliveries: NONE }] })
    expect(await cli("consume jobs -g late --share")).toEqual({
      code: 0,
      stdout: "",
      stderr: expect.stringContaining("starts at its end")
    })
  })

  test("consume --share accepts nothing if a buffered write fails later", async () => {
    const { broker, group } = await withJobs()
    using write = vi.spyOn(process.stdout, "write").mockImplementation((_, done: unknown) => {
      if (typeof done === "function") setImmediate(() => done(Object.assign(new Error("closed"), { code: "EPIPE" })))
      return true
    })
    expect(await run([...CONSUME.split(" "), "-b", broker.bootstrap])).toBe(0)
    expect(write).toHaveBeenCalledOnce()
    expect([await group.lag(), await group.deliveries()]).toEqual([6, NONE])
  })

  test("consume --share reports a failed acknowledgement, and flags that it cannot obey", async () => {
    const { broker, cli } = await withJobs()
    broker.faults.on(["ShareFetch", "ShareAcknowledge"]).error("INVALID_RECORD_STATE")
    expect(await cli(CONSUME)).toMatchObject({ code: 1, stderr: expect.stringContaining("may be delivered again") })
    for (const flag of ["--from earliest", "--partition 0", "--isolation-level read_committed"]) {
      expect(await cli(`${CONSUME} ${flag}`)).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("with --share")
      })
    }
    expect((await cli("consume jobs --share")).stderr).toContain("Specify it with --group.")
  })

  test("backup and restore carry start offsets and configs", async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-share-backup-"))
    const [source, target] = [await withJobs(), await start({ topics: [] })]
    await source.cli(`config alter group workers --set share.delivery.count.limit=3 --set ${DEAD_LETTERS}=dlq.jobs`)
    await source.cli(`${CONSUME} --count 3`)
    await source.admin.deleteRecords({ topic: "jobs", partition: 0, offset: 2 })
    expect((await source.cli("backup", folder.path)).stdout).toContain("1 group")
    expect(JSON.parse(readFileSync(join(folder.path, "manifest.json"), "utf8")).format).toBe(2)

    await target.broker.produce("other", JOBS)
    await target.cli("group reset workers --topic other --to-earliest --execute")
    expect((await target.cli("restore", folder.path)).stderr).toContain("not a share group")
    await expect(target.broker.topic("jobs").records()).rejects.toThrow("does not exist")
    await target.cli("group delete workers --yes")
    await target.cli("config alter group workers --set share.delivery.count.limit=4")
    expect(await target.cli("restore", folder.path)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("keeps share.delivery.count.limit=4")
    })
    expect(rowsOf((await target.cli("config describe group workers")).stdout).slice(1)).toEqual([
      [DEAD_LETTERS, "dlq.jobs", "group"],
      ["share.delivery.count.limit", "4", "group"]
    ])
    expect((await target.cli(`${CONSUME} --count 1`)).stdout).toBe("d\n")
    expect((await target.cli("restore", folder.path)).code).toBe(0)
    expect(await target.group.lag()).toBe(2)
  })
})

test("listing groups and backups still work after share groups are disabled", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-share-backup-"))
  const { broker, admin, cli } = await withJobs()
  const { ask } = await connectTo(broker.bootstrap)
  const featureUpdates = [{ feature: "share.version", maxVersionLevel: 0, upgradeType: 2 }]
  expect(await ask(UpdateFeaturesApi, 1, { featureUpdates })).toMatchObject({ errorCode: 0 })
  expect((await admin.groups({ lag: true })).groups).toEqual([{ group: "workers", type: "share", state: "Empty" }])
  expect((await admin.groups({ topic: "jobs" })).groups).toEqual([])
  expect(await cli("backup", folder.path)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("lacks share group workers")
  })
})
