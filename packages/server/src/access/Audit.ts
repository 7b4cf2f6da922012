/**
 * The audit log: one line in the node's log for each request that changes something, and for each denied operation.
 *
 * It logs names but never values, because config values, credentials and tokens can be secrets. Clients retry denied
 * requests, so each distinct denial is logged at most once per minute. Text from a client is escaped so that it cannot
 * forge a line.
 */
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { nameOf, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Asker } from "@chronik-effect/core/security/Authorizer.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"

/** The structured annotations of an audit line. */
export type Facts = Readonly<Record<string, string>>

export interface Refusal {
  readonly operation: Operation
  readonly resourceType: ResourceType
  readonly name: string
}

const SILENT_MS = 60_000
const TOLD_MAX = 10_000
const TEXT_MAX = 2_000

export class Audit {
  readonly #write: (text: string, facts: Facts) => void
  readonly #nowMs: () => number
  readonly #told = new Map<string, number>()

  constructor(write: (text: string, facts: Facts) => void, nowMs: () => number) {
    this.#write = write
    this.#nowMs = nowMs
  }

  /**
   * Logs a request that changes something, and its outcome. With `isFrequent`, identical lines are logged once per
   * minute.
   */
  did(
    asker: Asker & { readonly clientId: string | null },
    api: string,
    what: string,
    outcome: string,
    isFrequent = false
  ): void {
    const who = cut(principalText(asker.principal))
    const text = `${who} from ${asker.host}: ${api} ${cut(what)}: ${outcome}`
    if (isFrequent && !this.#isDue(text)) return
    this.#write(text, {
      principal: who,
      host: asker.host,
      client: cut(asker.clientId ?? ""),
      api,
      what: cut(what),
      outcome
    })
  }

  refused(asker: Asker, apiKey: number, { operation, resourceType, name }: Refusal): void {
    const who = cut(principalText(asker.principal))
    const wanted = `${nameOf(Operation, operation)} on ${nameOf(ResourceType, resourceType)} ${cut(name)}`
    const text = `${who} from ${asker.host} was denied ${wanted}`
    if (!this.#isDue(text)) return
    const api = apiName(apiKey)
    this.#write(`${text} (${api})`, { principal: who, host: asker.host, api, what: wanted, outcome: "refused" })
  }

  #isDue(text: string): boolean {
    const now = this.#nowMs()
    const told = this.#told.get(text)
    if (told !== undefined && now < told + SILENT_MS) return false
    if (this.#told.size >= TOLD_MAX) this.#told.clear()
    this.#told.set(text, now)
    return true
  }
}

const cut = (text: string): string => {
  const escaped = printable(text.slice(0, TEXT_MAX + 1))
  return escaped.length > TEXT_MAX ? `${escaped.slice(0, TEXT_MAX)}…` : escaped
}

export const makeAudit = Effect.gen(function* () {
  const clock = yield* Effect.clockWith(Effect.succeed)
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  return new Audit(
    (text, facts) => void runFork(Effect.annotateLogs(Effect.logInfo(`audit: ${text}`), { ...facts, log: "audit" })),
    () => clock.currentTimeMillisUnsafe()
  )
})
