import { Context, Effect, Result, Tracer } from "effect"
import { expect, it } from "vitest"
import { makeAdminServer } from "../../src/admin/AdminServer.ts"
import { caughtUp, readiness } from "../../src/admin/http/Routes.ts"
import { makeNodeConfig, NodeConfig } from "../../src/config/NodeConfig.ts"
import { listenHttp } from "../../src/io/http/HttpPort.ts"
import { NodeHealth, ProblemList } from "../../src/observe/NodeHealth.ts"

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
    return yield* Effect.forEach(["/health", "/ready", "/caught-up", "/metrics"], (path) =>
      Effect.promise(async () => (await fetch(`http://${host}:${port}${path}`)).status)
    )
  }).pipe(Effect.scoped, Effect.withTracer(tracer), Effect.runPromise)
  expect({ statuses, spans }).toEqual({ statuses: [200, 503, 503, 503], spans: [] })
})

it("passes neither probe before the node has caught up, and only /caught-up with a full disk", () => {
  const health = new ProblemList()
  const node = Context.add(Context.make(NodeConfig, Result.getOrThrow(makeNodeConfig())), NodeHealth, health)
  const statuses = () => [readiness(node).status, caughtUp(node).status]
  health.isCatchingUp = true
  expect(statuses()).toEqual([503, 503])
  health.isCatchingUp = false
  expect(statuses()).toEqual([200, 200])
  health.raise({ _tag: "disk-full", directory: "wal", lacksSpace: true, cause: "" })
  expect(statuses()).toEqual([503, 200])
})
