/** Each case provokes a message of the plan or the cutover, does what it says, and expects it to go away. */

import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { createAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { type BrokerOptions, startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { describe, expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { CommandProcess } from "../../../../test/support/CommandProcess.ts"
import { SELECTION_KEY } from "../../../cli/src/commands/mirror/MirrorSelection.ts"
import { chooseFence } from "../../src/mirror/fence/FencePlan.ts"
import { aclFollower } from "../../src/mirror/settings/Acls.ts"
import { expectSame, startMirror, write } from "./Commands.ts"
import { limitedSource } from "./LimitedSource.ts"
import { operatorOf, paste, succeeds } from "./Operator.ts"
import { run, startPair } from "./Pair.ts"

const CLOSED = { config: { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" } }
const OPENED = { config: { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": true } }
const REGISTRY = { schemaRegistry: true }
const DEFAULTS = { config: { "num.partitions": 3, "log.retention.ms": 86_400_000, "delete.topic.enable": false } }
const OFFSETS = [{ topic: "orders", partition: 0, offset: 1 }]
const WAITING = waitTopicOf("orders")

async function start(source: BrokerOptions = {}, target: BrokerOptions = {}) {
  const pair = await startPair({ source, target })
  onTestFinished(pair.close)
  await write(pair.source, "orders", "a")
  const flags: Record<string, string> = { "--from": pair.source.bootstrap, "-b": pair.target.bootstrap }
  const operator = operatorOf(pair)
  return {
    ...operator,
    pair,
    flags,
    source: await pair.connect(pair.source),
    command: (words: string) => commandLine(...words.split(" "), "--json", ...Object.entries(flags).flat()),
    restartTarget: async (options: BrokerOptions) => {
      const restarted = await pair.target.fork(options)
      onTestFinished(() => restarted.close())
      flags["-b"] = restarted.bootstrap
    },
    limit: async (name: string, version = -1) => {
      const relay = await limitedSource(pair.source.bootstrap, {
        newest: (api) => (api === name ? version : undefined)
      })
      onTestFinished(relay[Symbol.dispose])
      flags["--from"] = relay.bootstrap
    },
    register: async (at: "atSource" | "atTarget", subject: string, type: string) => {
      const directory = temporaryDirectory()
      onTestFinished(() => rmSync(directory, { recursive: true }))
      writeFileSync(join(directory, "a.avsc"), `"${type}"`)
      await operator[at](`schema register ${subject} ${join(directory, "a.avsc")}`)
      flags["--from-schema-registry"] = pair.source.schemaRegistryUrl!
    }
  }
}

/** Provokes the message, and returns what follows its advice. */
type Provoke = (site: Awaited<ReturnType<typeof start>>) => Promise<() => unknown>
type Case = [advice: string, provoke: Provoke, source?: BrokerOptions, target?: BrokerOptions]

const restartingWith =
  (options: BrokerOptions, inSource?: string): Provoke =>
  async ({ atSource, restartTarget }) => {
    if (inSource) await atSource(inSource)
    return () => restartTarget(options)
  }

const settingByHand =
  (api: string, kind: string, line: string): Provoke =>
  async ({ limit, atTarget, flags }) => {
    await limit(api)
    return async () => {
      await atTarget(line)
      flags["--skip"] = kind
    }
  }

const allowing =
  (operations: string, resource: string, ...earlier: Array<string>): Provoke =>
  async ({ atSource, source }) => {
    await run(setShareOffsets(source, "jobs", OFFSETS))
    for (const line of [...earlier, `acl add other all ${resource}`]) await atSource(line)
    return () => atSource(`acl add ANONYMOUS ${operations} ${resource}`)
  }

const OF_THE_PLAN: Array<Case> = [
  ["start its nodes with authorizer.class.name=standard and super.users", restartingWith(CLOSED), CLOSED],
  [
    "Add the user to the target's super.users",
    restartingWith({ config: { ...OPENED.config, ...CLOSED.config } }, "acl add app read --topic *"),
    CLOSED,
    OPENED
  ],
  ["Change the target if new topics", restartingWith(DEFAULTS), DEFAULTS],
  [
    "needs --schema-registry on every node",
    restartingWith(REGISTRY, "topic alter orders --config confluent.value.schema.validation=true"),
    REGISTRY
  ],
  [
    "serve --schema-registry",
    async ({ register, restartTarget }) => {
      await register("atSource", "a", "int")
      return () => restartTarget(REGISTRY)
    },
    REGISTRY
  ],
  [
    "Correct its URL",
    async ({ pair, flags }) => {
      flags["--from-schema-registry"] = pair.target.schemaRegistryUrl!
      return () => (flags["--from-schema-registry"] = pair.source.schemaRegistryUrl!)
    },
    REGISTRY,
    REGISTRY
  ],
  [
    "Upgrade it to Kafka 2.1",
    async ({ limit }) => {
      await limit("Fetch", 3)
      return () => limit("Fetch", 10)
    }
  ],
  [
    "Finish that first",
    async ({ pair, flags, mirror, cutover }) => {
      const third = await startBroker()
      onTestFinished(() => third.close())
      await mirror()
      Object.assign(flags, { "--from": pair.target.bootstrap, "-b": third.bootstrap })
      return () => succeeds(cutover())
    }
  ],
  [
    "Try again when the source is healthy",
    async ({ pair, source }) => {
      await run(setGroupOffsets(source, "billing", OFFSETS))
      const fault = pair.source.faults.on("DescribeGroups").error("COORDINATOR_LOAD_IN_PROGRESS")
      return () => fault.remove()
    }
  ],
  [
    "Describe on the topic __consumer_offsets",
    allowing("describe", "--topic __consumer_offsets", "acl add other all --group mirror-*"),
    OPENED,
    CLOSED
  ]
]

const OF_THE_CUTOVER: Array<Case> = [
  ["Then pass --skip acls", settingByHand("DescribeAcls", "acls", "acl add app read --topic orders"), CLOSED, CLOSED],
  [
    "Then pass --skip quotas",
    settingByHand("DescribeClientQuotas", "quotas", "quota set --for-user app producer_byte_rate=1MB")
  ],
  [
    "needs DescribeConfigs on the group",
    allowing("describe-configs", "--group jobs", "acl add ANONYMOUS describe --group jobs"),
    OPENED
  ],
  ["Correct that, or leave the group", allowing("describe,describe-configs", "--group jobs"), OPENED],
  [
    "needs Read on the group",
    async ({ source, atSource }) => {
      const member = { groupId: "g", memberId: "m", instanceId: "one" }
      const joining = {
        memberEpoch: 0,
        rebalanceTimeoutMs: 600_000,
        subscribedTopicNames: ["orders"],
        topicPartitions: []
      }
      for (const fields of [joining, { memberEpoch: -2 }])
        await run(source.at(toGroup("g"), (at) => at.request(ConsumerGroupHeartbeatApi, { ...member, ...fields })))
      await atSource("acl add ANONYMOUS describe,describe-configs --group g")
      return () => atSource("acl add ANONYMOUS read --group g")
    },
    OPENED
  ],
  [
    "read and describe-configs on them",
    async (site) => {
      await write(site.pair.source, WAITING, "job")
      await run(setGroupOffsets(site.source, WAITING, [{ topic: WAITING, partition: 0, offset: 0 }]))
      return allowing("read,describe-configs", `--topic ${WAITING}`)(site)
    },
    OPENED,
    CLOSED
  ],
  [
    "Stop its consumers",
    async ({ source }) => {
      const member = new GroupMember(source, "billing", "member", "orders")
      await run(member.heartbeat(() => Effect.void))
      return () => run(member.leave)
    }
  ],
  [
    "Correct the cause, or use --skip",
    async ({ atSource, atTarget }) => {
      await atSource("quota set --for-user app producer_byte_rate=1MB")
      await atTarget("acl add ANONYMOUS alter,describe-configs --cluster")
      return () => atTarget("acl add ANONYMOUS alter-configs --cluster")
    },
    {},
    OPENED
  ],
  [
    "Resolve this, or pass --skip schemas",
    async ({ register, atTarget }) => {
      await register("atSource", "a", "int")
      await register("atTarget", "own", "long")
      return () => atTarget("schema delete own --permanent --execute")
    },
    REGISTRY,
    REGISTRY
  ],
  [
    "for what the moved clients need",
    async ({ pair, atSource, atTarget, cutover }) => {
      await write(pair.source, "offers", "a")
      await atSource("acl add app read --topic o*")
      await succeeds(cutover())
      await write(pair.source, "others", "a")
      await atSource("acl remove app read --topic o*")
      const target = await pair.connect(pair.target)
      const acl = {
        resourceType: ResourceType.GROUP,
        patternType: PatternType.LITERAL,
        principal: "User:x",
        host: "*",
        operation: Operation.READ,
        permission: Permission.ALLOW
      }
      for (let part = 0; part < 18; part++)
        await run(
          createAcls(
            target,
            Array.from({ length: 5_000 }, (_, at) => ({ ...acl, resourceName: `${part}-${at}` }))
          )
        )
      return async () => {
        await atTarget("acl add app read --topic orders")
        expect(await atTarget("acl remove app read --topic o*")).not.toContain("orders")
      }
    },
    CLOSED,
    CLOSED
  ]
]

describe.each([
  ["mirror --dry-run", OF_THE_PLAN],
  ["mirror cutover --idle 0 --remove-stopped-members", OF_THE_CUTOVER]
])("%s", (words, cases) => {
  it.for(cases)("%s", async ([advice, provoke, source, target]) => {
    const site = await start(source, target)
    if (cases === OF_THE_CUTOVER) await site.mirror()
    const follow = await provoke(site)
    const before = await site.command(words)
    expect(before.stdout + before.stderr).toContain(advice)
    await follow()
    await write(site.pair.source, "later", "a")
    const after = await site.command(words)
    expect(after.stdout + after.stderr).not.toContain(advice)
    expect(after.code, after.stderr).toBe(0)
  })
})

it("moves a topic after an inherited config that the target rejects is changed in the source", async () => {
  const { pair, flags, atSource, atTarget, command } = await start({ config: { "log.retention.ms": 123_456_789 } })
  const value = (text: unknown) => (text === "123456789" ? "-2" : text)
  using relay = await limitedSource(pair.source.bootstrap, { fields: () => ({ value }) })
  flags["--from"] = relay.bootstrap
  await run((await pair.open()).state.set([[SELECTION_KEY, { topic: [], "skip-topic": [], "skip-group": [] }]]))
  const commands = ["mirror --dry-run", "mirror cutover --idle 0"]
  for (const words of commands) {
    const { code, stdout, stderr } = await command(words)
    expect([code, stdout + stderr]).toEqual([
      1,
      expect.stringMatching(/orders.*retention\.ms.*Change it in the source/)
    ])
  }
  await atSource("topic alter orders --config retention.ms=-1")
  for (const words of commands) await succeeds(command(words))
  expect(await atTarget("config describe topic orders")).toMatch(/^ *retention\.ms +-1/m)
  await expectSame(pair, "orders")
})

it("adds a revoked permission again, for good", async () => {
  const { pair, atSource, atTarget, mirror, cutover } = await start(CLOSED, CLOSED)
  await atSource("acl add app write --topic o*")
  await using running = startMirror(await pair.open(), { followers: [aclFollower(await pair.open(), "ANONYMOUS")] })
  await expect.poll(() => atTarget("acl list")).toContain("app")
  await running.stop()
  await mirror()
  await atSource("acl remove app write --topic o*")
  expect((await cutover()).stderr).toContain('undo it after the cutover with "acl add"')
  await atTarget("acl add app write --topic o*")
  await write(pair.source, "others", "a")
  const { code, stderr } = await cutover()
  expect(code, stderr).toBe(0)
  await atTarget("acl test app write --topic others")
  expect(stderr).not.toContain("are revoked")
})

it("fences a topic by hand if the source hides whether it is open", async () => {
  const { pair, mirror, cutover, atTarget } = await start(OPENED, CLOSED)
  const facts = { topics: [{ name: "orders", isRestricted: false }], acls: [], configs: new Map(), isMsk: false }
  const { notes } = chooseFence(facts, { user: undefined, command })
  for (const [, words] of notes.join().matchAll(/"(acl add .*?) NAME"/g))
    await succeeds(paste(`chronik-effect ${words} orders -b ${pair.source.bootstrap}`))
  await expect(paste(`echo b | chronik-effect produce orders -b ${pair.source.bootstrap}`)).resolves.toMatchObject({
    code: 1,
    stderr: expect.stringContaining("TOPIC_AUTHORIZATION_FAILED")
  })
  await mirror()
  await succeeds(cutover())
  await expectSame(pair, "orders")
  expect(await atTarget("acl list")).not.toContain("orders")
})

it("keeps a group config that is set in place of an unreported one", async () => {
  const { source, limit, mirror, command, atTarget } = await start()
  await run(setShareOffsets(source, "jobs", OFFSETS))
  await mirror()
  await limit("DescribeConfigs")
  expect(await succeeds(command("mirror --dry-run"))).toContain("config alter group")
  await atTarget("config alter group jobs --set share.auto.offset.reset=earliest")
  await succeeds(command("mirror cutover --idle 0"))
  expect(await atTarget("config describe group jobs")).toMatch(/share.auto.offset.reset +earliest/)
})

it("lets a client use the target's registry", async () => {
  const { pair, register, command, mirror, atTarget } = await start(REGISTRY, { ...REGISTRY, ...OPENED })
  await register("atSource", "a", "int")
  await mirror()
  expect((await command("mirror cutover --idle 0")).stderr).toContain("acl add --subject")
  const status = async () => (await fetch(`${pair.target.schemaRegistryUrl}/subjects/a/versions/1`)).status
  await atTarget("acl add other read --subject a")
  expect(await status()).toBe(403)
  await atTarget("acl add ANONYMOUS read --subject a")
  expect(await status()).toBe(200)
})

it.for(["--for-user ANONYMOUS", "--client-id chronik-effect"])("overrides the source's quota %s", async (entity) => {
  const { pair, atSource, mirror } = await start()
  const copy = async () => {
    await pair.source.produce("orders", { value: "x".repeat(110_000) })
    await mirror()
    return pair.warnings.splice(0).join()
  }
  await atSource(`quota set ${entity} consumer_byte_rate=20000`)
  await expect.poll(copy).toMatch(/consumer_byte_rate.* user together with the client id chronik-effect\./)
  await atSource("quota set --for-user ANONYMOUS --client-id chronik-effect consumer_byte_rate=1GB")
  expect(await copy()).not.toContain("throttles")
})

it("continues when the target's full disk has space again", async () => {
  const { pair, both } = await start()
  using mirror = new CommandProcess(["mirror", ...both])
  await mirror.prints("Caught up")
  const fault = pair.target.faults.fillDisk()
  await write(pair.source, "orders", "b")
  await mirror.prints("Check whether a disk is full")
  fault.remove()
  await expectSame(pair, "orders")
})
