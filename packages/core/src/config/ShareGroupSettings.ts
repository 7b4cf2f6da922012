/** The effective settings of a share group: its own configs, with the broker's as defaults and limits. */

export interface ShareGroupSettings {
  readonly heartbeatIntervalMs: number
  readonly sessionTimeoutMs: number
  readonly assignmentIntervalMs: number
  readonly lockDurationMs: number
  readonly deliveryCountMax: number
  readonly recordLocksMax: number
  readonly allowsRenewal: boolean
  readonly readsCommitted: boolean
  /** Where a new share partition starts. A number is an age in milliseconds (`by_duration`). */
  readonly offsetReset: "earliest" | "latest" | number
  readonly deadLetterTopic: string | undefined
  /** Whether a dead letter has the key, value and headers of the original record. */
  readonly copiesDeadLetters: boolean
}
