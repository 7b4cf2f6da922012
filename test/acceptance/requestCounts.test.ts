/** No command's number of requests grows with its partitions, groups or topics, as long as they fit into one page. */
import { rmSync } from "node:fs"
import { join } from "node:path"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets, shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { Owners } from "@chronik-effect/client/jobs/Owners.ts"
import { ownerText, parseOwner } from "@chronik-effect/client/jobs/Ownership.ts"
import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { lettersGroupOf } from "@chronik-effect/core/model/LettersGroup.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { makeDirectoryStore } from "@chronik-effect/transfer/objects/DirectoryStore.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { fileWith } from "../../packages/plans/test/apply/Files.ts"
import { batchAt, HandMadeArchive, topicOf } from "../../packages/transfer/test/import/HandMadeArchive.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"

const [SMALL, LARGE] = [3, 30]
/**
 * Concurrent plans share a request only if they ask at about the same time, so a busy host can split a few. One request
 * per topic would add 27.
 */
const SPLIT_MAX = 8

/** The requests of a second page. The first has only 20 groups, whose size decides that of the next. */
const GROUPS_PAGE = 7

/** A redrive polls until its marks are visible, with three requests each time. */
const POLLS_MAX = 24

const AUTHORIZER = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS"
}

/** The test kit's log lacks the private calls, and those of the node's own client. `send` is not public, so it needs a cast. */
const sent = vi.spyOn(Connection.prototype as unknown as { send(api: { name: string }): unknown }, "send")
afterAll(() => sent.mockRestore())

const folder = temporaryDirectory()
afterAll(() => rmSync(folder, { recursive: true }))
let sites = 0

/** Has `size` topics, partitions of "wide", consumer groups, share groups and ACLs. The group "all" reads every topic. */
async function startSite(size: number, config: Readonly<Record<string, string>>) {
  const named = (prefix: string): Array<string> => Array.from({ length: size }, (_, at) => `${prefix}-${at}`)
  const topics = named("topic")
  const broker = await startBroker({ topics, config })
  const admin = broker.adminClient
  const run = (line: string) => commandLine(...line.split(" "), "-b", broker.bootstrap)
  await admin.createTopic({ topic: "wide", partitions: size })
  await admin.produce({ topic: "wide", records: topics.map((_, partition) => ({ partition, value: "v" })) })
  for (const topic of topics) await broker.produce(topic, { value: "v" })
  const places = topics.map((topic) => ({ topic, partition: 0, offset: 0 }))
  await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap })
    const wide = topics.map((_, partition) => ({ topic: "wide", partition, offset: 0 }))
    yield* setGroupOffsets(
      client,
      "all",
      [...places, ...wide].map((one) => ({ ...one, offset: 1 }))
    )
    for (const [at, place] of places.entries()) {
      yield* setGroupOffsets(client, `old-${at}`, [{ ...place, offset: at % 2 }])
      yield* setShareOffsets(client, `workers-${at}`, [{ topic: "wide", partition: at, offset: 0 }])
    }
  }).pipe(Effect.scoped, Effect.runPromise)
  if (config === AUTHORIZER)
    for (const topic of topics) expect(await run(`acl add app read --topic ${topic} --yes`)).toMatchObject({ code: 0 })
  const file = (configsOf: (at: number) => string): string =>
    fileWith(
      `topics:\n  wide: {}\n${topics.map((topic, at) => `  ${topic}: { configs: { ${configsOf(at)} } }\n`).join("")}`
    )
  return {
    broker,
    admin,
    run,
    backup: join(folder, String(sites++)),
    file,
    topics: topics.join(" "),
    fresh: named("new").join(" ")
  }
}

type Site = Awaited<ReturnType<typeof startSite>>
type Action = (site: Site) => string | Promise<unknown>

async function requestsOf(site: Site, action: Action): Promise<Record<string, number>> {
  sent.mockClear()
  const line = await action(site)
  if (typeof line === "string") {
    const { code, stdout, stderr } = await site.run(line)
    expect({ code, stderr }).toMatchObject({ code: 0 })
    expect(stdout + stderr).not.toMatch(/Could not check|lacks the lag/)
  }
  return sentCounts()
}

function sentCounts(): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const [{ name }] of sent.mock.calls) counts[name] = (counts[name] ?? 0) + 1
  return counts
}

const totalOf = (counts: Record<string, number>): number => Object.values(counts).reduce((sum, one) => sum + one, 0)

/** In order. The later ones change the cluster. */
const ACTIONS: ReadonlyArray<readonly [name: string, action: Action, extraMax?: number]> = [
  ["topic list", () => "topic list"],
  ["cluster status", () => "cluster status"],
  ["doctor", () => "doctor", SPLIT_MAX],
  ["group list", () => "group list --lag-timeout 60s"],
  ["admin.groups", ({ admin }) => admin.groups({ lag: true }), GROUPS_PAGE],
  ["admin.topic", ({ admin }) => admin.topic({ topic: "wide" })],
  ["admin.group", ({ admin }) => admin.group({ group: "all" })],
  ["group describe", () => "group describe all"],
  ["topic describe of a wide topic", () => "topic describe wide"],
  ["topic describe of many", ({ topics }) => `topic describe ${topics}`, SPLIT_MAX],
  ["group reset", () => "group reset all --to-earliest --execute --yes"],
  ["group describe with lag times", () => "group describe all"],
  ["admin.group with lag times", ({ admin }) => admin.group({ group: "all" })],
  ["group jobs", () => "group jobs workers-0 --dead-letter wide"],
  ["group reset --skip", () => "group reset all --skip 1 --execute --yes"],
  ["a plan that reads records", () => "topic alter wide --config cleanup.policy=compact --dry-run"],
  ["backup", ({ backup }) => `backup ${backup}`, SPLIT_MAX],
  ["restore into the backup's source", ({ backup }) => `restore ${backup}`, SPLIT_MAX],
  ["group reset to a time", () => "group reset all --to-datetime 2020-01-01T00:00:00Z --execute --yes"],
  ["group reset to a copy", () => "group reset copy --copy-from all --execute --yes"],
  ["group delete", () => "group delete copy --yes"],
  [
    "apply with a retention for each topic",
    ({ file }) => `apply ${file((at) => `retention.ms: ${at + 1}h`)} --yes`,
    SPLIT_MAX
  ],
  ["topic alter", ({ topics }) => `topic alter ${topics} --config retention.ms=30m --partitions 2 --yes`, SPLIT_MAX],
  ["topic create --dry-run", ({ fresh }) => `topic create ${fresh} --dry-run`, SPLIT_MAX],
  ["topic create", ({ fresh }) => `topic create ${fresh}`, SPLIT_MAX],
  ["apply --prune", ({ file }) => `apply ${file(() => "retention.ms: 30m")} --prune-only topics --yes`, SPLIT_MAX],
  ["topic delete-records", () => "topic delete-records wide --before-time 2020-01-01T00:00:00Z --yes"],
  ["topic delete-records --all", () => "topic delete-records wide --all --yes"],
  ["topic delete", ({ topics }) => `topic delete ${topics} --yes`, SPLIT_MAX],
  ["group delete --prefix", () => "group delete --prefix workers- --yes"]
]

describe.each([
  ["without an authorizer", {}, ACTIONS],
  ["with an authorizer", AUTHORIZER, [["acl list", () => "acl list"], ...ACTIONS] as typeof ACTIONS]
])("%s", async (_, config, actions) => {
  const [small, large] = [await startSite(SMALL, config), await startSite(LARGE, config)]
  afterAll(() => Promise.all([small.broker.close(), large.broker.close()]))

  it.each(actions.map(([name, action, extraMax = 0]) => ({ name, action, extraMax })))("$name", async (one) => {
    const [few, many] = [await requestsOf(small, one.action), await requestsOf(large, one.action)]
    expect(totalOf(few)).toBeGreaterThan(0)
    expect(totalOf(many), JSON.stringify({ few, many })).toBeLessThanOrEqual(totalOf(few) + one.extraMax)
  })
})

type Counts = Record<string, number>
type Broker = Awaited<ReturnType<typeof startBroker>>

async function expectNoGrowth(count: (size: number) => Promise<Counts>, extraMax = SPLIT_MAX): Promise<void> {
  const [few, many] = [await count(SMALL), await count(LARGE)]
  expect(totalOf(many), JSON.stringify({ few, many })).toBeLessThanOrEqual(totalOf(few) + extraMax)
}

async function succeed(broker: Broker, line: string): Promise<string> {
  const { code, stdout, stderr } = await commandLine(...line.split(" "), "-b", broker.bootstrap)
  expect({ code, stderr }).toMatchObject({ code: 0 })
  return stdout + stderr
}

async function requestsAt(broker: Broker, line: string): Promise<Counts> {
  broker.clearRequests()
  sent.mockClear()
  await succeed(broker, line)
  // The producer writes its frames without `send`.
  return { ...sentCounts(), Produce: broker.requests({ api: "Produce" }).length }
}

describe("restore", () => {
  /** The first use of a group makes the broker create its internal topics. */
  async function startTarget(config: Readonly<Record<string, string>> = {}): Promise<Broker> {
    const target = await startBroker({ config })
    await target.produce("warm", { value: "v" })
    for (const line of ["group reset warm", "group reset warm-share --share"])
      await succeed(target, `${line} --topic warm --to-earliest --execute --yes`)
    return target
  }
  const createEmpty = async (target: Broker, size: number, topics: string): Promise<unknown> => [
    await succeed(target, `topic create ${topics} --partitions 1`),
    await succeed(target, `topic create wide --partitions ${size}`)
  ]
  const forbidImports = (target: Broker): Promise<unknown> =>
    succeed(target, "acl add ANONYMOUS describe,describe-configs --cluster --yes")
  const OPEN = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }

  const sites = new Map<number, Site>()
  beforeAll(async () => {
    for (const size of [SMALL, LARGE]) {
      const site = await startSite(size, {})
      sites.set(size, site)
      await succeed(site.broker, `backup ${site.backup}`)
    }
  })
  afterAll(() => Promise.all(sites.values().map(({ broker }) => broker.close())))

  it.each<[string, Record<string, string>, (target: Broker, size: number, site: Site) => Promise<unknown>]>([
    ["into new topics", {}, async () => {}],
    ["into empty topics", {}, (target, size, { topics }) => createEmpty(target, size, topics)],
    [
      "of the groups of restored topics",
      {},
      (target, _, { backup }) => succeed(target, `restore ${backup} --skip-groups`)
    ],
    ["into new topics that stay open", OPEN, forbidImports],
    [
      "into empty topics that stay open",
      OPEN,
      (target, size, { topics }) => createEmpty(target, size, topics).then(() => forbidImports(target))
    ]
  ])("%s sends only its commits per group", (_, config, prepare) =>
    expectNoGrowth(async (size) => {
      const site = sites.get(size)!
      await using target = await startTarget(config)
      await prepare(target, size, site)
      const { OffsetCommit, AlterShareGroupOffsets, ...shared } = await requestsAt(target, `restore ${site.backup}`)
      for (const topic of ["wide", "topic-2"])
        expect(await target.topic(topic).records()).toHaveLength((await site.broker.topic(topic).records()).length)
      // Kafka's protocol commits one group per request. A restore that leaves its topics open commits twice.
      const times = config === OPEN ? 2 : 1
      expect([OffsetCommit, AlterShareGroupOffsets]).toEqual([times * (size + 1), times * size])
      return shared
    })
  )

  it.each([
    ["new", false],
    ["empty", true]
  ])("from an archive into %s topics", (kind, exists) =>
    expectNoGrowth(async (size) => {
      const names = Array.from({ length: size }, (_, at) => `topic-${at}`)
      const archive = new HandMadeArchive(makeDirectoryStore(join(folder, `archive-${kind}-${size}`)))
      await archive.add(
        [...names.map((name) => topicOf(name)), topicOf("wide", { partitions: size })],
        names.flatMap((topicId, partition) => [
          { topicId, batches: [batchAt([0, 1])], startOffset: 1 },
          { topicId: "wide", partition, batches: [batchAt([0])] }
        ])
      )
      await using target = await startTarget()
      if (exists) await createEmpty(target, size, names.join(" "))
      const counts = await requestsAt(target, `restore ${archive.store.location}`)
      expect(await target.topic("wide").records()).toHaveLength(size)
      expect(await target.topic("topic-2").records()).toHaveLength(1)
      return counts
    })
  )
})

describe("with a dead letter in each partition", () => {
  /** The letters lack their jobs' headers, so a redrive reads the original records too. */
  async function startWithLetters(size: number): Promise<Broker> {
    const broker = await startBroker()
    const admin = broker.adminClient
    await admin.createTopic({ topic: "jobs", partitions: size })
    await admin.createTopic({ topic: "dlq.workers", partitions: size, configs: { [UNFINISHED]: "keep" } })
    const records = Array.from({ length: size }, (_, partition) => ({ partition, value: `job-${partition}` }))
    await admin.produce({ topic: "jobs", records })
    const headersOf = (partition: number) =>
      Object.entries({ group: "workers", topic: "jobs", partition: `${partition}`, offset: "0" }).map(
        ([name, value]) => ({ name: DEAD_LETTER_HEADER_PREFIX + name, value })
      )
    const letters = records.map((one) => ({ ...one, headers: headersOf(one.partition) }))
    await admin.produce({ topic: "dlq.workers", records: letters })
    await succeed(broker, "group reset workers --share --topic jobs --to-latest --execute --yes")
    return broker
  }
  const places = (size: number): string => Array.from({ length: size }, (_, at) => `${at}:0`).join()

  it.each<[string, (size: number) => string]>([
    ["group redrive", () => "group redrive workers"],
    ["group redrive --id", (size) => `group redrive workers --id ${places(size)}`],
    ["group discard", () => "group discard workers --all --yes"]
  ])("%s", (name, lineOf) =>
    expectNoGrowth(async (size) => {
      await using broker = await startWithLetters(size)
      const counts = await requestsAt(broker, lineOf(size))
      expect((await broker.adminClient.jobs({ group: "workers" })).dead.count).toBe(0)
      const released = await Effect.flatMap(makeKafkaClient({ bootstrap: broker.bootstrap }), (client) =>
        shareOffsets(client, lettersGroupOf("dlq.workers"))
      ).pipe(Effect.scoped, Effect.runPromise)
      expect(released.map(({ offset }) => offset)).toEqual(Array(size).fill(1))
      if (name !== "group discard") {
        // The retry topic also has a probe.
        const copies = async () =>
          (await broker.topic(retryTopicOf("workers", "jobs")).records())
            .map(({ value }) => String(value))
            .filter((value) => value.startsWith("job-"))
        await expect.poll(copies, { timeout: 10_000 }).toEqual(Array.from({ length: size }, (_, at) => `job-${at}`))
      }
      // The command polls while the broker creates its transaction log, and until a commit's markers are written.
      const { FindCoordinator: _, InitProducerId: __, ...steady } = counts
      return steady
    }, POLLS_MAX)
  )

  it("the check whether a retry has ended with its topic", () =>
    expectNoGrowth(async (size) => {
      await using broker = await startWithLetters(size)
      return await Effect.gen(function* () {
        const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap })
        const owners = new Owners(client, "jobs", "dlq.workers")
        const former = { ...parseOwner(yield* owners.current)!, jobs: "replaced" }
        sent.mockClear()
        const texts = [0, Date.now()].map((atMs) => ownerText({ ...former, atMs }))
        expect(yield* owners.haveEnded(texts)).toEqual([true, false])
        return sentCounts()
      }).pipe(Effect.scoped, Effect.runPromise)
    }, 0))
})
