/** Loads the admin server in parts. Loading all of its modules at once takes a tenth of a second or more. */
import { nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"

/** Each part builds on those before it. A part of Effect names one export, so that the bundle omits the unused ones. */
const PARTS: ReadonlyArray<() => Promise<unknown>> = [
  () => import("effect/Stream").then(({ empty }) => empty),
  () => import("effect/SchemaAST").then(({ isAST }) => isAST),
  () => import("@chronik-effect/core/admin/AdminErrors.ts"),
  () => import("@chronik-effect/core/admin/TraceRpcs.ts"),
  () => import("@chronik-effect/core/admin/AdminRpcs.ts"),
  () => import("../io/http/HttpServer.ts"),
  () => import("../security/InProcessClient.ts"),
  () => import("./caller/ShareProgress.ts"),
  () => import("./metrics/Metrics.ts"),
  () => import("./traces/TraceHandlers.ts"),
  () => import("./handlers/JobHandlers.ts"),
  () => import("./handlers/GroupHandlers.ts"),
  () => import("./handlers/ProduceHandlers.ts"),
  () => import("./handlers/AdminHandlers.ts"),
  () => import("./calls/AdminCalls.ts")
]

const load = <A>(part: () => Promise<A>): Effect.Effect<A> => Effect.tap(Effect.promise(part), nextSlice)

export const loadAdminServer = Effect.andThen(
  Effect.forEach(PARTS, load),
  load(() => import("./AdminServer.ts"))
)
