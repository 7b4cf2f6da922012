/** When a connection to a peer is retried. */

import { type AddressInfo, createServer } from "node:net"
import { encodeHandshake } from "@chronik-effect/core/peer/Handshake.ts"
import { Clock, Deferred, Duration, Effect, Exit, Fiber } from "effect"
import { expect, it } from "vitest"
import { EventLoopTick } from "../../src/io/process/EventLoopTick.ts"
import { HandshakeAcceptor } from "../../src/peer/PeerAuthentication.ts"
import { FrameType, frame, IncomingFrames } from "../../src/peer/PeerFrames.ts"
import { feedFrames, PeerLink } from "../../src/peer/PeerLink.ts"

const HOST = "127.0.0.1"
const credentialsOf = (node: number) => ({
  identity: () => ({ node, directoryId: `d${node}`, clusterId: null, holdsMetadata: false }),
  secret: undefined
})

it("a peer that is reported as up during a failing attempt is retried immediately", async () => {
  const called = Deferred.makeUnsafe<void>()
  const server = createServer((socket) => {
    socket.destroy()
    Deferred.doneUnsafe(called, Exit.void)
  })
  const listen = (port: number) => new Promise<void>((resolve) => server.listen(port, HOST, resolve))
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()))
  await listen(0)
  const address = server.address()
  if (address === null || typeof address === "string") throw new Error("no port")
  const { port } = address
  await close()
  let rejections = 0
  const link = new PeerLink({
    peer: { node: 2, host: HOST, port },
    kind: "calls",
    credentials: credentialsOf(1),
    time: () => ({ wallMs: 0, isVouched: true }),
    turn: new EventLoopTick(),
    unsentBytesMax: 0,
    sessionMs: () => 2_000,
    outdated: () => {},
    opened: () => {},
    broken: () => {},
    connectionRefused: () => {
      if (rejections++ === 0) void listen(port)
    }
  })
  // The clock is frozen, so the link's own backoff never expires.
  const real = await Effect.runPromise(Effect.clockWith(Effect.succeed))
  const clock: Clock.Clock = Object.create(real, { sleep: { value: () => Effect.never } })
  const running = Effect.runFork(Effect.provideService(link.run, Clock.Clock, clock))
  link.retryNow()
  await Effect.runPromise(Deferred.await(called))
  expect(rejections).toBe(1)
  await Effect.runPromise(Fiber.interrupt(running))
  await close()
})

it.each([
  [60, 0],
  [3, 2],
  [10, 10]
])("a silent connection ends after %i pings if the peer reconnects at ping %i", async (expected, reconnectsAt) => {
  const server = createServer((socket) => {
    const acceptor = new HandshakeAcceptor(credentialsOf(2))
    const frames = new IncomingFrames((type, bytes, start, end) => {
      if (type !== FrameType.Handshake) return
      const step = acceptor.receive(bytes.slice(start, end))
      const message = step._tag === "Answer" ? step.message : step.answer!
      socket.write(Buffer.concat(frame(FrameType.Handshake, [encodeHandshake(message)])))
    })
    socket.on("data", (bytes: Buffer) => feedFrames(frames, bytes, expect.unreachable))
  })
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve))
  const broken = Promise.withResolvers<number>()
  let pings: number | undefined
  const link: PeerLink = new PeerLink({
    peer: { node: 2, host: HOST, port: (server.address() as AddressInfo).port },
    kind: "calls",
    credentials: credentialsOf(1),
    time: () => ({ wallMs: 0, isVouched: true }),
    turn: new EventLoopTick(),
    unsentBytesMax: 0,
    sessionMs: () => 60_000,
    outdated: () => {},
    opened: () => {
      pings = 0
      if (reconnectsAt === 0) link.retryNow()
    },
    broken: () => broken.resolve(pings!),
    connectionRefused: expect.unreachable
  })
  // Only the pauses between pings end, and they end at once.
  const sleep = (duration: Duration.Duration) =>
    pings !== undefined && Duration.toMillis(duration) === 1_000
      ? Effect.sync(() => ++pings! === reconnectsAt && link.retryNow())
      : Effect.never
  const clock = Object.create(Effect.runSync(Effect.clockWith(Effect.succeed)), { sleep: { value: sleep } })
  const running = Effect.runFork(Effect.provideService(link.run, Clock.Clock, clock))
  const count = await broken.promise
  await Effect.runPromise(Fiber.interrupt(running))
  server.close()
  expect(count).toBe(expected)
})
