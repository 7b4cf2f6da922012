/**
 * The basic Raft types: log entries, members and configurations.
 *
 * A participant is identified by its node *and* the directory that holds its log. The directory id is generated when a
 * data directory is formatted, so a node that comes back with an empty disk is a different participant and cannot act
 * for its old identity (rule 18). Payloads are opaque to the log.
 */
export interface Member {
  readonly node: number
  readonly directoryId: string
}

/**
 * The voters and learners of the log. A configuration takes effect as soon as its entry is appended, and is rolled back
 * if that entry is truncated. Successive configurations differ by one voter at most.
 */
export interface Configuration {
  readonly voters: ReadonlyArray<Member>
  readonly learners: ReadonlyArray<Member>
}

export const EMPTY_CONFIGURATION: Configuration = { voters: [], learners: [] }

export const EntryKind = {
  /**
   * The first entry of a term, which lets a leader commit entries from earlier terms (dissertation 3.6.2). Its payload
   * is empty.
   */
  Noop: 0,
  Command: 1,
  /** The payload is an encoded `Configuration`. */
  Configuration: 2
} as const
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind]

export interface Entry {
  readonly term: number
  /** Consecutive, starting at 1. Index 0 means "before the first entry". */
  readonly index: number
  readonly kind: EntryKind
  readonly payload: Uint8Array
}

/**
 * The state that must survive a crash in addition to the entries. It is persisted before any message that depends on it
 * is sent.
 */
export interface HardState {
  readonly term: number
  /** The member that this node voted for in `term`. */
  readonly vote: Member | null
}

export const INITIAL_HARD_STATE: HardState = { term: 0, vote: null }

/** The state that results from applying the log up to `index`. It replaces those entries. */
export interface Snapshot {
  readonly index: number
  readonly term: number
  /** The configuration in effect at `index`. */
  readonly configuration: Configuration
  /** The state in the state machine's own encoding, opaque to Raft. */
  readonly payload: Uint8Array
}

export const sameMember = (a: Member, b: Member): boolean => a.node === b.node && a.directoryId === b.directoryId

/** Identifies an entry. */
export interface EntryId {
  readonly index: number
  readonly term: number
}
