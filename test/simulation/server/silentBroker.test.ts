/** The queue's producer, share consumer and mover, and the calls of commands, while a fault lasts. No request times out. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { transferController } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { createTopic, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { partitionFor, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ensureWaitTopic } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { type Delivery, makeShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { toGroup, toTransaction } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { type Connect, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { Arrivals } from "@chronik-effect/queue/mover/Arrivals.ts"
import { runMover } from "@chronik-effect/queue/mover/Mover.ts"
import { Scheduler } from "@chronik-effect/queue/worker/Scheduler.ts"
import { Deferred, Effect, type Scope } from "effect"
import { expect, it } from "vitest"
import { listOffset } from "../../support/Offsets.ts"
import { addressOf } from "./SimTcpNetwork.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"

const TOPIC = "jobs"
/** Node N leads partition N - 1, and node 1 comes first in the client's list. */
const ASSIGNMENTS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2]
]
const SEND_EVERY_MS = 250
const FAULT_MS = 25_000
const SETTING = {
  name: "a lasting fault",
  nodes: 3,
  sets: ["clockDrift=0", "nodeHeartbeatMs=500", "nodeSessionMs=2000", "uncleanElections=false"],
  broker: { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" }
}

type Kind = "sent" | "run"

/** A process that sends to every partition, and has a worker with one slot. A lane is a partition, or "delayed". */
class Application {
  readonly errors: Array<string> = []
  /** The host of each connection. */
  readonly connections: Array<string> = []
  readonly deliveries: Array<{ readonly job: string; readonly count: number }> = []
  readonly machine: number
  readonly #times = new Map<string, Array<number>>()
  readonly #scene: Scene

  constructor(scene: Scene) {
    this.#scene = scene
    const process = scene.cluster.makeClient()
    this.machine = process.process.machine
    const connect: Connect = (options, handlers) => {
      this.connections.push(options.host)
      return connectSocket(options, handlers)
    }
    const client = makeKafkaClient({ bootstrap: scene.cluster.bootstrap, timeoutMs: 3_600_000, connect })
    const run = Effect.flatMap(client, (one) => Effect.all([this.#send(one), this.#work(one)], { concurrency: 2 }))
    process.run(run, (exit) => scene.must(`the application keeps running: ${exit}`, false))
  }

  /** Returns the longest time without an event since `sinceMs`, in seconds. */
  pause(kind: Kind, lane: number | "delayed", sinceMs: number): number {
    const own = this.#times.get(`${kind} ${lane}`) ?? []
    const times = [sinceMs, ...own.filter((atMs) => atMs > sinceMs), this.#scene.kernel.nowMs()]
    return Math.max(...times.slice(1).map((atMs, index) => atMs - times[index]!)) / 1_000
  }

  #note(kind: Kind, lane: number | string): void {
    const key = `${kind} ${lane}`
    this.#times.set(key, [...(this.#times.get(key) ?? []), this.#scene.kernel.nowMs()])
  }

  readonly #onError = ({ message }: Error): void => void this.errors.push(message)

  #send(client: KafkaClient): Effect.Effect<unknown, unknown, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const scope = yield* Effect.scope
      const producer = new BatchingProducer(client, scope, { jobs: true })
      const mover = { client, producer, arrivals: new Arrivals(client, scope), destination: TOPIC }
      yield* Effect.forkScoped(runMover({ ...mover, onError: this.#onError }, Deferred.makeUnsafe()))
      for (let turn = 0; ; turn++) {
        const jobOf = (lane: number | string) => ({ key: null, value: utf8Bytes(`${lane} ${turn}`), headers: [] })
        for (const partition of ASSIGNMENTS.keys()) {
          const sent = producer.send(TOPIC, jobOf(partition), { partition })
          yield* Effect.forkScoped(Effect.map(sent, () => this.#note("sent", partition)))
        }
        const delayed = withWait(jobOf("delayed"), { delayMs: 1, sinceMs: 0 })
        if (turn % 4 === 0)
          yield* Effect.forkScoped(producer.send(waitTopicOf(TOPIC), delayed, { partition: partitionFor(1) }))
        yield* Effect.sleep(SEND_EVERY_MS)
      }
    })
  }

  /** The scheduler asserts that no more jobs run than there are slots. */
  #work(client: KafkaClient): Effect.Effect<unknown, unknown, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const limits = { concurrency: 1, deliveryLimit: 5, heldJobsMax: 10, heldBytesMax: 0 }
      const scheduler = new Scheduler<Delivery>({ ...limits, isPulled: false, readsAhead: false })
      const options = { group: TOPIC, topic: TOPIC, takesSurplus: true, onError: this.#onError }
      const consumer = yield* makeShareConsumer(client, options)
      const fork = Effect.runForkWith(yield* Effect.context())
      const advance = (): void => {
        const { request, start } = scheduler.advance()
        consumer.request(request)
        for (const delivery of start) {
          const job = Buffer.from(delivery.record.value!).toString()
          this.deliveries.push({ job, count: delivery.deliveryCount })
          this.#note("run", job.split(" ")[0]!)
          const confirmed = delivery.acknowledge("accept", undefined, () => {
            scheduler.unconfirmed(delivery, 0)
            advance()
          })
          fork(
            Effect.map(Effect.result(Effect.delay(confirmed, 1)), () => {
              scheduler.ended(delivery)
              advance()
            })
          )
        }
      }
      for (advance(); ; advance()) for (const delivery of yield* consumer.take) scheduler.arrived(delivery)
    })
  }
}

function prepare(scene: Scene): void {
  const earliest = [{ _tag: "Set", name: "share.auto.offset.reset", value: "earliest" }] as const
  scene.ask("the topics", (kafka) =>
    Effect.all([
      createTopic(kafka, { name: TOPIC, assignments: ASSIGNMENTS }),
      ensureWaitTopic(kafka, TOPIC),
      alterConfigs(kafka, { kind: "group", name: TOPIC }, earliest),
      kafka.at(toGroup(TOPIC), Effect.succeed),
      kafka.at(toTransaction(TOPIC), Effect.succeed)
    ])
  )
}

/** One call of `Scene.pass` has a limit of events. */
function pass(scene: Scene, ms: number): void {
  for (let passed = 0; passed < ms; passed += 1_000) scene.pass(1_000)
}

function withApplication(play: (scene: Scene, application: Application, coordinator: number) => void): void {
  playScene({
    ...SETTING,
    play: (scene) => {
      prepare(scene)
      const application = new Application(scene)
      pass(scene, 8_000)
      play(scene, application, scene.leaderOf("__consumer_offsets"))
    }
  })
}

const othersThan = (node: number): Array<number> => [...ASSIGNMENTS.keys()].filter((one) => one !== node - 1)

const FAULTS: Readonly<Record<string, (scene: Scene, node: number) => void>> = {
  frozen: (scene, node) => scene.cluster.node(node).process!.pause(),
  unreachable: (scene, node) => scene.part(node, [...scene.othersThan(node), 101, 102, 103, 104, 105]),
  "cut from its peers": (scene, node) => scene.part(node, scene.othersThan(node)),
  "on a full disk": ({ cluster }, node) => cluster.disk(node).fill(cluster.node(node).disk),
  "on a stalled disk": ({ cluster }, node) => cluster.disk(node).stall()
}
/** Node 1 is also the coordinator. */
const CASES = [...Object.keys(FAULTS).map((fault) => [1, fault] as const), [2, "frozen"], [3, "unreachable"]] as const

it.each(CASES)("the queue continues while node %i is %s", (node, fault) =>
  withApplication((scene, application) => {
    const sinceMs = scene.kernel.nowMs()
    FAULTS[fault]!(scene, node)
    pass(scene, FAULT_MS)
    for (const partition of othersThan(node)) expect(application.pause("sent", partition, sinceMs)).toBeLessThan(1)
    expect(application.pause("sent", node - 1, sinceMs)).toBeLessThan(7)
    for (const partition of ASSIGNMENTS.keys()) expect(application.pause("run", partition, sinceMs)).toBeLessThan(10)
    expect(application.pause("run", "delayed", sinceMs)).toBeLessThan(15)
    const first = application.deliveries.flatMap(({ job, count }) => (count === 1 ? job : []))
    // The failed leader may not have stored the delivery of the job in the worker's slot.
    expect(first.length - new Set(first).size).toBeLessThanOrEqual(1)
  })
)

it.each(Object.keys(FAULTS))("commands and a new queue start while their first broker is %s", (fault) => {
  playScene({
    ...SETTING,
    play: (scene) => {
      prepare(scene)
      const sinceMs = scene.kernel.nowMs()
      FAULTS[fault]!(scene, 1)
      const application = new Application(scene)
      const commands = Effect.flatMap(
        makeKafkaClient({ bootstrap: scene.cluster.bootstrap, timeoutMs: 3_600_000 }),
        (kafka) =>
          Effect.all(
            [
              listGroups(kafka),
              listOffset(kafka, TOPIC, 0, LATEST),
              alterConfigs(kafka, { kind: "topic", name: TOPIC }, [{ _tag: "Set", name: "retention.ms", value: "-1" }])
            ],
            {
              concurrency: "unbounded"
            }
          )
      )
      const begun = scene.start(commands)
      // A node with a stalled disk holds a change until it has noticed the stall.
      pass(scene, 20_000)
      expect(begun.exit).toMatchObject({ _tag: "Success" })
      for (const partition of ASSIGNMENTS.keys()) expect(application.pause("run", partition, sinceMs)).toBeLessThan(15)
    }
  })
})

it("the other partitions continue beside a broker that only the application cannot reach", () =>
  withApplication((scene, application, coordinator) => {
    const node = scene.othersThan(coordinator)[0]!
    const sinceMs = scene.kernel.nowMs()
    scene.part(node, [application.machine])
    pass(scene, FAULT_MS)
    for (const partition of othersThan(node)) {
      expect(application.pause("sent", partition, sinceMs)).toBeLessThan(1)
      expect(application.pause("run", partition, sinceMs)).toBeLessThan(4)
    }
  }))

it("a slow broker gets no new connection, and none of its jobs is stored or delivered twice", () =>
  withApplication((scene, application, coordinator) => {
    const node = scene.othersThan(coordinator)[0]!
    const connections = () => application.connections.filter((host) => host === addressOf(node)).length
    const [before, sinceMs] = [connections(), scene.kernel.nowMs()]
    // Each response takes about 5 s.
    scene.cluster.network.slowDown(node, application.machine, 10_000)
    pass(scene, FAULT_MS)
    expect(application.pause("sent", node - 1, sinceMs)).toBeGreaterThan(4)
    expect(connections()).toBe(before)
    scene.cluster.network.calm()
    pass(scene, 15_000)
    const jobs = application.deliveries.map(({ job }) => job)
    expect(application.deliveries.filter(({ count }) => count > 1)).toEqual([])
    const turns = jobs.flatMap((job) => (job.startsWith(`${node - 1} `) ? Number(job.split(" ")[1]) : []))
    expect(turns).toEqual([...turns.keys()])
    expect(turns.length).toBeGreaterThan(FAULT_MS / SEND_EVERY_MS)
    expect(application.errors).toEqual([])
  }))

it("a worker reports once that a leader cannot reach the coordinator, and continues with the other partitions", () =>
  withApplication((scene, application, coordinator) => {
    // The controller stays in contact with both.
    if (scene.controller === coordinator)
      scene.ask("a new controller", (kafka) => transferController(kafka, scene.othersThan(coordinator)[0]!))
    pass(scene, 2_000)
    const node = scene.othersThan(coordinator).find((one) => one !== scene.controller)!
    const sinceMs = scene.kernel.nowMs()
    scene.part(node, [coordinator])
    pass(scene, FAULT_MS)
    for (const partition of othersThan(node)) expect(application.pause("run", partition, sinceMs)).toBeLessThan(4)
    expect(application.errors.filter((error) => error.startsWith("Fetching"))).toEqual([
      expect.stringMatching(new RegExp(`${TOPIC}-${node - 1} in group ${TOPIC}.*coordinator`))
    ])
    scene.part(node, [coordinator], false)
    pass(scene, 10_000)
    expect(application.pause("run", node - 1, scene.kernel.nowMs() - 2_000)).toBeLessThan(1)
  }))
