/** A change that enters a cluster at a follower leaves one line with its user. The permission matrix tries every call on one node. */

import { redriveLogOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest"
import { BrokerProcess, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { runCommand } from "../../support/CommandProcess.ts"
import { PATIENCE_MS } from "../../support/cluster/DevCluster.ts"
import { freePort } from "../../support/Ports.ts"
import { eventually } from "../../support/Until.ts"
import { AuditedCluster } from "./AuditedCluster.ts"

const cluster = new AuditedCluster()
beforeAll(() => cluster.start(), PATIENCE_MS)
afterAll(() => cluster.dispose())

/** Leaves out previews, and attempts that a client has repeated. */
const changes = async (): Promise<ReadonlyArray<string>> =>
  (await cluster.newLines()).filter((line) => !/(validated only|: [A-Z_]+)$/.test(line))

it("logs the files that the nodes read when they start", async () => {
  expect((await changes()).map((line) => line.replace(/^Node:\d/, "Node")).sort()).toEqual([
    "Node: AlterUserScramCredentials root (from the data directory): done",
    "Node: CreateTopics declared: done",
    "User:root: AlterUserScramCredentials nobody (SCRAM-SHA-256): done",
    "User:root: AlterUserScramCredentials nobody (SCRAM-SHA-512): done"
  ])
})

it.each<[string, ...Array<string>]>([
  ["topic create a --partitions 1", "CreateTopics a: done"],
  ["produce a --file @records"],
  ["topic alter a --config retention.ms=-1", "IncrementalAlterConfigs topic a (retention.ms): done"],
  ["group reset g --topic a --to-latest"],
  ["group reset g --topic a --to-latest --execute", "OffsetCommit group g, a: done"],
  ["group reset g --topic a --to-earliest --execute", "OffsetCommit group g, a: done"],
  ["group delete g --yes", "DeleteGroups g: done"],
  ["backup @backup --topic a"],
  ["topic delete-records a --all --yes", "DeleteRecords a: done"],
  ["topic delete a --dry-run"],
  ["topic delete a --yes", "DeleteTopics a: done"],
  [
    "restore @backup",
    "CreateTopics a: done",
    ...Array(2).fill("IncrementalAlterConfigs topic a (import.source): done")
  ],
  ["topic alter a --partitions 2 --yes", "CreatePartitions a: done"],
  ["cluster reassign declared --replicas 1,2 --yes", "AlterPartitionReassignments declared: done"],
  ["acl add x read --topic shop.* --yes", "CreateAcls ALLOW User:x from * READ on TOPIC shop. (PREFIXED): done"],
  ["acl remove x read --topic shop.* --yes", "DeleteAcls ALLOW User:x from * READ on TOPIC shop. (PREFIXED): done"],
  ["quota set --for-user x producer_byte_rate=10MB", "AlterClientQuotas user x: done"],
  ["apply @shop.yaml", "CreateTopics shop.applied: done"],
  ["schema register s @schema.avsc", "SchemaRegistry POST /subjects/s/versions: ok"],
  ["schema check s @schema.avsc"],
  ["archive sync", "admin.SyncArchive the archive: done"],
  ["cluster accept-clock"]
])("%s", async (command, ...lines) => {
  await cluster.run("root", command)
  expect((await changes()).map((line) => line.replace(/( [a-z]+\.[a-z.]+)+\)/, " ...)")).sort()).toEqual(
    lines.map((line) => `User:root: ${line}`)
  )
})

it.each([1, 2, 3])("logs the admin calls at node %i with their user, or with the node for its key", async (node) => {
  for (const user of ["root", undefined]) {
    const name = `${user}-${node}`
    const reset = { group: name, to: "earliest", topics: [{ topic: name }] }
    const calls: ReadonlyArray<[string, object, ...Array<string>]> = [
      ["CheckTopic", { topic: name }],
      ["CreateTopic", { topic: name, partitions: 1 }, `CreateTopics ${name}: done`],
      ["ResetGroup", reset, `OffsetCommit group ${name}, ${name}: done`],
      ["ResetGroup", reset, `OffsetCommit group ${name}, ${name}: done`],
      ["DeleteGroup", { group: name }, `DeleteGroups ${name}: done`],
      ["RegisterSchema", { subject: name, schema: '"int"' }, `SchemaRegistry POST /subjects/${name}/versions: ok`],
      ["AcceptClock", { dryRun: true }],
      ["AcceptClock", {}, "admin.AcceptClock this node's clock: unchanged"],
      ["FinishUpgrade", {}, "admin.FinishUpgrade the data format: unchanged"],
      ["ApplyPlan", { id: name, change: { call: "finishUpgrade" }, basis: {} }, "admin.ApplyPlan the data format: done"]
    ]
    for (const [tag, input, ...lines] of calls) {
      expect(await cluster.call(user, tag, input, node)).toMatch(/^200/)
      expect(await changes()).toEqual(lines.map((line) => `${user ? `User:${user}` : `Node:${node}`}: ${line}`))
    }
  }
})

it(
  "logs each redrive and discard, with and without a transaction",
  async () => {
    await cluster.run("root", "user add plain --new-password-file @secret")
    await cluster.run("root", "acl add plain all --topic * --group * --yes")
    const actions = [
      ["root", () => cluster.run("root", "group discard mail --all --yes")],
      ["root", () => cluster.call("root", "Discard", { group: "mail", all: true })],
      ["plain", () => cluster.run("plain", "group redrive mail")]
    ] as const
    for (const [user, action] of actions) {
      await cluster.addDeadJob("jobs", "mail")
      await changes()
      await action()
      const preparation = new RegExp(`^User:${user}: (CreateTopics|AlterShareGroupOffsets)`)
      expect((await changes()).filter((line) => !preparation.test(line))).toEqual([
        `User:${user}: Produce ${redriveLogOf("mail")} (redrive or discard of dead jobs): written`
      ])
    }
  },
  PATIENCE_MS
)

it("logs the node if the flag for the admin key overrides CHRONIK_USER", async () => {
  const words = cluster.words(`archive sync --admin ${cluster.address("admin")} --admin-key-file @secret`)
  expect(await runCommand(words, { env: { CHRONIK_USER: "nobody" } })).toMatchObject({ code: 0 })
  expect(await changes()).toEqual([`Node:${cluster.follower}: admin.SyncArchive the archive: done`])
})

it(
  "logs the restore of a whole cluster",
  async () => {
    await cluster.run("root", "archive sync")
    const flags = cluster.words(
      "--restore-from @archive --archive off --set authorizer.class.name= --set audit.log.enable=true --admin-port off"
    )
    const port = await freePort()
    const args = [...flags, "--listener", `clients=127.0.0.1:${port},protocol=PLAINTEXT`]
    const node = new BrokerProcess({ args, port, hasListeners: true, dataDir: temporaryDirectory() })
    onTestFinished(() => node.dispose())
    await node.start()
    await eventually("the audit line", () => /audit: Node:1 from \S+ Restore the point of .*: done/.test(node.output))
  },
  PATIENCE_MS
)
