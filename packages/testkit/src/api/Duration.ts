/** Lengths of time in the kit's calls. */

type LongUnit = "millisecond" | "second" | "minute" | "hour" | "day" | "week"
type Unit = "ms" | "s" | "m" | "h" | "d" | "w" | LongUnit | `${LongUnit}s`

/** A number of milliseconds, or text such as `"7 days"`, `"1.5 seconds"` or `"500ms"`. */
export type Duration = number | `${number} ${Unit}` | `${number}${Unit}`

export interface Abortable {
  /** Cancels the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

export interface WaitOptions extends Abortable {
  /** How long to wait before rejecting with a report. Default: the `waitTimeout` option, or 4 seconds. */
  readonly timeout?: Duration
}
