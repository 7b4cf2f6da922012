/** What the plan says about clients, and the fence that it prints. */
import { command } from "@chronik-effect/core/text/Command.ts"
import { expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { lacksSuperUsers, OPEN } from "../../src/mirror/fence/Fence.ts"
import { chooseFence } from "../../src/mirror/fence/FencePlan.ts"
import { aclFollower } from "../../src/mirror/settings/Acls.ts"
import { clientChanges } from "../../src/mirror/settings/Clients.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { write } from "./Commands.ts"
import { fails, operatorOf, paste, succeeds } from "./Operator.ts"
import { run, startPair } from "./Pair.ts"

const has = (text: string) => expect.stringContaining(text)
const CLOSED = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
const OPENED = { "authorizer.class.name": "standard", [OPEN]: true }

it.for([true, false])("prints a fence that ends only writes, and is not copied (open source: %s)", async (isOpen) => {
  const topics = ["bare", "listed", "frozen", "other"]
  await using pair = await startPair({
    source: { topics, config: isOpen ? OPENED : CLOSED },
    target: { config: CLOSED }
  })
  const { both, atSource, atTarget, plan, mirror, cutover } = operatorOf(pair)
  for (const topic of topics) await write(pair.source, topic, "a")
  await atSource("acl add User:* read,write,describe-configs --topic listed --topic frozen")
  const copied = await atSource("acl list")
  await atSource("acl add User:* write --deny --topic frozen")
  const before = await atSource("acl list")
  const allowed = async (operation: string) => {
    const names: Array<string> = []
    for (const topic of topics)
      if (
        (await commandLine("acl", "test", "app", operation, "--topic", topic, "-b", pair.source.bootstrap)).code === 0
      )
        names.push(topic)
    return names
  }
  const others = [await allowed("read"), await allowed("delete")]
  await mirror()
  const { fence } = await plan("--skip-topic", "other")
  const text = await succeeds(commandLine("mirror", ...both, "--dry-run", "--skip-topic", "other"))
  const clusters = await pair.open()
  for (const command of fence.add) {
    expect(text).toContain(`  ${command}\n`)
    await succeeds(paste(command))
    await run(aclFollower(clusters).sync(await run(syncTopics(clusters))))
    expect(await atTarget("acl list")).toBe(copied)
    expect([await allowed("read"), await allowed("delete")]).toEqual(others)
  }
  expect(await allowed("write")).toEqual(isOpen ? ["other"] : [])
  expect(JSON.parse(await succeeds(cutover("--skip-topic", "other"))).unknowns).toEqual(
    isOpen ? [] : [expect.stringMatching(/only pausing: bare, frozen, listed\..*super users/)]
  )
  const later = await plan("--topic", "bare", "--topic", "listed")
  expect(later.fence).toMatchObject({ add: [], liftExisting: fence.lift })
  await succeeds(paste(fence.lift.join("\n")))
  expect(await atSource("acl list")).toBe(before)
})

it.for<[Record<string, string | null>, boolean]>([
  [{ "authorizer.class.name": "kafka.security.auth.SimpleAclAuthorizer" }, true],
  [{ "authorizer.class.name": "kafka.security.auth.SimpleAclAuthorizer", "super.users": null }, false],
  [{ "authorizer.class.name": "com.example.Authorizer" }, false],
  [{}, false]
])("knows from the configs %j that a broker has no super users: %s", ([configs, expected]) =>
  expect(lacksSuperUsers(Object.entries(configs).map(([name, value]) => ({ name, value })))).toBe(expected)
)

it("names the config if a denial locks out the cutover, and its advice works", async () => {
  await using pair = await startPair({ source: { topics: ["t"], config: OPENED } })
  const { atSource, plan, mirror, cutover } = operatorOf(pair)
  await mirror()
  await atSource("acl add User:* write --deny --topic t")
  for (const flags of [[], ["--topic", "t"]]) expect(await fails(cutover(...flags))).toContain(OPEN)
  await atSource("acl remove User:* --deny --topic t --yes")
  await succeeds(paste((await plan()).fence.add.join("\n")))
  await succeeds(cutover())
})

it("keeps the target's credentials from the source", async () => {
  await using pair = await startPair({ source: { topics: ["t"], config: CLOSED } })
  const pasteAsAlice = (line: string) =>
    paste(`export CHRONIK_USER=alice CHRONIK_PASSWORD_FILE=plan.test.ts\n${line}`, import.meta.dirname)
  const printed = await pasteAsAlice(`chronik-effect mirror ${operatorOf(pair).both.join(" ")} --dry-run --json`)
  const { fence } = JSON.parse(printed.stdout)
  // With a login, the command would warn that the listener has no SASL.
  expect(await pasteAsAlice(fence.add[0])).toMatchObject({ code: 0, stderr: expect.not.stringMatching(/SASL|alice/) })
  expect(fence.add[0]).toContain(" --yes ")
})

const APACHE = { "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer" }
const DENY = "acl add 'User:*' write --deny --topic t"

it.for<[Record<string, string | null>, { user?: string; isMsk?: true; isRestricted?: true }, Array<string>]>([
  [APACHE, { user: "me" }, [DENY]],
  [{ ...APACHE, [OPEN]: null }, {}, [has("'User:*' read"), DENY]],
  [{ ...APACHE, [OPEN]: null, "super.users": null }, { user: "me" }, [has("User:me read"), DENY]],
  [{}, { user: "me" }, [has("User:me read"), DENY]],
  [{}, { user: "me", isRestricted: true }, [DENY]],
  [{}, {}, []],
  [APACHE, { user: "me", isMsk: true }, [has("'User:*' read"), DENY]],
  [APACHE, { isMsk: true }, []]
])(
  "grants only what is known to be allowed, with %j and %j",
  ([configs, { user, isMsk = false, isRestricted = false }, add]) => {
    const facts = { topics: [{ name: "t", isRestricted }], acls: [], configs: new Map(Object.entries(configs)), isMsk }
    const fence = chooseFence(facts, { user, command })
    expect(fence.add).toEqual(add)
    expect(fence.notes.join().includes("leaves out")).toBe(add.length === 0)
  }
)

it("names different defaults, the limits, and the lack of an authorizer", async () => {
  const config = { "offsets.retention.minutes": 99_999, "group.min.session.timeout.ms": 77 }
  await using pair = await startPair({ source: { topics: ["t"], config } })
  const { differences, clients, fence } = await operatorOf(pair).plan()
  for (const [name, value] of Object.entries(config)) expect(differences).toContainEqual(has(`${name} is ${value}`))
  expect(clients).toEqual([has("Kafka 2.1"), has("16 MiB"), has("Restart every client")])
  expect(fence).toMatchObject({ add: [], notes: [has("no authorizer")] })
})

it("names the versions, APIs and logins that only the source has", () => {
  const side = (clusterId: string, keys: Array<number>, minVersion: number, mechanisms: string) => ({
    clusterId,
    offered: new Map(keys.map((key) => [key, { minVersion }])),
    configs: {
      listeners: "OUT://:1",
      "listener.security.protocol.map": "OUT:SASL_SSL",
      "listener.name.out.sasl.enabled.mechanisms": mechanisms
    }
  })
  expect(clientChanges(side("old", [1, 4, 88, 89], 0, "GSSAPI,PLAIN"), side("new", [1], 4, "PLAIN"))).toEqual([
    has("Fetch below version 4"),
    has("APIs: streams groups (run Kafka Streams with group.protocol=classic)."),
    has("connections: SASL_SSL with GSSAPI."),
    has("16 MiB"),
    has("cluster id becomes new")
  ])
})
