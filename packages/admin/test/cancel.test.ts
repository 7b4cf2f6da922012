/** Canceled calls release their connection and interrupt their handler. The broker's spans show the handlers. */
import { execFile } from "node:child_process"
import { subscribe, unsubscribe } from "node:diagnostics_channel"
import { once } from "node:events"
import { promisify } from "node:util"
import * as Chronik from "@chronik-effect/embedded/effect.ts"
import { REQUESTS_MAX } from "@chronik-effect/server/io/http/HttpPort.ts"
import { Context, Effect, Exit, Fiber, Layer, Option, Scope, Stream, Tracer } from "effect"
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest"
import { AdminClient } from "../src/index.ts"
import { type AdminApi, connectAdmin } from "../src/promises.ts"
import { serve } from "./Servers.ts"

const QUIET = { topic: "quiet", follow: true } as const

let spans: Array<Tracer.Span> = []
const tracer = Tracer.make({
  span: (options) => {
    const span = new Tracer.NativeSpan(options)
    spans.push(span)
    return span
  }
})
const handlers = () => spans.filter(({ name }) => name === "admin.Records").map(({ status }) => status._tag)
const handlerIs = (status: "Started" | "Ended") => expect.poll(handlers).toEqual([status])

const scope = Scope.makeUnsafe()
let broker: Chronik.Broker
let admin: AdminApi
beforeAll(async () => {
  const built = Layer.build(Chronik.layerMemory({ adminPort: 0 })).pipe(Scope.provide(scope), Effect.withTracer(tracer))
  broker = Context.get(await Effect.runPromise(built), Chronik.Broker)
  admin = connectAdmin({ address: broker.admin })
  await admin.createTopic({ topic: "quiet" })
  await admin.produce({ topic: "quiet", records: [{ value: "first" }] })
})
beforeEach(() => {
  spans = []
})
afterAll(() => Effect.runPromise(Scope.close(scope, Exit.void)))

describe.each([
  ["over HTTP", () => Effect.succeed(AdminClient.make({ address: broker.admin }))],
  ["in the process", () => broker.adminClient]
])("the Effect client %s", (_, client) => {
  it("interrupts the handler of an interrupted stream", async () => {
    const fiber = Effect.runFork(Effect.flatMap(client(), ({ records }) => Stream.runDrain(records(QUIET))))
    await handlerIs("Started")
    await Effect.runPromise(Fiber.interrupt(fiber))
    await handlerIs("Ended")
  })

  it("makes a span in the caller's trace, which is the parent of the node's span", async () => {
    const program = Effect.flatMap(client(), ({ topics }) => topics())
    await Effect.runPromise(program.pipe(Effect.withSpan("program"), Effect.withTracer(tracer)))
    const [root, call, handler] = ["program", "AdminClient.Topics", "admin.Topics"].map((name) =>
      spans.find((span) => span.name === name)
    )
    expect(Option.getOrUndefined(call!.parent)?.spanId).toBe(root!.spanId)
    expect(Option.getOrUndefined(handler!.parent)?.spanId).toBe(call!.spanId)
    expect(handler!.traceId).toBe(root!.traceId)
  })
})

describe("a stream of the promise client", () => {
  it("closes on break", async () => {
    for await (const _ of admin.records({ ...QUIET, from: "earliest" })) {
      await handlerIs("Started")
      break
    }
    await handlerIs("Ended")
  })

  it("closes on return while next is waiting", async () => {
    const records = admin.records(QUIET)[Symbol.asyncIterator]()
    const next = records.next()
    await handlerIs("Started")
    await records.return!()
    expect(await next).toMatchObject({ done: true })
    await handlerIs("Ended")
  })

  it.each(["latest", "earliest"] as const)("closes on abort, and throws the reason (from %s)", async (from) => {
    const controller = new AbortController()
    const records = admin.records({ ...QUIET, from, signal: controller.signal })[Symbol.asyncIterator]()
    // With a record to return, the first `next` completes, and no read is pending when the signal aborts.
    const first = records.next().catch((reason: unknown) => reason)
    if (from === "earliest") await first
    await handlerIs("Started")
    controller.abort("enough")
    await handlerIs("Ended")
    expect(await first).toEqual(from === "latest" ? "enough" : expect.objectContaining({ done: false }))
    await expect(records.next()).rejects.toBe("enough")
  })
})

describe("a call that gets no response", () => {
  async function silentServer() {
    const received = Promise.withResolvers<{ readonly closed: Promise<unknown> }>()
    const address = await serve((_, response) => received.resolve({ closed: once(response, "close") }))
    return { address, received: received.promise }
  }

  it("closes its request when it is interrupted", async () => {
    const { address, received } = await silentServer()
    const fiber = Effect.runFork(AdminClient.make({ address, timeoutMs: Number.POSITIVE_INFINITY }).status())
    const { closed } = await received
    await Effect.runPromise(Fiber.interrupt(fiber))
    expect(await closed).toEqual([])
  })

  it("closes its request when its signal aborts", async () => {
    const { address, received } = await silentServer()
    const controller = new AbortController()
    const status = connectAdmin({ address }).status({ signal: controller.signal })
    const { closed } = await received
    controller.abort()
    await expect(status).rejects.toBe(controller.signal.reason)
    await closed
  })

  it("fails with Unavailable at its timeout", async () => {
    const { address } = await silentServer()
    await expect(connectAdmin({ address, timeoutMs: 1 }).status()).rejects.toMatchObject({ _tag: "Unavailable" })
  })
})

it("calls share a connection, whether their bodies are whole or streamed", async () => {
  const streaming = await serve((request, response) =>
    request.once("data", () => {
      const exit = { _tag: "Failure", cause: [{ _tag: "Fail", error: { _tag: "NotFound", message: "No." } }] }
      response.write(`\n${JSON.stringify({ _tag: "Exit", requestId: 0, exit })}\n`, () => response.end("\n"))
    })
  )
  let sockets = 0
  const count = () => void sockets++
  subscribe("net.client.socket", count)
  onTestFinished(() => void unsubscribe("net.client.socket", count))
  for (const client of [admin, connectAdmin({ address: streaming })])
    for (let calls = 0; calls < 40; calls++)
      await expect(client.topic({ topic: "missing" })).rejects.toMatchObject({ _tag: "NotFound" })
  // `fetch` may open a second connection before the first is free again.
  expect(sockets).toBeLessThanOrEqual(4)
})

it("sends nothing if the signal has already aborted", async () => {
  await expect(admin.deleteTopic({ topic: "quiet", signal: AbortSignal.abort("late") })).rejects.toBe("late")
  expect((await admin.topic({ topic: "quiet" })).topic).toBe("quiet")
})

it("names a controller that is passed in place of its signal, and takes null for no signal", async () => {
  const signal = new AbortController() as never
  const invalid = { _tag: "InvalidInput", message: expect.stringMatching(/must be an AbortSignal.*AbortController/) }
  await expect(admin.deleteTopic({ topic: "quiet", signal })).rejects.toMatchObject(invalid)
  const records = admin.records({ ...QUIET, signal })[Symbol.asyncIterator]()
  await expect(records.next()).rejects.toMatchObject(invalid)
  expect((await admin.topic({ topic: "quiet", signal: null as never })).topic).toBe("quiet")
})

it("a program that interrupts more streams than the port allows leaves it usable, and exits", async () => {
  const program = `
    import { Effect, Stream } from "effect"
    import { AdminClient } from "${new URL("../src/index.ts", import.meta.url)}"
    const admin = AdminClient.make({ address: "${broker.admin}" })
    for (let i = 0; i < ${REQUESTS_MAX + 3}; i++) {
      // The first record shows that the stream is open. It is quiet from then on.
      const records = admin.records({ topic: "quiet", from: "earliest", follow: true })
      const opened = Promise.withResolvers()
      const reading = Stream.runForEach(records, () => Effect.sync(opened.resolve))
      await Effect.runPromise(Effect.raceFirst(reading, Effect.promise(() => opened.promise)))
    }
    console.log((await Effect.runPromise(admin.status())).node)`
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program])
  expect(stdout).toBe("1\n")
  expect((await fetch(`http://${broker.admin}/health`)).status).toBe(200)
})
