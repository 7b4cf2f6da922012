/** What the commands share that cover the whole cluster. */

import { setTimeout as pause } from "node:timers/promises"
import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { isAdminError } from "@chronik-effect/admin/NodeClient.ts"
import type { Missing } from "@chronik-effect/core/admin/ClientRates.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import type { AdminTarget } from "../../connect/WithAdmin.ts"

/** The timeout of a call of a command that keeps running. The node waits at most 4 s for the others. */
export const POLL_TIMEOUT_MS = 15_000
const RECONNECT_MS_MAX = 30_000
const RECONNECT_PAUSE_MS = 500

export const scopeOf = (parsed: Parsed): { readonly oneNode: boolean } => ({ oneNode: isSet(parsed, "one-node") })

/** Returns undefined if the node runs 0.2.0, which lacks the calls for the whole cluster. */
export const ifSupported = <A>(call: Promise<A>): Promise<A | undefined> =>
  call.catch((error: unknown) => {
    if (isAdminError(error, "Unsupported")) return undefined
    throw error
  })

/** Returns the id of a node of 0.2.0, and the nodes that it cannot ask. */
export async function aloneOf(
  parsed: Parsed,
  admin: AdminApi
): Promise<{ readonly node: number; readonly missing: ReadonlyArray<Missing> }> {
  const { node, nodes } = await admin.status()
  const others = isSet(parsed, "one-node") ? [] : nodes.filter((other) => other.node !== node)
  const problemOf = (other: number) => `Node ${other} was not asked, because node ${node} runs an older release.`
  return { node, missing: others.map((other) => ({ node: other.node, problem: problemOf(other.node) })) }
}

export function warnOfMissing(missing: ReadonlyArray<Missing>): void {
  for (const { problem } of missing) warn(`The result lacks a node. ${problem}`)
}

const isOutage = (error: unknown): error is Error =>
  isAdminError(error, "Unreachable") || isAdminError(error, "Unavailable")

/** Returns a function for the later calls of a command. If the node fails, it waits for that node or finds another. */
export function persistent(target: AdminTarget): <A>(call: (admin: AdminApi) => Promise<A>) => Promise<A> {
  let { admin } = target
  return async (call) => {
    let deadlineMs: number | undefined
    for (;;) {
      try {
        return await call(admin)
      } catch (error) {
        if (!isOutage(error) || performance.now() > (deadlineMs ?? Number.POSITIVE_INFINITY)) throw error
        if (deadlineMs === undefined) warn(`${error.message} Trying again for ${RECONNECT_MS_MAX / 1_000} s.`)
        deadlineMs ??= performance.now() + RECONNECT_MS_MAX
        await pause(RECONNECT_PAUSE_MS)
        admin = await target.reconnect()
      }
    }
  }
}
