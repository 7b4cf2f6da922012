/** A command that concludes something from a filtered list says so, succeeds, and leaves no denial in the audit log. */

import { readFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { MANIFEST } from "@chronik-effect/transfer/backup/Manifest.ts"
import { openState } from "@chronik-effect/transfer/mirror/state/State.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { expect, it, onTestFinished, vi } from "vitest"
import { SELECTION_KEY } from "../../../packages/cli/src/commands/mirror/MirrorSelection.ts"
import { fileWith } from "../../../packages/plans/test/apply/Files.ts"
import { commandLine } from "../../support/CommandLine.ts"
import { startSite, TEAM } from "./Site.ts"

const [topic, group] = ["shop.orders", "shop.app"]
const HIDDEN = "ACLs can hide"

/** The team `hr` has a topic, and a group that has not read the shop's records. */
async function startShop(grants: ReadonlyArray<string>) {
  const site = await startSite(grants)
  const root = site.broker.adminClient
  for (const name of [topic, "hr.pay"]) await root.createTopic({ topic: name, partitions: 1 })
  await root.produce({ topic, records: ["a", "b"].map((value) => ({ value, createTimeMs: Date.now() - 86_400_000 })) })
  await root.resetGroup({ group: "hr.billing", to: "earliest", topics: [{ topic }] })
  await root.resetGroup({ group, to: "latest", topics: [{ topic }, { topic: "hr.pay" }] })
  await root.resetGroup({ group: "shop.workers", to: "latest", topics: [{ topic }], share: true })
  return { ...site, root, shop: connectAdmin({ address: site.broker.admin!, user: "shop", password: "secret" }) }
}

it.each([[TEAM], [[...TEAM, "describe --cluster"]], [["read,delete --topic shop.* --group shop.*"]]])(
  "plans with %j",
  async (grants) => {
    const { root, shop, denials } = await startShop(grants)
    for (const [change, list] of [
      [{ call: "deleteTopic", topic }, "groups"],
      [{ call: "deleteRecords", topic, partition: 0, offset: 1 }, "groups"],
      [{ call: "deleteGroup", group }, "topics"],
      [{ call: "deleteGroup", group: "shop.workers" }, "topics"],
      [{ call: "resetGroup", group, to: "latest" }, "topics"]
    ] as const) {
      const plan = await shop.plan(change)
      expect(plan.unknowns.join(), change.call).toContain(`${HIDDEN} ${list}`)
      expect(plan.warnings, change.call).toEqual([])
      expect(JSON.stringify(plan)).not.toContain("hr.")
      expect((await root.plan(change)).unknowns).toEqual([])
    }
    expect((await shop.plan({ call: "resetGroup", group, to: "latest", topics: [{ topic }] })).unknowns).toEqual([])
    await shop.applyPlan(await shop.plan({ call: "deleteGroup", group }))
    expect(await denials()).toEqual([])
  }
)

it("a reset does not copy the offsets of a group that its caller may not describe", async () => {
  const { shop } = await startShop(TEAM)
  const request = { group, to: { copyFrom: "hr.billing" } }
  const denial = { _tag: "Forbidden", message: expect.stringContaining("hr.billing") }
  await expect(shop.resetGroup({ ...request, dryRun: true })).rejects.toMatchObject(denial)
  await expect(shop.plan({ ...request, call: "resetGroup" })).rejects.toMatchObject(denial)
})

it("plans of an operator who may change the cluster, but does not see all topics", async () => {
  const { shop, run, denials } = await startShop(["alter --cluster", "describe --topic shop.*"])
  expect((await shop.plan({ call: "spreadReplicas" })).unknowns.join()).toContain(`replicas of all topics. ${HIDDEN}`)
  expect(await run("shop", "acl add other read --topic a --dry-run")).toContain('"describe-configs" on the cluster')
  await run("root", "acl add shop alter-configs --cluster")
  const plan = await shop.plan({ call: "alterConfigs", kind: "broker", name: "", set: { "log.retention.ms": "1h" } })
  expect(plan.unknowns.join()).toContain(`inherit the change. ${HIDDEN}`)
  expect(await denials()).toEqual([])
})

it("a plan that needs less than its change names what the change lacks", async () => {
  const { root, shop, run, denials } = await startShop([])
  await run("root", "schema register s", fileWith('"int"'))
  const lacked = async (change: Parameters<typeof shop.plan>[0]) =>
    (await shop.plan(change)).findings
      ?.flatMap(({ reason, message }) => (reason._tag === "not-permitted" ? message : []))
      .join()
  await run("root", "acl add shop describe --subject s")
  expect(await lacked({ call: "deleteSubject", subject: "s" })).toContain('"delete" on the subject "s"')
  await run("root", "acl add shop delete --subject s")
  expect(await lacked({ call: "deleteSubject", subject: "s" })).toBe("")
  await run("root", "acl add shop read,describe-configs --topic * --group *")
  await root.createTopic({ topic: "dlq.shop" })
  expect(await lacked({ call: "discard", group: "shop.workers", all: true, deadLetter: "dlq.shop" })).toContain(
    '"write" on the topic'
  )
  expect(await denials()).toEqual([])
})

it("apply", async () => {
  const { broker, run, denials } = await startShop([...TEAM, "read --topic shared"])
  const login = ["-b", broker.bootstrap, "--user", "shop", "--password-file", fileWith("secret")]
  expect(await commandLine("apply", "--export", ...login)).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/The export has no acls.*The export may lack topics/s)
  })
  expect(await run("root", "apply --export")).not.toContain(HIDDEN)
  await run("root", "topic create shared")
  const file = fileWith(`topics:\n  ${topic}:\n    partitions: 1\n    configs:\n      retention.ms: 30d\n`)
  for (const line of ["apply --check", "apply --prune --dry-run", "apply"]) {
    expect(await run("shop", line, file)).toContain(`${HIDDEN} topics`)
  }
  expect(await run("root", "apply --check", file)).not.toContain(HIDDEN)
  expect(await denials()).toEqual([])
})

it("backup and restore, with the documented permissions", async () => {
  const { root, run, denials } = await startShop([
    "read,describe-configs --topic shop.*",
    "describe,describe-configs --group shop.*"
  ])
  const directory = join(dirname(fileWith("")), "backup")
  expect(await run("root", "backup --dry-run", directory)).not.toContain(HIDDEN)
  expect(await run("shop", `backup --dry-run --topic ${topic}`, directory)).toContain("may lack their delayed jobs")
  expect(await run("shop", "backup", directory)).toMatch(/only the topics that.*only the offsets of the groups that/s)
  await root.deleteTopic({ topic })
  await run("root", "acl add shop create,write,alter-configs --topic shop.*")
  await run("root", "acl add shop read,alter-configs --group shop.*")
  expect(await run("shop", "restore", directory)).toMatch(/Restored/)
  expect(await denials()).toEqual([])
})

it.each([true, false])(
  "backup skips the groups that are listed but denied (the broker omits them: %s)",
  async (tells) => {
    const { root, run, denials } = await startShop([...TEAM, "describe --cluster"])
    await root.resetGroup({ group: "hr.workers", to: "latest", topics: [{ topic }], share: true })
    const { requestIn } = Connection.prototype
    // Apache Kafka ignores the tagged fields.
    const spy = vi.spyOn(Connection.prototype, "requestIn").mockImplementation(function (
      this: Connection,
      api,
      version,
      value,
      ...rest
    ) {
      return requestIn.call(
        this,
        api,
        version,
        Object.assign({}, value, !tells && { onlyDescribable: false, list: "" }),
        ...rest
      )
    })
    onTestFinished(() => spy.mockRestore())
    const directory = join(dirname(fileWith("")), "backup")
    expect(await run("shop", `backup --topic ${topic}`, directory)).toContain("only the offsets of the groups that")
    const manifest = readFileSync(join(directory, MANIFEST), "utf8")
    expect(manifest).toMatch(/shop\.app.*shop\.workers/s)
    expect(manifest).not.toContain("hr.")
    if (tells) expect(await denials()).toEqual([])
  }
)

it("a plan sends no request about a denied group", async () => {
  const { run } = await startShop([...TEAM, "describe --cluster"])
  const spy = vi.spyOn(Connection.prototype, "requestIn")
  onTestFinished(() => spy.mockRestore())
  await run("shop", `topic delete ${topic} --dry-run`)
  const requests = JSON.stringify(spy.mock.calls.map(([, , request]) => request))
  expect(requests).toContain(group)
  expect(requests).not.toContain("hr.billing")
})

it.each([
  ["topic", "topics"],
  ["group", "groups"],
  ["transaction", "transactional IDs"]
])("an empty %s list", async (noun, entries) => {
  const { run, denials } = await startSite(TEAM)
  expect(await run("shop", `${noun} list`)).toContain(`There are no ${entries} that you may see.`)
  expect(await run("root", `${noun} list`)).not.toContain("that you may see")
  expect(await denials()).toEqual([])
})

it("a copy of a group says that it may lack the offsets of hidden topics", async () => {
  const { run } = await startShop(TEAM)
  const line = `group reset shop.copy --copy-from ${group}`
  expect(await run("shop", `${line} --execute`)).toContain(`group ${group} has offsets in other topics. ${HIDDEN}`)
  expect(await run("root", line)).not.toContain(HIDDEN)
})

it("transaction find-hanging", async () => {
  const { run } = await startShop(TEAM)
  expect(await run("shop", "transaction find-hanging")).toContain(HIDDEN)
  expect(await run("root", "transaction find-hanging")).not.toContain(HIDDEN)
})

it("the mirror's plan and cutover", async () => {
  const source = await startShop(["read,describe-configs --topic shop.*", "describe,describe-configs --group shop.*"])
  const target = await startSite([...TEAM, "all --topic _mirror*", "alter,alter-configs --cluster"])
  await target.run("root", "topic create other")
  await target.broker.adminClient.resetGroup({ group: "other", to: "latest", topics: [{ topic: "other" }] })
  const mirror = (user: string, line: string) =>
    target.run(
      user,
      line,
      "--from",
      source.broker.bootstrap,
      "--from-user",
      user,
      "--from-password-file",
      source.password
    )
  const topics = `${HIDDEN} topics from the source's user`
  expect(await mirror("root", "mirror --dry-run")).not.toContain(HIDDEN)
  expect(await mirror("shop", `mirror --dry-run --json --topic ${topic}`)).not.toContain(topics)
  expect(await mirror("shop", "mirror --dry-run --json")).toContain(topics)
  const { clusterId } = await source.root.status()
  const selection = { topic: [], "skip-topic": [], "skip-group": [] }
  await target.as("root", (client) =>
    Effect.scoped(
      Effect.flatMap(
        openState(client, clusterId, () => {}),
        (state) => state.set([[SELECTION_KEY, selection]])
      )
    )
  )
  const report = await mirror("shop", "mirror cutover --idle 0 --json")
  expect(report).toContain('"source-may-hide-topics"')
  expect(report).toContain('"groups-hidden"')
  expect(report).not.toContain("hr.")
  expect(await source.denials()).toEqual([])
})

it("the mirror's plan names the ACLs that may affect topics which the target hides", async () => {
  const source = await startShop(TEAM)
  const target = await startSite(["all --topic shop* --topic _mirror* --group * --cluster"])
  const line = `mirror --dry-run --json --topic ${topic} --from ${source.broker.bootstrap} --from-user root`
  const plan = (user: string) => target.run(user, line, "--from-password-file", source.password)
  expect(await plan("shop")).toMatch(/topics that the target hides from you: [^"]*User:shop/)
  expect(await plan("root")).not.toContain("hides from you")
})

it("transaction abort cannot tell whether a transaction with a hidden id hangs", async () => {
  const { broker, run } = await startShop(["read --topic *"])
  const sasl = { mechanism: "plain", username: "root", password: "secret" } as const
  const kafka = new Kafka({ brokers: [broker.bootstrap], sasl, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: "hr.pay", transactionTimeout: 600_000 })
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  await (await producer.transaction()).send({ topic, messages: [{ value: "c" }] })
  const preview = () => run("shop", `transaction abort ${topic} 0 2 --dry-run`)
  expect(await preview()).toContain(`whether the transaction is hanging. ${HIDDEN} transactions`)
  await run("root", "acl add shop describe --transactional-id hr.pay")
  expect(await preview()).toContain("is not hanging")
  expect(await preview()).not.toContain(HIDDEN)
})

it("acl add says so if its check of the job queues fails", async () => {
  const { broker, run } = await startSite([])
  using _fault = broker.faults.on("DescribeAcls").times(1).error("UNKNOWN_SERVER_ERROR")
  expect(await run("root", "acl add shop work --topic jobs")).toMatch(/not checked in full.*UNKNOWN_SERVER_ERROR/)
})
