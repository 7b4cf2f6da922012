/**
 * The calls that control a test broker from another process. Only `serve --testing` and `startBroker({ remoteControl })`
 * serve them. They are not part of `AdminRpcs`, so no other broker loads or lists them.
 */
import { Rpc, RpcGroup } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput, NotFound, Unavailable } from "./AdminErrors.ts"
import { byCount } from "./Deliveries.ts"
import { Deliveries } from "./GroupRpcs.ts"
import { ApiName, ErrorName } from "./KafkaNames.ts"
import { SchemaChoice } from "./ProduceRpcs.ts"
import { DecodedView } from "./RecordRpcs.ts"

/** The input is valid, but the broker's state does not allow the call. For example, the topic or fault does not exist. */
export class Failed extends Schema.TaggedError<Failed>()("Failed", { message: Schema.String }) {}

/** A wait has reached its timeout. The message reports what the wait saw, the groups, the faults and the last requests. */
export class TimedOut extends Schema.TaggedError<TimedOut>()("TimedOut", { message: Schema.String }) {}

/** The longest timeout of a wait. A wait whose caller has gone away continues until its timeout. */
export const WAIT_MS_MAX = 600_000

const TestingError = Schema.Union([InvalidInput, Failed])
const WaitError = Schema.Union([InvalidInput, Failed, TimedOut])

const Duration = Schema.Union([Schema.Finite, Schema.String])

const waiting = {
  /** Milliseconds, or text such as `"30 seconds"`. Default: 4 seconds. */
  timeout: Schema.optional(Duration)
}

const matching = {
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int),
  /** The offset that a Fetch reads from, or that a commit stores. */
  offset: Schema.optional(Schema.Int),
  group: Schema.optional(Schema.String),
  transactionalId: Schema.optional(Schema.String),
  clientId: Schema.optional(Schema.String)
}

const Apis = Schema.Union([Schema.String, Schema.Array(Schema.String)])

const logFilter = {
  /** A Kafka API such as `Produce`, or a list. Default: all APIs. */
  api: Schema.optional(Apis),
  ...matching,
  /** An error that the response contains. */
  error: Schema.optional(Schema.String),
  outcome: Schema.optional(Schema.Literals(["pending", "answered", "unanswered", "disconnected"])),
  /** `false` leaves out Fetches without records and heartbeats, unless they met an error or a fault. */
  idle: Schema.optional(Schema.Boolean)
}

const reading = {
  topic: Schema.String,
  /** Default: all partitions. */
  partition: Schema.optional(Schema.Int),
  /** Default: `read_committed`. */
  isolation: Schema.optional(Schema.Literals(["read_committed", "read_uncommitted"]))
}

export const FaultState = Schema.Struct({
  id: Schema.Int,
  description: Schema.String,
  /** How often the fault has struck. */
  hits: Schema.Int,
  /** How many requests it holds or delays now. */
  held: Schema.Int,
  /** Whether it can still strike. */
  active: Schema.Boolean
})
export type FaultState = typeof FaultState.Type

export const StoredRecord = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  offset: Schema.Int,
  /** Milliseconds since the Unix epoch. */
  timestamp: Schema.Finite,
  key: Schema.NullOr(Schema.String),
  value: Schema.NullOr(Schema.String),
  /** A header that occurs more than once has a list. */
  headers: Schema.Record(
    Schema.String,
    Schema.Union([Schema.String, Schema.Null, Schema.Array(Schema.NullOr(Schema.String))])
  ),
  /** The exact bytes. In JSON they are base64-encoded. */
  keyBytes: Schema.NullOr(Schema.Uint8Array),
  valueBytes: Schema.NullOr(Schema.Uint8Array),
  headerBytes: Schema.Array(Schema.Struct({ key: Schema.String, value: Schema.NullOr(Schema.Uint8Array) })),
  /** Present if the key or value names a schema and the broker has a registry. `key` and `value` are then decoded too. */
  decodedKey: Schema.optional(DecodedView),
  decodedValue: Schema.optional(DecodedView)
})
export type StoredRecord = typeof StoredRecord.Type

export const ClientRequest = Schema.Struct({
  /** The position in the order of arrival. */
  id: Schema.Int,
  api: ApiName,
  version: Schema.Int,
  clientId: Schema.NullOr(Schema.String),
  node: Schema.Int,
  connection: Schema.Int,
  /** The time of arrival, in milliseconds since the Unix epoch. */
  time: Schema.Finite,
  topics: Schema.Array(Schema.String),
  partitions: Schema.Array(
    Schema.Struct({ topic: Schema.String, partition: Schema.Int, offset: Schema.optionalKey(Schema.Finite) })
  ),
  group: Schema.optionalKey(Schema.String),
  transactionalId: Schema.optionalKey(Schema.String),
  outcome: Schema.Literals(["pending", "answered", "unanswered", "disconnected"]),
  /** The distinct errors anywhere in the response. */
  errors: Schema.Array(ErrorName),
  /** The descriptions of the faults that struck the request. */
  faults: Schema.Array(Schema.String),
  /** The decoded message, with Kafka's field names. Bytes are base64-encoded, and encoded record batches are left out. */
  request: Schema.Unknown,
  response: Schema.optionalKey(Schema.Unknown),
  /** The decoded record batches of a Produce request. */
  batches: Schema.optionalKey(Schema.Array(Schema.Unknown))
})
export type ClientRequest = typeof ClientRequest.Type

/** Returns the address for Kafka clients, and the total time that `AdvanceClock` has skipped. */
export const TestingStatus = Rpc.make("TestingStatus", {
  success: Schema.Struct({
    bootstrap: Schema.String,
    elapsedMs: Schema.Finite,
    /** The default timeout of a wait. */
    waitTimeoutMs: Schema.Finite,
    /** The skipped records that `WaitUntilCaughtUp` has accepted since `Reset`, if any. */
    warnings: Schema.optional(Schema.Array(Schema.String))
  }),
  error: TestingError
})

/** Adds a fault. Set exactly one action: `error`, `delay`, `disconnect`, `hold` or `evict`. */
export const AddFault = Rpc.make("AddFault", {
  payload: {
    /** A Kafka API such as `Produce`, a list, or `*` for all APIs. */
    api: Apis,
    ...matching,
    /** How many requests the fault strikes. Default: all, until the fault is removed. */
    times: Schema.optional(Schema.Int),
    /** Whether the fault strikes after the broker has done the work, instead of before. */
    after: Schema.optional(Schema.Boolean),
    /** Whether `VerifyFaults` passes however seldom the fault strikes. */
    optional: Schema.optional(Schema.Boolean),
    /** Responds with this Kafka error, such as `NOT_LEADER_OR_FOLLOWER`. */
    error: Schema.optional(Schema.String),
    /** Delays the request by milliseconds, or by text such as `"2 seconds"`. */
    delay: Schema.optional(Duration),
    /** Closes the connection. */
    disconnect: Schema.optional(Schema.Boolean),
    /** Holds requests at a gate until `OpenGate`. */
    hold: Schema.optional(Schema.Boolean),
    /** Evicts the group member that sent the request. */
    evict: Schema.optional(Schema.Boolean)
  },
  success: FaultState,
  error: TestingError
})

/** Fills the disk until the returned fault is removed. */
export const FillDisk = Rpc.make("FillDisk", { success: FaultState, error: TestingError })

/** Lists the faults since the last `ClearFaults` or `Reset`, including those that are no longer active. */
export const Faults = Rpc.make("Faults", { success: Schema.Array(FaultState), error: TestingError })

/** Ends a fault. Requests that it holds or delays continue. */
export const RemoveFault = Rpc.make("RemoveFault", {
  payload: { id: Schema.Int },
  success: FaultState,
  error: TestingError
})

/** Lets the requests that a `hold` fault holds continue, and all later ones. */
export const OpenGate = Rpc.make("OpenGate", { payload: { id: Schema.Int }, success: FaultState, error: TestingError })

/** Removes and forgets all faults. */
export const ClearFaults = Rpc.make("ClearFaults", { error: TestingError })

/** Fails if a fault has never struck or has `times` left, unless it is optional. */
export const VerifyFaults = Rpc.make("VerifyFaults", { error: TestingError })

/** Waits until a fault has struck `count` times in total. The default is 1. */
export const WaitForHits = Rpc.make("WaitForHits", {
  payload: { id: Schema.Int, count: Schema.optional(Schema.Int), ...waiting },
  success: FaultState,
  error: WaitError
})

/** Evicts members from a group, as if their sessions had expired. */
export const Evict = Rpc.make("Evict", {
  payload: {
    group: Schema.String,
    /** A client id, member id or instance id. Default: all members. */
    member: Schema.optional(Schema.String)
  },
  success: Schema.Struct({ memberIds: Schema.Array(Schema.String) }),
  error: TestingError
})

/** Closes the connections of all Kafka clients. */
export const DisconnectAll = Rpc.make("DisconnectAll", {
  success: Schema.Struct({ connections: Schema.Int }),
  error: TestingError
})

/**
 * Returns the broker to its state after the start. It closes all Kafka connections, and clears the data, the faults, the
 * request log and the clock. It responds once the broker is ready again.
 */
export const Reset = Rpc.make("Reset", { error: TestingError })

/** Restarts the broker with the same ports, data and faults. It responds once the broker is ready again. */
export const Restart = Rpc.make("Restart", {
  payload: {
    /** Whether the broker stops as after `kill -9`. */
    crash: Schema.optional(Schema.Boolean)
  },
  error: TestingError
})

/** Makes all data older. It responds once retention, compaction and offset expiry have caught up. */
export const AdvanceClock = Rpc.make("AdvanceClock", {
  payload: {
    /** Milliseconds, or text such as `"7 days"`. */
    by: Duration,
    /** Whether the time also counts toward the timeouts of open transactions. */
    transactions: Schema.optional(Schema.Boolean),
    ...waiting
  },
  success: Schema.Struct({ elapsedMs: Schema.Finite }),
  error: WaitError
})

/** Saves the broker's data as a data directory. The broker chooses a new private directory in its temporary folder. */
export const Save = Rpc.make("Save", {
  success: Schema.Struct({
    directory: Schema.String,
    /** The shell command that starts a broker on the directory. */
    command: Schema.String
  }),
  error: TestingError
})

/** Returns the requests that clients have sent, in order of arrival. Fails if the log has dropped some that match. */
export const Requests = Rpc.make("Requests", {
  payload: {
    ...logFilter,
    /** Whether to return the requests that the log still has, even if it has dropped others. */
    partial: Schema.optional(Schema.Boolean)
  },
  success: Schema.Array(ClientRequest),
  error: TestingError
})

/** Waits for the first matching request that has ended, even if it ended before this call. */
export const WaitForRequest = Rpc.make("WaitForRequest", {
  payload: { ...logFilter, ...waiting },
  success: ClientRequest,
  error: WaitError
})

const NotNegative = Schema.Int.check(Schema.isGreaterThanOrEqualTo(0))
const Bytes = Schema.NullOr(Schema.Uint8Array)

/**
 * Writes records as the test kit's `produce()` does. Unlike the admin call `Produce`, it creates a missing topic, and
 * spreads records without a key over the partitions in turn.
 */
export const ProduceRecords = Rpc.make("ProduceRecords", {
  payload: {
    topic: Schema.String,
    /** In JSON, the bytes of keys and values are base64-encoded. */
    records: Schema.Array(
      Schema.Struct({
        key: Bytes,
        value: Bytes,
        headers: Schema.Array(Schema.Struct({ key: Schema.String, value: Bytes })),
        partition: Schema.optional(NotNegative),
        timestamp: Schema.optionalKey(NotNegative)
      })
    ),
    keySchema: Schema.optional(SchemaChoice),
    valueSchema: Schema.optional(SchemaChoice)
  },
  success: Schema.Array(Schema.Struct({ partition: Schema.Int, offset: Schema.Int })),
  error: Schema.Union([InvalidInput, NotFound, Unavailable, Failed])
})

/** Returns the records of a topic, ordered by partition and then by offset. */
export const TopicRecords = Rpc.make("TopicRecords", {
  payload: reading,
  success: Schema.Array(StoredRecord),
  error: TestingError
})

/** Waits until a topic has at least `count` records, and returns all of them. The default is 1. */
export const WaitForRecords = Rpc.make("WaitForRecords", {
  payload: { ...reading, count: Schema.optional(Schema.Int), ...waiting },
  success: Schema.Array(StoredRecord),
  error: WaitError
})

/** Waits until a group is stable, and its members have fetched each of their partitions. */
export const WaitUntilReady = Rpc.make("WaitUntilReady", {
  payload: {
    group: Schema.String,
    /** The exact number of members. Default: one or more. */
    members: Schema.optional(Schema.Int),
    ...waiting
  },
  error: WaitError
})

/**
 * Waits until a group exists, is not rebalancing, and has a lag of 0 and no pending dead letters. A group is not
 * caught up if it has committed beyond the end of a partition, or has probably skipped the test's records by mistake.
 */
export const WaitUntilCaughtUp = Rpc.make("WaitUntilCaughtUp", {
  payload: {
    group: Schema.String,
    /** Waits only for this topic, which the group must read. Default: all of the group's topics. */
    topic: Schema.optional(Schema.String),
    ...waiting
  },
  error: WaitError
})

/**
 * Makes a running consumer get records again, as after a crash before its commit. Waits until the group has caught up,
 * and then until it has fetched and committed them again. Returns the first such record of each partition.
 */
export const Redeliver = Rpc.make("Redeliver", {
  payload: {
    group: Schema.String,
    /** Default: all of the group's topics. */
    topic: Schema.optional(Schema.String),
    /** Default: all partitions. */
    partition: Schema.optional(Schema.Int),
    /** The first record to deliver again. Default: each partition's last record. */
    offset: Schema.optional(Schema.Int),
    ...waiting
  },
  success: Schema.Array(Schema.Struct({ topic: Schema.String, partition: Schema.Int, offset: Schema.Int })),
  error: WaitError
})

/** Returns the number of records that a group has yet to process and commit. */
export const GroupLag = Rpc.make("GroupLag", {
  payload: { group: Schema.String },
  success: Schema.Struct({ lag: Schema.Int }),
  error: TestingError
})

/** Returns a share group's records in flight, redeliveries and dead letters. */
export const GroupDeliveries = Rpc.make("GroupDeliveries", {
  payload: { group: Schema.String },
  success: Deliveries,
  error: TestingError
})

/** Waits until a share group has exactly the given counts. */
export const WaitForDeliveries = Rpc.make("WaitForDeliveries", {
  payload: { group: Schema.String, counts: Schema.Struct(byCount(() => Schema.optionalKey(Schema.Int))), ...waiting },
  error: WaitError
})

/** The read-only calls. These may also be made with GET. */
export class TestingViews extends RpcGroup.make(
  TestingStatus,
  Faults,
  Requests,
  TopicRecords,
  GroupLag,
  GroupDeliveries
) {}

export class TestingRpcs extends TestingViews.add(
  AddFault,
  FillDisk,
  RemoveFault,
  OpenGate,
  ClearFaults,
  VerifyFaults,
  WaitForHits,
  Evict,
  Redeliver,
  DisconnectAll,
  Reset,
  Restart,
  AdvanceClock,
  Save,
  ProduceRecords,
  WaitForRequest,
  WaitForRecords,
  WaitUntilReady,
  WaitUntilCaughtUp,
  WaitForDeliveries
) {}

export type TestingRpc = RpcGroup.Rpcs<typeof TestingRpcs>

/** The input of a call. */
export type TestingInput<Tag extends TestingRpc["_tag"]> = Rpc.Payload<Rpc.ExtractTag<TestingRpc, Tag>>
