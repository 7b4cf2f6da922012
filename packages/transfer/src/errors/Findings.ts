/** What a transfer reports beside its result, as tagged reasons (`core/model/Reason`). */
import { type Finding, plainReason, type Reason } from "@chronik-effect/core/model/Reason.ts"

/** The closed union of the reasons that a table has sentences for. Each sentence's parameter declares its fields. */
export type ReasonsOf<Table> = {
  [Tag in keyof Table]: { readonly _tag: Tag } & (Table[Tag] extends (fields: infer Fields) => unknown
    ? Readonly<Fields>
    : never)
}[keyof Table]

export interface TransferFinding<R extends Reason = Reason> extends Omit<Finding<R>, "level"> {
  /** A `problem` keeps the operation from succeeding. */
  readonly level: Finding["level"] | "problem"
}

/** Receives a warning. */
export type Warn = (message: string, reason: Reason) => void

/** Returns one finding for each distinct sentence. */
export function findingsOf<R extends Reason>(
  level: TransferFinding["level"],
  reasons: Iterable<R>,
  textOf: (reason: R) => string
): ReadonlyArray<TransferFinding<R>> {
  const findings = new Map<string, TransferFinding<R>>()
  for (const reason of reasons) {
    const message = textOf(reason)
    findings.getOrInsertComputed(message, () => ({ level, reason: plainReason(reason), message }))
  }
  return [...findings.values()]
}

export const textsOf = (findings: ReadonlyArray<TransferFinding>): ReadonlyArray<string> =>
  findings.map(({ message }) => message)

const PROBLEMS_SHOWN_MAX = 20

/** Returns the items of a list. */
export const problemLines = (findings: ReadonlyArray<TransferFinding>): ReadonlyArray<string> => {
  const more = findings.length - PROBLEMS_SHOWN_MAX
  const shown = textsOf(findings.slice(0, PROBLEMS_SHOWN_MAX))
  return [...shown, ...(more > 0 ? [`There are ${more} more problems.`] : [])].map((line) => `  - ${line}`)
}

/** Returns the lines of a message from a table whose rows return one line or several. */
export const linesOf = <Table>(table: Table, reason: ReasonsOf<Table>): ReadonlyArray<string> =>
  // TypeScript cannot relate a union's tag to the same member's function.
  [(table[reason._tag] as (reason: unknown) => string | ReadonlyArray<string>)(reason)].flat()
