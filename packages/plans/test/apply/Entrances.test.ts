/** One file through the command, the test kit, `run` and `serve`. */
import { writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import * as Effect from "effect/Effect"
import { expect, onTestFinished, test } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { CommandProcess, expectSuccess } from "../../../../test/support/CommandProcess.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { eventually } from "../../../../test/support/Until.ts"
import { fileWith, manyTopics, SAMPLE } from "./Files.ts"

const REPLICATED = SAMPLE.replace("  007:", "  007: { replicationFactor: 3, configs: { min.insync.replicas: 2 } }")
const PASSWORD = { "alice.txt": "one" }
const exportOf = async ({ bootstrap }: { bootstrap: string }) =>
  (await commandLine("apply", "--export", "-b", bootstrap)).stdout

test("a run of 1,000 topics resumes after a kill, in a few requests", async () => {
  await using broker = await startBroker({ waitTimeout: "60 seconds" })
  const words = ["apply", fileWith(manyTopics(1000, "partitions: 1")), "-b", broker.bootstrap]
  const gate = broker.faults
    .on("CreateTopics", { topic: "topic-500", where: ({ request }) => !request.validateOnly })
    .hold()
  const applying = new CommandProcess(words)
  await gate.waitUntilHeld().finally(() => applying.stop("SIGKILL"))
  await broker.restart({ crash: true })
  broker.faults.clear()
  expect((await commandLine(...words)).stdout).toBe("Made 600 changes.\n")
  expect((await commandLine(...words)).stdout).toBe("No changes.\n")
  expect(broker.requests().length).toBeLessThan(80)
})

test.each(["retention.ms: 1h", "retention.ms: 3h", "retention.bytes: 1", "cleanup.policy: compact"])(
  "%s deletes no records unless it is confirmed",
  async (config) => {
    await using broker = await startBroker({ topics: ["orders"] })
    await broker.produce(
      "orders",
      ["a", "b"].map((value) => ({ key: "k", value, timestamp: Date.now() - 7_200_000 }))
    )
    const [before, file] = [
      await exportOf(broker),
      fileWith(`topics: { other: {}, orders: { configs: { ${config} } } }`)
    ]
    expect(await commandLine("apply", file, "-b", broker.bootstrap)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("add --yes")
    })
    expect(await exportOf(broker)).toBe(before)
    await using fork = await broker.fork({ apply: file })
    expect(await exportOf(fork)).toContain("other:")
    expect(await exportOf(fork)).not.toContain("configs:")
    expect((await commandLine("apply", file, "--yes", "-b", broker.bootstrap)).stdout).toBe("Made 2 changes.\n")
  }
)

test("a start skips a likely mistake in a change, and fails for one in a new topic", async () => {
  const file = fileWith("topics: { orders: { partitions: 2, configs: { retention.ms: 30 } } }")
  await expect(startBroker({ apply: file })).rejects.toThrow(/:1: retention.ms=30 keeps records for only.*--yes/s)
  await using broker = await startBroker({ topics: ["orders"] })
  await using fork = await broker.fork({ apply: file })
  expect(await exportOf(fork)).toContain("partitions: 2")
  expect(await exportOf(fork)).not.toContain("configs:")
})

test("a start applies an allow rule that matches nothing, and fails at the line of such a deny rule", async () => {
  const config = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
  const acls = [
    "acls:",
    "  - { principal: zoë, topic: orders, operations: [write], deny: true }",
    "  - { principal: alice, topic: my orders, operations: [read], deny: false }"
  ].join("\n")
  await using broker = await startBroker({ config, apply: fileWith(acls) })
  expect(await exportOf(broker)).toMatch(/zoë.*my orders|my orders.*zoë/s)
  const denying = startBroker({ config, apply: fileWith(acls.replace("false", "true")) })
  await expect(denying).rejects.toThrow(/:3: The name "my orders" matches no topic/)
})

test("a shorter retention of an empty topic needs no confirmation", async () => {
  await using broker = await startBroker({ topics: ["orders"] })
  const file = fileWith("topics: { orders: { configs: { retention.ms: 1h } } }")
  expect((await commandLine("apply", file, "-b", broker.bootstrap)).stdout).toBe("Made 1 change.\n")
})

test("a run fails if the cluster accepts a change but does not show it", async () => {
  await using broker = await startBroker()
  broker.faults.on("CreateTopics").times(2).error("TOPIC_ALREADY_EXISTS")
  const printed = await commandLine("apply", fileWith("topics: { a: {} }"), "-b", broker.bootstrap, "--timeout", "3")
  expect(printed).toMatchObject({ code: 1, stdout: "", stderr: expect.stringContaining("still needs this change") })
})

const saltOfAlice = Effect.fnUntraced(function* (bootstrap: string) {
  const connection = yield* (yield* makeKafkaClient({ bootstrap })).any
  yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism: "SCRAM-SHA-256" })
  const { authBytes } = yield* connection.request(SaslAuthenticateApi, { authBytes: Buffer.from("n,,n=alice,r=nonce") })
  return /,s=(.+)/.exec(Buffer.from(authBytes).toString())![1]
}, Effect.scoped)

test("a password that cannot be compared is written as the same credential", async () => {
  const [plain, sasl] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  await using _ = await startBroker({ config: { listeners: `PLAINTEXT://${plain},SASL_PLAINTEXT://${sasl}` } })
  const apply = (p: string) =>
    commandLine("apply", fileWith("users: { alice: { passwordFile: p } }", { p }), "-b", plain)
  expect((await apply("one")).stdout).toBe("Made 1 change.\n")
  const salt = await Effect.runPromise(saltOfAlice(sasl))
  expect((await apply("one")).stdout).toBe("No changes, apart from any new passwords.\n")
  expect(await Effect.runPromise(saltOfAlice(sasl))).toBe(salt)
  await apply("two")
  expect((await commandLine("ready", "-b", sasl, "--user", "alice", "--password-file", fileWith("two"))).code).toBe(0)
})

test.each([
  ["startBroker", startBroker, 1],
  ["startCluster", startCluster, 3]
] as const)("%s applies the file, and again at a reset", async (_, start, replicas) => {
  const apply = fileWith(REPLICATED, PASSWORD)
  await using kit = await start({ apply })
  const state = await exportOf(kit)
  expect(state).toMatch(new RegExp(`"007":\\s+partitions: 1\\s+replicationFactor: ${replicas}.*alice.*1048576`, "s"))
  await kit.produce("007", { value: "accepted" })
  writeFileSync(apply, "topics:\n  a: { configs: { retention: 1 } }")
  await kit.reset()
  expect(await exportOf(kit)).toBe(state)
  await expect(start({ apply })).rejects.toThrow('kafka.yaml:2: There is no topic config "retention"')
})

test.each([
  ["--apply", "kafka.yaml"],
  ["--compose", "kafka.yaml"],
  ["--compose", "all"]
])("run %s applies %s before the command", async (flag, name) => {
  const port = await freePort()
  const service = {
    image: "chronik-effect",
    ports: [`${port}:${port}`],
    volumes: [".:/etc/state"],
    environment: {
      CHRONIK_APPLY: `/etc/state/${name}`,
      KAFKA_LISTENERS: `PLAINTEXT://:${port}`,
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://localhost:${port}`
    }
  }
  const file = fileWith(REPLICATED, {
    ...PASSWORD,
    "all/team/kafka.yaml": REPLICATED.replace("alice.txt", "../../alice.txt"),
    "compose.yaml": JSON.stringify({ services: { kafka: service } })
  })
  const words = ["run", flag, flag === "--apply" ? file : join(dirname(file), "compose.yaml")]
  const { stdout, stderr } = await expectSuccess([...words, process.execPath, LAUNCHER, "apply", "--export"])
  expect(stdout).toMatch(/orders:.*alice/s)
  expect(stderr).toMatch(/lowered to 1.*ACLs are skipped/s)
})

async function nodeWith(...flags: Array<string>) {
  const adminPort = await freePort()
  const node = await BrokerProcess.make({ args: ["--admin-port", String(adminPort), ...flags] })
  onTestFinished(() => node.dispose())
  return Object.assign(node, { status: async () => (await fetch(`http://127.0.0.1:${adminPort}/ready`)).status })
}

test("serve admits clients after the file is applied, starts despite drift, and stops at a mistake", async () => {
  const file = fileWith(manyTopics(300, "partitions: 2"))
  const node = await nodeWith("--apply", file)
  await node.start()
  expect(await exportOf(node)).toContain("topic-299")
  await node.end()
  writeFileSync(file, manyTopics(1, "partitions: 1"))
  await node.start()
  await eventually("the warning", () => node.output.includes("partitions cannot be removed"))
  await eventually("the extras", () => /has 299 topics that the file does not list.*and 289 more/.test(node.output))
  expect(await exportOf(node)).toContain("topic-299")
  await node.end()
  writeFileSync(file, "acls: [{ principal: a, topic: a, operations: read }]")
  await expect(node.start()).rejects.toThrow(/exited with 2.*kafka.yaml:1: The cluster has no authorizer/s)
})

test("a restart keeps a password that an operator has set, and warns when it sets one from the file", async () => {
  const file = fileWith("users: { alice: { passwordFile: p }, bob: { passwordFile: p } }", { p: "one" })
  const port = await freePort()
  const [plain, sasl] = [`127.0.0.1:${port}`, `127.0.0.1:${await freePort()}`]
  const args = ["--admin-port", String(await freePort()), "--apply", file]
  args.push("--listener", `plain=${plain},protocol=PLAINTEXT`, "--listener", `sasl=${sasl},protocol=SASL_PLAINTEXT`)
  await using node = new BrokerProcess({ port, dataDir: temporaryDirectory(), args, hasListeners: true })
  const logOfRun = async (...commands: Array<Array<string>>): Promise<string> => {
    node.launch()
    for (const command of [["ready", "-b", plain, "--timeout", "60"], ...commands])
      expect(await commandLine(...command)).toMatchObject({ code: 0 })
    expect(await node.end("SIGTERM")).toBe(0)
    return node.stdout + node.stderr
  }
  const login = (user: string, password: string) => [
    "ready",
    "-b",
    sasl,
    "--user",
    user,
    "--password-file",
    fileWith(password)
  ]
  const rotate = ["user", "passwd", "alice", "--new-password-file", fileWith("rotated"), "-b", plain]
  expect(await logOfRun(rotate)).not.toContain("differs")
  expect(await logOfRun(login("alice", "rotated"))).toMatch(/is skipped.*user alice/s)
  writeFileSync(join(dirname(file), "p"), "rotated")
  const log = await logOfRun(login("bob", "rotated"))
  expect(log).toContain("will set the password of user bob")
  expect(log).not.toContain("user alice")
})

test("nodes that start with the same file are ready only when it is applied", async () => {
  const file = fileWith(
    `${manyTopics(20, "replicationFactor: 3")}  plain:\nusers: { alice: { passwordFile: alice.txt } }`,
    PASSWORD
  )
  const ids = ["1", "2", "3"]
  const peers = await Promise.all(ids.map(async (id) => `${id}@127.0.0.1:${await freePort()}`))
  const nodes = await Promise.all(ids.map((id) => nodeWith("--node-id", id, "--peer", peers.join(), "--apply", file)))
  const allReady = () =>
    expect.poll(() => Promise.all(nodes.map((node) => node.status())), { timeout: 60_000 }).toEqual([200, 200, 200])
  await Promise.all(nodes.map((node) => node.start()))
  await allReady()
  const first = nodes[0]!
  await expect
    .poll(async () => (await exportOf(first)).match(/replicationFactor: 3/g), { timeout: 60_000 })
    .toHaveLength(21)
  await first.end()
  writeFileSync(file, "users: { bob: { passwordFile: alice.txt } }\ntopics: { wide: { replicationFactor: 4 } }")
  const started = first.start()
  await eventually("the warning", () => /not ready until.*INVALID_REPLICATION_FACTOR/.test(first.output))
  expect(await first.status()).toBe(503)
  await commandLine("topic", "create", "wide", "-b", nodes[1]!.bootstrap)
  await started
  await allReady()
  expect(await exportOf(first)).toContain("bob")
})
