/** Whatever a restricted user does successfully leaves no denial in the audit log of any node. */
import { isPermitted } from "@chronik-effect/client/admin/Permitted.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { PATIENCE_MS } from "../../support/cluster/DevCluster.ts"
import { AuditedCluster, SECRET } from "./AuditedCluster.ts"

const cluster = new AuditedCluster()

const GRANTS: Readonly<Record<string, ReadonlyArray<string>>> = {
  team: ["all --topic shop.* --group shop.* --subject shop.*"],
  // This user sees the names of groups that it may not describe.
  lead: ["all --topic shop.* --group shop.* --subject shop.*", "describe --cluster"],
  viewer: [
    "describe,describe-configs --cluster --topic * --group *",
    "describe --transactional-id *",
    "read --topic *"
  ],
  app: ["read,write --topic shop.*", "read --group shop.*", "write --transactional-id shop.*"]
}

beforeAll(async () => {
  await cluster.start()
  for (const [user, grants] of Object.entries(GRANTS)) {
    await cluster.run("root", `user add ${user} --new-password-file @secret`)
    for (const grant of grants) await cluster.run("root", `acl add ${user} ${grant} --yes`)
  }
  for (const team of ["shop", "hr"]) {
    await cluster.run("root", `produce ${team}.orders --file @records`)
    await cluster.run("root", `schema register ${team}.s @schema.avsc`)
    for (const group of ["shop.readers", "hr.readers"])
      await cluster.run("root", `consume ${team}.orders --group ${group}`)
  }
  await cluster.addDeadJob("shop.jobs", "shop.workers")
}, PATIENCE_MS)
afterAll(() => cluster.dispose())

const denials = async (): Promise<ReadonlyArray<string>> =>
  (await cluster.newLines()).filter((line) => /was denied|AUTHORIZATION_FAILED/.test(line))

async function expectQuiet(user: string, command: string): Promise<void> {
  await cluster.run(user, command.replaceAll("USER", user))
  expect(await denials()).toEqual([])
}

describe.each(["team", "lead", "viewer"])("%s reads", (user) => {
  it("apply --export", async () => {
    // The exit code says whether the user may read every section.
    expect((await cluster.attempt(user, "apply --export")).stdout).toContain("shop.orders")
    expect(await denials()).toEqual([])
  })

  it.each(["cluster status", "doctor"])("%s", async (command) => {
    // The exit code describes the cluster.
    expect((await cluster.attempt(user, command)).stdout).toContain(cluster.address("kafka"))
    expect(await denials()).toEqual([])
  })

  it.each([
    "topic list",
    "topic describe shop.orders shop.jobs",
    "config describe topic shop.orders",
    "config describe group shop.workers",
    "consume shop.orders",
    "group list",
    "group describe shop.readers",
    "group describe shop.workers",
    "group reset shop.readers --topic shop.orders --to-earliest",
    "transaction list",
    "transaction find-hanging"
  ])("%s", (command) => expectQuiet(user, command))

  const topic = "shop.orders"
  it.each<[string, object]>([
    ["Cluster", {}],
    ["Topics", { records: true, diskUsage: true }],
    ["Topic", { topic }],
    ["Topic", { topic: "shop.jobs" }],
    ["Records", { topic }],
    ["Groups", { lag: true }],
    ["Groups", { lag: true, topic }],
    ["Group", { group: "shop.readers" }],
    ["Group", { group: "shop.workers" }],
    ["Transactions", {}],
    ["HangingTransactions", {}],
    ["Subjects", { latest: true }],
    ["Subject", { subject: "shop.s" }],
    ["SchemaRegistry", {}]
  ])("%s %j", async (tag, input) => {
    expect(await cluster.call(user, tag, input)).toMatch(/^200/)
    expect(await denials()).toEqual([])
  })
})

it.each([
  "group jobs shop.workers",
  "acl list",
  "user list",
  "quota list",
  "schema list",
  "schema get shop.s",
  "metrics",
  "fibers"
])("viewer: %s", (command) => expectQuiet("viewer", command))

it.each([
  "produce shop.orders --file @records",
  "consume shop.orders --group shop.app",
  "consume shop.jobs --group shop.tasks --share",
  "topic list",
  "group describe shop.app"
])("app: %s", (command) => expectQuiet("app", command))

describe.each(["team", "lead", "viewer"])("%s backs up", (user) => {
  it.each(["backup @USER --topic shop.orders", "backup @USER-all"])("%s", (command) => expectQuiet(user, command))
})

describe.each(["team", "lead"])("%s changes", (user) => {
  it.each([
    "topic create shop.USER --partitions 1",
    "produce shop.USER --file @records",
    "produce shop.USER-new --file @records",
    "consume shop.USER --group shop.USER",
    "consume shop.USER-new --group shop.USER-share --share",
    "topic alter shop.USER --partitions 2 --yes",
    "topic alter shop.USER --config retention.ms=3600000 --yes",
    "config alter group shop.USER-share --set share.auto.offset.reset=earliest",
    "group reset shop.USER --to-earliest --execute",
    "group delete-offsets shop.readers --topic shop.orders --dry-run",
    "group reset shop.workers --topic shop.jobs --to-earliest",
    "group delete shop.workers --dry-run",
    "topic delete shop.jobs --dry-run",
    "topic delete-records shop.USER --all --yes",
    "group delete shop.USER --yes",
    "topic delete shop.USER --yes",
    "apply @shop.yaml"
  ])("%s", (command) => expectQuiet(user, command))
})

it("KafkaJS lists, produces, consumes and commits a transaction", async () => {
  const sasl = { mechanism: "scram-sha-256", username: "app", password: SECRET } as const
  const kafka = new Kafka({ brokers: [cluster.address("kafka")], sasl, logLevel: logLevel.NOTHING })
  const options = { idempotent: true, createPartitioner: Partitioners.DefaultPartitioner }
  const clients = [
    kafka.admin(),
    kafka.producer(options),
    kafka.producer({ ...options, transactionalId: "shop.js" }),
    kafka.consumer({ groupId: "shop.js", maxWaitTimeInMs: 100 })
  ] as const
  const [admin, producer, transactional, consumer] = clients
  const record = { topic: "shop.orders", messages: [{ value: "three" }] }
  try {
    await Promise.all(clients.map((client) => client.connect()))
    expect(await admin.listTopics()).not.toContain("hr.orders")
    await Promise.all([admin.listGroups(), admin.describeCluster(), admin.fetchOffsets({ groupId: "shop.readers" })])
    await producer.send(record)
    const transaction = await transactional.transaction()
    await transaction.send(record)
    await transaction.commit()
    await consumer.subscribe({ topics: [/orders/], fromBeginning: true })
    await new Promise((resolve, reject) => consumer.run({ eachMessage: async (one) => resolve(one) }).catch(reject))
    expect((await cluster.newLines()).filter((line) => !line.includes("User:root"))).toEqual([])
    await expect(admin.fetchTopicOffsets("hr.orders")).rejects.toThrow("Topic authorization failed")
    expect(new Set(await denials())).toEqual(new Set(["User:app was denied DESCRIBE on TOPIC hr.orders (Metadata)"]))
  } finally {
    await Promise.all(clients.map((client) => client.disconnect()))
  }
})

it.each([
  ["produce shop.orders --file @records", "IDEMPOTENT_WRITE on CLUSTER"],
  ["topic delete shop.orders --yes", "DELETE on TOPIC shop.orders"],
  ["group delete shop.readers --yes", "DELETE on GROUP shop.readers"],
  ["acl add viewer all --cluster --yes", "ALTER on CLUSTER"]
])("still logs the denial of %s", async (command, permission) => {
  expect((await cluster.attempt("viewer", command)).stderr).toContain("lacks the permission")
  expect((await denials()).join()).toContain(`User:viewer was denied ${permission}`)
})

// This test comes last, because the nodes stay down. It hangs if each answer waits for a controller.
it("a node without a quorum answers questions about permissions", async () => {
  await cluster.loseQuorum()
  const client = makeKafkaClient({ bootstrap: cluster.address("kafka"), login: { user: "team", password: SECRET } })
  const answers = Effect.flatMap(client, (one) => Effect.replicateEffect(isPermitted(one, Operation.ALTER), 1_000))
  expect(new Set(await Effect.runPromise(Effect.scoped(answers)))).toEqual(new Set([false]))
})
