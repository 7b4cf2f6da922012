/** A simulated cluster with an archive, and the admin API of its first node. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MEMBERSHIP_CONFIG } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { adminErrorOf, makeInternalClient } from "@chronik-effect/server/admin/caller/InternalClient.ts"
import { handlersFor } from "@chronik-effect/server/admin/handlers/AdminHandlers.ts"
import type { NodeRegistry } from "@chronik-effect/server/admin/handlers/NodeRegistry.ts"
import { planHandlers } from "@chronik-effect/server/admin/handlers/PlanHandlers.ts"
import { makeRegistry } from "@chronik-effect/server/registry/Registry.ts"
import { inProcessClients } from "@chronik-effect/server/security/InProcessClient.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { type Context, Effect, Logger, type Result, Scope } from "effect"
import { NEXT_RELEASE } from "../../../support/NextRelease.ts"
import { SimObjectStore } from "../archive/SimObjectStore.ts"
import { Hosts } from "../expiry/Hosts.ts"
import type { ServerNode, Services } from "../ServerNode.ts"
import { imageAt, partitionsOf } from "../ServerWiping.ts"
import { takeRan } from "../SimProcess.ts"
import { STATUS_CLIENT_ID } from "../StatusWatch.ts"
import type { Scene } from "../scenes/Scene.ts"

const TIMEOUT_MS = 5_000
const PATIENCE_MS = 60_000
/** Long enough for every node to learn of a change. */
const SPREAD_MS = 300

/** Returns a node's handlers, with a registry that has no port, and a client whose requests need no dynamic import. */
const makeAdmin = Effect.fnUntraced(function* () {
  const { respond } = yield* makeRegistry(new Map())
  const registry: NodeRegistry = { kind: "external", transport: (request) => respond(request, undefined) }
  const { make } = yield* inProcessClients({ clientId: STATUS_CLIENT_ID, timeoutMs: TIMEOUT_MS })
  const client = yield* make
  const use = <A>(call: (kafka: KafkaClient) => Effect.Effect<A, ClientError>) =>
    Effect.mapError(call(client), adminErrorOf)
  const kafka = Object.assign(use, yield* makeInternalClient())
  return {
    otherClient: yield* make,
    ...(yield* handlersFor(undefined, registry, { count: 0 })),
    ...(yield* planHandlers(kafka, registry, undefined, kafka))
  }
})

type Admin = Effect.Success<ReturnType<typeof makeAdmin>>
type InNode = Services | Effect.Services<ReturnType<typeof makeAdmin>>

export class Operator {
  readonly scene: Scene
  readonly hosts: Hosts
  #admin: Admin | undefined

  constructor(scene: Scene) {
    this.scene = scene
    this.hosts = new Hosts(scene, new SimObjectStore(scene.kernel))
    scene.begin()
    this.settle()
  }

  get nodes(): ReadonlyArray<ServerNode> {
    return this.scene.cluster.nodes.filter(({ retired }) => !retired)
  }

  get image(): MetadataImage {
    return imageAt(this.nodes[0]!)!
  }

  #on<A, E>(node: ServerNode, effect: Effect.Effect<A, E, InNode>): A {
    const { scene } = this
    // A simulated node has all services, but its type names only those that the checkers inspect.
    const services = node.services as Context.Context<Exclude<InNode, Scope.Scope>>
    const quiet = Effect.provide(Effect.provideContext(effect, services), Logger.layer([]))
    const begun = scene.start(quiet, scene.cluster.clientIn(node.process!))
    scene.until("an admin call completes", () => begun.exit !== undefined, PATIENCE_MS)
    return Effect.runSync(begun.exit!)
  }

  attempt<A, E>(call: (admin: Admin) => Effect.Effect<A, E>): Result.Result<A, E> {
    this.#admin ??= this.#on(this.nodes[0]!, Scope.provide(makeAdmin(), Scope.makeUnsafe()))
    return this.#on(this.nodes[0]!, Effect.result(call(this.#admin)))
  }

  call<A, E>(call: (admin: Admin) => Effect.Effect<A, E>): A {
    const result = this.attempt(call)
    if (result._tag === "Failure") throw result.failure
    return result.success
  }

  ask<A, E>(call: (kafka: KafkaClient) => Effect.Effect<A, E>): A {
    return this.call(({ otherClient }) => call(otherClient))
  }

  pass(ms: number): void {
    this.scene.pass(ms)
    // No checker reads this list.
    takeRan()
  }

  stop(node: number): void {
    this.scene.cluster.node(node).crash("killed")
    this.scene.until(`node ${node} is fenced`, () => this.image.brokers.get(node)!.fenced, PATIENCE_MS)
    this.pass(SPREAD_MS)
  }

  /** Starts the stopped nodes, and waits until no node leaves, and no replica moves or lags that can still catch up. */
  settle(): void {
    for (const node of this.nodes) if (!node.up) node.start()
    const isRetired = (node: number): boolean => this.scene.cluster.nodes[node - 1]?.retired === true
    const isCalm = (): boolean =>
      this.nodes.every(({ services }) => services !== undefined) &&
      [...this.image.brokerConfigs.values()].every((configs) => configs.get(MEMBERSHIP_CONFIG) !== "leaving") &&
      partitionsOf(this.image).every(
        ({ target, isr, replicas, leader }) =>
          replicas.some(isRetired) || (target.length === 0 && (leader < 0 || isr.length === replicas.length))
      )
    this.pass(SPREAD_MS)
    for (let waitedMs = 0; !isCalm(); waitedMs += SPREAD_MS) {
      this.scene.must("the cluster settles", waitedMs < PATIENCE_MS)
      this.pass(SPREAD_MS)
    }
  }

  /** Restarts all nodes on a release with one more format, and holds the upgrade. */
  upgrade(): void {
    this.settle()
    this.hosts.stop(this.nodes)
    for (const node of this.nodes) {
      node.release = NEXT_RELEASE
      node.settings = { ...node.settings, holdsUpgrade: true }
    }
    this.hosts.start(this.nodes)
    this.#admin = undefined
    this.settle()
  }

  /** Runs the periodic rounds of retention and compaction now. */
  clean(): void {
    for (const node of this.nodes.filter(({ up }) => up)) {
      this.#on(
        node,
        Retention.use(({ round }) => round)
      )
      this.#on(
        node,
        LogCleaner.use(({ round }) => round)
      )
    }
    this.pass(SPREAD_MS)
  }
}
