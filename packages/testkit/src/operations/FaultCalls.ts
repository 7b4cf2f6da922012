/** The calls on faults and on the request log that the library and the admin API share. */

import type { InstalledFault } from "../harness/FaultTable.ts"
import type { Harness } from "../harness/Harness.ts"
import { IDLE_LIMITS, LOG_LIMITS, matchesEntry } from "../harness/RequestLog.ts"
import { describeMatch, type LogFilter } from "../rules/FaultRule.ts"
import type { LoggedRequest } from "../rules/LoggedRequest.ts"
import { fitsWhere } from "../rules/Where.ts"
import { counted } from "./Text.ts"
import { waitFor } from "./Wait.ts"

export interface LogQuery extends LogFilter {
  readonly where?: ((request: LoggedRequest) => unknown) | undefined
  /** Whether the result may lack requests that the log has dropped. */
  readonly partial?: boolean | undefined
}

/** Returns the matching requests. Throws if the log has dropped some, because a count would then be wrong. */
export const findRequests = ({ requests }: Harness, query: LogQuery): Array<LoggedRequest> => {
  if (query.partial !== true && !requests.isComplete(query)) {
    const onlyIdle = requests.isComplete({ ...query, idle: false })
    const { count, bytes } = onlyIdle ? IDLE_LIMITS : LOG_LIMITS
    throw new Error(
      `The request log has dropped requests that match ${describeMatch(query)}, because it keeps only the last ` +
        `${count} ${onlyIdle ? "empty Fetches and heartbeats" : "requests"}, up to ${bytes / 2 ** 20} MiB. ` +
        `${onlyIdle ? "Add { idle: false } to leave those out" : "Narrow the filter"}, call clearRequests() before ` +
        "the step that you check, or add { partial: true } to get the rest."
    )
  }
  const found = requests.find(query).map((entry) => entry.view())
  return found.filter((request) => fitsWhere(query.where, request))
}

/** Waits for the first matching request that has ended, or for one in progress if the query asks for `pending`. */
export const waitForRequest = (harness: Harness, query: LogQuery, timeoutMs?: number): Promise<LoggedRequest> => {
  const rejected = new WeakSet<object>()
  return waitFor(harness, {
    what: `a request that matches ${describeMatch(query)}`,
    timeoutMs,
    check: () => {
      let pending = 0
      for (const entry of harness.requests.find(query)) {
        if (entry.outcome === "pending" && query.outcome !== "pending") pending++
        else if (!rejected.has(entry)) {
          const value = entry.view()
          if (fitsWhere(query.where, value)) return { value }
          rejected.add(entry)
        }
      }
      const where = query.where === undefined ? "" : ' and its "where" function'
      return {
        saw: pending > 0 ? `${counted(pending, "request")} arrived, but did not end.` : `None fit the filter${where}.`
      }
    }
  })
}

const checkPredicate = ({ failure, definition }: InstalledFault): void => {
  if (failure === undefined) return
  throw new Error(`The "where" function of the fault [${definition.description}] threw ${failure.cause}`, failure)
}

/** Waits until a fault has struck `count` times in total. */
export const waitForHits = (harness: Harness, fault: InstalledFault, count: number, timeoutMs?: number) => {
  const { description, rule } = fault.definition
  return waitFor<void>(harness, {
    what: `${counted(count, "hit")} of the fault [${description}]`,
    timeoutMs,
    check: () => {
      if (fault.hits >= count) return { value: undefined }
      checkPredicate(fault)
      const saw = `It has struck ${counted(fault.hits, "time")}`
      if (fault.isRemoved) throw new Error(`The fault [${description}] was removed. ${saw}, not ${count}.`)
      if (count > (rule?.times ?? count)) throw new Error(`The fault [${description}] cannot strike ${count} times.`)
      return { saw: `${saw}.` }
    }
  })
}

/** Waits until a gate holds a request, and returns the oldest one. */
export const waitUntilHeld = (harness: Harness, gate: InstalledFault, timeoutMs?: number): Promise<LoggedRequest> =>
  waitFor(harness, {
    what: `a request at the gate [${gate.definition.description}]`,
    timeoutMs,
    check: () => {
      const [oldest] = gate.waiting.keys()
      if (oldest !== undefined) return { value: oldest.view() }
      checkPredicate(gate)
      if (!gate.isArmed) throw new Error(`The gate [${gate.definition.description}] is open, and holds no request.`)
      return { saw: `It has held ${counted(gate.hits, "request")} so far, and holds none now.` }
    }
  })

/**
 * Ends a fault at the end of its `using` block. That is usually the end of the test, so it counts as a removal on purpose
 * only once a matching request follows.
 */
export function disposeFault({ requests }: Harness, fault: InstalledFault): void {
  fault.end()
  const { rule } = fault.definition
  if (rule === undefined || fault.hits === 0 || fault.hits >= fault.hitsRequired) return
  const unsubscribe = requests.subscribe((entry) => {
    if (entry.outcome !== "pending" || !matchesEntry(rule, entry)) return
    fault.remove()
    unsubscribe()
  })
}

/** Throws if a fault has struck too seldom. */
export const verifyFaults = ({ faults }: Harness): void => {
  const unused = faults.unused()
  unused.forEach(checkPredicate)
  if (unused.length === 0) return
  const isPartly = unused.some(({ hits }) => hits > 0)
  const lineOf = ({ definition, hits, hitsRequired }: InstalledFault): string =>
    `  ${definition.description}${isPartly ? `: struck ${hits} of ${counted(hitsRequired, "time")}` : ""}\n`
  throw new Error(
    `${counted(unused.length, "fault")} ${isPartly ? "struck too seldom" : "never struck"}, so the test did not cover ` +
      `what it was meant to:\n${unused.map(lineOf).join("")}` +
      (isPartly
        ? "Did the client give up, or swallow the error? If fewer hits are right, lower times(), or add optional()."
        : "Check the filter against requests(), wait with fault.waitForHits(), or mark the fault with optional().")
  )
}

/** Closes the clients' connections, or those to one node. Returns how many were closed. */
export const disconnectAll = ({ connections }: Harness, node?: number): number => {
  const chosen = [...connections].filter(
    (connection) => connection.isOpen && (node ?? connection.node) === connection.node
  )
  for (const connection of chosen) connection.disconnect()
  return chosen.length
}
