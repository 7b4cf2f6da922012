import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { type Connect, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { expect, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { clientError } from "../../src/connection/ClientError.ts"
import { connect } from "../../src/connection/Connection.ts"
import { SharedConnection } from "../../src/connection/SharedConnection.ts"
import { startFakeBroker } from "../FakeBroker.ts"
import { steppingClock } from "./SteppingClock.ts"

const link = Effect.gen(function* () {
  const { port } = yield* Effect.acquireRelease(
    Effect.promise(() => startFakeBroker([{ api: FetchApi, minVersion: 11, maxVersion: 11 }], () => {})),
    (broker) => Effect.promise(async () => broker[Symbol.asyncDispose]())
  )
  let receive = (_: Uint8Array): void => {}
  const tapped: Connect = (options, handlers) => {
    receive = handlers.data
    return connectSocket(options, handlers)
  }
  const open = connect({ host: "127.0.0.1", port, clientId: "slow", timeoutMs: 10_000, connect: tapped })
  return { open, receive: (bytes: Uint8Array) => receive(bytes) }
})

it.effect("a request outlasts its timeout while its response is downloading, but not if that only trickles", () =>
  Effect.gen(function* () {
    const { open, receive } = yield* link
    const connection = yield* open
    const request = yield* Effect.forkChild(Effect.flip(connection.request(FetchApi, {})))
    yield* TestClock.adjust(1)
    // The length of a frame of 1 MiB.
    receive(Uint8Array.of(0, 16, 0, 0))
    for (const bytes of [100_000, 100_000, 100]) {
      expect(connection.isOpen).toBe(true)
      receive(new Uint8Array(bytes))
      yield* TestClock.adjust(10_000)
    }
    expect((yield* Fiber.join(request)).message).toContain("did not respond in time")
  })
)

it.effect("a request keeps its timeout if the wall clock steps back", () =>
  Effect.gen(function* () {
    const { clock, step } = yield* steppingClock
    const connection = yield* Effect.provideService((yield* link).open, Clock.Clock, clock)
    yield* Effect.forkChild(Effect.flip(connection.request(FetchApi, {})), { startImmediately: true })
    step(-3_600_000)
    yield* TestClock.adjust(9_999)
    expect([connection.isOpen, connection.isWaiting]).toEqual([true, true])
    yield* TestClock.adjust(10_001)
    expect(connection.isOpen).toBe(false)
  })
)

it.effect("a broker is silent only since the last bytes of its response", () =>
  Effect.gen(function* () {
    const { open, receive } = yield* link
    const shared = new SharedConnection(() => open, yield* Effect.scope)
    yield* Effect.forkChild((yield* shared.get()).request(FetchApi, {}), { startImmediately: true })
    yield* TestClock.adjust(4_000)
    expect(shared.silentMs).toBe(4_000)
    receive(Uint8Array.of(0, 16, 0, 0))
    yield* TestClock.adjust(2_000)
    expect(shared.silentMs).toBe(2_000)
  })
)

it.effect("a broken connection is released when the next one opens", () =>
  Effect.gen(function* () {
    const { open } = yield* link
    let released = 0
    const counted = Effect.acquireRelease(open, () => Effect.sync(() => released++))
    const shared = new SharedConnection(() => counted, yield* Effect.scope)
    for (let count = 0; count < 3; count++) {
      const connection = yield* shared.get()
      expect([released, connection.isOpen]).toEqual([count, true])
      connection.close(clientError("closed", "The link is down."))
    }
  })
)
