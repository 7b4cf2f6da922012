/** Whole moves from sources that are old, or that lack or refuse optional APIs. */
import { createAcls, listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { EVERY_ACL, Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { CommandProcess } from "../../../../test/support/CommandProcess.ts"
import { eventually } from "../../../../test/support/Until.ts"
import { readConfigs } from "../../src/import/TopicRequests.ts"
import { withStandIns } from "../../src/mirror/topics/UnknownConfigs.ts"
import { cutOver, expectSame, startMirror, write } from "./Commands.ts"
import { type Limits, limitedSource } from "./LimitedSource.ts"
import { run, startPair } from "./Pair.ts"

/** The APIs that a move needs, with their lowest versions. */
const NEEDED: Record<string, number> = {
  ApiVersions: 0,
  Metadata: 4,
  ListOffsets: 2,
  Fetch: 4,
  FindCoordinator: 0,
  OffsetFetch: 2
}
const CONFIGS = /retention of these topics is unknown.*orders/
const ACLS = /ACLs cannot be read/
/** What a cutover reports as unknown without each of the others. */
const OPTIONAL: Record<string, RegExp | undefined> = {
  DescribeConfigs: CONFIGS,
  DescribeAcls: ACLS,
  DescribeClientQuotas: /quotas cannot be read/,
  ListGroups: /not list its groups.*--group/,
  DescribeGroups: /members are unknown/,
  DescribeCluster: /whether the source lists all its groups/,
  DescribeLogDirs: undefined,
  DescribeProducers: undefined,
  DescribeUserScramCredentials: undefined,
  ConsumerGroupDescribe: undefined
}
const ALL = [CONFIGS, ACLS, OPTIONAL.DescribeClientQuotas, OPTIONAL.ListGroups]
const ACL = {
  resourceType: ResourceType.TOPIC,
  resourceName: "orders",
  patternType: PatternType.LITERAL,
  principal: "User:app",
  host: "*",
  operation: Operation.READ,
  permission: Permission.ALLOW
}
const OFFSETS = [{ topic: "orders", partition: 0, offset: 2, metadata: "" }]

type Case = [name: string, limits: Limits, unknowns: Array<RegExp | undefined>]

const without = (name: string): Limits => ({ newest: (api) => (api === name ? -1 : undefined) })

async function mirrorUntilCaughtUp(flags: ReadonlyArray<string>) {
  using mirror = new CommandProcess(["mirror", ...flags])
  const hasReported = () => /"isCaughtUp":true|"problems":\["/.test(mirror.output)
  await eventually("the mirror", () => hasReported() || mirror.child.exitCode !== null)
  expect(mirror.output).toContain('"isCaughtUp":true')
  return mirror.output
}

it.each<Case>([
  [
    "has each API's lowest version",
    { newest: (api, lowest) => NEEDED[api] ?? lowest },
    [/no topic ids/, /open transactions are unknown/]
  ],
  [
    "has no topic ids, but the newest Fetch",
    { newest: (api) => (api === "Metadata" ? 9 : undefined) },
    [/no topic ids/]
  ],
  ["has only the needed APIs", { newest: (api) => NEEDED[api] ?? -1 }, ALL],
  ...(["UNSUPPORTED_VERSION", "CLUSTER_AUTHORIZATION_FAILED", "INVALID_REQUEST"] as const).map(
    (name): Case => [
      `refuses the others with ${name}`,
      { refusal: (api) => (api in NEEDED ? undefined : ErrorCode[name]) },
      ALL
    ]
  ),
  ["closes the connection on the others", { instead: (api) => (api in NEEDED ? undefined : "close") }, ALL],
  [
    "closes the connection on ListGroups",
    { instead: (api) => (api === "ListGroups" ? "close" : undefined) },
    [OPTIONAL.ListGroups]
  ],
  [
    "closes the connection on the configs of brokers",
    {
      instead: (api, { value }) =>
        api === "DescribeConfigs" && JSON.stringify(value).includes('"resourceType":4') ? "close" : undefined
    },
    []
  ],
  [
    "denies access to a role",
    {
      fields: (api) =>
        api === "DescribeAcls"
          ? {
              acls: [
                { ...ACL, permissionType: Permission.ALLOW },
                { ...ACL, principal: "RedpandaRole:guests", permissionType: Permission.DENY }
              ]
            }
          : undefined
    },
    [/unknown which users.*RedpandaRole:guests/]
  ],
  ["names no replicas and no controller", { fields: () => ({ replicaNodes: [], isrNodes: [], controllerId: -1 }) }, []],
  ...Object.entries(OPTIONAL).map(([api, unknown]): Case => [`lacks ${api}`, without(api), [unknown]])
])("moves from a source that %s", async (_, limits, unknowns) => {
  const config = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
  await using pair = await startPair({
    source: { topics: ["orders"], config: { ...config, "log.retention.ms": 86_400_000 } },
    target: { config: { ...config, "log.retention.ms": 1, "log.retention.bytes": 1, "log.cleanup.policy": "compact" } }
  })
  using limited = await limitedSource(pair.source.bootstrap, limits)
  const { source, target } = await pair.open()
  await write(pair.source, "orders", "a", "b", "c")
  await run(setGroupOffsets(source, "billing", OFFSETS))
  await run(createAcls(source, [ACL]))
  const flags = ["--from", limited.bootstrap, "-b", pair.target.bootstrap, "--json"]
  const plan = await mirrorUntilCaughtUp(
    unknowns.includes(OPTIONAL.ListGroups) ? [...flags, "--group", "billing"] : flags
  )
  await write(pair.source, "orders", "d")
  const { code, stdout, stderr } = await commandLine("mirror", "cutover", ...flags, "--idle", "0")
  expect(code, stderr).toBe(0)
  for (const unknown of unknowns.flatMap((one) => one ?? [])) {
    expect(plan).toMatch(unknown)
    expect(JSON.parse(stdout).unknowns.join("\n")).toMatch(unknown)
  }
  await expectSame(pair, "orders")
  expect(await run(groupOffsets(target, "billing"))).toEqual(OFFSETS)
  expect(await run(listAcls(target, EVERY_ACL))).toEqual(unknowns.includes(ACLS) ? [] : [ACL])
  expect((await run(readConfigs(target, ["orders"], null)))("orders")).toMatchObject({
    all: {
      "cleanup.policy": "delete",
      "retention.bytes": "-1",
      "retention.ms": unknowns.includes(CONFIGS) ? "-1" : "86400000"
    }
  })
  await write(pair.target, "orders", "e")
})

it.each(["Metadata", "ListOffsets", "Fetch"])("says that %s is too old", async (name) => {
  await using pair = await startPair({ source: { topics: ["orders"] } })
  using limited = await limitedSource(pair.source.bootstrap, {
    newest: (api) => (api === name ? NEEDED[api]! - 1 : undefined)
  })
  expect(
    await commandLine("mirror", "--from", limited.bootstrap, "-b", pair.target.bootstrap, "--dry-run")
  ).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`lacks ${name} version ${NEEDED[name]}. Upgrade it to Kafka 2.1`)
  })
})

it.each([
  ["close", 3],
  ["close all", 8]
] as const)("does not take an outage for a missing API: %s, %i times", async (fault, times) => {
  await using pair = await startPair({ source: { topics: ["orders"] } })
  let count = 0
  using limited = await limitedSource(pair.source.bootstrap, {
    instead: (api) => (api === "DescribeConfigs" && count++ < times ? fault : undefined)
  })
  const { code, stdout, stderr } = await commandLine(
    "mirror",
    "--from",
    limited.bootstrap,
    "-b",
    pair.target.bootstrap,
    "--dry-run",
    "--json"
  )
  expect(code, stderr).toBe(0)
  expect(count).toBeGreaterThan(times)
  expect(stdout).not.toMatch(CONFIGS)
})

it("plans everything but the sizes if no broker responds to DescribeLogDirs", async () => {
  await using pair = await startPair({ source: { topics: ["orders"] } })
  await write(pair.source, "orders", "a")
  let port = 0
  using limited = await limitedSource(pair.source.bootstrap, {
    fields: () => ({ brokers: [1, 2].map((nodeId) => ({ nodeId, host: "127.0.0.1", port })) }),
    instead: (api) => (api === "DescribeLogDirs" ? "hang" : undefined)
  })
  port = Number(limited.bootstrap.split(":")[1])
  const { code, stdout, stderr } = await commandLine(
    "mirror",
    "--from",
    limited.bootstrap,
    "-b",
    pair.target.bootstrap,
    "--dry-run",
    "--json"
  )
  expect(code, stderr).toBe(0)
  expect(JSON.parse(stdout).topics).toMatchObject([{ offsets: 1, bytes: null }])
})

it("reports a login that is rejected with null bytes, as by Event Hubs", async () => {
  await using pair = await startPair()
  const bodies: Record<string, Buffer> = {
    SaslHandshake: Buffer.alloc(6),
    SaslAuthenticate: Buffer.from("003affffffffffff", "hex")
  }
  using limited = await limitedSource(pair.source.bootstrap, {
    newest: (api) => (api === "SaslAuthenticate" ? 0 : undefined),
    instead: (api) => bodies[api]
  })
  const flags = ["--from", limited.bootstrap, "--from-token-command", "echo wrong", "-b", pair.target.bootstrap]
  expect(await commandLine("mirror", ...flags, "--dry-run")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/Authentication .* failed: it probably rejects the token/)
  })
})

it("keeps the configs that the operator sets in place of unknown ones, and expects compaction", async () => {
  await using pair = await startPair({ source: { topics: ["table"] } })
  using limited = await limitedSource(pair.source.bootstrap, without("DescribeConfigs"))
  const mirror = await pair.open({ source: await pair.connect(limited) })
  await write(pair.source, "table", "a", "a", "b")
  await using running = startMirror(mirror)
  await running.caughtUp()
  await running.stop()
  await run(
    alterConfigs(await pair.connect(pair.source), { kind: "topic", name: "table" }, [
      { _tag: "Set", name: "cleanup.policy", value: "compact" }
    ])
  )
  await pair.source.clock.advance(8 * 86_400_000)
  expect(await pair.source.topic("table").records()).toHaveLength(2)
  const altered = await commandLine(
    "topic",
    "alter",
    "table",
    "-b",
    pair.target.bootstrap,
    "--config",
    "retention.ms=86400000"
  )
  expect(altered.code, altered.stderr).toBe(0)
  await cutOver(mirror)
  expect((await run(readConfigs(mirror.target, ["table"], null)))("table")).toMatchObject({
    own: { "retention.ms": "86400000" }
  })
  expect(await pair.target.topic("table").records()).toHaveLength(3)
})

it("ignores a retention that is reported without its cleanup policy", () => {
  const reported = { "retention.ms": "1", "retention.bytes": "1" }
  expect(withStandIns({ all: reported, own: reported }, {}).own).toEqual({
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "retention.bytes": "-1"
  })
})
