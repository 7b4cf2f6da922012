/**
 * `chronik-effect/testing`: a real broker inside the caller's process, for tests.
 *
 * ```ts
 * import { startBroker } from "chronik-effect/testing"
 * await using broker = await startBroker({ partitions: 3 })
 * const producer = new Producer({ clientId: "shop", bootstrapBrokers: broker.brokers })
 * ```
 * The broker accepts clients once the promise resolves. By default it keeps its data in memory, logs nothing, and
 * leaves nothing behind when it is closed. Any number of brokers can run at once, each on its own port.
 *
 * The API uses plain promises and no Effect types, so callers need not know Effect.
 */

export { type Broker, type ForkOptions, type StopOptions, startBroker } from "./api/Broker.ts"
export { type ClientSettings, clientSettings } from "./api/ClientSettings.ts"
export type { AdvanceOptions, Clock } from "./api/Clock.ts"
export type {
  Cluster,
  ClusterNode,
  ClusterOptions,
  ClusterRestartOptions,
  NodeIds,
  SettleOptions
} from "./api/Cluster.ts"
export type { Abortable, Duration, WaitOptions } from "./api/Duration.ts"
export type { Fault, FaultBuilder, Faults, Gate } from "./api/Faults.ts"
export type {
  CaughtUpOptions,
  Deliveries,
  Group,
  GroupDescription,
  GroupMember,
  GroupPartition,
  ReadyOptions,
  RedeliveredRecord,
  RedeliverOptions
} from "./api/Group.ts"
export type { Kit } from "./api/Kit.ts"
export { connectBroker, startCluster } from "./api/OnDemand.ts"
export type { BrokerOptions, KitOptions, TopicOptions } from "./api/Options.ts"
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
} from "./api/Records.ts"
export type {
  ConnectOptions,
  RemoteBroker,
  RemoteFault,
  RemoteFaultBuilder,
  RemoteFaults,
  RemoteGate,
  RemoteRequest,
  RemoteTopic
} from "./api/Remote.ts"
export type { RequestFilter, RequestQuery, Requests } from "./api/Requests.ts"
export type { SavedState, Snapshot } from "./api/Snapshot.ts"
export type {
  ApiName,
  ErrorName,
  LoggedRequest,
  Outcome as RequestOutcome,
  RequestedPartition,
  RequestFacts,
  RequestOf,
  ResponseOf,
  SentBatch,
  SentRecord
} from "./rules/LoggedRequest.ts"
