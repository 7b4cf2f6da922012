import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { connect } from "../src/Connection.ts"
import { type Connect, connectSocket } from "../src/io/NetClient.ts"
import { startFakeBroker } from "./FakeBroker.ts"

it.effect("a request outlasts its timeout while its response is downloading, but not if that only trickles", () =>
  Effect.gen(function* () {
    const { port } = yield* Effect.acquireRelease(
      Effect.promise(() => startFakeBroker([{ api: FetchApi, minVersion: 11, maxVersion: 11 }], () => {})),
      (broker) => Effect.promise(async () => broker[Symbol.asyncDispose]())
    )
    let receive = (_: Uint8Array): void => {}
    const tapped: Connect = (options, handlers) => {
      receive = handlers.data
      return connectSocket(options, handlers)
    }
    const connection = yield* connect({ host: "127.0.0.1", port, clientId: "slow", timeoutMs: 10_000, connect: tapped })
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
