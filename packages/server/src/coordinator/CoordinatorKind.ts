/** The parts of a shard that differ between the group coordinator and the transaction coordinator. */
import type { BatchOrigin, CoordinatorMachine } from "@chronik-effect/core/coordinator/Decision.ts"
import type { Room } from "@chronik-effect/core/memory/MemoryAccount.ts"
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Effect } from "effect"
import type { CoordinatorLog } from "./CoordinatorLog.ts"

export interface EncodedRecord {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/** Observes one loaded state machine. */
export interface MachineWatcher<Command, Record = unknown> {
  readonly decided: (command: Command) => void
  /** Called for each committed record, before it changes the state. */
  readonly replaying?: (record: Record, command: Command | undefined) => void
  readonly roundEnded: () => void
  /** Called when the shard closes or has a defect. Must not throw. */
  readonly discarded: (errorCode: ErrorCode) => void
}

export interface CoordinatorKind<Machine, Command, Record, Response> {
  readonly makeMachine: (room: Room) => Machine & CoordinatorMachine<Command, Record, Response>
  /** Runs after loading, before the state machine serves requests. */
  readonly prepare: (machine: Machine) => Effect.Effect<void>
  /** Returns the group or transactional id that a command is for, so that unfinished sweeps visit it first. */
  readonly keyOf?: (command: Command) => string | undefined
  readonly encode: (record: Record) => EncodedRecord
  /** Returns the producer of a transactional record. A decision with such records gets its own batch. */
  readonly originOf?: (record: Record) => BatchOrigin | undefined
  /** Whether a record of a divisible decision has its own size limit, so that the log's limit does not apply. */
  readonly hasOwnLimit?: (record: Record) => boolean
  /** Whether a decision's records may use the reserve of a full disk. */
  readonly isEssential?: (command: Command | undefined, records: ReadonlyArray<Record>) => boolean
  /** Decodes a record, or returns undefined if the state machine does not use it. */
  readonly decode: (key: Uint8Array, value: Uint8Array | null, origin?: BatchOrigin) => Record | undefined
  /** Called for each committed record, in order. Not called during loading. */
  readonly committed?: (record: Record) => void
  /** Called after each commit and after loading, to start any external work that the state machine has requested. */
  readonly onStateChanged?: (machine: Machine, log: CoordinatorLog) => void
  /** Returns the error response for a command that never reached the state machine. */
  readonly rejection: (command: Command, errorCode: ErrorCode) => Response
  readonly watch?: (machine: Machine) => ReadonlyArray<MachineWatcher<Command, Record>>
  /** Describes why the state machine has not responded to a command yet. Undefined if only a write is missing. */
  readonly waitsFor?: (machine: Machine, command: Command) => string | undefined
  /** Describes what ended that wait. Called when a later command, timeout or commit produces the response. */
  readonly waitedFor?: (machine: Machine, command: Command) => string | undefined
}
