/**
 * `chronik-effect/testing`: a real broker inside the caller's process, for tests.
 *
 * ```ts
 * import { startBroker } from "chronik-effect/testing"
 * await using broker = await startBroker({ partitions: 3 })
 * const kafka = new Kafka({ brokers: [broker.bootstrap] })
 * ```
 * The broker accepts clients once the promise resolves. By default it keeps its data in memory, logs nothing, and
 * leaves nothing behind when it is closed. Any number of brokers can run at once, each on its own port.
 *
 * The API uses plain promises and no Effect types, so callers need not know Effect.
 */

export type {
  ApiName,
  ErrorName,
  LoggedRequest,
  RequestOf,
  ResponseOf,
  SentBatch,
  SentRecord
} from "@chronik-effect/core/testing/LoggedRequest.ts"
export { type Broker, type ForkOptions, type StopOptions, startBroker } from "./testing/Broker.ts"
export { type ClientSettings, clientSettings } from "./testing/ClientSettings.ts"
export type { AdvanceOptions, Clock } from "./testing/Clock.ts"
export {
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  type ClusterRestartOptions,
  type NodeIds,
  type SettleOptions,
  startCluster
} from "./testing/Cluster.ts"
export type { Duration, WaitOptions } from "./testing/Duration.ts"
export type { Fault, FaultBuilder, Faults, Gate } from "./testing/Faults.ts"
export type {
  CaughtUpOptions,
  Deliveries,
  Group,
  GroupDescription,
  GroupMember,
  GroupPartition,
  ReadyOptions
} from "./testing/Group.ts"
export type { Kit } from "./testing/Kit.ts"
export type { BrokerOptions, KitOptions, TopicOptions } from "./testing/Options.ts"
export type {
  DecodedData,
  HeaderValue,
  PartitionOffsets,
  Produce,
  ProducedRecord,
  ProduceOptions,
  RecordData,
  RecordsOptions,
  RecordToProduce,
  RegisterSchema,
  SchemaChoice,
  SchemaOptions,
  Topic,
  TopicRecord,
  WaitForRecordsOptions
} from "./testing/Records.ts"
export {
  type ConnectOptions,
  connectBroker,
  type RemoteBroker,
  type RemoteFault,
  type RemoteFaultBuilder,
  type RemoteFaults,
  type RemoteGate,
  type RemoteRequest,
  type RemoteTopic
} from "./testing/Remote.ts"
export type { RequestFilter, RequestQuery, Requests } from "./testing/Requests.ts"
export type { SavedState, Snapshot } from "./testing/Snapshot.ts"
