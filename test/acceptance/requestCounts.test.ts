/** No command's number of requests grows with its partitions, groups or topics, as long as they fit into one page. */
import { rmSync } from "node:fs"
import { join } from "node:path"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, describe, expect, it, vi } from "vitest"
import { fileWith } from "../../packages/plans/test/apply/Files.ts"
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

const AUTHORIZER = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:ANONYMOUS"
}

/** The test kit's log lacks the private calls, and those of the node's own client. */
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

it("restore sends only its commits per group", async () => {
  const restore = async (size: number) => {
    const site = await startSite(size, {})
    await using source = site.broker
    await using target = await startBroker()
    expect(await site.run(`backup ${site.backup}`)).toMatchObject({ code: 0 })
    // The first use of a group makes the broker create its internal topics.
    await target.produce("warm", { value: "v" })
    for (const line of ["group reset warm", "group reset warm-share --share"]) {
      const words = `${line} --topic warm --to-earliest --execute --yes`.split(" ")
      expect(await commandLine(...words, "-b", target.bootstrap)).toMatchObject({ code: 0 })
    }
    const counts = await requestsOf(site, async () => {
      expect(await commandLine("restore", site.backup, "-b", target.bootstrap)).toMatchObject({ code: 0 })
    })
    for (const topic of ["wide", "topic-2"])
      expect(await target.topic(topic).records()).toHaveLength((await source.topic(topic).records()).length)
    const { OffsetCommit, AlterShareGroupOffsets, ...shared } = counts
    expect([OffsetCommit, AlterShareGroupOffsets]).toEqual([size + 1, size])
    // Each commit looks up its coordinator.
    return { ...shared, FindCoordinator: counts.FindCoordinator! - (2 * size + 1) }
  }
  const [few, many] = [await restore(SMALL), await restore(LARGE)]
  expect(totalOf(many), JSON.stringify({ few, many })).toBeLessThanOrEqual(totalOf(few) + SPLIT_MAX)
}, 60_000)
