/** Every command that changes something, in a dry run against one node. Nothing in the node or in a file may change. */
import { createHash } from "node:crypto"
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../../../../test/support/BrokerProcess.ts"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { commandsOf, findSubcommand } from "../../src/args/Command.ts"
import { ROOT } from "../../src/Commands.ts"

const files = temporaryDirectory()
let node: BrokerProcess
let adminPort: number
/** The broker of the `testing` commands, and the source of the commands that copy. */
let other: Broker

/** Adds the address that the command needs. `@` is the directory of the test's files. */
function run(line: string): Promise<Printed> {
  const words = line
    .replace("SOURCE", other.bootstrap)
    .replace("REGISTRY", other.schemaRegistryUrl!)
    .split(" ")
    .map((word) => word.replace(/^@/, files))
  const has = (flag: string) => commandOf(line).command.flags.some(({ name }) => name === flag)
  if (words[0] === "testing") return commandLine(...words, "--admin", other.admin!)
  return commandLine(...words, ...(has("bootstrap-server") ? ["-b", node.bootstrap] : []))
}

const commandOf = (line: string) => findSubcommand(ROOT, line.split(" "))

async function must(...lines: ReadonlyArray<string>): Promise<string> {
  let text = ""
  for (const line of lines) {
    const printed = await run(line)
    expect(printed, line).toMatchObject({ code: 0 })
    text += printed.stdout
  }
  return text
}

const avro = (...fields: ReadonlyArray<object>): string => JSON.stringify({ type: "record", name: "Order", fields })
const INPUTS = {
  lines: "a\nb\nc\n",
  "far.jsonl": '{"value":"a","partition":5}\n',
  password: "secret",
  "v1.avsc": avro(),
  "v2.avsc": avro({ name: "id", type: "long", default: 0 }),
  "incompatible.avsc": avro({ name: "id", type: "long" }),
  "invalid.avsc": '{"type":"nothing"}',
  "state.yaml": "topics:\n  applied: {}\n"
}

/** The first run of the node fills an archive and a directory for the offline commands. The second has no archive, so it is idle. */
beforeAll(async () => {
  for (const [name, text] of Object.entries(INPUTS)) writeFileSync(join(files, name), text)
  mkdirSync(join(files, "empty"))
  other = await startBroker({ topics: ["theirs"], schemaRegistry: true, adminPort: 0, remoteControl: true })
  await other.adminClient.registerSchema({ subject: ":.theirs:value", schema: '"string"' })
  adminPort = await freePort()
  const [port, registryPort, dataDir] = [await freePort(), await freePort(), temporaryDirectory()]
  const flags = [
    ...["--admin-port", `${adminPort}`, "--peer", `1@127.0.0.1:${await freePort()}`],
    ...[
      "--schema-registry",
      "--schema-registry-port",
      `${registryPort}`,
      "--cluster-secret-file",
      join(files, "secret")
    ],
    ...["--set", "authorizer.class.name=standard", "--set", "super.users=User:ANONYMOUS"]
  ]
  writeFileSync(join(files, "secret"), "s".repeat(40))
  node = new BrokerProcess({ port, dataDir, args: [...flags, "--archive", join(files, "archive")] })
  await node.start()
  await must(
    "ready",
    "topic create orders -p 1",
    "produce orders --file @/lines",
    "group reset billing --topic orders --to-offset 1 --execute",
    "group reset workers --share --topic orders --to-earliest --execute",
    "user add bob --new-password-file @/password",
    "acl add bob read --topic orders",
    "quota set --client-id app producer_byte_rate=1MB",
    "schema register shop @/v1.avsc",
    "backup @/backup",
    "archive sync",
    "testing fault add JoinGroup --hold"
  )
  for (const [subject, mode] of Object.entries({ frozen: "READONLY", importing: "IMPORT" })) {
    const request = { method: "PUT", headers: { "content-type": "application/json" }, body: JSON.stringify({ mode }) }
    expect((await fetch(`http://127.0.0.1:${registryPort}/mode/${subject}`, request)).status).toBe(200)
  }
  await node.end("SIGTERM")
  cpSync(dataDir, join(files, "stopped"), { recursive: true })
  cpSync(join(files, "archive"), join(files, "damaged"), { recursive: true })
  for (const packs of globSync(`${files}/damaged/**/packs`)) rmSync(packs, { recursive: true })
  mkdirSync(join(files, "stopped/conflicts/orders"), { recursive: true })
  writeFileSync(join(files, "stopped/conflicts/orders/0.1-2.3.log"), "")
  node = new BrokerProcess({ port, dataDir, args: [...flags, "--archive", "off"] })
  await node.start()
  await must("ready", "schema list", "group describe billing", "group describe workers")
})
afterAll(async () => {
  await Promise.all([node.dispose(), other.close()])
  rmSync(files, { recursive: true })
})

const metadataEnd = (): Promise<number | undefined> =>
  Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: node.bootstrap })
    const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
    const response = yield* client.send(DescribeQuorumApi, { topics })
    return response.topics[0]?.partitions[0]?.highWatermark
  }).pipe(Effect.scoped, Effect.runPromise)

/** A node stores every change in its metadata log or in a topic, so the ends of those logs show any change. */
async function state() {
  const topics = JSON.parse(await must("topic list --internal --json")).map(({ name }: { name: string }) => name)
  const digestOf = (path: string) =>
    statSync(path).isFile() ? createHash("sha256").update(readFileSync(path)).digest("hex") : ""
  return {
    metadataEnd: await metadataEnd(),
    topics: await must(`topic describe ${topics.join(" ")}`),
    files: globSync(`${files}/**`).map((path) => `${path} ${digestOf(path)}`),
    testBroker: [await must("testing fault list"), other.clock.elapsed]
  }
}

const DONE = String.raw`.*Dry run: nothing has changed\.\n$`
const SAME = /^Dry run: nothing would change\.\n$/
const will = (effect: string): RegExp => new RegExp(effect + DONE, "s")

/** Each dry run with its standard output. */
const PREVIEWS: ReadonlyArray<readonly [line: string, stdout: RegExp]> = [
  ["topic create a b -p 3", will("Topic a will be created with 3 partitions.*Topic b")],
  ["topic create orders --if-not-exists", SAME],
  ["topic create a --json", /"text":"Topic a will be created/],
  ["topic alter orders -p 2 --config retention.ms=1h", will("2 partitions")],
  ["topic delete orders --yes", will("deleted with up to 3 records")],
  ["topic delete-records orders --all", will("3 records")],
  ["produce orders --file @/lines", will("3 records will be written to orders")],
  ["produce ordres --file @/lines", will("3 records will be written to ordres")],
  ["consume orders --group billing", /^b\nc\n$/],
  ["consume orders --group new", /^a\nb\nc\n$/],
  ["consume orders --group workers --share", /^$/],
  ["group reset billing --to-latest", /orders +0 +1 +3\nNothing has changed. Replace --dry-run with --execute/],
  ["group delete billing", will("billing")],
  ["group delete-offsets billing --topic orders", will("will lose its offset 1")],
  ["schema register shop @/v2.avsc", will("next version of shop")],
  ["schema register new @/v2.avsc", will("next version of new")],
  ["schema register shop @/v1.avsc", SAME],
  ["schema delete shop --permanent --execute", will("shop")],
  ["schema compatibility shop --set NONE", will("NONE")],
  ["schema import --from REGISTRY", will("1 version of :.theirs:value will be copied")],
  ["apply @/state.yaml", /applied/],
  ["config alter topic orders --set retention.ms=1h", will("retention.ms")],
  ["user add carol", will("User carol will be created")],
  ["user add carol --data-dir @/stopped", will("password for user carol")],
  ["user passwd bob", will("new password")],
  ["user remove bob", will("bob")],
  ["acl add bob write --topic orders", will("bob")],
  ["acl remove bob", will("bob")],
  ["quota set --client-id app producer_byte_rate=2MB", will("will be raised")],
  ["quota delete --client-id app", will("app")],
  ["cert dev --dir @/certificates --client bob", will("ca.pem, broker.pem, bob.pem")],
  ["cluster add-node 2 --spread", will("Node 2 will be a member.*spread")],
  ["cluster transfer-leadership 1", SAME],
  ["cluster rebalance", SAME],
  ["cluster rebalance --spread", SAME],
  ["cluster rebalance -r 1", will("at least 1 replica")],
  ["cluster reassign orders --replicas 1", SAME],
  ["cluster finish-upgrade", SAME],
  ["cluster accept-clock", /does not doubt its clock/],
  ["cluster recover --data-dir @/stopped", /Nothing was changed/],
  ["archive verify @/archive", /is intact/],
  ["backup @/second", will("topics and the offsets of 2 groups will be backed up")],
  ["backup @/empty", will("will be backed up")],
  ["restore @/backup --topic orders=copy", will("orders as copy")],
  ["restore @/archive --topic orders=copy", will("orders as copy")],
  [
    "serve --restore-from @/archive --archive off --set authorizer.class.name= --data-dir @/restored",
    will("will be restored")
  ],
  ["mirror --from SOURCE --skip schemas", /theirs.*Nothing was written/s],
  ["doctor --write", will("temporary topic")],
  ["bench -p 2", will("produce workload will run for 12 s on a temporary topic with 2 partitions")],
  ["bench --topic orders", will("on topic orders")],
  ["salvage --data-dir @/stopped --to @/salvaged", will(String.raw`orders +1 +3\n.*Nothing is lost`)],
  [
    "directory delete conflicts/orders/0.1-2.3.log --data-dir @/stopped --yes",
    /Nothing was changed. Replace --dry-run/
  ],
  ["directory unlock --data-dir @/stopped", /Nothing was changed/],
  ["testing fault add Produce --disconnect", will("matching Produce requests")],
  ["testing fault fill-disk", will("disk will be full")],
  ["testing fault open 1", will("Fault 1 .* will be removed")],
  ["testing fault remove 1", will("Fault 1 .* will be removed")],
  ["testing fault clear", will("Fault 1 .* will be removed")],
  ["testing reset", will("will lose")],
  ["testing restart --crash", will("will crash")],
  ["testing advance 7d", will("advance by 7d")],
  ["testing disconnect", will("will be closed")],
  ["testing save", will("will be saved")]
]

/** Each of these fails as the real run does. */
const REJECTIONS: ReadonlyArray<readonly [line: string, reason: RegExp]> = [
  ["topic create orders", /already exists/],
  ["topic create a -r 2", /replication factor/i],
  ["produce orders --json --file @/far.jsonl", /has only 1 partition/],
  ["produce orders --json --file @/lines", /Line 1/],
  ["schema register shop @/incompatible.avsc", /is incompatible with subject shop/],
  ["schema register new @/invalid.avsc", /Invalid schema/],
  ["schema register frozen @/v1.avsc", /is in read-only mode/],
  ["schema register importing @/v1.avsc", /is in import mode/],
  ["user add bob", /already exists/],
  ["user add carol --new-password-file @/none", /Cannot read the password file/],
  ["user add carol --new-password-file @/none --data-dir @/stopped", /Cannot read the password file/],
  ["group redrive workers", /no dead-letter topic/],
  ["group discard workers --all", /no dead-letter topic/],
  ["transaction abort orders 0 1", /transaction/],
  ["cluster reassign orders --replicas 9", /would reject this change/],
  ["cluster remove-node 1", /node/],
  ["cluster transfer-leadership 7", /must be a voter \(1\)/],
  ["cluster reset-partition orders -p 0", /orders-0/],
  ["archive verify @/damaged", /the damage would be reported/],
  ["archive sync", /has no archive/],
  ["archive retire @/archive --timeline 0123456789abcdef", /the archive has only/],
  ["backup @/backup", /already holds a complete backup/],
  ["backup @/second --topic none", /Topic none does not exist/],
  ["mirror cutover --from SOURCE", /has no mirror/],
  ["bench -r 2", /replication factor/i],
  ["salvage --data-dir @/stopped --to @/backup", /is not empty/],
  ["directory accept-loss topics/none --data-dir @/stopped", /topics\/none/],
  ["directory set-aside topics/none --data-dir @/stopped", /topics\/none/],
  ["directory readmit --data-dir @/stopped", /is not marked as an outdated copy/],
  ["directory accept-clock --data-dir @/stopped", /no record of a clock jump/],
  ["directory rotate-key --data-dir @/stopped", /has no generated admin key/],
  ["testing fault add Produce", /exactly one action/],
  ["testing fault remove 9", /There is no fault 9/],
  ["testing advance soon", /must be a number of milliseconds/],
  ["testing evict billing", /billing/],
  ["topic create a.b a_b", /a_b collides with a.b/]
]

/** These need a running `cluster dev`. dev.test.ts has their dry runs. */
const isDevOrder = (name: string): boolean => name.startsWith("cluster dev ")

it("covers every command that changes something", () => {
  const covered = new Set([...PREVIEWS, ...REJECTIONS].map(([line]) => commandOf(line).path.join(" ")))
  const changing = [...commandsOf(ROOT)]
    .filter(([, { changes }]) => changes === "by-default" || changes === "with-execute")
    .map(([path]) => path.join(" "))
  expect(changing.filter((name) => !covered.has(name) && !isDevOrder(name))).toEqual([])
})

it("says what each command would do, and changes nothing", async () => {
  const before = await state()
  for (const [line, stdout] of PREVIEWS)
    expect.soft(await run(`${line} --dry-run`), line).toMatchObject({ code: 0, stdout: expect.stringMatching(stdout) })
  expect((await run("produce ordres --file @/lines --dry-run")).stderr).toContain(
    'Topic ordres does not exist, so it will be created with 1 partition. Did you mean "orders"?'
  )
  expect((await run("produce orders --file @/lines --dry-run")).stderr).toContain(
    "Only a write shows whether the broker accepts each record"
  )
  expect(await state()).toEqual(before)
})

it("rejects what the real run rejects, with its exit code, and changes nothing", async () => {
  const before = await state()
  const codes = new Map<string, number>()
  for (const [line, reason] of REJECTIONS) {
    const { code, stdout, stderr } = await run(`${line} --dry-run`)
    expect.soft([code > 0, stdout + stderr], line).toEqual([true, expect.stringMatching(reason)])
    codes.set(line, code)
  }
  expect(await state()).toEqual(before)
  for (const [line, code] of codes) {
    const real = commandOf(line).command.changes === "with-execute" ? `${line} --execute --yes` : line
    expect.soft(await run(real), real).toMatchObject({ code })
  }
})

it.each(["user add dave --new-password-file @/password", "consume orders --group billing", "cert dev --dir @/made"])(
  "the comparison notices %s",
  async (line) => {
    const before = await state()
    await must(line)
    expect(await state()).not.toEqual(before)
  }
)
