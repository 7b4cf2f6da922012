/**
 * ACLs with two users and a real client: allowed operations, the errors for denied ones, and a permission revoked
 * during a read.
 */

import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import kafkajs, { type AclOperationTypes as Operation, type AclResourceTypes as Resource } from "kafkajs"
import { afterAll, beforeAll, expect, it } from "vitest"
import { rejectionOf } from "../support/Reasons.ts"

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, Kafka, logLevel, ResourcePatternTypes } = kafkajs

let broker: EmbeddedBroker

const as = (username: string) =>
  new Kafka({
    brokers: [broker.bootstrap],
    clientId: username,
    logLevel: logLevel.NOTHING,
    sasl: { mechanism: "scram-sha-256", username, password: `${username}-secret` },
    retry: { retries: 0 }
  })

const allow = (user: string, resourceType: Resource, resourceName: string, operation: Operation) => ({
  resourceType,
  resourceName,
  resourcePatternType: ResourcePatternTypes.LITERAL,
  principal: `User:${user}`,
  host: "*",
  operation,
  permissionType: AclPermissionTypes.ALLOW
})

beforeAll(async () => {
  const users = ["root", "alice", "bob"].map((name) => [name, `${name}-secret`])
  broker = await startEmbedded({
    users: Object.fromEntries(users),
    config: { "authorizer.class.name": "standard", "super.users": "User:root" }
  })
})
afterAll(() => broker.close())

it("users can do only what their ACLs allow", async () => {
  const root = as("root").admin()
  await root.connect()
  await root.createTopics({ topics: [{ topic: "orders" }, { topic: "salaries" }] })
  const { TOPIC, GROUP } = AclResourceTypes
  const mayRead = allow("bob", TOPIC, "orders", AclOperationTypes.READ)
  await root.createAcls({
    acl: [
      allow("alice", TOPIC, "orders", AclOperationTypes.WRITE),
      mayRead,
      allow("bob", GROUP, "billing", AclOperationTypes.READ)
    ]
  })

  const writer = as("alice").producer({ idempotent: true, retry: { retries: 1 } })
  await writer.connect()
  await writer.send({ topic: "orders", messages: [{ value: "1" }] })
  await expect(writer.send({ topic: "salaries", messages: [{ value: "1" }] })).rejects.toThrow(
    "Topic authorization failed"
  )

  const bob = as("bob")
  const [reader, stranger] = [bob.consumer({ groupId: "billing" }), bob.consumer({ groupId: "others" })]
  await stranger.connect()
  await stranger.subscribe({ topic: "orders" })
  const rejected = new Promise((resolve) => stranger.on("consumer.crash", ({ payload }) => resolve(payload.error)))
  await stranger.run({ eachMessage: async () => {} })
  // The kafkajs message for a denied FindCoordinator request.
  expect(String(await rejected)).toContain("Failed to find group coordinator")

  await reader.connect()
  await reader.subscribe({ topic: "orders", fromBeginning: true })
  const crashed = new Promise((resolve) => reader.on("consumer.crash", ({ payload }) => resolve(payload.error)))
  const value = await new Promise((resolve) =>
    reader.run({ eachMessage: async ({ message }) => resolve(String(message.value)) })
  )
  expect(value).toBe("1")
  await root.deleteAcls({ filters: [mayRead] })
  expect(String(await crashed)).toContain("Topic authorization failed")

  const seen = bob.admin()
  await seen.connect()
  expect(await seen.listTopics()).toEqual([])
  expect(await rejectionOf(seen.createTopics({ topics: [{ topic: "mine" }] }))).toContain("TOPIC_AUTHORIZATION_FAILED")
  await Promise.all([seen, root, writer, reader, stranger].map((client) => client.disconnect()))
})
