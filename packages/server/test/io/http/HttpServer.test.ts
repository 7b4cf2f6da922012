import { once } from "node:events"
import { connect } from "node:net"
import { Deferred, Effect, type Scope, Stream } from "effect"
import * as HttpServerResponse from "effect/http/HttpServerResponse"
import { expect, it, onTestFinished, vi } from "vitest"
import { HEADERS_MS_MAX, listenHttp } from "../../../src/io/http/HttpPort.ts"
import { UNREAD_MS_MAX } from "../../../src/io/http/HttpResponse.ts"
import { type HttpApp, serveHttp } from "../../../src/io/http/HttpServer.ts"

/** Serves `app`, and sends it one request. */
const request = Effect.fnUntraced(function* (app: HttpApp) {
  const { host, port } = yield* listenHttp({ host: "127.0.0.1", port: 0 }, serveHttp(app))
  const socket = connect(port, host)
  onTestFinished(() => void socket.destroy())
  socket.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
  return socket
})

const run = (test: Effect.Effect<void, unknown, Scope.Scope>) => Effect.runPromise(Effect.scoped(test))

it("keeps an idle connection for longer than a load balancer's 60 s", () =>
  run(
    Effect.gen(function* () {
      const socket = yield* request(Effect.succeed(HttpServerResponse.empty()))
      expect(String(yield* Effect.promise(() => once(socket, "data")))).toContain("Keep-Alive: timeout=65\r\n")
    })
  ))

it("interrupts the handler of a client that disconnects", () =>
  run(
    Effect.gen(function* () {
      const [started, interrupted] = [yield* Deferred.make<void>(), yield* Deferred.make<boolean>()]
      const socket = yield* request(
        Deferred.succeed(started, undefined).pipe(
          Effect.andThen(Effect.never),
          Effect.onInterrupt(() => Deferred.succeed(interrupted, true))
        )
      )
      yield* Deferred.await(started)
      socket.destroy()
      expect(yield* Deferred.await(interrupted)).toBe(true)
    })
  ))

it("disconnects a client that stops reading, and ends its stream", () =>
  run(
    Effect.gen(function* () {
      vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] })
      onTestFinished(() => void vi.useRealTimers())
      const ended = yield* Deferred.make<boolean>()
      // The kernel cannot buffer this much, so the first write never completes.
      const body = Stream.concat(Stream.succeed(new Uint8Array(64 * 1024 * 1024)), Stream.never)
      const response = HttpServerResponse.stream(Stream.ensuring(body, Deferred.succeed(ended, true)))
      const socket = yield* request(Effect.succeed(response))
      yield* Effect.promise(() => once(socket, "readable"))
      vi.advanceTimersByTime(UNREAD_MS_MAX - 1)
      expect(vi.getTimerCount()).toBe(1)
      vi.advanceTimersByTime(1)
      expect(yield* Deferred.await(ended)).toBe(true)
    })
  ))

it("closes without waiting for a client to read a large response", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] })
  onTestFinished(() => void vi.useRealTimers())
  const body = new Uint8Array(24 * 1024 * 1024)
  const socket = await request(Effect.succeed(HttpServerResponse.uint8Array(body))).pipe(
    Effect.tap((client) => Effect.promise(() => once(client, "readable"))),
    Effect.scoped,
    Effect.runPromise
  )
  await once(socket.resume(), "close")
  expect(socket.bytesRead).toBeLessThan(body.length)
})

it("closes the client that has not read for the longest time when responses exceed their memory", () =>
  run(
    Effect.gen(function* () {
      const body = new Uint8Array(24 * 1024 * 1024)
      const app = Effect.succeed(HttpServerResponse.uint8Array(body))
      const { host, port } = yield* listenHttp({ host: "127.0.0.1", port: 0 }, serveHttp(app, 1.5 * body.length))
      yield* Effect.promise(async () => {
        const slow = await fetch(`http://${host}:${port}/`)
        const healthy = await fetch(`http://${host}:${port}/`)
        expect((await healthy.arrayBuffer()).byteLength).toBe(body.length)
        await expect(slow.arrayBuffer()).rejects.toThrow("terminated")
      })
    })
  ))

it("splits no character when it writes a large text in slices", () =>
  run(
    Effect.gen(function* () {
      const text = `x${"😀".repeat(100_000)}`
      const app = Effect.succeed(HttpServerResponse.text(text))
      const { host, port } = yield* listenHttp({ host: "127.0.0.1", port: 0 }, serveHttp(app))
      const received = yield* Effect.promise(async () => (await fetch(`http://${host}:${port}/`)).text())
      expect(received === text).toBe(true)
    })
  ))

it("does not count the time that the server takes to load against the first request", () =>
  run(
    Effect.gen(function* () {
      vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] })
      onTestFinished(() => void vi.useRealTimers())
      const slowStart = Effect.promise(() => vi.advanceTimersByTimeAsync(2 * HEADERS_MS_MAX))
      const load = Effect.andThen(slowStart, serveHttp(Effect.succeed(HttpServerResponse.empty())))
      const { host, port } = yield* listenHttp({ host: "127.0.0.1", port: 0 }, load)
      const socket = connect(port, host)
      socket.write("GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
      expect(String(yield* Effect.promise(() => socket.toArray()))).toContain("HTTP/1.1 204")
    })
  ))

it("closes an idle connection at the limit, and not an older one that waits", () =>
  run(
    Effect.gen(function* () {
      const body = new Uint8Array(24 * 1024 * 1024)
      const load = serveHttp(Effect.succeed(HttpServerResponse.uint8Array(body)))
      const rules = { name: "port", connectionsMax: 2, requiresTls: false }
      const { host, port } = yield* listenHttp({ host: "127.0.0.1", port: 0 }, load, rules)
      yield* Effect.promise(async () => {
        const waiting = await fetch(`http://${host}:${port}/`)
        await Promise.race([1, 2].map(() => once(connect(port, host).resume(), "close")))
        expect((await waiting.arrayBuffer()).byteLength).toBe(body.length)
      })
    })
  ))
