/** Asks one node what it is waiting for. */

import { makePromised } from "@chronik-effect/admin/client/Promised.ts"
import { overHttp } from "@chronik-effect/admin/transport/Http.ts"
import { inProcess } from "@chronik-effect/admin/transport/InProcess.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { plain } from "@chronik-effect/platform/terminal/Paint.ts"
import { renderFibers } from "../../../packages/cli/src/render/fibers.ts"
import { renderInFlight } from "../../../packages/cli/src/render/inFlight.ts"
import type { WatchedNode } from "./Stalls.ts"

/** A node loads its admin server for the first call, which takes seconds on a busy host. */
const RESPONSE_MS_MAX = 30_000
/** Both lists start with their most urgent rows. */
const ROWS_MAX = 60

/** Never rejects, because the report must not replace the failure that caused it. */
export async function describeNode({ name, locate }: WatchedNode, timeoutMs = RESPONSE_MS_MAX): Promise<string> {
  // Fake timers do not affect this signal.
  const signal = AbortSignal.timeout(timeoutMs)
  const section = async (command: string, lines: Promise<ReadonlyArray<string>>): Promise<string> => {
    const explain = (error: unknown) => [signal.aborted ? `No response within ${timeoutMs} ms.` : reasonOf(error)]
    return [`--- ${name}: ${command}`, ...(await lines.catch(explain))].join("\n")
  }
  const place = await Promise.resolve().then(locate).catch(reasonOf)
  if (typeof place === "string") return `--- ${name}: ${place}`
  const admin = makePromised("exchange" in place ? inProcess(place) : overHttp(place))
  const request = { limit: ROWS_MAX, signal }
  const inFlight = admin.inFlight({ ...request, everywhere: false }).then((found) => renderInFlight(found, plain))
  const sections = [section("fibers", admin.fibers(request).then(renderFibers)), section("trace --in-flight", inFlight)]
  return (await Promise.all(sections)).join("\n")
}
