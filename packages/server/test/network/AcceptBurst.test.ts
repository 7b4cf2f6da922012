import { once } from "node:events"
import { connect } from "node:net"
import { fromCLibrary } from "@chronik-effect/client/io/CLibrary.ts"
import { expect, it, onTestFinished } from "@effect/vitest"
import { Effect } from "effect"
import { listen } from "../../src/io/Net.ts"
import { makeAcceptBurst } from "../../src/network/AcceptBurst.ts"

it.each([false, true])("new clients wait for a number of requests that grows linearly (TLS: %s)", (usesTls) => {
  for (const clients of [500, 5_000, 50_000]) {
    const stats = { requests: 0, connectionsOpen: 0 }
    const burst = makeAcceptBurst(stats, usesTls)
    for (; stats.connectionsOpen < clients; stats.connectionsOpen += burst()) stats.requests += stats.connectionsOpen
    expect(stats.requests).toBeLessThan(6 * clients)
    // Idle connections do not lengthen a burst.
    expect(burst()).toBeLessThanOrEqual(32)
  }
})

const hasAccept = fromCLibrary((ffi) => ffi)() !== undefined

it.live.runIf(hasAccept)("a port accepts a burst per tick, and each of its sockets works", () =>
  Effect.gen(function* () {
    const { host, port, accept } = yield* listen({ host: "127.0.0.1", port: 0 })
    const bursts: Array<Array<string>> = []
    accept(
      (socket) => {
        bursts.at(-1)!.push(socket.remoteAddress)
        const byte = new Uint8Array(1)
        const onRead = (): boolean => {
          socket.write(byte)
          return true
        }
        socket.start({ target: () => byte, onRead, onEnd: () => socket.destroy(), onClose: () => {} })
      },
      expect.unreachable,
      () => bursts.push([]) && 8
    )
    const clients = Array.from({ length: 20 }, (_, index) => connect(port, host).end(Uint8Array.of(index)))
    for (const client of clients) onTestFinished(() => void client.destroy())
    const echoes = yield* Effect.promise(() => Promise.all(clients.map((client) => once(client, "data"))))
    expect(echoes.map(([bytes]) => bytes[0])).toEqual([...clients.keys()])
    expect(bursts).toEqual([8, 8, 4].map((length) => Array(length).fill(host)))
  })
)
