/** The processes that run the queue's real mover against a simulated node. A fault can follow any of their requests. */
import { aclOfNames, createAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { type Connect, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { Arrivals } from "@chronik-effect/queue/mover/Arrivals.ts"
import { runMover } from "@chronik-effect/queue/mover/Mover.ts"
import { Cause, Deferred, Effect, Exit } from "effect"
import { SimProcess } from "../SimProcess.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import type { Scene } from "../scenes/Scene.ts"

/** A host's ACLs decide what its movers can do. `plain` has no transactions, and `blind` may not read the destination either. */
const HOSTS = { transactional: 201, plain: 202, blind: 203 }
export type Kind = keyof typeof HOSTS
/** A pause or an outage can outlast the mover's session and its transaction. A reset loses requests or their responses. */
export type Fault = "crash" | "reset" | "deploy" | "pause" | "outage"

const NODE = 1
const FAULT_CHANCE = 0.03
const FAULT_MS_MAX = 15_000
const TIMEOUT_MS = 5_000
/** An idle mover sends these requests, so faults after them would rarely hit a round. */
const IDLE_APIS = [FetchApi.key, HeartbeatApi.key]

interface Member {
  readonly process: SimProcess
  readonly stopped: Deferred.Deferred<void>
}

export class MoverFleet {
  kinds: ReadonlyArray<Kind> = []
  faults: ReadonlyArray<Fault> = []
  injected = 0
  /** Whether any round has gone without a transaction. */
  hasIntent = false
  /** What the movers have reported. */
  readonly errors: Array<string> = []
  readonly #members = new Set<Member>()
  readonly #scene: Scene
  readonly #random: Prng
  readonly #destination: string

  constructor(scene: Scene, random: Prng, destination: string) {
    this.#scene = scene
    this.#random = random
    this.#destination = destination
    const principal = "User:ANONYMOUS"
    const transactions = { resourceType: "transactional-id", resourceName: waitTopicOf(destination) } as const
    const deny = (kind: Kind) => ({ principal, permission: "deny", host: addressOf(HOSTS[kind]) }) as const
    const acls = [
      ...(["topic", "group", "transactional-id"] as const).map((resourceType) =>
        aclOfNames({ principal, operation: "all", resourceType, resourceName: "*" })
      ),
      aclOfNames({ ...deny("plain"), ...transactions, operation: "all" }),
      aclOfNames({ ...deny("blind"), ...transactions, operation: "all" }),
      aclOfNames({ ...deny("blind"), resourceType: "topic", resourceName: destination, operation: "read" })
    ]
    scene.ask("the ACLs", (kafka) => createAcls(kafka, acls))
  }

  start(): void {
    const { kernel, cluster, must } = this.#scene
    const kind = this.#random.pick(this.kinds)
    const process = new SimProcess(kernel, { machine: HOSTS[kind], random: this.#random.fork(), clockRate: 1 })
    const member = { process, stopped: Deferred.makeUnsafe<void>() }
    const connect = this.#watched(member)
    const program = Effect.gen({ self: this }, function* () {
      const { bootstrap } = cluster
      const client = yield* makeKafkaClient({ bootstrap, waitForBroker: true, timeoutMs: TIMEOUT_MS, connect })
      const scope = yield* Effect.scope
      const options = {
        client,
        producer: new BatchingProducer(client, scope, { jobs: true }),
        arrivals: new Arrivals(client, scope),
        destination: this.#destination,
        onError: ({ message }: Error) => void this.errors.push(message)
      }
      yield* runMover(options, member.stopped)
    })
    this.#members.add(member)
    kernel.trace(process.machine, () => `a ${kind} mover starts`)
    cluster.clientIn(process).run(program, (exit) => {
      this.#members.delete(member)
      const problem = Exit.isFailure(exit) ? Cause.pretty(exit.cause) : ""
      must(`a mover ends only if it is stopped. ${problem}`, problem === "" && Deferred.isDoneUnsafe(member.stopped))
    })
  }

  stopAll(): void {
    for (const member of this.#members) this.#stop(member)
    this.#scene.until("the movers stop", () => this.#members.size === 0, 120_000)
  }

  #stop({ process, stopped }: Member): void {
    process.receive(() => Deferred.doneUnsafe(stopped, Effect.void))
  }

  #watched(member: Member): Connect {
    return (options, handlers) =>
      Effect.map(connectSocket(options, handlers), (socket) => ({
        ...socket,
        write: (parts, sent) => {
          this.#sends(member, Buffer.concat(parts))
          socket.write(parts, sent)
        }
      }))
  }

  #sends(member: Member, frame: Buffer): void {
    const random = this.#random
    this.hasIntent ||= frame.includes("moving ")
    const chance = IDLE_APIS.includes(frame.readInt16BE(4)) ? FAULT_CHANCE / 10 : FAULT_CHANCE
    // Some seeds would have no fault otherwise.
    const isFirst = this.injected === 0 && this.faults.length > 0 && chance === FAULT_CHANCE
    if (random.chance(chance) || isFirst)
      this.#scene.kernel.after(3 * random.fraction(), "fault", () => this.#inject(member))
  }

  #inject(member: Member): void {
    const { kernel, cluster } = this.#scene
    const { process, stopped } = member
    if (this.faults.length === 0 || !process.alive || process.paused) return
    const fault = this.#random.pick(this.faults)
    const later = (action: () => void) => kernel.after(this.#random.below(FAULT_MS_MAX), "heal", action)
    const needsSuccessor = fault !== "reset" && !Deferred.isDoneUnsafe(stopped)
    this.injected++
    kernel.trace(process.machine, () => fault)
    if (fault === "reset") cluster.network.reset(process.machine, NODE)
    else if (fault === "deploy") this.#stop(member)
    else if (fault === "crash") {
      cluster.network.died(process, true)
      process.die()
      this.#members.delete(member)
    } else if (fault === "pause") {
      process.pause()
      later(() => process.resume())
    } else {
      this.#scene.part(process.machine, [NODE])
      later(() => this.#scene.part(process.machine, [NODE], false))
    }
    const running = [...this.#members].filter((one) => !Deferred.isDoneUnsafe(one.stopped))
    if (needsSuccessor && running.length < 2) this.start()
  }
}
