/**
 * `chronik-effect/testing/effect`: the test kit as services, for `@effect/vitest` and other programs that use Effect.
 *
 * ```ts
 * it.effect("stores an order", () =>
 *   Effect.gen(function* () {
 *     const broker = yield* TestBroker
 *     yield* broker.produce("orders", { value: "book" })
 *   }).pipe(Effect.provide(TestBroker.layer()))
 * )
 * ```
 * The effects belong to the caller's copy of `effect`. The broker runs on its own copy and in real time, so a
 * `TestClock` neither stops nor advances it.
 */

import type { AdminClient } from "@chronik-effect/admin/index.ts"
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import type {
  ApiName,
  Broker,
  Cluster,
  FaultBuilder,
  Faults,
  ForkOptions,
  LoggedRequest,
  RequestFilter,
  RequestQuery,
  WaitOptions
} from "../index.ts"
import { attempt, type Effectful, type EffectfulOptions, effectful, type KitError } from "./Effectful.ts"
import { type KitConfig, plainKitOptions } from "./EffectOptions.ts"
import {
  type BrokerFixtureOptions,
  brokerFixture,
  type ClusterFixtureOptions,
  clusterFixture,
  type Fixture
} from "./Fixture.ts"
import { originalOf } from "./Original.ts"
import { type TopicView, topicViewOf } from "./TypedTopic.ts"

export { type Effectful, KitCallFailed, type KitError, WaitTimedOut } from "./Effectful.ts"
export type { Time } from "./EffectOptions.ts"
export type {
  EncodedRecord,
  SeededRecord,
  TopicDefinition,
  TopicView,
  TypedRecord,
  TypedRecordsOptions,
  TypedTopic
} from "./TypedTopic.ts"

/** A scope closes the broker, so these members are left out. */
type Lifetime = "close" | "failed" | typeof Symbol.asyncDispose

/** The members whose types cannot be derived, mostly because a mapped type loses their type parameter. */
interface Shared {
  readonly topic: TopicView
  readonly requests: <A extends ApiName = ApiName>(
    filter?: RequestQuery<A>
  ) => Effect.Effect<Array<LoggedRequest<A>>, KitError>
  readonly waitForRequest: <A extends ApiName = ApiName>(
    filter: RequestQuery<A>,
    options?: EffectfulOptions<WaitOptions>
  ) => Effect.Effect<LoggedRequest<A>, KitError>
  readonly faults: Effectful<Omit<Faults, "on">> & {
    readonly on: <A extends ApiName = ApiName>(
      api: A | ReadonlyArray<A> | "*",
      filter?: RequestFilter<NoInfer<A>>
    ) => Effectful<FaultBuilder<A>>
  }
  /** An admin client that can reach only this broker or cluster. It is loaded on first use. */
  readonly adminClient: Effect.Effect<AdminClient>
}

/** The members of `startBroker`'s result, with methods that return effects. */
export interface TestBroker extends Effectful<Omit<Broker, Lifetime | keyof Shared | "fork">>, Shared {
  /** Starts a copy of the broker, which runs until the scope closes. */
  readonly fork: (options?: ForkConfig) => Effect.Effect<TestBroker, KitError, Scope.Scope>
}

/** The members of `startCluster`'s result, with methods that return effects. */
export interface TestCluster extends Effectful<Omit<Cluster, Lifetime | keyof Shared>>, Shared {}

export interface TestBrokerOptions extends Omit<BrokerFixtureOptions, "from"> {
  /** A snapshot from either API, or a saved directory. */
  readonly from?: BrokerFixtureOptions["from"] | Effect.Success<ReturnType<TestBroker["snapshot"]>>
}

/** The options of `TestBroker.layer`. Unlike `TestBrokerOptions`, they accept `Duration` and `Redacted`. */
export interface TestBrokerConfig extends Omit<TestBrokerOptions, keyof KitConfig>, KitConfig {}

/** The options of `fork`. */
export interface ForkConfig extends Omit<ForkOptions, keyof KitConfig>, KitConfig {}

/** The options of `TestCluster.layer`. */
export interface TestClusterConfig extends Omit<ClusterFixtureOptions, keyof KitConfig>, KitConfig {}

const sharedOf = (kit: Broker | Cluster): Pick<Shared, "topic" | "adminClient"> => ({
  topic: topicViewOf(kit),
  adminClient: Effect.map(
    Effect.promise(() => import("@chronik-effect/admin/index.ts")),
    ({ AdminClient }) => AdminClient.forBroker(kit)
  )
})

const close = (kit: Broker | Cluster): Effect.Effect<void> => Effect.promise(() => kit.close())

const testBrokerOf = (broker: Broker): TestBroker =>
  effectful<TestBroker>(broker, {
    ...sharedOf(broker),
    fork: (options: ForkConfig = {}) =>
      Effect.map(
        Effect.acquireRelease(
          attempt(() => broker.fork(plainKitOptions(options) as ForkOptions)),
          close
        ),
        testBrokerOf
      )
  })

/** Fails if a fault struck too seldom, or prints the report if the scope ends with a failure. */
async function finish(fixture: Fixture<Broker | Cluster>, exit: Exit.Exit<unknown, unknown>): Promise<void> {
  try {
    if (Exit.isSuccess(exit)) return fixture.verify()
    const explanation = await fixture.explain("test", Cause.pretty(exit.cause))
    // The test's `Console` and loggers would swallow the text.
    if (explanation !== "") console.error(explanation.trimStart())
  } finally {
    await fixture.kit.close()
  }
}

const acquire = <A extends Broker | Cluster>(
  start: () => Promise<Fixture<A>>
): Effect.Effect<A, KitError, Scope.Scope> =>
  Effect.acquireRelease(attempt(start), (fixture, exit) => Effect.promise(() => finish(fixture, exit))).pipe(
    Effect.map(({ kit }) => kit)
  )

// `originalOf` turns an effectful snapshot back into the one that `startBroker` takes.
const brokerOptionsOf = (options: TestBrokerConfig) =>
  plainKitOptions({ ...options, from: originalOf(options.from) }) as BrokerFixtureOptions

export const TestBroker: Context.Service<TestBroker, TestBroker> & {
  /** Runs a broker until the layer's scope closes. */
  readonly layer: (options?: TestBrokerConfig) => Layer.Layer<TestBroker, KitError>
} = Object.assign(Context.Service<TestBroker>("chronik-effect/TestBroker"), {
  layer: (options: TestBrokerConfig = {}) =>
    Layer.effect(
      TestBroker,
      Effect.map(
        acquire(() => brokerFixture(brokerOptionsOf(options))),
        testBrokerOf
      )
    )
})

const testClusterOf = (cluster: Cluster): TestCluster => effectful<TestCluster>(cluster, sharedOf(cluster))

export const TestCluster: Context.Service<TestCluster, TestCluster> & {
  /** Runs a cluster until the layer's scope closes. */
  readonly layer: (options?: TestClusterConfig) => Layer.Layer<TestCluster, KitError>
} = Object.assign(Context.Service<TestCluster>("chronik-effect/TestCluster"), {
  layer: (options: TestClusterConfig = {}) =>
    Layer.effect(
      TestCluster,
      Effect.map(
        acquire(() => clusterFixture(plainKitOptions(options) as ClusterFixtureOptions)),
        testClusterOf
      )
    )
})
