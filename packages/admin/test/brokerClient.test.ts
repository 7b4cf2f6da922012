/** A test's admin client reaches only the test's broker. */
import { format } from "node:util"
import { layerMemory } from "@chronik-effect/embedded/effect.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { TestBroker, TestCluster } from "@chronik-effect/testkit/runners/effect.ts"
import { Effect, Layer } from "effect"
import { expect, it, onTestFinished, vi } from "vitest"
import { AdminClient } from "../src/index.ts"
import { type AdminApi, connectAdmin } from "../src/promises.ts"

const topicsOf = async (admin: AdminApi) =>
  (await admin.topics()).topics.filter(({ internal }) => !internal).map(({ topic }) => topic)

/** Starts a broker that stands in for the developer's own, which clients without an address would reach. */
async function defaultBroker() {
  const broker = await startBroker({ adminPort: 0 })
  vi.stubEnv("CHRONIK_ADMIN", broker.admin)
  onTestFinished(() => vi.unstubAllEnvs() && broker.close())
  return broker
}

it("works without an admin port, also if clients must authenticate", async () => {
  const other = await defaultBroker()
  await using broker = await startBroker({ users: { alice: "secret" } })
  const { adminClient } = broker
  expect(broker.admin).toBeUndefined()
  await adminClient.createTopic({ topic: "orders" })
  await adminClient.produce({ topic: "orders", records: [{ value: "a" }] })
  const values: Array<string | null> = []
  for await (const { value } of adminClient.records({ topic: "orders" })) values.push(value)
  expect(values).toEqual(["a"])
  await expect(adminClient.topic({ topic: "nobody" })).rejects.toMatchObject({ _tag: "NotFound" })
  expect((await Effect.runPromise(AdminClient.forBroker(broker).topic({ topic: "orders" }))).topic).toBe("orders")
  expect(await topicsOf(other.adminClient)).toEqual([])
})

it("fails once its broker has stopped, even if another broker has taken over the ports", async () => {
  const broker = await startBroker({ adminPort: 0 })
  await broker.adminClient.createTopic({ topic: "orders" })
  await broker.adminClient.produce({ topic: "orders", records: [{ value: "a" }] })
  const records = broker.adminClient
    .records({ topic: "orders", from: "earliest", follow: true })
    [Symbol.asyncIterator]()
  await records.next()
  const waiting = records.next().catch((error: unknown) => error)
  await broker.close()
  expect(await waiting).toMatchObject({ _tag: "Unreachable" })
  await using _ = await startBroker({ port: broker.port, adminPort: Number(broker.admin!.split(":")[1]) })
  await expect(broker.adminClient.status()).rejects.toMatchObject({
    _tag: "Unreachable",
    message: `The broker at ${broker.bootstrap} has stopped.`
  })
})

it("can be awaited, printed and serialized like any object", async () => {
  await using broker = await startBroker()
  expect(await Promise.resolve(broker.adminClient)).toBe(broker.adminClient)
  expect(JSON.parse(JSON.stringify(broker))).toMatchObject({ adminClient: {} })
  expect(format(broker)).toContain("adminClient")
})

it("an undefined address selects the default address, unless it may be that of a test's broker", async () => {
  // Forget the brokers of earlier tests.
  Reflect.deleteProperty(globalThis, Symbol.for("chronik-effect/admin/BrokerWithoutPort"))
  const other = await defaultBroker()
  expect((await connectAdmin({ address: undefined }).status()).nodes[0]!.kafka).toBe(other.bootstrap)
  await using broker = await startBroker()
  await expect(connectAdmin({ address: broker.admin }).createTopic({ topic: "orders" })).rejects.toMatchObject({
    _tag: "InvalidInput",
    message: expect.stringContaining("broker.adminClient")
  })
  expect(await topicsOf(other.adminClient)).toEqual([])
  expect((await connectAdmin().status()).nodes[0]!.kafka).toBe(other.bootstrap)
})

const createOrders = (layer: Layer.Layer<AdminClient, unknown>) =>
  Effect.runPromise(
    Effect.provide(
      AdminClient.use((admin) => admin.createTopic({ topic: "orders" })),
      layer
    )
  )

it.each<[string, Layer.Layer<AdminClient, unknown>]>([
  ["a provided Broker", Layer.provide(AdminClient.layer(), layerMemory())],
  ["a merged Broker", Layer.merge(AdminClient.layer({ timeoutMs: 60_000 }), layerMemory())],
  ["a TestBroker", Layer.provide(AdminClient.layer({ address: undefined }), TestBroker.layer())],
  ["a TestCluster", Layer.provide(AdminClient.layer(), TestCluster.layer())]
])("AdminClient.layer() uses %s, and says that it ignores CHRONIK_ADMIN", async (_, layer) => {
  const other = await defaultBroker()
  using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
  await createOrders(layer)
  expect(await topicsOf(other.adminClient)).toEqual([])
  expect(warn.mock.calls).toEqual([[expect.stringContaining("and not CHRONIK_ADMIN")]])
})

it("AdminClient.layer() warns once, and only if CHRONIK_ADMIN names another node", async () => {
  using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
  onTestFinished(() => void vi.unstubAllEnvs())
  const warnings = Effect.gen(function* () {
    const [admin, broker] = [yield* AdminClient, yield* TestBroker]
    return yield* Effect.forEach([undefined, broker.admin, "node.invalid:1", "node.invalid:1"], (variable) => {
      vi.stubEnv("CHRONIK_ADMIN", variable)
      return Effect.map(admin.status(), () => warn.mock.calls.length)
    })
  })
  const layer = Layer.provideMerge(AdminClient.layer(), TestBroker.layer({ adminPort: 0 }))
  expect(await Effect.runPromise(Effect.provide(warnings, layer))).toEqual([0, 0, 1, 1])
})

it("AdminClient.layer() obeys an address and a login, and guesses no broker", async () => {
  const other = await defaultBroker()
  const both = Layer.provide(AdminClient.layer(), [layerMemory(), TestBroker.layer()])
  await expect(createOrders(both)).rejects.toThrow("more than one embedded broker")
  const login = AdminClient.layer({ user: "alice", password: "wrong" })
  await expect(createOrders(Layer.provide(login, layerMemory()))).rejects.toThrow("has no admin port")
  const secured = TestBroker.layer({ adminPort: 0, users: { alice: "secret" } })
  await expect(createOrders(Layer.provide(login, secured))).rejects.toMatchObject({ _tag: "Unauthorized" })
  await createOrders(Layer.provide(AdminClient.layer({ address: other.admin }), layerMemory()))
  expect(await topicsOf(other.adminClient)).toEqual(["orders"])
})
