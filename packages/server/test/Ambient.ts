/** The services around a part of a node that a test starts on its own: new observability, and every feature off. */

import { AccessControl } from "@chronik-effect/server/access/AccessControl.ts"
import { makeWallClock, WallClock } from "@chronik-effect/server/actor/WallClock.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { LogLevels, make as makeLogLevels } from "@chronik-effect/server/config/LogLevels.ts"
import { TransactionPeers } from "@chronik-effect/server/coordinator/TransactionPeers.ts"
import { StoredState } from "@chronik-effect/server/memory/StoredState.ts"
import { layerNoFailovers } from "@chronik-effect/server/metadata/ClientView.ts"
import { ControllerRequests } from "@chronik-effect/server/metadata/ControllerRequests.ts"
import { CurrentAuthenticator } from "@chronik-effect/server/network/Authenticator.ts"
import { layerNoRegistry } from "@chronik-effect/server/network/RegistryPort.ts"
import { makeObservability } from "@chronik-effect/server/observe/Observability.ts"
import { ClusterPeers } from "@chronik-effect/server/peer/PeerRpc.ts"
import { layerNoTiers } from "@chronik-effect/server/replication/TieredLogs.ts"
import { it as plain, type TestOptions, type Vitest } from "@effect/vitest"
import { Clock, Context, Effect, Layer, type Scope } from "effect"
import { it as vitestIt } from "vitest"

export const layerAmbient = Layer.mergeAll(
  Layer.syncContext(makeObservability),
  Layer.succeed(AccessControl, { authorizer: undefined, audit: undefined }),
  Layer.sync(LogLevels, () => makeLogLevels("info")),
  Archive.layerOff,
  ClusterPeers.layerStandalone,
  ControllerRequests.layerStandalone,
  CurrentAuthenticator.layerOff,
  StoredState.layerUnlimited,
  TransactionPeers.layerStandalone,
  WallClock.layerMemory,
  layerNoFailovers,
  layerNoRegistry,
  layerNoTiers
)

export type Ambient = Layer.Success<typeof layerAmbient>

export const makeAmbient = (): Context.Context<Ambient> =>
  Effect.runSync(Effect.scoped(Effect.map(Layer.build(layerAmbient), Context.omit(Layer.CurrentMemoMap))))

/** Keeps each service that the test has provided itself, and follows the test's clock. */
export const withAmbient = <A, E, R>(effect: Effect.Effect<A, E, R>): Effect.Effect<A, E, Exclude<R, Ambient>> =>
  Effect.flatMap(Effect.all([Effect.context<never>(), Clock.Clock]), ([given, clock]) => {
    const ambient = Context.add(makeAmbient(), WallClock, makeWallClock(clock))
    return Effect.provideContext(effect, Context.merge(ambient, given))
  })

type Test = Effect.Effect<unknown, unknown, Ambient | Scope.Scope>

const testerOf = (tester: Vitest.Tester<Scope.Scope>) =>
  Object.assign(
    (name: string, test: () => Test, options?: number | TestOptions) =>
      tester(name, () => withAmbient(test()), options),
    {
      each:
        <T>(cases: ReadonlyArray<T>) =>
        (name: string, test: (one: T) => Test, options?: number | TestOptions) =>
          tester.each(cases)(name, (one) => withAmbient(test(one)), options)
    }
  )

/** Vitest's `it`. Each test of `it.effect` and `it.live` has its own ambient services. */
export const it = Object.assign(
  (name: string, test: () => unknown, timeoutMs?: number) => plain(name, test, timeoutMs),
  {
    each: vitestIt.each.bind(vitestIt),
    effect: testerOf(plain.effect),
    live: testerOf(plain.live)
  }
)
