/** Turns a builder chain into a rule in the harness's fault table. */
import { checkArgument, fields, integer } from "@chronik-effect/core/base/Arguments.ts"
import type { InstalledFault } from "../harness/FaultTable.ts"
import { fillDisk } from "../harness/FullDisk.ts"
import type { Harness } from "../harness/Harness.ts"
import { disconnectAll, disposeFault, verifyFaults, waitForHits, waitUntilHeld } from "../operations/FaultCalls.ts"
import { durationMs } from "../rules/Duration.ts"
import { describeMatch, type FaultAction, type FaultRule, type RequestMatch } from "../rules/FaultRule.ts"
import { apiSelector, errorName, inapplicableField, MATCH_CHECKS } from "../rules/RuleChecks.ts"
import { predicate } from "../rules/Where.ts"
import { kitCall } from "./Calls.ts"
import type { WaitOptions } from "./Duration.ts"
import type { Fault, FaultBuilder, Faults, Gate } from "./Faults.ts"
import { checkedTimeoutMs, checkNode, type RequestFilter } from "./Requests.ts"
import { warnOfUndefined } from "./Warnings.ts"

const FILTER = fields({ ...MATCH_CHECKS, where: predicate })

export function faultOf(harness: Harness, fault: InstalledFault): Fault {
  const { description } = fault.definition
  return {
    description,
    get hits() {
      return fault.hits
    },
    waitForHits: kitCall(harness, (count: number = 1, options: WaitOptions = {}) => {
      checkArgument("waitForHits()", "count", count, integer(1))
      return waitForHits(harness, fault, count, checkedTimeoutMs("waitForHits()", options))
    }),
    remove: () => fault.remove(),
    [Symbol.dispose]: () => disposeFault(harness, fault)
  }
}

const gateOf = (harness: Harness, gate: InstalledFault): Gate => ({
  ...faultOf(harness, gate),
  get hits() {
    return gate.hits
  },
  get held() {
    return gate.waiting.size
  },
  waitUntilHeld: kitCall(harness, (options: WaitOptions = {}) =>
    waitUntilHeld(harness, gate, checkedTimeoutMs("waitUntilHeld()", options))
  ),
  release: () => gate.release(),
  open: () => gate.remove()
})

/** The rule's check rejects a missing count, which must not mean "always". */
export const timesOf = (count: number): number | undefined =>
  count === Number.POSITIVE_INFINITY ? undefined : (count ?? Number.NaN)

export const noAction = (match: RequestMatch): Error =>
  new Error(
    `faults.on() for ${describeMatch(match)} has no action, so it does nothing. ` +
      "End the chain with error(), delay(), hold(), disconnect() or evict()."
  )

/** A chain that is in progress. It is settled once it has an action, or has thrown. */
interface Chain {
  readonly harness: Harness
  readonly where: RequestFilter["where"]
  isSettled: boolean
}

const builderOf = (chain: Chain, rule: Omit<FaultRule, "action">): FaultBuilder => {
  const { harness } = chain
  const add = (action: () => FaultAction): InstalledFault => {
    chain.isSettled = true
    harness.checkOpen()
    return harness.faults.add({ ...rule, action: action() }, chain.where)
  }
  return {
    times: (count) => builderOf(chain, { ...rule, times: timesOf(count) }),
    before: () => builderOf(chain, { ...rule, phase: "before" }),
    after: () => builderOf(chain, { ...rule, phase: "after" }),
    optional: () => builderOf(chain, { ...rule, optional: true }),
    error: (error) =>
      faultOf(
        harness,
        add(() => {
          checkArgument("error()", "error", error, errorName)
          return { type: "error", error }
        })
      ),
    delay: (duration) =>
      faultOf(
        harness,
        add(() => ({ type: "delay", ms: durationMs("duration", duration) }))
      ),
    hold: () =>
      gateOf(
        harness,
        add(() => ({ type: "hold" }))
      ),
    disconnect: () =>
      faultOf(
        harness,
        add(() => ({ type: "disconnect" }))
      ),
    evict: () =>
      faultOf(
        harness,
        add(() => ({ type: "evict" }))
      )
  }
}

export function makeFaults(harness: Harness): Faults {
  const on = (api: FaultRule["api"], filter: RequestFilter = {}): FaultBuilder => {
    harness.checkOpen()
    checkArgument("faults.on()", "api", api, apiSelector)
    checkArgument("faults.on()", "filter", filter, FILTER)
    warnOfUndefined("faults.on()", filter)
    const { where, ...match } = { ...filter, api }
    checkArgument("faults.on()", "filter", match, () => inapplicableField(match))
    checkNode(harness, "faults.on()", match.node)
    const chain: Chain = { harness, where, isSettled: false }
    const unfinished = noAction(match)
    Error.captureStackTrace(unfinished, on)
    // No later call is certain to come, so this is an unhandled rejection, which fails the run in every test runner.
    void Promise.resolve().then(() => chain.isSettled || Promise.reject(unfinished))
    return builderOf(chain, match)
  }
  return {
    // A predicate gets only requests of the APIs that it was given with.
    on: on as Faults["on"],
    fillDisk: (options = {}) => {
      harness.checkOpen()
      checkArgument("fillDisk()", "options", options, fields({ node: integer(0) }))
      checkNode(harness, "fillDisk()", options.node)
      return faultOf(harness, fillDisk(harness, options.node))
    },
    disconnectAll: (options = {}) => {
      harness.checkOpen()
      checkArgument("disconnectAll()", "options", options, fields({ node: integer(0) }))
      checkNode(harness, "disconnectAll()", options.node)
      return disconnectAll(harness, options.node)
    },
    unused: () => harness.faults.unused().map((fault) => faultOf(harness, fault)),
    verify: () => verifyFaults(harness),
    clear: () => harness.faults.clear()
  }
}
