/** The operations of the `user`, `acl`, `transaction` and `cluster` commands, performed through the admin client. */

import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Kafka, logLevel } from "kafkajs"
import { expect, it, onTestFinished } from "vitest"
import { DevCluster } from "../../../test/support/cluster/DevCluster.ts"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { createTopic, fetchOne } from "../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../test/support/raw/TransactionClient.ts"
import { type AclAsked, type AdminErrorTag, connectAdmin } from "../src/promises.ts"

const rejected = (call: Promise<unknown>, _tag: AdminErrorTag, words: string) =>
  expect(call).rejects.toMatchObject({ _tag, message: expect.stringContaining(words) })

it("grants and revokes a user's password and permissions", async () => {
  const config = { "authorizer.class.name": "standard" }
  await using broker = await startEmbedded({ adminPort: 0, users: { root: "secret" }, config })
  const admin = connectAdmin({ address: broker.admin })
  const seen = async () => {
    const sasl = { mechanism: "scram-sha-512", username: "alice", password: "hers" } as const
    const alice = new Kafka({ brokers: [broker.bootstrap], sasl, logLevel: logLevel.NOTHING }).admin()
    await alice.connect()
    return alice.listTopics().finally(() => alice.disconnect())
  }
  await admin.createTopic({ topic: "orders" })
  await admin.setPassword({ user: "alice", password: "hers" })
  expect(await admin.users()).toEqual([{ user: "alice", mechanisms: ["SCRAM-SHA-256", "SCRAM-SHA-512"] }])
  const allow: AclAsked = { principal: "User:alice", operation: "all", resourceType: "topic", resourceName: "orders" }
  const deny: AclAsked = { ...allow, permission: "deny", patternType: "prefixed", resourceName: "ord" }
  await admin.createAcls({ acls: [allow, deny] })
  expect(await seen()).toEqual([])
  expect(await admin.deleteAcls({ acls: [deny] })).toEqual([{ ...deny, host: "*" }])
  expect(await seen()).toEqual(["orders"])
  expect(await admin.acls()).toEqual([{ ...allow, permission: "allow", patternType: "literal", host: "*" }])
  expect(await admin.acls({ principal: "User:bob" })).toEqual([])
  await admin.deleteUser({ user: "alice" })
  await expect(seen()).rejects.toThrow("Authentication failed")
  await rejected(admin.deleteUser({ user: "alice" }), "NotFound", "no such user")
  await rejected(admin.setPassword({ user: "alice", password: "" }), "InvalidInput", "is empty")
  await rejected(admin.setPassword({ user: "alice ", password: "x" }), "InvalidInput", "not a valid user name")
  await rejected(admin.createAcls({ acls: [{ ...allow, principal: "alice" }] }), "InvalidInput", "alice")
})

it("shows transactions, and aborts only one that hangs", async () => {
  await using broker = await startEmbedded({
    adminPort: 0,
    config: { "transaction.partition.verification.enable": false }
  })
  const admin = connectAdmin({ address: broker.admin })
  const peer = await Peer.connect(broker.port)
  onTestFinished(() => void peer.end())
  const topic = await createTopic(peer, "booked")
  for (const producer of [new TransactionClient(peer, "silent", 1), new TransactionClient(peer, "teller", 2)]) {
    await producer.initialize()
    await producer.send(topic, "a record")
  }
  expect(await admin.transactions({ limit: 1 })).toMatchObject({ transactions: [{ state: "Empty" }], leftOut: 1 })
  expect(await admin.transaction({ transactionalId: "teller" })).toMatchObject({
    state: "Ongoing",
    topics: [{ topic: "booked", partitions: [0] }]
  })
  expect(await admin.hangingTransactions()).toEqual([])
  const hanging = await admin.hangingTransactions({ olderThanMs: 0 })
  const place = { topic: "booked", partition: 0, offset: 0 }
  expect(hanging).toMatchObject([place])
  await rejected(admin.abortTransaction({ ...place, offset: 1 }), "InvalidInput", "is not hanging")
  await admin.abortTransaction(hanging[0]!)
  expect(await fetchOne(peer, topic, { isolationLevel: 1 })).toMatchObject({ lastStableOffset: 1 })
  await rejected(admin.abortTransaction(place), "NotFound", "No open transaction")
  await rejected(admin.abortTransaction({ ...place, topic: "none" }), "NotFound", "none")
  await rejected(admin.transaction({ transactionalId: "nobody" }), "NotFound", "nobody")
})

it("changes a cluster's controller, replicas and members", { timeout: 120_000 }, async () => {
  const cluster = await DevCluster.start({ nodes: 3 })
  onTestFinished(() => cluster.dispose())
  const admin = connectAdmin({ address: `127.0.0.1:${cluster.port + 2_000}` })
  const soon = <A>(look: () => Promise<A>) => expect.poll(look, { timeout: 30_000 })
  const node = (await admin.quorum()).leader === 1 ? 2 : 1
  // Another voter may win the election, so the request is repeated.
  await soon(() => admin.transferLeadership({ node }).then(() => admin.quorum())).toMatchObject({ leader: node })
  await rejected(admin.transferLeadership({ node: 9 }), "InvalidInput", "9")
  const topic = "orders"
  await admin.createTopic({ topic, partitions: 1, replicationFactor: 1 })
  await rejected(admin.setReplicationFactor({ topic, replicationFactor: 4 }), "InvalidInput", "cannot have 4")
  await rejected(admin.setReplicationFactor({ topic, replicationFactor: 0 }), "InvalidInput", "cannot have 0")
  expect(await admin.setReplicationFactor({ topic, replicationFactor: 3 })).toEqual({ moves: 1, refused: [] })
  await soon(async () => (await admin.topic({ topic })).partitions[0]!.inSync).toHaveLength(3)
  expect(await admin.spreadReplicas()).toMatchObject({ refused: [] })
  await admin.addNode({ node: 3, observer: true })
  await soon(() => admin.quorum()).toMatchObject({ observers: [3] })
  await rejected(admin.removeNode({ node: 3 }), "InvalidInput", "fewerReplicas")
  await admin.removeNode({ node: 3, fewerReplicas: true })
  await soon(async () => (await admin.cluster()).nodes).toHaveLength(2)
})
