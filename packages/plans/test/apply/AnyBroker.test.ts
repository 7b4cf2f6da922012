/** `apply` with SASL and ACLs, against this broker and against Apache Kafka. */
import { rmSync } from "node:fs"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { LISTS } from "@chronik-effect/core/security/FilteredLists.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, test } from "vitest"
import { freeNodePorts, LIGHT_JVM, launchKafka } from "../../../../test/kafka/Launcher.ts"
import { freePort, temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { fileWith, manyTopics, SAMPLE } from "./Files.ts"

const ADMIN = `users: { admin: { passwordFile: admin.txt } }
acls:
  - { principal: admin, cluster: true, operations: all }
  - { principal: admin, topic: "*", operations: all }
`
const SECURITY = {
  "super.users": "User:ANONYMOUS",
  "allow.everyone.if.no.acl.found": "false",
  "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512"
}
const SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"

async function start(isKafka: boolean) {
  const [nodes, saslPort] = [await freeNodePorts(1), await freePort()]
  const [plain, sasl] = [`127.0.0.1:${nodes[0]!.client}`, `127.0.0.1:${saslPort}`]
  const listeners = `PLAINTEXT://${plain},SASL_PLAINTEXT://${sasl}`
  if (!isKafka) {
    const { close } = await startBroker({ config: { ...SECURITY, listeners, "authorizer.class.name": "standard" } })
    return { plain, sasl, close }
  }
  const directory = temporaryDirectory()
  const settings = {
    ...SECURITY,
    listeners: `${listeners},CONTROLLER://127.0.0.1:${nodes[0]!.controller}`,
    "advertised.listeners": listeners,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": SCRAM,
    "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": SCRAM,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  }
  const kafka = await launchKafka({ directory, nodes, settings, jvm: LIGHT_JVM })
  return { plain, sasl, close: () => kafka.stop().then(() => rmSync(directory, { recursive: true })) }
}

for (const isKafka of [false, true]) {
  describe(isKafka ? "Apache Kafka" : "this broker", {
    tags: isKafka ? ["java", "full"] : [],
    timeout: 240_000
  }, () => {
    let broker: Awaited<ReturnType<typeof start>>
    beforeAll(async () => {
      broker = await start(isKafka)
    }, 240_000)
    afterAll(() => broker.close())
    const as = (user: string, password: string, ...words: Array<string>) =>
      commandLine(
        ...words,
        "-b",
        broker.sasl,
        "--user",
        user,
        "--password-file",
        fileWith(password),
        "--timeout",
        "120"
      )
    const apply = (...words: Array<string>) => as("admin", "root", "apply", ...words)
    const changes = async (...words: Array<string>): Promise<Array<string>> => {
      const { code, stdout, stderr } = await apply(...words, "--json")
      expect(code, stderr).toBe(0)
      return JSON.parse(stdout).changes.map(({ text }: { text: string }) => text)
    }

    test("does not rely on the authorizer's configs if the broker hides them", async () => {
      const file = fileWith(ADMIN, { "admin.txt": "root" })
      const { stdout } = await commandLine("apply", file, "--dry-run", "--json", "-b", broker.plain)
      expect(JSON.parse(stdout).changes[0]).toMatchObject({ kind: "createAcl", deletes: isKafka })
      const { stderr } = await commandLine("acl", "test", "bob", "read", "--topic", "any", "-b", broker.plain)
      expect(stderr.includes("hides super.users and allow.everyone")).toBe(isKafka)
    })

    test("warns about a range of hosts", async () => {
      const file = fileWith("acls: [{ principal: bob, group: g, operations: read, host: 127.0.0.0/8, deny: true }]")
      expect((await commandLine("apply", file, "--dry-run", "-b", broker.plain)).stderr).toContain("matches no client")
    })

    test("creates everything once, after a dry run that changes nothing", async () => {
      const first = await commandLine(
        "apply",
        fileWith(ADMIN, { "admin.txt": "root" }),
        "-b",
        broker.plain,
        ...(isKafka ? ["--yes"] : [])
      )
      expect(first.stdout, first.stderr).toBe("Made 3 changes.\n")
      const file = fileWith(SAMPLE, { "alice.txt": "one" })
      const planned = await changes(file, "--dry-run")
      expect(planned).toHaveLength(6)
      expect(await changes(file)).toEqual(planned)
      const extras = /^No changes\.\n.* 1 user .*\n {2}admin .*\n.* 2 ACLs /
      expect(await apply(file)).toEqual({ code: 0, stdout: expect.stringMatching(extras), stderr: "" })
      expect((await as("alice", "one", "topic", "list")).stdout).toContain("orders")
    })

    test("a dry run reports a password that it lacks as unknown, and a real run changes nothing", async () => {
      const file = fileWith(SAMPLE)
      const { code, stdout } = await apply(file, "--dry-run")
      expect([code, stdout.split("\n")[0]]).toEqual([
        0,
        "Dry run: no known change would be made. It is unknown whether 1 password would change."
      ])
      const more = fileWith(`${SAMPLE}---\ntopics: { more: {} }\nusers: { carol: { passwordEnv: NO_SUCH_PASSWORD } }`)
      const result = JSON.parse((await apply(more, "--dry-run", "--json")).stdout)
      expect(result.changes).toMatchObject([{ text: "create topic more" }, { text: "create user carol", path: more }])
      expect(result.unknowns).toHaveLength(2)
      expect(result.findings).toMatchObject([
        { level: "unknown", line: 11, reason: { _tag: "password-unavailable", user: "alice" } },
        { level: "unknown", line: 23, reason: { _tag: "password-unavailable", user: "carol" } }
      ])
      const before = await apply("--export")
      expect(await apply(more)).toMatchObject({
        code: 2,
        stderr: expect.stringMatching(/:12: Cannot read the password file.*:23: The variable NO_SUCH_PASSWORD/s)
      })
      expect(await apply("--export")).toEqual(before)
    })

    test("changes a password, partitions, a config and a quota", async () => {
      const file = fileWith(SAMPLE.replace("7d", "6d").replace(": 3", ": 4").replace("1MB", "2MB"), {
        "alice.txt": "two"
      })
      expect((await apply(file, "--dry-run")).stderr).toContain(
        `note: On the cluster at ${broker.sasl}, the passwords of these users will be replaced: alice.`
      )
      expect(await changes(file)).toEqual([
        "grow topic orders from 3 to 4 partitions",
        "configure topic orders (retention.ms from 604800000 to 518400000)",
        "set quota producer_byte_rate of user alice from 1048576 to 2097152",
        "set the password of user alice"
      ])
      expect((await as("alice", "two", "ready")).code).toBe(0)
    })

    test("an export applies without changes, and a truncated one prunes nothing", async () => {
      const { stdout } = await apply("--export")
      expect(await changes(fileWith(stdout), "--prune")).toEqual([])
      const cut = await apply(fileWith(stdout.slice(0, stdout.indexOf("  orders:"))), "--prune", "--yes")
      expect(cut).toMatchObject({ code: 2, stderr: expect.stringContaining("may be truncated") })
    })

    test("reports the file's and the broker's mistakes together, with their lines", async () => {
      const before = await apply("--export")
      const { code, stderr } = await apply(
        fileWith(`topics:
  fine:
  orders: { partitions: 1 }
  wide:
    replicationFactor: 5
    partitons: 2
    configs:
      retention.mss: 1
      segment.ms: soon
users: { bob: {} }
acls:
  - { principal: admin, cluster: true, operations: alter, deny: true }
  - { principal: bob, group: g, operations: write }
quotas: [{ user: "*", limits: { producer_byte_rate: 1MB } }]`)
      )
      const reasons = [
        /:3: .*cannot be removed/,
        // A standalone node of ours lowers the factor instead.
        ...(isKafka ? [/:5: .*INVALID_REPLICATION_FACTOR/] : []),
        /:6: .*"partitions"/,
        /:8: .*"retention.ms"/,
        /:9: .*Not a number/,
        /:10: .*does not exist/,
        /:12: .*would lose alter/,
        /:13: .*does not support write/,
        /:14: .*defaultUser/
      ]
      expect(stderr.trim().split("\n").slice(1)).toEqual(reasons.map((reason) => expect.stringMatching(reason)))
      expect([code, await apply("--export")]).toEqual([2, before])
    })

    test("pruning needs confirmation, and keeps the caller's access", async () => {
      const file = fileWith("{ topics: { 007: {} }, users: {}, acls: [], quotas: [] }")
      expect(await changes(file)).toEqual([])
      const unconfirmed = await apply(file, "--prune")
      expect(unconfirmed.stderr.includes("also deletes super users")).toBe(isKafka)
      expect(unconfirmed).toMatchObject({ code: 1, stderr: expect.stringContaining("add --yes") })
      expect((await changes(file, "--prune", "--yes")).sort()).toEqual([
        "delete ACL (allow User:alice read on topic orders*)",
        "delete ACL (allow User:alice write on topic orders*)",
        "delete quota producer_byte_rate=2097152 of user alice",
        "delete topic orders",
        "delete user alice"
      ])
      expect(await changes(file, "--prune")).toEqual([])
    })

    test("tells a super user's lists from those that ACLs filter", async () => {
      const visibility = (options: KafkaClientOptions) =>
        Effect.runPromise(
          Effect.scoped(
            Effect.flatMap(makeKafkaClient(options), (client) =>
              Effect.filter(LISTS, (list) => seesWhole(client, list))
            )
          )
        )
      expect(await visibility({ bootstrap: broker.plain })).toEqual(LISTS)
      const login = { user: "admin", password: "root" }
      expect(await visibility({ bootstrap: broker.sasl, login })).toEqual(["topics", "group-ids", "subjects"])
    })

    test("handles 1,000 topics", async () => {
      const file = fileWith(manyTopics(1000, "partitions: 1, configs: { retention.ms: 1d }"))
      expect(await changes(file)).toHaveLength(1000)
      expect(await changes(file)).toEqual([])
      expect(await changes(fileWith(manyTopics(1000, "configs: { retention.ms: 2d }")))).toHaveLength(1000)
    })

    test("changes the caller's own password last", async () => {
      const file = fileWith(`${ADMIN}topics: { last: {} }`, { "admin.txt": "other" })
      expect(await changes(file)).toEqual(["create topic last", "set the password of user admin"])
      await expect
        .poll(async () => (await as("admin", "other", "apply", file)).stdout, { timeout: 60_000 })
        .toMatch(/^No changes\.\n/)
    })
  })
}
