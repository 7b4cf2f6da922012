/** Sums up the states of a group's partitions for a reader: each cause once, and each remedy once. */
import { plural } from "../text/Plural.ts"
import { type LagTotal, partitionList } from "./Lag.ts"
import type { Reason } from "./Reason.ts"
import { byConcern, causeOf, type Diagnosis, EMPTY } from "./StateTexts.ts"

/** Every open transaction is a cause of its own, so a state can have as many causes as partitions. */
const CAUSES_MAX = 5

/** Both a client's positions and those of the admin API have this shape. */
interface Diagnosed {
  readonly topic: string
  readonly partition: number
  readonly lagMax?: number | undefined
  readonly diagnosis: {
    readonly reason: Reason
    readonly label: string
    readonly message: string
    readonly remedy?: string | undefined
  }
}

export interface StateSummary {
  readonly label: string
  /** The number of partitions in this state. */
  readonly count: number
  /** One line per cause, which starts with its partitions. */
  readonly causes: ReadonlyArray<string>
  readonly remedy: string | undefined
}

/** The first position is the worst, and its sentence stands for all. */
function causeText(alike: ReadonlyArray<Diagnosed>): string {
  const { message } = alike[0]!.diagnosis
  const isUniform = alike.every(({ diagnosis }) => diagnosis.message === message)
  const names = alike.map(({ topic, partition }, at) => `${topic}-${partition}${at > 0 || isUniform ? "" : " (worst)"}`)
  const lagMax = alike.reduce((sum, one) => sum + (one.lagMax ?? 0), 0)
  const bound = lagMax === 0 ? "" : ` The lag without a commit is unknown, and at most ${plural(lagMax, "record")}.`
  return `${partitionList(names)}: ${message}${bound}`
}

/** Returns the states in which the group is not caught up, starting with the one that most needs attention. */
export function summarizeStates(positions: ReadonlyArray<Diagnosed>): ReadonlyArray<StateSummary> {
  const behind = positions
    .filter(({ diagnosis }) => diagnosis.reason._tag !== "caught-up")
    .sort((a, b) => byConcern(a.diagnosis.reason, b.diagnosis.reason))
  // A state can need its remedy in some partitions, and be harmless in others.
  const states = Map.groupBy(behind, ({ diagnosis }) => `${diagnosis.label} ${diagnosis.remedy}`)
  return Array.from(states.values(), (own) => {
    const { label, remedy } = own[0]!.diagnosis
    // The sentence about joins names a record of its partition.
    const keyOf = ({ diagnosis: { reason, message } }: Diagnosed): string =>
      "joins" in reason && "offset" in reason ? message : causeOf(reason)
    const causes = [...Map.groupBy(own, keyOf).values()]
    const omitted = causes.slice(CAUSES_MAX).flat().length
    return {
      label,
      count: own.length,
      causes: [
        ...causes.slice(0, CAUSES_MAX).map(causeText),
        ...(omitted > 0 ? [`Similar causes affect ${plural(omitted, "more partition")}.`] : [])
      ],
      remedy
    }
  })
}

/** Whether a finding about the lag only repeats what `summarizeStates` says. */
export const repeatsState = ({ reason }: { readonly reason: Reason }): boolean =>
  reason._tag === "lag-from-log-start" || reason._tag === "lag-unknown"

/** A group is not known to be caught up while its lag leaves out partitions. */
export function worstOf(
  positions: ReadonlyArray<{ readonly diagnosis: Diagnosis }>,
  total: Pick<LagTotal, "isLagPartial"> | undefined
): { readonly diagnosis?: Diagnosis } {
  const [diagnosis] = positions
    .map((one) => one.diagnosis)
    .sort((a, b) => byConcern(a.reason, b.reason) || Number(a.label === EMPTY) - Number(b.label === EMPTY))
  return diagnosis === undefined || (diagnosis.reason._tag === "caught-up" && total?.isLagPartial) ? {} : { diagnosis }
}
