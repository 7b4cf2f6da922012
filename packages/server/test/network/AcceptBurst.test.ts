import { once } from "node:events"
import { connect } from "node:net"
import { fromCLibrary } from "@chronik-effect/client/io/CLibrary.ts"
import { expect, it, onTestFinished } from "@effect/vitest"
import { Effect } from "effect"
import { listen } from "../../src/io/Net.ts"
import { makeAcceptBurst } from "../../src/network/AcceptBurst.ts"

it("new clients wait for a number of requests that grows linearly", () => {
  for (const clients of [500, 5_000, 50_000]) {
    const stats = { requests: 0, connectionsOpen: 0 }
    const burst = makeAcceptBurst(stats)
    for (; stats.connectionsOpen < clients; stats.connectionsOpen += burst()) stats.requests += stats.connectionsOpen
    expect(stats.requests).toBeLessThan(6 * clients)
    // Idle connections do not lengthen a burst.
    expect(burst()).toBeLessThanOrEqual(32)
  }
})

it("a TLS listener's bursts leave a limited number of handshakes unfinished", () => {
  const burstWith = (unfinished: number) =>
    makeAcceptBurst({ requests: 1e6, connectionsOpen: 5_000 }, () => unfinished)()
  expect([0, 200, 2_000].map(burstWith)).toEqual([256, 56, 1])
})

it.live.runIf(process.platform === "linux")("a port accepts a burst per tick, and each of its sockets works", () =>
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
    const hasCLibrary = fromCLibrary((ffi) => ffi)() !== undefined
    expect(bursts).toEqual((hasCLibrary ? [8, 8, 4] : clients.map(() => 1)).map((length) => Array(length).fill(host)))
  })
)
