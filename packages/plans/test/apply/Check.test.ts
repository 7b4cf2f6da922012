/** `apply --check` ends as the real run does. */
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, expect, test } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { directoryWith } from "./Files.ts"

const AUTHORIZER = { "authorizer.class.name": "standard" }
const ACL = { principal: "User:bob", operation: "read", resourceType: "topic", resourceName: "orders" } as const

let broker: Broker

beforeAll(async () => {
  const topics = [{ name: "orders", partitions: 2 }, "empty", "other"]
  broker = await startBroker({ config: { ...AUTHORIZER, "super.users": "User:ANONYMOUS" }, topics })
  await broker.produce("orders", { key: "a", value: "a" })
  await broker.adminClient.createAcls({ acls: [ACL] })
})
afterAll(() => broker.close())

/** Runs the check and then the real run. Neither may change anything if it fails. */
async function expectBoth(
  { bootstrap }: Pick<Broker, "bootstrap">,
  yaml: string,
  flags: string,
  code: number,
  text: string
) {
  const directory = directoryWith({ "kafka.yaml": yaml, CODEOWNERS: "* @org/kafka\n" })
  const apply = (...words: Array<string>) => commandLine("apply", ...words.filter(Boolean), "-b", bootstrap)
  const before = await apply("--export")
  for (const mode of ["--check", ""]) {
    const printed = await apply(directory, ...flags.split(" "), mode)
    expect([printed.code, printed.stdout + printed.stderr], mode).toEqual([code, expect.stringContaining(text)])
    if (mode === "--check" || code > 0) expect(await apply("--export")).toEqual(before)
  }
}

test.each([
  ["topics: { orders: { partitions: 1 } }", "", 2, "partitions cannot be removed"],
  ["topics: { orders: { configs: { retention.ms: 1d } } }", "", 1, "add --yes"],
  ["topics: { orders: { configs: { retention.bytes: 1MB } } }", "", 1, "add --yes"],
  ["topics: { orders: { configs: { cleanup.policy: compact } } }", "", 1, "add --yes"],
  ["topics: { orders: { configs: { segment.ms: soon } } }", "", 2, "segment.ms"],
  ["topics: { a.b: {}, a_b: {} }", "", 2, "Topic a_b collides with a.b"],
  ["topics: { orders: {}, empty: {} }", "--prune", 1, "delete topic other"],
  ["acls: []", "--prune-only acls", 1, "delete ACL (allow User:bob read on topic orders)"],
  ["users: { ann: { passwordEnv: NO_SUCH_PASSWORD } }", "", 2, "NO_SUCH_PASSWORD is empty or not set"],
  ["topics: { empty: { configs: { retention.ms: 1d } } }", "", 0, "configure topic empty"],
  ["topics: { orders: { partitions: 3 } }", "", 0, "grow topic orders"],
  ["topics: { orders: {}, empty: {} }", "--prune --yes", 0, "delete topic other"]
])("%s %s exits with %i", (yaml, flags, code, text) => expectBoth(broker, yaml, flags, code, text))

test("a check that fails prints its report, and a dry run of that change succeeds", async () => {
  const words = ["apply", directoryWith({ "a.yaml": "acls: []" }), "--prune", "--json", "-b", broker.bootstrap]
  const [check, dryRun] = [await commandLine(...words, "--check"), await commandLine(...words, "--dry-run")]
  expect([check.code, dryRun.code, check.stdout]).toEqual([1, 0, dryRun.stdout])
  expect(JSON.parse(check.stderr.trim().split("\n").at(-1)!).error.reason).toMatchObject({
    _tag: "confirmation-needed"
  })
})

// These need a rehearsal, which a test broker does not offer to its clients.
test("a cluster that deletes no topics rejects their pruning before any other change", async () => {
  await using keeper = await startEmbedded({ config: { "delete.topic.enable": false } })
  await expectBoth(keeper, "topics: { old: {} }", "", 0, "create topic old")
  await expectBoth(keeper, "topics: { new: {} }", "--prune --yes", 2, "TOPIC_DELETION_DISABLED")
})

test("pruning needs the permission to delete, which a grant on the cluster or the file itself can give", async () => {
  await using open = await startEmbedded({ config: { ...AUTHORIZER, "allow.everyone.if.no.acl.found": true } })
  await expectBoth(open, "topics: { a: {}, b: {}, c: {} }", "", 0, "create topic a")
  const grant = (resource: string, operations: string): string =>
    `{ principal: ANONYMOUS, ${resource}, operations: [${operations}] }`
  const cluster = grant("cluster: true", "alter, describe-configs, create")
  const reads = ["a", "b"].map((name) => grant(`topic: ${name}`, "describe, describe-configs"))
  const flags = "--prune-only topics --yes"
  await expectBoth(open, `acls: [${[cluster, ...reads].join()}]`, "--yes", 0, "create ACL")
  await expectBoth(
    open,
    "topics: { b: {}, c: {}, new: {} }",
    flags,
    2,
    "Cannot delete topic a. You may preview this change, but not make it."
  )
  await expectBoth(open, `topics: { b: {}, c: {} }\nacls: [${grant("topic: a", "delete")}]`, flags, 0, "delete topic a")
  await expectBoth(open, `acls: [${grant("cluster: true", "all")}]`, "--yes", 0, "create ACL")
  await expectBoth(open, "topics: { c: {} }", flags, 0, "delete topic b")
})
