import { Effect, Tracer } from "effect"
import { expect, it } from "vitest"
import { makeAdminServer } from "../../src/admin/AdminServer.ts"
import { listenHttp } from "../../src/io/HttpPort.ts"

it("responds to probes and scrapes while the node starts, and makes no span for them", async () => {
  const spans: Array<string> = []
  const tracer = Tracer.make({
    span: (options) => {
      spans.push(options.name)
      return new Tracer.NativeSpan(options)
    }
  })
  const statuses = await Effect.gen(function* () {
    const { host, port } = yield* listenHttp({ host: "127.0.0.1", port: 0 }, makeAdminServer({}, { node: undefined }))
    return yield* Effect.forEach(["/health", "/ready", "/metrics"], (path) =>
      Effect.promise(async () => (await fetch(`http://${host}:${port}${path}`)).status)
    )
  }).pipe(Effect.scoped, Effect.withTracer(tracer), Effect.runPromise)
  expect({ statuses, spans }).toEqual({ statuses: [200, 503, 503], spans: [] })
})
