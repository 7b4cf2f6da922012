/** Interrupts the layers and calls of the embedded broker and the test kit at random moments. @isolated */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as Chronik from "@chronik-effect/embedded/effect.ts"
import { TestBroker, TestCluster } from "@chronik-effect/testkit/runners/effect.ts"
import { Duration, Effect, Fiber, Layer, type Scope } from "effect"
import { afterAll, describe, expect, it } from "vitest"
import { callsOf, endlessTimers, interruptAfter, momentsOf, runWithoutLeftovers } from "./Trials.ts"

type Call = Effect.Effect<unknown, unknown, Scope.Scope>
type Cases<Kit> = Readonly<Record<string, (kit: Kit) => Call>>

const folder = mkdtempSync(join(tmpdir(), "chronik-interruption-"))
afterAll(() => rmSync(folder, { recursive: true }))
const newDirectory = (): string => mkdtempSync(join(folder, "saved-"))

const FOREVER = { timeout: Duration.infinity }
const gateOf = ({ faults }: TestBroker) => faults.on("Fetch").optional().hold()

const BROKER_CASES: Cases<TestBroker> = {
  produce: (kit) => kit.produce("orders", { value: "later" }),
  registerSchema: (kit) => kit.registerSchema("orders-value", '"string"'),
  restart: (kit) => kit.restart(),
  stop: (kit) => kit.stop(),
  start: (kit) => kit.start(),
  reset: (kit) => kit.reset(),
  snapshot: (kit) => kit.snapshot(),
  fork: (kit) => Effect.scoped(kit.fork()),
  save: (kit) => kit.save(newDirectory()),
  report: (kit) => kit.report(),
  adminClient: (kit) => kit.adminClient,
  waitForRequest: (kit) => kit.waitForRequest({ api: "Fetch" }, FOREVER),
  "clock.advance": (kit) => kit.clock.advance(Duration.seconds(1), FOREVER),
  "topic.records": (kit) => kit.topic("orders").records(),
  "topic.offsets": (kit) => kit.topic("orders").offsets(),
  "topic.waitForRecords": (kit) => kit.topic("orders").waitForRecords(9, FOREVER),
  "group.waitUntilReady": (kit) => kit.group("billing").waitUntilReady(FOREVER),
  "group.waitUntilCaughtUp": (kit) => kit.group("billing").waitUntilCaughtUp(FOREVER),
  "group.waitUntilRebalancing": (kit) => kit.group("billing").waitUntilRebalancing(FOREVER),
  "group.waitForDeliveries": (kit) => kit.group("billing").waitForDeliveries({ inFlight: 1 }, FOREVER),
  "group.redeliver": (kit) => kit.group("billing").redeliver(FOREVER),
  "group.evict": (kit) => kit.group("billing").evict(),
  "group.lag": (kit) => kit.group("billing").lag(),
  "group.deliveries": (kit) => kit.group("billing").deliveries(),
  "group.describe": (kit) => kit.group("billing").describe(),
  "gate.waitForHits": (kit) => Effect.flatMap(gateOf(kit), (gate) => gate.waitForHits(1, FOREVER)),
  "gate.waitUntilHeld": (kit) => Effect.flatMap(gateOf(kit), (gate) => gate.waitUntilHeld(FOREVER))
}

const CLUSTER_CASES: Cases<TestCluster> = {
  kill: (kit) => kit.kill(3, FOREVER),
  restart: (kit) => kit.restart(3, FOREVER),
  pause: (kit) => kit.pause(3, FOREVER),
  resume: (kit) => kit.resume(3, FOREVER),
  partition: (kit) => kit.partition(3, FOREVER),
  heal: (kit) => kit.heal(FOREVER),
  moveLeader: (kit) => kit.moveLeader("orders", 0, undefined, FOREVER),
  waitForLeader: (kit) => kit.waitForLeader("orders", 0, FOREVER),
  waitUntilHealthy: (kit) => kit.waitUntilHealthy(FOREVER)
}

const EMBEDDED_CASES: Cases<Chronik.Broker> = {
  adminClient: (broker) => broker.adminClient,
  flushTelemetry: (broker) => broker.flushTelemetry,
  failure: (broker) => broker.failure
}

/** These do all their work in the step in which they start. */
const SYNCHRONOUS: ReadonlyArray<string> = [
  ...["topic", "group", "requests", "clearRequests", "node", "leaderOf", "coordinatorOf", "controller"],
  ...["on", "fillDisk", "disconnectAll", "unused", "verify", "clear"].map((name) => `faults.${name}`),
  ...["remove", "release", "open"].map((name) => `gate.${name}`)
]

const OPTIONS = { topics: ["orders"], schemaRegistry: true }

const stateOf = Effect.fnUntraced(function* (kit: TestBroker) {
  const { subjects } = yield* (yield* kit.adminClient).subjects()
  const values = (yield* kit.topic("orders").records()).map(({ value }) => value)
  return { subjects, values, elapsed: kit.clock.elapsed }
})

describe.each(Object.entries(BROKER_CASES))("an interrupted %s of TestBroker", (name, callOf) => {
  it("ends its wait, and leaves nothing behind", async () => {
    const program = Effect.gen(function* () {
      const kit = yield* TestBroker
      for (const turns of momentsOf(name)) {
        yield* interruptAfter(turns, callOf(kit))
        // This takes its turn after a step that had begun.
        yield* kit.start()
        expect(yield* endlessTimers, `after ${turns} turns`).toEqual([])
      }
    })
    await runWithoutLeftovers(name, Effect.provide(program, TestBroker.layer(OPTIONS)))
  })

  it("changes nothing if it was waiting for a restart", async () => {
    const program = Effect.gen(function* () {
      const kit = yield* TestBroker
      yield* kit.produce("orders", { value: "earlier" })
      const before = yield* stateOf(kit)
      const restarting = yield* Effect.forkChild(kit.restart(), { startImmediately: true })
      yield* interruptAfter(0, callOf(kit))
      yield* Fiber.join(restarting)
      // These take their turns after the interrupted call.
      yield* Effect.all([kit.produce("orders", []), kit.snapshot()])
      expect(yield* stateOf(kit)).toEqual(before)
    })
    await runWithoutLeftovers(name, Effect.provide(program, TestBroker.layer(OPTIONS)))
  })
})

it.each(["up", "down"])("an interrupted call of TestCluster ends its wait, with a node %s", async (state) => {
  const program = Effect.gen(function* () {
    const kit = yield* TestCluster
    for (const [name, callOf] of Object.entries(CLUSTER_CASES)) {
      for (const turns of momentsOf(`${name} ${state}`, 2)) {
        if (state === "down") yield* kit.kill(2)
        yield* interruptAfter(turns, callOf(kit))
        expect(yield* endlessTimers, `${name} after ${turns} turns`).toEqual([])
        yield* kit.reset()
      }
    }
  })
  const layer = TestCluster.layer({ topics: ["orders"], waitTimeout: "1 minute" })
  await runWithoutLeftovers("the cluster", Effect.provide(program, layer))
})

it.each(Object.entries(EMBEDDED_CASES))("an interrupted %s of Broker leaves nothing behind", async (name, callOf) => {
  const program = Chronik.Broker.use((broker) =>
    Effect.forEach(momentsOf(name), (turns) => interruptAfter(turns, callOf(broker)))
  )
  await runWithoutLeftovers(name, Effect.provide(program, Chronik.layerMemory()))
})

it.each<[string, () => Layer.Layer<never, unknown>]>([
  ["Broker in memory", () => Chronik.layerMemory()],
  ["Broker on disk", () => Chronik.layer({ dataDir: join(folder, "data") })],
  ["TestBroker", () => TestBroker.layer()],
  ["TestCluster", () => TestCluster.layer()]
])("an interrupted layer of a %s leaves nothing behind", async (name, layerOf) => {
  for (const turns of momentsOf(name)) {
    await runWithoutLeftovers(`${turns} turns`, interruptAfter(turns, Layer.launch(layerOf())))
  }
})

it("every call has a case", async () => {
  const program = Effect.gen(function* () {
    const kit = yield* TestBroker
    const { clock, faults } = kit
    const parts = { clock, faults, topic: kit.topic("a"), group: kit.group("a"), gate: yield* gateOf(kit) }
    const ofBroker = [...callsOf(kit), ...Object.entries(parts).flatMap(([name, part]) => callsOf(part, `${name}.`))]
    const missing = [
      ...ofBroker.filter((name) => !(name in BROKER_CASES)),
      ...callsOf(yield* TestCluster).filter((name) => !(name in { ...BROKER_CASES, ...CLUSTER_CASES })),
      ...callsOf(yield* Chronik.Broker).filter((name) => !(name in EMBEDDED_CASES))
    ]
    // The types leave out `close`, because the scope calls it.
    expect(new Set(missing)).toEqual(new Set([...SYNCHRONOUS, "close"]))
  })
  await Effect.runPromise(Effect.provide(program, [TestBroker.layer(), TestCluster.layer(), Chronik.layerMemory()]))
})
